//! Checks single arrays and objects of a line, such as those in the slots of a template.

use std::num::NonZeroUsize;

use memchr::memchr;

use super::direct::check_direct;
use super::grammar::Progress;
use super::index::Index;
use super::indexed::check_indexed;
use super::naturals::naturals_len;
use super::tape::{Entry, Tag, Tape};
use super::text::MAX_DEPTH;

/// Maximum levels in the value of a field. The envelope and the body are around it.
pub(crate) const FIELD_LEVELS: usize = MAX_DEPTH - 2;

/// Checks nested values. simd-json indexes a line once, from the first value on that has many entries or unusual white space.
#[derive(Debug)]
pub(crate) struct NestedReader {
    pub(crate) index: Index,
    /// Whether `index` belongs to the current line.
    is_indexed: bool,
    /// Maximum levels of the next value.
    pub(super) levels: usize,
}

impl NestedReader {
    pub(crate) fn new() -> Self {
        Self { index: Index::new(), is_indexed: false, levels: FIELD_LEVELS }
    }

    /// Appends the array or object at `start` to the tape, and returns its end. An empty tape means a new line.
    ///
    /// The line begins with `bytes`, and ends at `length` or a newline. Sets `escapes` if the value can have a backslash.
    #[inline(never)]
    pub(crate) fn read(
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

        let line = length.map_or(bytes, |length| &bytes[..length.get()]);
        if let Some(length) = naturals_len(line.get(start..)?) {
            tape.push(Entry::new(Tag::Naturals, start..start + length));
            return Some(start + length);
        }
        let mut progress = Progress::new(start, self.levels);
        match check_direct(bytes, &mut progress, escapes, tape) {
            Some(end) => (end <= line.len()).then_some(end),
            None => self.read_indexed(bytes, length, start, &progress, escapes, tape),
        }
    }

    #[inline(never)]
    fn read_indexed(
        &mut self,
        bytes: &[u8],
        length: Option<NonZeroUsize>,
        start: usize,
        progress: &Progress,
        escapes: &mut bool,
        tape: &mut Tape,
    ) -> Option<usize> {
        if !self.is_indexed {
            let end = match length {
                Some(length) => length.get(),
                None => progress.at + memchr(b'\n', &bytes[progress.at..])?,
            };
            *escapes |= memchr(b'\\', bytes.get(progress.at..end)?).is_some();
            self.index.fill(&bytes[..end], start)?;
            self.is_indexed = true;
        }
        check_indexed(&self.index.tokens_from(progress.at), *progress, *escapes, tape).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Appends a newline and a lookahead.
    fn padded(line: &str) -> Vec<u8> {
        format!("{line}\n{:32}", "").into_bytes()
    }

    /// An array that is too long to be read without an index.
    fn long(last: &str) -> String {
        format!("[{}{last}]", "[],".repeat(100))
    }

    /// Returns the end of the value at `start`, in a line that ends at a newline.
    fn value_end(text: &str, start: usize) -> Option<usize> {
        NestedReader::new().read(&padded(text), None, start, &mut false, &mut Tape::default())
    }

    #[test]
    fn only_long_values_and_unusual_white_space_are_indexed() {
        for (value, is_indexed) in [
            (r#"{"a": ["\n", -1.5e3]}"#, false),
            (&format!("[{}1]", "1,".repeat(1000)), false),
            (&long("1"), true),
            ("[[1] ]", true),
        ] {
            let mut reader = NestedReader::new();
            let end = reader.read(&padded(value), None, 0, &mut false, &mut Tape::default());
            assert_eq!((end, reader.is_indexed), (Some(value.len()), is_indexed), "{value}");
        }
    }

    #[test]
    fn a_value_ends_at_its_closing_bracket() {
        assert_eq!(value_end(r#""a":[1,2],"b":3}}"#, 4), Some(9));
        assert_eq!(value_end(r#""a":{"b":"}"}}}"#, 4), Some(13));
    }

    #[test]
    fn a_value_has_to_end_within_its_line() {
        assert_eq!(value_end("[[1\n]]", 0), None);
        assert_eq!(value_end(&long("\n1"), 0), None);
        for value in ["[[1]]", &long("1")] {
            for length in 1..=value.len() {
                let limit = NonZeroUsize::new(length);
                let end =
                    NestedReader::new().read(&padded(value), limit, 0, &mut false, &mut Tape::default());
                assert_eq!(end, (length == value.len()).then_some(length));
            }
        }
    }

    #[test]
    fn the_envelope_and_the_body_count_as_levels_of_nesting() {
        let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
        assert!(value_end(&nested(MAX_DEPTH - 2), 0).is_some());
        assert!(value_end(&nested(MAX_DEPTH - 1), 0).is_none());
    }

    #[test]
    fn a_backslash_sets_escapes_and_nothing_clears_it() {
        for (string, before, after) in [
            (r#""n""#, false, false),
            (r#""\n""#, false, true),
            (r#""n""#, true, true),
            (r#""\n""#, true, true),
        ] {
            for line in [format!("[{string}]"), long(string), format!("[{string},{}]", long("1"))] {
                for length in [None, NonZeroUsize::new(line.len())] {
                    let text = padded(&format!("{line}\n\\"));
                    let mut escapes = before;
                    NestedReader::new().read(&text, length, 0, &mut escapes, &mut Tape::default()).unwrap();
                    assert_eq!(escapes, after, "{line}");
                }
            }
        }
    }

    #[test]
    fn an_index_serves_all_values_of_one_line() {
        let mut reader = NestedReader::new();
        let mut tape = Tape::default();
        let values = [&long("1"), "[[2]]", &long("34"), "[ [] ]"];
        let line = padded(&values.join(","));
        let mut start = 0;
        for value in values {
            assert_eq!(reader.read(&line, None, start, &mut false, &mut tape), Some(start + value.len()));
            start += value.len() + 1;
        }

        tape.clear();
        let value = long("567");
        assert_eq!(reader.read(&padded(&value), None, 0, &mut false, &mut tape), Some(value.len()));
    }
}
