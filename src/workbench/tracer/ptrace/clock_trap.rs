//! Gives the tracer's thread the nodes' trap for reads of the processor's clock.
//!
//! On x86-64, each switch between threads with and without the trap writes a control register. In a virtual machine, that
//! takes a fifth of a test.

use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::{TimeStampCounterReadability as Readability, set_time_stamp_counter_readability};
use rustix::time::{ClockId, Timespec, clock_gettime};

static IS_ALLOWED: AtomicBool = AtomicBool::new(false);

/// Declares that no allocator, logger or workload of this program reads a clock.
#[cfg(feature = "cli")]
pub(crate) fn allow_clock_trap() {
    // A preloaded library can replace the allocator.
    let has_only_own_code = std::env::var_os("LD_PRELOAD").is_none_or(|libraries| libraries.is_empty())
        && !std::path::Path::new("/etc/ld.so.preload").exists();
    IS_ALLOWED.store(cfg!(target_arch = "x86_64") && has_only_own_code, Ordering::Relaxed);
}

/// While the trap is set, a read of a precise clock on its thread, such as `Instant::now`, ends the process.
///
/// New threads and programs inherit it.
pub(crate) struct ClockTrap {
    /// The coarse time at which the trap was set, if it is.
    set_at: Option<Timespec>,
}

impl ClockTrap {
    /// Sets the trap, if the program has allowed that.
    pub(crate) fn set() -> Self {
        // The first use of this generator on a thread reads the clock.
        fastrand::bool();
        let is_set = IS_ALLOWED.load(Ordering::Relaxed)
            && set_time_stamp_counter_readability(Readability::RaiseSIGSEGV).is_ok();
        Self { set_at: is_set.then(coarse_time) }
    }

    /// Runs code that may read the clock. With the trap, this happens only once in a few milliseconds.
    pub(crate) fn run_now_and_then(&mut self, code: impl FnOnce()) {
        match self.set_at {
            None => code(),
            Some(time) if time == coarse_time() => {}
            Some(_) => {
                self.release();
                code();
                *self = Self::set();
            }
        }
    }

    pub(crate) fn release(&mut self) {
        if self.set_at.take().is_some() {
            let _ = set_time_stamp_counter_readability(Readability::Readable);
        }
    }
}

impl Drop for ClockTrap {
    fn drop(&mut self) {
        self.release();
    }
}

/// The kernel keeps this time in memory.
fn coarse_time() -> Timespec {
    clock_gettime(ClockId::MonotonicCoarse)
}
