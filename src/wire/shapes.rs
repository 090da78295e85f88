//! Templates of the short arrays and objects in one field.
//!
//! For a short value, the start of simd-json takes longer than its work. Such values often repeat their shape: the same
//! brackets and keys, with other strings and numbers. A shape is a [template](super::segments) with the tape that simd-json's
//! index gave for its first value.

use super::outline::{Outline, common_tag, scalar_slot};
use super::segments::{Added, Segments};
use crate::json::members::{BOUNDARIES, Span};
use crate::json::tape::{Entry, Tape, Tree, narrow};

/// Maximum number of shapes of a field.
const SHAPES_MAX: usize = 64;

/// Maximum number of keys and values in a shape.
const ENTRIES_MAX: usize = 64;

/// A match saves as much time as this many comparisons without a match take.
const MATCH_GAIN: u32 = 4;

/// At this debt, the shapes are removed and [`SKIPS`] values are not compared. It allows learning all shapes in a row.
const DEBT_MAX: u32 = 128;

const SKIPS: u32 = 32 * 1024;

/// The shapes of a field.
#[derive(Debug)]
pub(super) struct Shapes {
    segments: Segments,
    /// The tape of each shape, with the span of each entry.
    tapes: Vec<Box<[(Entry, Span)]>>,
    /// The unpaid cost of values without a shape, such as maps with changing keys.
    debt: u32,
    /// Number of values to skip.
    skips: u32,
}

impl Shapes {
    pub(super) fn new() -> Self {
        Self { segments: Segments::new(), tapes: Vec::new(), debt: 0, skips: 0 }
    }

    /// Whether the next value should be compared with the shapes, and learned if it has none.
    #[inline(always)]
    pub(super) const fn take_turn(&mut self) -> bool {
        let is_due = self.skips == 0;
        self.skips = self.skips.saturating_sub(1);
        is_due
    }

    /// Appends the value at `start` to the tape if it has a known shape and ends by `end_max`. Returns its end.
    #[inline(always)]
    pub(super) fn read(
        &mut self,
        bytes: &[u8],
        start: usize,
        end_max: usize,
        escapes: &mut bool,
        tape: &mut Tape,
    ) -> Option<usize> {
        let mut boundaries = [0; BOUNDARIES];
        boundaries[0] = narrow(start);
        let found =
            self.segments.find(bytes, start, &mut boundaries, escapes, |_, _| None, |end| end <= end_max)?;

        let shape = self.tapes.get(usize::from(found.template))?;
        tape.extend(shape.iter().map(|(entry, span)| entry.moved_to(span.range(&boundaries))));
        self.debt = self.debt.saturating_sub(MATCH_GAIN);
        Some(found.end)
    }

    /// Learns the shape of a checked value that had none.
    #[inline(never)]
    pub(super) fn learn(&mut self, line: &[u8], value: Tree<'_>) {
        self.debt += 1;
        if self.debt == DEBT_MAX {
            *self = Self { skips: SKIPS, ..Self::new() };
        } else if self.tapes.len() < SHAPES_MAX && value.inner.len() < ENTRIES_MAX {
            self.add(line, value);
        }
    }

