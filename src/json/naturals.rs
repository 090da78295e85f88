//! Checks arrays of natural numbers, many bytes at once. Most long messages have such an array.

use memchr::memchr_iter;

use super::lanes::{BLOCK, bits, non_digits, positions};
use super::scalar::{digits_len, leading_digits};
use super::scan::block;
use super::tape::{Entry, Tag, Tree, narrow};

/// Returns the bytes and the elements of the array at the start of `text`.
///
/// It has to have only integers of at most 16 digits without a sign. A comma can have one space after it, as Python
/// writes it. `None` does not mean that the text is invalid.
#[inline]
pub(crate) fn naturals_len(text: &[u8]) -> Option<(usize, usize)> {
    match text {
        [b'[', b']', ..] => Some((2, 0)),
        [b'[', b'0'..=b'9' | b' ', ..] => non_empty_len(text),
        _ => None,
    }
}

#[inline(never)]
fn non_empty_len(text: &[u8]) -> Option<(usize, usize)> {
    let mut rest = &text[1..];
    let mut last = [0; BLOCK];
    let mut count = 1;
    // Each block begins after a comma or the bracket, so blocks are independent.
    loop {
        let block = if let Some(block) = rest.first_chunk() {
            block
        } else {
            last[..rest.len()].copy_from_slice(rest);
            last[rest.len()..].fill(0);
            &last
        };

        let digits = !bits(block, non_digits);
        let commas = positions(block, b',');
        let mut others = !(digits | commas);
        if others != 0 {
            others &= !(positions(block, b' ') & (commas << 1 | 1));
        }

        // The lowest bit. Errors count up to this position.
        let end = others & others.wrapping_neg();
        let without_number = (commas | end) & !(digits << 1);
        let after_leading_zero = (positions(block, b'0') & !(digits << 1)) << 1 & digits;
        let seventeenth_digit = [1, 2, 4, 8, 1].iter().fold(digits, |run, more| run & run << more);
        let errors = without_number | after_leading_zero | seventeenth_digit;
        if errors & (end | end.wrapping_sub(1)) != 0 {
            return None;
        }

        if end != 0 {
            count += (commas & (end - 1)).count_ones() as usize;
            let end = end.trailing_zeros() as usize;
            return (block[end] == b']').then(|| (text.len() - rest.len() + end + 1, count));
        }
        count += commas.count_ones() as usize;
        let last_comma = commas.checked_ilog2()? as usize;
        rest = &rest[last_comma + 1..];
    }
}

/// The numbers in a checked array.
#[derive(Clone)]
pub(crate) struct Naturals<'a> {
    text: &'a [u8],
    /// The offset after the opening bracket or a comma.
    at: usize,
    /// The offset of the closing bracket.
    end: usize,
}

impl<'a> Naturals<'a> {
    #[inline(always)]
    pub(crate) const fn new(text: &'a [u8], array: Entry) -> Self {
        let inside = array.inside();
        Self { text, at: inside.start, end: inside.end }
    }
}

impl Iterator for Naturals<'_> {
    type Item = Tree<'static>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        while self.at < self.end {
            let start = narrow(self.at) as usize;
            let length =
                block(self.text, start).map_or_else(|| last_digits_len(self.text, start), leading_digits);
            self.at = start + length + 1;
            // Otherwise, this was the space after a comma.
            if length > 0 {
                return Some(Tree::leaf(Entry::new(Tag::Natural, start..start + length)));
            }
        }
        None
    }

    #[inline]
    fn count(self) -> usize {
        match self.text.get(self.at..self.end) {
            None | Some([]) => 0,
            Some(rest) => 1 + memchr_iter(b',', rest).count(),
        }
    }
}

/// The number of digits from `start` on, where less than a block of the text remains.
#[cold]
#[inline(never)]
fn last_digits_len(text: &[u8], start: usize) -> usize {
    digits_len(&text[start..])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn by_definition(text: &str) -> Option<(usize, usize)> {
        let (items, _) = text.strip_prefix('[')?.split_once(']')?;
        let is_natural = |item: &str| {
            let digits = item.strip_prefix(' ').unwrap_or(item);
            digits.len() <= 16 && digits.parse::<u64>().is_ok_and(|number| number.to_string() == digits)
        };
        (items.is_empty() || items.split(',').all(is_natural))
            .then_some((items.len() + 2, items.split_terminator(',').count()))
    }

    #[test]
    fn each_item_is_checked_at_each_position_of_a_block() {
        let items = "|0|10|00|01| 0| 01|  1|1 |1 1|-1|1.0|1e3|[1]|\n1|\0|1234567890123456|12345678901234567";
        for length in 0..3 * BLOCK {
            let before = ["", "10,"][length % 2].to_owned() + &"7,".repeat(length / 2);
            for item in items.split('|') {
                for after in ["", "]", "}", ",]", "],00,,", &format!("{}]", ", 20".repeat(BLOCK))] {
                    let text = format!("[{before}{item}{after}");
                    assert_eq!(naturals_len(text.as_bytes()), by_definition(&text), "{text}");
                }
            }
        }
    }
}
