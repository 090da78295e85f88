//! The clocks of Linux, and what they show at the start of a test. All times are in nanoseconds.

use fastrand::Rng;
use nix::libc;

use crate::workbench::environment::fault::FIRST_DATE;
use crate::workbench::tracer::ptrace::memory::{MICROSECOND, SECOND};

/// The least time since the machine has started.
const UPTIME_MIN: u64 = 1_000 * SECOND;

/// Tests with different seeds start at different times of this interval: many programs seed a generator from the time.
const SPREAD: u64 = 12 * 3_600 * SECOND;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Clock {
    Realtime,
    Monotonic,
    /// The CPU time of a process or thread.
    Processor,
}

impl Clock {
    /// Returns the clock with a `clockid_t`, if Linux has one.
    pub(crate) const fn from_id(id: i32) -> Option<Self> {
        match id {
            libc::CLOCK_REALTIME
            | libc::CLOCK_REALTIME_COARSE
            | libc::CLOCK_REALTIME_ALARM
            | libc::CLOCK_TAI => Some(Self::Realtime),
            libc::CLOCK_MONOTONIC
            | libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_BOOTTIME
            | libc::CLOCK_BOOTTIME_ALARM => Some(Self::Monotonic),
            // A negative id contains the id of a process or thread.
            libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID | ..0 => Some(Self::Processor),
            _ => None,
        }
    }
}

/// What the clocks of a node show at the start of the test.
#[derive(Clone, Copy)]
pub(crate) struct Epochs {
    pub(crate) realtime: u64,
    /// It is negative if the machine has booted during the test.
    pub(super) monotonic: i64,
}

impl Epochs {
    pub(crate) fn new(seed: u64) -> Self {
        let offset = Rng::with_seed(seed).u64(..SPREAD);
        Self {
            realtime: FIRST_DATE.as_micros() * MICROSECOND + offset,
            monotonic: (UPTIME_MIN + offset).cast_signed(),
        }
    }

    /// What the monotonic clock shows at a time of the test.
    pub(crate) const fn monotonic_at(self, now: u64) -> u64 {
        now.saturating_add_signed(self.monotonic)
    }

    /// Converts a time of a clock to the time since the start of the test. Earlier times become 0.
    pub(crate) const fn since_start(self, clock: Clock, nanos: u64) -> u64 {
        match clock {
            Clock::Realtime => nanos.saturating_sub(self.realtime),
            Clock::Monotonic => nanos.saturating_add_signed(-self.monotonic),
            Clock::Processor => nanos,
        }
    }
}
