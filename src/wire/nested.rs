//! Reads the arrays and objects in the slots of a [template](super::template).

use std::num::NonZeroUsize;

use memchr::memchr;

use super::segments::NestedSlot;
use super::shapes::Shapes;
use crate::json::flat::check_flat;
use crate::json::grammar::check_nested;
use crate::json::index::Index;
use crate::json::scan::find_line;
use crate::json::tape::Tape;
use crate::json::text::MAX_DEPTH;

/// Number of objects around the value of a field: the envelope and the body.
const FIELD_DEPTH: usize = 2;

/// Maximum number of fields with their own shapes. Further fields share those of the last one.
const FIELDS_MAX: u8 = 32;

/// Checks nested values. simd-json indexes a line once, from the first value on that has no known [shape](Shapes).
#[derive(Debug)]
pub(super) struct NestedReader {
    pub(super) index: Index,
    /// Whether `index` belongs to the current line.
    is_indexed: bool,
    /// The name and the shapes of each field.
    fields: Vec<(Box<str>, Shapes)>,
}

impl NestedReader {
    pub(super) fn new() -> Self {
        Self { index: Index::new(), is_indexed: false, fields: Vec::new() }
    }

    /// Returns the number of the field with this name, or `None` if the name is too long for a template.
    pub(super) fn number_of(&mut self, name: &str) -> Option<u8> {
        if name.len() > usize::from(u8::MAX) {
            return None;
        }

        let known = self.fields.iter().position(|(known, _)| **known == *name);
        if known.is_none() && self.fields.len() < usize::from(FIELDS_MAX) {
            self.fields.push((name.into(), Shapes::new()));
        }
        known.unwrap_or(self.fields.len() - 1).try_into().ok()
    }

    pub(super) fn remove_fields(&mut self) {
        self.fields.clear();
    }

    /// Appends the array or object of a slot to the tape, and returns its end. An empty tape means a new line.
    ///
    /// The line begins with `bytes`, and ends at `length` or a newline. Sets `escapes` if the value can have a backslash.
    #[inline(never)]
    pub(super) fn read(
        &mut self,
        bytes: &[u8],
        length: Option<NonZeroUsize>,
        NestedSlot { start, field, .. }: NestedSlot,
        escapes: &mut bool,
        tape: &mut Tape,
    ) -> Option<usize> {
        let root = tape.len();
        if root == 0 {
            self.is_indexed = false;
        }

        let line = length.map_or(bytes, |length| &bytes[..length.get()]);
        if let Some(end) = check_flat(line, start, tape) {
            return Some(end);
        }

        let (_, shapes) = self.fields.get_mut(usize::from(field))?;
        if !shapes.take_turn() {
            return self.read_indexed(line, length, start, escapes, tape);
        }
        if let Some(end) = shapes.read(bytes, start, line.len(), escapes, tape) {
            return Some(end);
        }

        let end = self.read_indexed(line, length, start, escapes, tape)?;
        let (_, shapes) = &mut self.fields[usize::from(field)];
        shapes.learn(line, tape.tree(root));
        Some(end)
    }

    #[inline(never)]
    fn read_indexed(
        &mut self,
        bytes: &[u8],
        length: Option<NonZeroUsize>,
        start: usize,
        escapes: &mut bool,
        tape: &mut Tape,
    ) -> Option<usize> {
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

    /// A reader with one field.
    fn reader() -> NestedReader {
        let mut reader = NestedReader::new();
        reader.number_of("a");
        reader
    }

    const fn slot(start: usize) -> NestedSlot {
        NestedSlot { start, field: 0, boundary: 1 }
    }

    /// Returns the end of the value at `start`, in a line that ends at a newline.
    fn value_end(text: &str, start: usize) -> Option<usize> {
        reader().read(text.as_bytes(), None, slot(start), &mut false, &mut Tape::default())
    }

    #[test]
    fn fields_beyond_the_limit_share_the_last_number() {
        let mut reader = NestedReader::new();
        for _ in 0..2 {
            for number in 0..=FIELDS_MAX {
                assert_eq!(reader.number_of(&number.to_string()), Some(number.min(FIELDS_MAX - 1)));
            }
        }
    }

    #[test]
    fn a_long_name_is_not_kept() {
        let mut reader = NestedReader::new();
        assert_eq!([256, 255].map(|length| reader.number_of(&"k".repeat(length))), [None, Some(0)]);
    }

    #[test]
    fn a_value_with_a_known_shape_is_not_indexed() {
        let mut reader = reader();
        for (value, is_indexed, has_escapes) in
            [(r#"{"a":"x"}"#, true, false), (r#"{"a":"yz"}"#, false, false), (r#"{"a":"\n"}"#, false, true)]
        {
            let mut escapes = false;
            let line = format!("{value}\n{:64}", "");
            let end = reader.read(line.as_bytes(), None, slot(0), &mut escapes, &mut Tape::default());
            assert_eq!((end, reader.is_indexed, escapes), (Some(value.len()), is_indexed, has_escapes));
        }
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
            assert_eq!(reader().read(b"[[1]]", length, slot(0), &mut false, &mut Tape::default()), end);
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
                reader().read(text.as_bytes(), length, slot(0), &mut escapes, &mut Tape::default()).unwrap();
                assert_eq!(escapes, after, "{line}");
            }
        }
    }

    #[test]
    fn an_index_serves_all_values_of_one_line() {
        let mut reader = reader();
        let mut tape = Tape::default();
        let line = b"[[1]],[[2,3]]\n";
        assert_eq!(reader.read(line, None, slot(0), &mut false, &mut tape), Some(5));
        assert_eq!(reader.read(line, None, slot(6), &mut false, &mut tape), Some(13));

        tape.clear();
        assert_eq!(reader.read(b"[[456]]\n", None, slot(0), &mut false, &mut tape), Some(7));
    }
}
