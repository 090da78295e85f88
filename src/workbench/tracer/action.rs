//! The tracer's reactions to a system call.

use super::arch::Call;
use super::threads::thread::{NEVER, Resume, Wait};

#[allow(clippy::large_enum_variant, reason = "it lives for one call")]
pub(super) enum Action {
    /// Make the call, which does not wait.
    Make,
    /// Make the call with these arguments, and handle its result.
    Observe(Call),
    /// Make the call with these arguments, without waiting, and handle its result. While the call would block, hold the
    /// thread. After the deadline, the result is `timed_out`.
    Try { call: Call, deadline: u64, timed_out: i64 },
    /// Hold the thread as if its call on a socket had blocked. After the socket's timeout, the result is `timed_out`.
    Block { timed_out: i64 },
    /// Return this result. A call that has not been made is skipped.
    Return(i64),
    /// Return this result after the turns of the other threads.
    Yield(i64),
    /// Hold the thread until an event or the deadline.
    Hold { wait: Wait, deadline: u64, expiry: Resume },
    /// Let the thread make its call again.
    Rewind,
    /// Let the thread exit, alone or with its whole process.
    Exit { is_process: bool },
    /// End the test, because this feature is not supported.
    Refuse(&'static str),
}

impl Action {
    /// Skips the call, which fails with this error number.
    pub(super) const fn error(errno: i32) -> Self {
        Self::Return(failure(errno))
    }

    /// Tries a call that has no timeout.
    pub(super) const fn block(call: &Call) -> Self {
        Self::Try { call: *call, deadline: NEVER, timed_out: 0 }
    }

    /// Holds a thread that spins.
    pub(super) const fn delay(deadline: u64, expiry: Resume) -> Self {
        Self::Hold { wait: Wait::Turn, deadline, expiry }
    }
}

/// The result of a call that fails with this error number.
pub(super) const fn failure(errno: i32) -> i64 {
    -(errno as i64)
}
