//! The signals of a node, and their default effect while the reactor cannot handle them.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use mio::{Interest, Poll, Token};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM, SIGUSR1};
use signal_hook::{SigId, flag, low_level};

/// Passes signals to the poll. If a handler loops, the reactor takes no signal, and a repeated one kills the process.
pub(super) struct Signals {
    queue: signal_hook_mio::v1_0::Signals,
    /// Each signal counts alone, because a wrapper script can follow Ctrl-C with a SIGTERM at once.
    repeatable: [Repeatable; 2],
    /// The actions that read and set the flags of `repeatable`.
    actions: Vec<SigId>,
}

struct Repeatable {
    signal: i32,
    /// Whether the signal kills the process. The signal sets this flag, and the reactor clears it.
    is_fatal: Arc<AtomicBool>,
    was_taken: bool,
}

impl Signals {
    pub(super) fn new(poll: &Poll, token: Token) -> io::Result<Self> {
        let has_default_effect = has_default_effect();
        let mut queue = signal_hook_mio::v1_0::Signals::new([SIGUSR1])?;
        poll.registry().register(&mut queue, token, Interest::READABLE)?;

        let repeatable =
            [SIGINT, SIGTERM].map(|signal| Repeatable { signal, is_fatal: Arc::default(), was_taken: false });
        let mut signals = Self { queue, repeatable, actions: Vec::new() };
        // Actions run in this order. A flag has to be set before the reactor can take its signal and clear it.
        for Repeatable { signal, is_fatal, .. } in &signals.repeatable {
            signals.actions.push(flag::register_conditional_default(*signal, Arc::clone(is_fatal))?);
            signals.actions.push(flag::register(*signal, Arc::clone(is_fatal))?);
        }
        for signal in ending_signals() {
            signals.queue.add_signal(signal)?;
        }
        has_default_effect.store(false, Ordering::SeqCst);
        Ok(signals)
    }

    /// Takes the signals that have arrived.
    pub(super) fn take(&mut self) -> Vec<i32> {
        let taken: Vec<_> = self.queue.pending().collect();
        for repeatable in self.repeatable.iter_mut().filter(|repeatable| taken.contains(&repeatable.signal)) {
            repeatable.was_taken = true;
            repeatable.is_fatal.store(false, Ordering::SeqCst);
        }
        taken
    }

    /// Runs a handler. Meanwhile, a repetition of a signal that was taken kills the process.
    pub(super) fn interruptible<T>(&self, handler: impl FnOnce() -> T) -> T {
        let set_fatal = |is_fatal| {
            for repeatable in self.repeatable.iter().filter(|repeatable| repeatable.was_taken) {
                repeatable.is_fatal.store(is_fatal, Ordering::SeqCst);
            }
        };
        set_fatal(true);
        let result = handler();
        set_fatal(false);
        result
    }
}

impl Drop for Signals {
    fn drop(&mut self) {
        has_default_effect().store(true, Ordering::SeqCst);
        for &action in &self.actions {
            low_level::unregister(action);
        }
    }
}

/// Returns the flag that gives the ending signals their default effect, unless the program handles or ignores them.
///
/// signal-hook cannot remove its handler from a signal. Without an action, the signal would be ignored.
fn has_default_effect() -> &'static AtomicBool {
    static FLAG: OnceLock<Arc<AtomicBool>> = OnceLock::new();

    FLAG.get_or_init(|| {
        let flag = Arc::new(AtomicBool::new(true));
        let changed = signal_mask("SigIgn:").unwrap_or(0) | signal_mask("SigCgt:").unwrap_or(0);
        for signal in ending_signals().into_iter().filter(|&signal| changed & bit(signal) == 0) {
            // If this fails, `Signals::new` fails for the same reason.
            let _ = flag::register_conditional_default(signal, Arc::clone(&flag));
        }
        flag
    })
}

/// Returns the signals that end a node or a test. SIGHUP is included only if the process is known not to ignore it.
/// `nohup` makes a process ignore it.
pub(crate) fn ending_signals() -> Vec<i32> {
    let mut signals = vec![SIGTERM, SIGINT];
    if signal_mask("SigIgn:").is_some_and(|ignored| ignored & bit(SIGHUP) == 0) {
        signals.push(SIGHUP);
    }
    signals
}

/// Returns a mask of signals from `/proc/self/status`, or `None` without this file: see proc(5).
fn signal_mask(label: &str) -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix(label))?;
    u64::from_str_radix(mask.trim(), 16).ok()
}

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}
