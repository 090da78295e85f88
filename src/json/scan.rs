//! Finds special bytes and newlines in a text.

use std::num::NonZero;
use std::ops::Range;
use std::slice;

use memchr::{memchr, memchr2};

use super::lanes::{BLOCK, WIDTH, equal, positions, specials};

/// The `SIZE` bytes from `start` on.
#[inline(always)]
pub(crate) fn block<const SIZE: usize>(bytes: &[u8], start: usize) -> Option<&[u8; SIZE]> {
    bytes.get(start..start.wrapping_add(SIZE))?.first_chunk()
}

/// Finds the first quote, backslash or control character.
#[inline(always)]
pub(crate) fn find_special(text: &[u8]) -> Option<usize> {
    match text.first_chunk::<WIDTH>() {
        None => find_special_at_end(text),
        Some(bytes) => match specials(bytes) {
            0 => Some(WIDTH + find_special_far(&text[WIDTH..])?),
            specials => Some(specials.trailing_zeros() as usize),
        },
    }
}

/// Like [`find_special`], from `start` on. Near the end of the text, it compares the last block.
#[inline(always)]
pub(crate) fn find_special_from(text: &[u8], start: usize) -> Option<usize> {
    let rest = text.get(start..)?;
    let found = match text.last_chunk() {
        Some(last) if rest.len() < WIDTH => {
            NonZero::new(specials(last) >> (WIDTH - rest.len()))?.trailing_zeros() as usize
        }
        _ => find_special(rest)?,
    };
    Some(start + found)
}

/// Whether a text has a newline. Short texts need no call of `memchr`.
#[inline(always)]
pub(crate) fn has_newline(text: &[u8]) -> bool {
    let has = |block| equal(block, &[b'\n'; WIDTH]) != 0;
    match text.last_chunk() {
        Some(last) if text.len() < 8 * WIDTH => has(last) || text.as_chunks().0.iter().any(has),
        _ => memchr(b'\n', text).is_some(),
    }
}

/// Returns the position of the first backslash from `start` on, or the length of the text. A near one needs no call of `memchr`.
#[inline]
pub(crate) fn find_backslash(text: &[u8], start: usize) -> usize {
    match block(text, start).and_then(|head| NonZero::new(equal(head, &[b'\\'; WIDTH]))) {
        Some(found) => start + found.trailing_zeros() as usize,
        None => memchr(b'\\', &text[start..]).map_or(text.len(), |offset| start + offset),
    }
}

/// Whether a range of a text has a backslash. Short names need no call of `memchr`.
#[inline(never)]
pub(crate) fn has_backslash(text: &[u8], range: Range<usize>) -> bool {
    match block(text, range.start) {
        Some(head) if range.len() <= WIDTH => equal(head, &[b'\\'; WIDTH]) & ((1 << range.len()) - 1) != 0,
        _ => memchr(b'\\', &text[range]).is_some(),
    }
}

/// Like [`find_special`], but not inlined, and faster in long texts.
#[inline(never)]
fn find_special_far(text: &[u8]) -> Option<usize> {
    /// Up to this number of blocks, the functions for long texts cost more than they save.
    const NEAR: usize = 12;
    const BLOCK: usize = 4096;

    let mut rest = text;
    for _ in 0..NEAR {
        let Some((bytes, after)) = rest.split_first_chunk::<WIDTH>() else { break };
        let specials = specials(bytes);
        if specials != 0 {
            return Some(text.len() - rest.len() + specials.trailing_zeros() as usize);
        }
        rest = after;
    }
    if rest.len() < WIDTH {
        return Some(text.len() - rest.len() + find_special_at_end(rest)?);
    }

    // `memchr2` does not stop at control characters, so search for them separately in each block.
    for block in rest.chunks(BLOCK) {
        let found = memchr2(b'"', b'\\', block);
        let before = &block[..found.unwrap_or(block.len())];
        let has_control = lowest_byte(before) < b' ';
        let found = if has_control { before.iter().position(|byte| *byte < b' ') } else { found };
        if let Some(found) = found {
            return Some(text.len() - rest.len() + found);
        }
        rest = &rest[block.len()..];
    }
    None
}

/// The lowest byte of a text. The compiler turns the loop over a block into SIMD instructions.
fn lowest_byte(text: &[u8]) -> u8 {
    let mut lowest = [u8::MAX; 128];
    let mut add = |block: &[u8; 128]| {
        for (lowest, byte) in lowest.iter_mut().zip(block) {
            *lowest = (*lowest).min(*byte);
        }
    };

    text.as_chunks().0.iter().for_each(&mut add);
    match text.last_chunk() {
        Some(last) => add(last),
        None => return text.iter().fold(u8::MAX, |lowest, byte| lowest.min(*byte)),
    }
    lowest.iter().fold(u8::MAX, |lowest, byte| lowest.min(*byte))
}

/// Searches fewer than 16 bytes.
#[inline(always)]
fn find_special_at_end(text: &[u8]) -> Option<usize> {
    text.iter().position(|&byte| IS_SPECIAL[usize::from(byte)])
}

const IS_SPECIAL: &[bool; 256] = &{
    let mut table = [false; 256];
    let mut byte = 0;
    while byte < 0x20 {
        table[byte] = true;
        byte += 1;
    }
    table[b'"' as usize] = true;
    table[b'\\' as usize] = true;
    table
};

/// The positions of the newlines in a text that is followed by [`PADDING`](super::index::PADDING).
pub(crate) struct Newlines<'a> {
    /// The blocks that are not compared yet.
    blocks: slice::Iter<'a, [u8; BLOCK]>,
    /// The end of the last block that was compared.
    end: usize,
    /// The newlines of that block that are not returned yet.
    found: u64,
}

impl<'a> Newlines<'a> {
    /// Searches from `start` on.
    #[inline(always)]
    pub(crate) fn new(padded: &'a [u8], start: usize) -> Self {
        Self { blocks: padded[start..].as_chunks().0.iter(), end: start, found: 0 }
    }
}

impl Iterator for Newlines<'_> {
    type Item = usize;

    #[inline(always)]
    fn next(&mut self) -> Option<usize> {
        while self.found == 0 {
            self.found = positions(self.blocks.next()?, b'\n');
            self.end += BLOCK;
        }
        let position = self.end - BLOCK + self.found.trailing_zeros() as usize;
        self.found &= self.found - 1;
        Some(position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_backslashes_and_control_characters_are_found_at_any_distance() {
        for distance in (0..400).chain([4095, 4096, 5000]) {
            let plain = " ".repeat(distance);
            assert_eq!(find_special(plain.as_bytes()), None);
            for special in ['"', '\\', '\x1f'] {
                let text = format!("{plain}{special}{plain}\"");
                assert_eq!(find_special(text.as_bytes()), Some(distance), "{special:?}");
            }
        }
    }

    #[test]
    fn a_backslash_counts_only_inside_its_range() {
        let text = format!("{:20}\\{:20}", "", "");
        for (start, end) in (0..=41).flat_map(|end| (0..=end).map(move |start| (start, end))) {
            assert_eq!(
                has_backslash(text.as_bytes(), start..end),
                (start..end).contains(&20),
                "{start}..{end}"
            );
        }
    }

    #[test]
    fn each_newline_is_found_once() {
        let text = format!("\n\n{:61}\n\n{:200}\n{:BLOCK$}", "", "", "");
        assert_eq!(Newlines::new(text.as_bytes(), 0).collect::<Vec<_>>(), [0, 1, 63, 64, 265]);
        assert_eq!(Newlines::new(text.as_bytes(), 65).next(), Some(265));
    }
}
