//! Marks the `null` that stands for a float in a record, so that [`nan`](super::nan) needs no search.

use std::cell::Cell;

/// A `null` and a tab. It is the same JSON value for every other reader.
pub(super) const MARKED_NULL: &str = "null\t";

thread_local! {
    /// Not a field of the writer, where each value of each message would pay for it.
    static MARKS_FLOATS: Cell<bool> = const { Cell::new(false) };
}

/// Runs `write`, in which each float that is not finite gets a mark.
pub(super) fn with_marks<T>(write: impl FnOnce() -> T) -> T {
    struct Restore(bool);

    impl Drop for Restore {
        fn drop(&mut self) {
            MARKS_FLOATS.set(self.0);
        }
    }

    let _restore = Restore(MARKS_FLOATS.replace(true));
    write()
}

/// The text for a float that is not finite.
#[cold]
pub(super) fn null_of_float() -> &'static str {
    if MARKS_FLOATS.get() { MARKED_NULL } else { "null" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_get_no_marks_after_a_record_or_its_panic() {
        assert_eq!(with_marks(null_of_float), MARKED_NULL);
        assert_eq!(null_of_float(), "null");

        assert!(std::panic::catch_unwind(|| with_marks(|| panic!("in `serialize`"))).is_err());
        assert_eq!(null_of_float(), "null");
    }
}
