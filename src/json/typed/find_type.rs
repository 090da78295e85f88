//! Finds the probable key `type` of a body that is not read yet. serde needs the variant of an enum before its fields.

use memchr::memchr;

use crate::json::lanes::{Bits, WIDTH, equal};
use crate::json::scan::block;

pub(super) const TYPE_KEY: &str = r#""type":"#;

/// Number of blocks that are searched forwards. Most bodies are not longer.
const NEAR: usize = 3;

/// Returns the position of a [`TYPE_KEY`] in the body whose fields begin at `start`.
///
/// That is the first one, if no nested object comes before it. Otherwise it is the last one in the line, at any depth,
/// because Maelstrom and sorted maps have this key near the end.
#[inline(always)]
pub(super) fn find_type(bytes: &[u8], start: usize) -> Option<usize> {
    for first in (0..NEAR).map(|index| start + index * WIDTH) {
        let ahead = block(bytes, first)?;
        let stops = candidates(ahead) | equal(block(ahead, 0)?, &[b'{'; WIDTH]);
        if stops != 0 {
            let at = first + stops.trailing_zeros() as usize;
            if is_type(bytes, at) {
                return Some(at);
            }
            break;
        }
    }
    find_last(bytes, start)
}

#[inline(never)]
fn find_last(bytes: &[u8], start: usize) -> Option<usize> {
    let mut end = start + memchr(b'\n', bytes.get(start..)?)?;
    while end > start {
        let first = end.saturating_sub(WIDTH);
        let mut candidates = candidates(block(bytes, first)?);
        while let Some(last) = candidates.checked_ilog2() {
            if is_type(bytes, first + last as usize) {
                return Some(first + last as usize);
            }
            candidates ^= 1 << last;
        }
        end = first;
    }
    None
}

/// Finds the quotes that have a `y` two bytes later.
#[inline(always)]
fn candidates(bytes: &[u8; WIDTH + 2]) -> Bits {
    let at = |offset, byte| equal(block(bytes, offset).expect("it is inside"), &[byte; WIDTH]);
    at(0, b'"') & at(2, b'y')
}

#[inline(always)]
fn is_type(bytes: &[u8], at: usize) -> bool {
    bytes.get(at..at + TYPE_KEY.len()) == Some(TYPE_KEY.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the text after the key that is found.
    fn found(members: &str) -> Option<char> {
        let text = format!("{{{members}}}\n{:64}", "");
        find_type(text.as_bytes(), 1).map(|at| char::from(text.as_bytes()[at + TYPE_KEY.len()]))
    }

    #[test]
    fn the_key_is_found_at_any_distance_from_both_ends() {
        for before in 0..5 * WIDTH {
            for after in 0..2 * WIDTH {
                assert_eq!(
                    found(&format!(r#""a":"{:before$}","type":1,"by":"{:after$}""#, "", "")),
                    Some('1')
                );
            }
        }
    }

    #[test]
    fn a_nested_key_is_skipped_on_one_side() {
        assert_eq!(found(r#""op":{"type":1},"type":2"#), Some('2'));
        assert_eq!(found(r#""a":0,"type":2,"op":{"type":1}"#), Some('2'));
    }

    #[test]
    fn a_body_can_lack_the_key() {
        assert_eq!(found(r#""types":1,"by":"\"type\":""#), None);
    }
}
