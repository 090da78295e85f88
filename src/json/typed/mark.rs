//! Marks the `null` that stands for a float in a record, so that [`nan`](super::nan) needs no search.

use std::cell::Cell;

/// A `null` and a tab. It is the same JSON value for every other reader.
pub(super) const MARKED_NULL: &str = "null\t";

thread_local! {
    /// The number of marks, while a record is written. Not a field of the writer, where each message would pay for it.
    static MARKS: Cell<Option<usize>> = const { Cell::new(None) };
}

/// Runs `write`, in which each float that is not finite gets a mark. Also returns the number of marks.
#[inline]
pub(super) fn with_marks<T>(write: impl FnOnce() -> T) -> (T, usize) {
    struct Restore(Option<usize>);

    impl Drop for Restore {
        fn drop(&mut self) {
            MARKS.set(self.0);
        }
    }

    let _restore = Restore(MARKS.replace(Some(0)));
    (write(), MARKS.get().unwrap_or(0))
}

/// The text for a float that is not finite.
#[cold]
pub(super) fn null_of_float() -> &'static str {
    let Some(count) = MARKS.get() else { return "null" };
    MARKS.set(Some(count + 1));
    MARKED_NULL
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_get_no_marks_after_a_record_or_its_panic() {
        assert_eq!(with_marks(null_of_float), (MARKED_NULL, 1));
        assert_eq!(null_of_float(), "null");

        assert!(std::panic::catch_unwind(|| with_marks(|| panic!("in `serialize`"))).is_err());
        assert_eq!(null_of_float(), "null");
    }
}
