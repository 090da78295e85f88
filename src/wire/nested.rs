//! Reads the arrays and objects in the slots of a [template](super::template).

use std::num::NonZeroUsize;

use memchr::memchr;

use crate::json::flat::check_flat;
use crate::json::grammar::check_nested;
use crate::json::index::Index;
use crate::json::scan::find_line;
use crate::json::tape::Tape;
use crate::json::text::MAX_DEPTH;

/// Number of objects around the value of a field: the envelope and the body.
const FIELD_DEPTH: usize = 2;

/// Checks nested values. simd-json indexes a line once, from the first value on that needs an index.
#[derive(Debug)]
pub(super) struct NestedReader {
    pub(super) index: Index,
    /// Whether `index` belongs to the current line.
    is_indexed: bool,
}

impl NestedReader {
    pub(super) fn new() -> Self {
        Self { index: Index::new(), is_indexed: false }
    }

    /// Appends the array or object at `start` to the tape, and returns its end. An empty tape means a new line.
    ///
    /// The line begins with `bytes`, and ends at `length` or a newline. Sets `escapes` if the value can have a backslash.
    #[inline(never)]
    pub(super) fn read(
        &mut self,
        bytes: &[u8],
        length: Option<NonZeroUsize>,
        start: usize,
        escapes: &mut bool,
        tape: &mut Tape,
    ) -> Option<usize> {
        if tape.len() == 0 {
            self.is_indexed = false;
        }

        let bytes = match length {
            Some(length) => &bytes[..length.get()],
            None => bytes,
        };
        if let Some(end) = check_flat(bytes, start, tape) {
            return Some(end);
        }

        let rest = bytes.get(start..)?;
        let tokens = if self.is_indexed {
            self.index.tokens_from(start)
        } else {
            let (rest_length, has_backslash) = match length {
                Some(_) => (rest.len(), memchr(b'\\', rest).is_some()),
                None => find_line(rest)?,
            };
            *escapes |= has_backslash;
            self.index.fill(&bytes[..start + rest_length], start)?
        };
        self.is_indexed = true;

        check_nested(&tokens, MAX_DEPTH - FIELD_DEPTH, *escapes, tape).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the end of the value at `start`, in a line that ends at a newline.
    fn value_end(text: &str, start: usize) -> Option<usize> {
        NestedReader::new().read(text.as_bytes(), None, start, &mut false, &mut Tape::default())
    }

    #[test]
    fn a_value_ends_at_its_closing_bracket() {
        assert_eq!(value_end("\"a\":[1,2],\"b\":3}}\n", 4), Some(9));
        assert_eq!(value_end("\"a\":{\"b\":\"}\"}}}\n", 4), Some(13));
    }

    #[test]
    fn a_value_has_to_end_within_its_line() {
        assert_eq!(value_end("[[1\n]]\n", 0), None);
        for (length, end) in [(4, None), (5, Some(5))] {
            let length = NonZeroUsize::new(length);
            assert_eq!(NestedReader::new().read(b"[[1]]", length, 0, &mut false, &mut Tape::default()), end);
        }
    }

    #[test]
    fn the_envelope_and_the_body_count_as_levels_of_nesting() {
        let nested = |depth| format!("{}{}\n", "[".repeat(depth), "]".repeat(depth));
        assert!(value_end(&nested(MAX_DEPTH - 2), 0).is_some());
        assert!(value_end(&nested(MAX_DEPTH - 1), 0).is_none());
    }

    #[test]
    fn a_backslash_sets_escapes_and_nothing_clears_it() {
        for (line, before, after) in [
            (r#"["n"]"#, false, false),
            (r#"["\n"]"#, false, true),
            (r#"["n"]"#, true, true),
            (r#"["\n"]"#, true, true),
        ] {
            for length in [None, NonZeroUsize::new(line.len())] {
                let text = format!("{line}\n\\");
                let mut escapes = before;
                NestedReader::new()
                    .read(text.as_bytes(), length, 0, &mut escapes, &mut Tape::default())
                    .unwrap();
                assert_eq!(escapes, after, "{line}");
            }
        }
    }

    #[test]
    fn an_index_serves_all_values_of_one_line() {
        let mut reader = NestedReader::new();
        let mut tape = Tape::default();
        let line = b"[[1]],[[2,3]]\n";
        assert_eq!(reader.read(line, None, 0, &mut false, &mut tape), Some(5));
        assert_eq!(reader.read(line, None, 6, &mut false, &mut tape), Some(13));

        tape.clear();
        assert_eq!(reader.read(b"[[456]]\n", None, 0, &mut false, &mut tape), Some(7));
    }
}