    /// Returns `None` if the value is too unusual for a shape.
    fn add(&mut self, line: &[u8], value: Tree<'_>) -> Option<()> {
        let mut outline = Outline::new(line, value.root.range());
        for (expect, slot) in value.inner.iter().filter_map(|&entry| scalar_slot(entry)) {
            outline.add_slot(expect, slot)?;
        }

        let entries = [value.root].into_iter().chain(value.inner.iter().copied());
        let tape = entries.map(|mut entry| {
            entry.tag = common_tag(entry);
            Some((entry, outline.span(entry.range())?))
        });
        let tape = tape.collect::<Option<_>>()?;

        if self.segments.add(outline.template(self.tapes.len())?) == Added::New {
            self.tapes.push(tape);
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::members::SLOTS_MAX;
    use crate::json::parser::Parser;
    use crate::json::tape::Tag;
    use crate::json::text::Text;
    use crate::wire::segments::SEGMENT_MAX;

    fn learn(shapes: &mut Shapes, value: &str) {
        let mut parser = Parser::new();
        shapes.learn(value.as_bytes(), parser.tree(Text { line: value, escapes: true }).unwrap());
    }

    fn trained(value: &str) -> Shapes {
        let mut shapes = Shapes::new();
        learn(&mut shapes, value);
        shapes
    }

    /// Returns the tape of a value that has other text before and after it.
    fn read(shapes: &mut Shapes, value: &str) -> Option<Vec<(Tag, String)>> {
        let line = format!("before:{value}\n{:SEGMENT_MAX$}", "");
        let mut tape = Tape::default();
        let end = shapes.read(line.as_bytes(), 7, usize::MAX, &mut false, &mut tape)?;
        assert_eq!(&line[7..end], value);
        Some(tape.tree(0).inner.iter().map(|entry| (entry.tag, line[entry.range()].to_owned())).collect())
    }

    #[test]
    fn a_value_of_the_same_shape_gets_its_own_positions() {
        let mut shapes = trained(r#"{"a": ["", 1], "b": -1}"#);
        let expected = [
            (Tag::Key, r#""a""#),
            (Tag::Array, r#"["x\n", 234]"#),
            (Tag::String, r#""x\n""#),
            (Tag::Natural, "234"),
            (Tag::Key, r#""b""#),
            (Tag::Scalar, "null"),
        ];
        let expected = expected.map(|(tag, text)| (tag, text.to_owned()));
        assert_eq!(read(&mut shapes, r#"{"a": ["x\n", 234], "b": null}"#).unwrap(), expected);
    }

    #[test]
    fn other_shapes_and_invalid_values_do_not_match() {
        let mut shapes = trained(r#"[{"a":1},"x"]"#);
        for value in [
            r#"[{"b":1},"x"]"#,
            r#"[{"a":1},"x",2]"#,
            r#"[{"a":1],"x"]"#,
            r#"[{"a":01},"x"]"#,
            r#"[{"a":1.5},"x"]"#,
            r#"[{"a":1},"\x"]"#,
            r#"[{"a":1},"x]"#,
        ] {
            assert_eq!(read(&mut shapes, value), None, "{value}");
        }
    }

    #[test]
    fn a_value_has_to_end_within_its_line() {
        let text = format!("[[1]]{:SEGMENT_MAX$}", "");
        for (end_max, end) in [(4, None), (5, Some(5))] {
            assert_eq!(
                trained("[[2]]").read(text.as_bytes(), 0, end_max, &mut false, &mut Tape::default()),
                end
            );
        }
    }

    #[test]
    fn slots_and_entries_are_limited() {
        for (element, most) in [("1", SLOTS_MAX), ("[]", ENTRIES_MAX - 1)] {
            for count in [most, most + 1] {
                let value = format!("[{}]", vec![element; count].join(","));
                assert_eq!(read(&mut trained(&value), &value).is_some(), count == most, "{value}");
            }
        }
    }

    #[test]
    fn the_number_of_shapes_is_limited() {
        let mut shapes = Shapes::new();
        for key in 0..=SHAPES_MAX {
            let value = format!(r#"{{"{key}":1}}"#);
            learn(&mut shapes, &value);
            assert_eq!(read(&mut shapes, &value).is_some(), key < SHAPES_MAX);
        }
    }

    #[test]
    fn a_field_without_repeated_shapes_is_skipped_for_a_while() {
        let mut shapes = Shapes::new();
        for key in 0..DEBT_MAX {
            assert!(shapes.take_turn());
            learn(&mut shapes, &format!(r#"{{"{key}":1}}"#));
        }
        assert!(shapes.tapes.is_empty());
        assert!((0..SKIPS).all(|_| !shapes.take_turn()));
        assert!(shapes.take_turn());
    }

    #[test]
    fn a_match_pays_for_four_values_without_one() {
        let mut shapes = trained("[[1]]");
        for key in 0..10 * DEBT_MAX {
            learn(&mut shapes, &format!(r#"{{"{key}":1}}"#));
            if key % MATCH_GAIN == 0 {
                assert!(read(&mut shapes, "[[2]]").is_some());
            }
        }
    }
}
