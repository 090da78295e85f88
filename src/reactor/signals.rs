//! The signals of a node, and their default effect while the reactor cannot handle them.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use mio::{Interest, Poll, Token};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM, SIGUSR1};
use signal_hook::{SigId, flag, low_level};

/// Passes signals to the poll. If a handler loops, the reactor takes no signal, and the second one kills the process.
pub(super) struct Signals {
    queue: signal_hook_mio::v1_0::Signals,
    /// Whether the queue has a SIGINT or SIGTERM.
    is_waiting: Arc<AtomicBool>,
    /// The actions that read and set `is_waiting`.
    actions: Vec<SigId>,
}

impl Signals {
    pub(super) fn new(poll: &Poll, token: Token) -> io::Result<Self> {
        let has_default_effect = has_default_effect();
        let mut queue = signal_hook_mio::v1_0::Signals::new([SIGUSR1])?;
        poll.registry().register(&mut queue, token, Interest::READABLE)?;

        // Actions run in this order. The flag has to be set before the reactor can take the signal and clear the flag.
        let mut signals = Self { queue, is_waiting: Arc::default(), actions: Vec::new() };
        for signal in [SIGINT, SIGTERM] {
            let is_waiting = &signals.is_waiting;
            signals.actions.push(flag::register_conditional_default(signal, Arc::clone(is_waiting))?);
            signals.actions.push(flag::register(signal, Arc::clone(is_waiting))?);
        }
        for signal in ending_signals() {
            signals.queue.add_signal(signal)?;
        }
        has_default_effect.store(false, Ordering::SeqCst);
        Ok(signals)
    }

    /// Takes the signals that have arrived.
    pub(super) fn take(&mut self) -> impl Iterator<Item = i32> + use<> {
        self.is_waiting.store(false, Ordering::SeqCst);
        self.queue.pending()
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
