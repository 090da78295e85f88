//! Keeps the log of a node that runs inside the workbench's process apart from the log of the workbench.

use std::cell::{Cell, RefCell};

/// Maximum bytes that one call of [`capture`] returns. Later records are dropped.
#[cfg(unix)]
const CAPTURED_MAX: usize = 16 << 20;

thread_local! {
    static IS_CAPTURING: Cell<bool> = const { Cell::new(false) };
    static CAPTURED: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Calls `run`. Also returns the lines that the logger of this crate got from this thread in the meantime.
#[inline]
pub(crate) fn capture<T>(run: impl FnOnce() -> T) -> (T, Vec<u8>) {
    /// Ends the capture, also in a panic.
    struct Guard;

    impl Drop for Guard {
        fn drop(&mut self) {
            IS_CAPTURING.set(false);
        }
    }

    IS_CAPTURING.set(true);
    let _guard = Guard;
    (run(), CAPTURED.take())
}

/// Whether this thread is inside [`capture`].
#[cfg(unix)]
#[inline]
pub(crate) fn is_capturing() -> bool {
    IS_CAPTURING.get()
}

/// Takes a record if this thread is inside [`capture`]. Returns whether it is.
#[cfg(unix)]
pub(crate) fn take_record(record: &[u8]) -> bool {
    if !is_capturing() {
        return false;
    }

    CAPTURED.with_borrow_mut(|captured| {
        if captured.len() + record.len() <= CAPTURED_MAX {
            captured.extend_from_slice(record);
        }
    });
    true
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    #[test]
    fn records_are_taken_only_during_a_capture_and_up_to_a_limit() {
        let record = vec![b'x'; CAPTURED_MAX / 2];
        let (are_taken, captured) = capture(|| (0..3).all(|_| take_record(&record)));
        assert!(are_taken && captured.len() == CAPTURED_MAX);
        assert!(!take_record(b"later"));
        assert!(capture(|| ()).1.is_empty());
    }
}
