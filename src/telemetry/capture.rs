//! Collects the stderr of a node that runs inside the workbench's process.

use std::cell::{Cell, RefCell};
use std::fmt;

use log::Level;

/// Maximum bytes that one call of [`capture`] returns. Later lines are dropped.
const CAPTURED_MAX: usize = 16 << 20;

/// The lines that a test collects. Each variant includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Capture {
    Nothing,
    /// The lines of `state!`, and the warnings of a node about bad lines, failed handlers and failed tasks. They need no
    /// logger, because a library must not install one: the program could not install its own afterwards.
    States,
    /// All records that the logger of this crate gets. They do not reach the stderr of this process.
    Log,
}

thread_local! {
    static CAPTURE: Cell<Capture> = const { Cell::new(Capture::Nothing) };
    static CAPTURED: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Calls `run`. Also returns the lines of this thread in the meantime.
#[inline]
pub(crate) fn capture<T>(lines: Capture, run: impl FnOnce() -> T) -> (T, Vec<u8>) {
    /// Ends the capture, also in a panic.
    struct Guard;

    impl Drop for Guard {
        fn drop(&mut self) {
            CAPTURE.set(Capture::Nothing);
        }
    }

    CAPTURE.set(lines);
    let _guard = Guard;
    (run(), CAPTURED.take())
}

/// Whether this thread captures the lines of `state!`.
#[inline]
pub(super) fn captures_states() -> bool {
    CAPTURE.get() >= Capture::States
}

/// Takes a record of the logger if this thread captures the log. Returns whether it does.
pub(crate) fn take_record(record: &[u8]) -> bool {
    let is_taken = CAPTURE.get() == Capture::Log;
    if is_taken {
        append(record);
    }
    is_taken
}

/// Captures a failure in the format of the logger, unless the logger's own record is captured.
pub(crate) fn copy_failure(level: Level, text: fmt::Arguments<'_>) {
    if CAPTURE.get() == Capture::States {
        append(format!("messenger: {}: {text}\n", level.as_str().to_lowercase()).as_bytes());
    }
}

pub(super) fn append(line: &[u8]) {
    CAPTURED.with_borrow_mut(|captured| {
        if captured.len() + line.len() <= CAPTURED_MAX {
            captured.extend_from_slice(line);
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_taken_only_during_a_capture_and_up_to_a_limit() {
        let record = vec![b'x'; CAPTURED_MAX / 2];
        let (are_taken, captured) = capture(Capture::Log, || (0..3).all(|_| take_record(&record)));
        assert!(are_taken && captured.len() == CAPTURED_MAX);
        assert!(!take_record(b"later"));
        assert!(capture(Capture::Log, || ()).1.is_empty());
    }

    #[test]
    fn a_failure_is_captured_once() {
        let fail = || {
            copy_failure(Level::Warn, format_args!("no quorum"));
            take_record(b"messenger: warn: no quorum\n")
        };
        for lines in [Capture::States, Capture::Log] {
            assert_eq!(
                capture(lines, fail),
                (lines == Capture::Log, b"messenger: warn: no quorum\n".to_vec())
            );
        }
    }
}
