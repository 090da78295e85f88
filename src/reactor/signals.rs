//! Passes signals to the reactor.

use std::io;
use std::time::Instant;

use mio::{Interest, Poll};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM, SIGUSR1};
use signal_hook::low_level;

use super::fatal::{Fatal, SAME_SIGNAL};
use super::poller::SIGNALS;

/// Passes signals to the poll. If a handler loops, the reactor takes no signal, and a repeated one kills the process.
pub(super) struct Signals {
    queue: signal_hook_mio::v1_0::Signals,
    /// When the reactor took the first ending signal.
    first: Option<Instant>,
    fatal: &'static Fatal,
}

impl Signals {
    pub(super) fn new(poll: &Poll) -> io::Result<Self> {
        let fatal = Fatal::install(|| {
            let changed = signal_mask("SigIgn:").unwrap_or(0) | signal_mask("SigCgt:").unwrap_or(0);
            ending_signals().into_iter().map(|signal| (signal, changed & bit(signal) == 0)).collect()
        });

        let mut queue = signal_hook_mio::v1_0::Signals::new([SIGUSR1].into_iter().chain(ending_signals()))?;
        poll.registry().register(&mut queue, SIGNALS, Interest::READABLE)?;
        fatal.start();
        Ok(Self { queue, first: None, fatal })
    }

    /// Takes the signals that have arrived, without ending signals that count as the first one.
    pub(super) fn take(&mut self) -> Vec<i32> {
        let mut taken: Vec<_> = self.queue.pending().collect();
        taken.retain(|&signal| signal == SIGUSR1 || self.counts_ending_signal());
        taken
    }

    fn counts_ending_signal(&mut self) -> bool {
        if let Some(first) = self.first {
            return first.elapsed() > SAME_SIGNAL;
        }
        self.first = Some(Instant::now());
        // From here on the reactor runs no handler, so it takes further signals too.
        self.fatal.set_kills_at_repetition(false);
        true
    }

    /// Runs a handler. Meanwhile, a later repetition of a signal kills the process.
    pub(super) fn interruptible<T>(&mut self, handler: impl FnOnce() -> T) -> T {
        self.fatal.set_kills_at_repetition(true);
        let result = handler();
        self.fatal.set_kills_at_repetition(self.first.is_none());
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
        self.fatal.end(self.first.map_or_else(Instant::now, |first| first + SAME_SIGNAL));
    }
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
