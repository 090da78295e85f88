//! The signal handler that kills the process when the reactor cannot take a signal: while a handler of the node loops, and
//! after the reactor has ended.
//!
//! It reads the clock itself. A second thread for that would make `malloc` take locks.

use std::sync::OnceLock;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::{Duration, Instant};

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::low_level;

/// Signals within this time count as one. `timeout` sends two, and a wrapper can pass on a Ctrl-C that both have got.
pub(crate) const SAME_SIGNAL: Duration = Duration::from_millis(250);

/// The signals whose repetition can kill the process. Each counts alone, because a wrapper can follow Ctrl-C with a SIGTERM.
const REPEATABLE: [i32; 2] = [SIGINT, SIGTERM];

const NEVER: u64 = u64::MAX;

/// Decides whether a signal kills the process. All times are microseconds since `origin`.
pub(super) struct Fatal {
    origin: Instant,
    /// For each of the [`REPEATABLE`] signals, the time from which it is a repetition.
    repeated_from: [AtomicU64; 2],
    /// Whether a repetition kills the process.
    kills_at_repetition: AtomicBool,
    /// The time from which a signal has its default effect.
    default_from: AtomicU64,
}

impl Fatal {
    /// Returns the state of this process. The first call installs the handler for each signal in `signals()`, which also
    /// returns whether the signal has its default effect so far.
    ///
    /// signal-hook cannot remove its handler from a signal, so this one stays. Without it, the signal would be ignored.
    pub(super) fn install(signals: impl FnOnce() -> Vec<(i32, bool)>) -> &'static Self {
        static FATAL: OnceLock<Fatal> = OnceLock::new();

        let mut is_new = false;
        let fatal = FATAL.get_or_init(|| {
            is_new = true;
            Self::new()
        });
        if is_new {
            for (signal, had_default_effect) in signals() {
                fatal.register(signal, had_default_effect);
            }
        }
        fatal
    }

    fn new() -> Self {
        Self {
            origin: Instant::now(),
            repeated_from: [const { AtomicU64::new(NEVER) }; 2],
            kills_at_repetition: AtomicBool::new(false),
            default_from: AtomicU64::new(0),
        }
    }

    #[expect(unsafe_code, reason = "no safe interface lets a signal handler read the clock")]
    fn register(&'static self, signal: i32, had_default_effect: bool) {
        let action = move || {
            if self.kills(signal, had_default_effect, self.origin.elapsed()) {
                let _ = low_level::emulate_default_handler(signal);
            }
        };
        // SAFETY: `register` needs an action that is async-signal-safe and does not panic.
        // - On Unix, std documents `Instant` as a call of `clock_gettime`, which signal-safety(7) lists. That is its
        //   present implementation, and no promise. `elapsed` then subtracts with saturation. It would panic if the
        //   clock did not exist, but `origin` has come from the same clock.
        // - `kills` uses only atomics, which are free of locks, and saturating arithmetic. It does not allocate.
        // - signal-hook documents `emulate_default_handler` as async-signal-safe.
        let registered = unsafe { low_level::register(signal, action) };
        // If this has failed, the reactor cannot register the signal either, and returns that error.
        drop(registered);
    }

    /// Records a signal, and returns whether it kills the process. This runs in the signal handler.
    fn kills(&self, signal: i32, had_default_effect: bool, now: Duration) -> bool {
        if had_default_effect && micros(now) >= self.default_from.load(SeqCst) {
            return true;
        }

        let mut repeatable = REPEATABLE.iter().zip(&self.repeated_from);
        let Some((_, repeated_from)) = repeatable.find(|&(&other, _)| other == signal) else { return false };
        let repeated_from = repeated_from.fetch_min(micros(now.saturating_add(SAME_SIGNAL)), SeqCst);
        micros(now) >= repeated_from && self.kills_at_repetition.load(SeqCst)
    }

    /// Takes the default effect from the signals, because a reactor takes them. Earlier signals do not count.
    pub(super) fn start(&self) {
        for repeated_from in &self.repeated_from {
            repeated_from.store(NEVER, SeqCst);
        }
        self.set_kills_at_repetition(true);
        self.default_from.store(NEVER, SeqCst);
    }

    pub(super) fn set_kills_at_repetition(&self, kills: bool) {
        self.kills_at_repetition.store(kills, SeqCst);
    }

    /// Gives the signals their default effect again, from a time on.
    pub(super) fn end(&self, default_from: Instant) {
        self.set_kills_at_repetition(false);
        self.default_from.store(micros(default_from.duration_since(self.origin)), SeqCst);
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(NEVER)
}

#[cfg(test)]
mod tests {
    use signal_hook::consts::SIGHUP;

    use super::*;

    fn started() -> Fatal {
        let fatal = Fatal::new();
        fatal.start();
        fatal
    }

    fn kills(fatal: &Fatal, signal: i32, millis: u64) -> bool {
        fatal.kills(signal, true, Duration::from_millis(millis))
    }

    #[test]
    fn a_repetition_counts_from_the_first_signal_of_its_kind() {
        let fatal = started();
        assert_eq!([1000, 1100, 1249].map(|millis| kills(&fatal, SIGTERM, millis)), [false; 3]);
        assert!(!kills(&fatal, SIGINT, 1250));
        assert!(kills(&fatal, SIGTERM, 1250));
    }

    #[test]
    fn a_repeated_hangup_does_not_kill() {
        let fatal = started();
        assert_eq!([0, 1000].map(|millis| kills(&fatal, SIGHUP, millis)), [false; 2]);
    }

    #[test]
    fn a_responsive_reactor_takes_a_repetition_itself() {
        let fatal = started();
        kills(&fatal, SIGINT, 0);
        fatal.set_kills_at_repetition(false);
        assert!(!kills(&fatal, SIGINT, 1000));
    }

    #[test]
    fn after_the_reactor_only_a_signal_with_a_default_effect_kills() {
        let fatal = started();
        kills(&fatal, SIGTERM, 0);
        fatal.end(fatal.origin + Duration::from_secs(1));
        assert_eq!([999, 1000].map(|millis| kills(&fatal, SIGTERM, millis)), [false, true]);
        assert!(!fatal.kills(SIGTERM, false, Duration::from_secs(2)));

        fatal.start();
        assert!(!kills(&fatal, SIGTERM, 3000));
    }
}
