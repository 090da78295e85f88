//! Checks arrays of numbers and literals without an index.
//!
//! The index saves the search for the ends of strings. A number has to be checked digit by digit anyway, which finds its end.

use super::naturals::naturals_len;
use super::scalar::{leading_digits, negative_len, scalar_len};
use super::tape::{Entry, Tag, Tape, narrow};

/// Appends the array or object at `start` to the tape if it is such an array, and returns its end.
///
/// A comma can have one space after it. `None` does not mean that the text is invalid.
#[inline]
pub(crate) fn check_flat(line: &[u8], start: usize, tape: &mut Tape) -> Option<usize> {
    let rest = line.get(start..)?;
    if matches!(rest, [b'{', ..] | [_, b'[' | b'{' | b'"', ..]) {
        return None;
    }
    let Some(length) = naturals_len(rest) else { return check_scalars(line, start, tape) };
    tape.push(Entry::new(Tag::Naturals, start..start + length));
    Some(start + length)
}

/// Maximum number of elements. Longer arrays are indexed.
const SCALARS_MAX: usize = 64 * 1024;

#[inline(never)]
fn check_scalars(line: &[u8], start: usize, tape: &mut Tape) -> Option<usize> {
    let mut at = start + 1;
    for count in 1..=SCALARS_MAX {
        let (tag, length) = scalar(line.get(at..)?)?;
        let room = tape.room(1 + count);
        room[count] = Entry::new(tag, at..at + length);
        at += length;

        match line[at..] {
            [b',', b' ', ..] => at += 2,
            [b',', ..] => at += 1,
            [b']', ..] => {
                room[0] = Entry { inner: narrow(count), ..Entry::new(Tag::Array, start..at + 1) };
                tape.commit(1 + count);
                return Some(at + 1);
            }
            _ => break,
        }
    }
    None
}

/// The tag and the length of the scalar at the start of `text`.
#[inline(always)]
fn scalar(text: &[u8]) -> Option<(Tag, usize)> {
    let length = scalar_len(text)?;
    let tag = match text.first_chunk() {
        Some(block) if leading_digits(block) == length => Tag::Natural,
        Some(block) if negative_len(block) == Some(length) => Tag::Negative,
        _ => Tag::Scalar,
    };
    Some((tag, length))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_scalar_gets_its_tag() {
        let line = format!("{:40}", "[-1, 2,-0.5,null]");
        let mut tape = Tape::default();
        assert_eq!(check_flat(line.as_bytes(), 0, &mut tape), Some(17));
        let entries: Vec<_> =
            tape.tree(0).inner.iter().map(|entry| (entry.tag, &line[entry.range()])).collect();
        assert_eq!(
            entries,
            [(Tag::Negative, "-1"), (Tag::Natural, "2"), (Tag::Scalar, "-0.5"), (Tag::Scalar, "null")]
        );
    }

    #[test]
    fn other_values_leave_the_tape_unchanged() {
        for line in ["[-1,]", "[-01]", "[-1,[2]]", "[-1}", "[-1", "{}", "[", ""] {
            let mut tape = Tape::default();
            assert_eq!(check_flat(line.as_bytes(), 0, &mut tape), None, "{line}");
            assert_eq!(tape.len(), 0);
        }
    }

    #[test]
    fn the_number_of_scalars_is_limited() {
        for (count, is_read) in [(SCALARS_MAX, true), (SCALARS_MAX + 1, false)] {
            let line = format!("[{}]", vec!["-1"; count].join(","));
            assert_eq!(check_flat(line.as_bytes(), 0, &mut Tape::default()).is_some(), is_read);
        }
    }
}
