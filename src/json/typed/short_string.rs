//! Short strings as integers. They are sorted and written without a copy of their texts in between.

use serde_core::{Serialize, Serializer};

use crate::json::lanes::{WIDTH, specials};

/// A string of at most 15 bytes that needs no escape, its closing quote, and zeros. The first byte is the highest, so the
/// order is that of the JSON texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ShortString(u128);

impl ShortString {
    #[inline(always)]
    pub(super) fn new(text: &str) -> Option<Self> {
        let text = text.as_bytes();
        let quote = u64::from(b'"') << (8 * (text.len() % 8));
        let (first, second) = match text.len() {
            0 => (quote, 0),
            1 => (halves::<1>(text) | quote, 0),
            2..4 => (halves::<2>(text) | quote, 0),
            4..8 => (halves::<4>(text) | quote, 0),
            8..WIDTH => {
                (load::<8>(text), load::<8>(&text[text.len() - 8..]) >> 8 >> (8 * (15 - text.len())) | quote)
            }
            _ => return None,
        };

        let quoted = u128::from(first) | u128::from(second) << 64;
        let is_plain = specials(&quoted.to_le_bytes()).trailing_zeros() as usize == text.len();
        is_plain.then_some(Self(quoted.swap_bytes()))
    }

    /// Number of bytes with the closing quote.
    #[inline(always)]
    const fn len(self) -> usize {
        WIDTH - self.0.trailing_zeros() as usize / 8
    }
}

impl Serialize for ShortString {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer
            .serialize_str(str::from_utf8(&self.0.to_be_bytes()[..self.len() - 1]).expect("it was a string"))
    }
}

/// Loads from `N` to `2 * N` bytes as two overlapping halves.
#[inline(always)]
fn halves<const N: usize>(text: &[u8]) -> u64 {
    let second = text.len() - N;
    load::<N>(text) | load::<N>(&text[second..]) << (8 * second)
}

/// Loads `N` bytes. The first byte is the lowest.
#[inline(always)]
fn load<const N: usize>(text: &[u8]) -> u64 {
    let mut bytes = [0; 8];
    bytes[..N].copy_from_slice(&text[..N]);
    u64::from_le_bytes(bytes)
}

/// Appends the strings in their order, with commas between them.
pub(super) fn write_sorted_strings(mut strings: Vec<ShortString>, out: &mut Vec<u8>) {
    const ROOM: usize = WIDTH + 2;

    strings.sort_unstable();

    let start = out.len();
    out.resize(start + ROOM * strings.len(), 0);
    let mut end = start;
    for string in strings {
        let room: &mut [u8; ROOM] = out[end..].first_chunk_mut().expect("each string has this room");
        room[0] = b'"';
        room[1..=WIDTH].copy_from_slice(&string.0.to_be_bytes());
        room[1 + string.len()] = b',';
        end += string.len() + 2;
    }
    // The last comma goes, too.
    out.truncate(start.max(end.saturating_sub(1)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_strings_of_15_bytes_without_escapes_are_short() {
        for length in 0..20 {
            let plain = "x".repeat(length);
            assert_eq!(ShortString::new(&plain).is_some(), length <= 15);
            for special in ['"', '\\', '\0', '\x1f'] {
                assert_eq!(ShortString::new(&format!("{plain}{special}x")), None);
                assert_eq!(ShortString::new(&format!("{plain}{special}")), None);
            }
        }
    }

    #[test]
    fn strings_have_the_order_of_their_json_texts() {
        let mut rng = fastrand::Rng::with_seed(1);
        for count in [0, 1, 2, 2000] {
            let mut draw =
                || (0..rng.usize(..8)).map(|_| rng.choice([" ", "!", "#", "ab", "é"]).unwrap()).collect();
            let strings: Vec<String> = (0..count).map(|_| draw()).collect();
            let mut out = b"[".to_vec();
            write_sorted_strings(
                strings.iter().map(|text| ShortString::new(text).unwrap()).collect(),
                &mut out,
            );

            let mut texts: Vec<_> = strings.iter().map(|text| format!("{text:?}")).collect();
            texts.sort();
            assert_eq!(String::from_utf8(out).unwrap(), format!("[{}", texts.join(",")));
        }
    }
}
