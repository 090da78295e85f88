//! The signals of a node, and their default effect while the reactor cannot handle them.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};
use std::{io, thread};

use mio::{Interest, Poll, Token};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM, SIGUSR1};
use signal_hook::{SigId, flag, iterator, low_level};

use crate::assertions::is_tested_process;

/// Signals within this time count as one. `timeout` sends two, and a wrapper can pass on a Ctrl-C that both have got.
pub(crate) const SAME_SIGNAL: Duration = Duration::from_millis(250);

/// The signals whose repetition can kill the process. Each counts alone, because a wrapper can follow Ctrl-C with a SIGTERM.
const REPEATABLE: [i32; 2] = [SIGINT, SIGTERM];

/// Number of reactors that this process has started.
static REACTORS: AtomicUsize = AtomicUsize::new(0);

/// Passes signals to the poll. If a handler loops, the reactor takes no signal, and a repeated one kills the process.
pub(super) struct Signals {
    queue: signal_hook_mio::v1_0::Signals,
    /// When the reactor took the first ending signal.
    first: Option<Instant>,
    repetition: Arc<Mutex<Repetition>>,
    /// The actions that read the flags of `repetition`.
    actions: Vec<SigId>,
    watcher: Option<iterator::Handle>,
}

/// Decides whether each of the [`REPEATABLE`] signals kills the process.
#[derive(Default)]
struct Repetition {
    /// Whether the signal has arrived more than [`SAME_SIGNAL`] ago. In a tested process, whether the reactor has taken it.
    is_old: [bool; 2],
    /// Whether the reactor has taken an ending signal and runs no handler. It then takes further signals too.
    is_responsive: bool,
    /// The result, which the signal handlers read.
    fatal_flags: [Arc<AtomicBool>; 2],
}

fn mark_as_old(repetition: &Mutex<Repetition>, signal: i32) {
    if let Some(index) = REPEATABLE.iter().position(|&other| other == signal) {
        update(repetition, |state| state.is_old[index] = true);
    }
}

fn update(repetition: &Mutex<Repetition>, change: impl FnOnce(&mut Repetition)) {
    let mut state = repetition.lock().expect("no change panics");
    change(&mut state);
    for (is_fatal, is_old) in state.fatal_flags.iter().zip(state.is_old) {
        is_fatal.store(is_old && !state.is_responsive, Ordering::SeqCst);
    }
}

/// Starts a thread that measures the age of signals. The reactor cannot do that while a handler loops, and a signal handler
/// that reads a clock needs `unsafe` code.
fn watch(repetition: Arc<Mutex<Repetition>>) -> io::Result<iterator::Handle> {
    let mut signals = iterator::Signals::new(REPEATABLE)?;
    let handle = signals.handle();
    thread::Builder::new().name("signals".to_owned()).spawn(move || {
        for signal in &mut signals {
            thread::sleep(SAME_SIGNAL);
            mark_as_old(&repetition, signal);
        }
    })?;
    Ok(handle)
}

impl Signals {
    pub(super) fn new(poll: &Poll, token: Token) -> io::Result<Self> {
        let has_default_effect = has_default_effect();
        REACTORS.fetch_add(1, Ordering::SeqCst);
        let mut queue = signal_hook_mio::v1_0::Signals::new([SIGUSR1])?;
        poll.registry().register(&mut queue, token, Interest::READABLE)?;

        let repetition = Repetition::default();
        let flags = repetition.fatal_flags.clone();
        let repetition = Arc::new(Mutex::new(repetition));
        let mut signals = Self { queue, first: None, repetition, actions: Vec::new(), watcher: None };
        for (signal, is_fatal) in REPEATABLE.into_iter().zip(flags) {
            signals.actions.push(flag::register_conditional_default(signal, Arc::clone(&is_fatal))?);
            if is_tested_process() {
                signals.actions.push(flag::register(signal, is_fatal)?);
            }
        }
        for signal in ending_signals() {
            signals.queue.add_signal(signal)?;
        }
        // In a test, a further thread would change what a seed does. There, the first signal itself makes the next one fatal.
        if !is_tested_process() {
            signals.watcher = watch(Arc::clone(&signals.repetition))
                .inspect_err(|error| log::warn!("a second signal will not end a handler that loops: {error}"))
                .ok();
        }
        has_default_effect.store(false, Ordering::SeqCst);
        Ok(signals)
    }

    /// Takes the signals that have arrived, without ending signals that count as the first one.
    pub(super) fn take(&mut self) -> Vec<i32> {
        let mut taken: Vec<_> = self.queue.pending().collect();
        taken.retain(|&signal| signal == SIGUSR1 || self.counts_ending_signal(signal));
        taken
    }

    fn counts_ending_signal(&mut self, signal: i32) -> bool {
        if let Some(first) = self.first {
            return first.elapsed() > SAME_SIGNAL;
        }
        self.first = Some(Instant::now());
        update(&self.repetition, |state| state.is_responsive = true);
        if is_tested_process() {
            mark_as_old(&self.repetition, signal);
        }
        true
    }

    /// Runs a handler. Meanwhile, a later repetition of a signal kills the process.
    pub(super) fn interruptible<T>(&mut self, handler: impl FnOnce() -> T) -> T {
        update(&self.repetition, |state| state.is_responsive = false);
        let result = handler();
        update(&self.repetition, |state| state.is_responsive = self.first.is_some());
        // Drop the ending signals that have waited for the handler: a quick repetition would now seem late.
        if self.first.is_some() && self.queue.pending().filter(|&signal| signal == SIGUSR1).count() > 0 {
            let _ = low_level::raise(SIGUSR1);
        }
        result
    }
}

impl Drop for Signals {
    fn drop(&mut self) {
        // The repetition of the first signal can still be on its way.
        let _ = self.take();
        let wait = self.first.and_then(|first| SAME_SIGNAL.checked_sub(first.elapsed()));
        if wait.is_none_or(|wait| restore_default_effect_after(wait).is_err()) {
            has_default_effect().store(true, Ordering::SeqCst);
        }

        if let Some(watcher) = &self.watcher {
            watcher.close();
        }
        for &action in &self.actions {
            low_level::unregister(action);
        }
    }
}

/// Gives the ending signals their default effect after a time, unless another reactor has started by then.
fn restore_default_effect_after(wait: Duration) -> io::Result<()> {
    let reactors = REACTORS.load(Ordering::SeqCst);
    thread::Builder::new().spawn(move || {
        thread::sleep(wait);
        if REACTORS.load(Ordering::SeqCst) == reactors {
            has_default_effect().store(true, Ordering::SeqCst);
        }
    })?;
    Ok(())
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
