//! Writes numbers.

use std::fmt::Debug;
use std::io::Write as _;

use super::append::append_first;

/// The text of a number below 1,000.
#[derive(Clone, Copy)]
struct Short {
    /// The digits, and in the last byte their count.
    digits: [u8; 4],
    /// Three digits with leading zeros, and one unused byte.
    padded: [u8; 4],
}

#[allow(clippy::cast_possible_truncation, reason = "a digit fits")]
static SHORT: [Short; 1000] = {
    let mut table = [Short { digits: [0; 4], padded: [0; 4] }; 1000];
    let mut number = 0;
    while number < table.len() {
        let hundreds = b'0' + (number / 100) as u8;
        let tens = b'0' + (number / 10 % 10) as u8;
        let ones = b'0' + (number % 10) as u8;
        table[number].padded = [hundreds, tens, ones, 0];
        table[number].digits = match number {
            0..10 => [ones, 0, 0, 1],
            10..100 => [tens, ones, 0, 2],
            _ => [hundreds, tens, ones, 3],
        };
        number += 1;
    }
    table
};

/// The smallest number with more than eight digits.
const GROUP: u64 = 100_000_000;

const ZEROS: u64 = u64::from_le_bytes([b'0'; 8]);

#[inline(always)]
pub(crate) fn write_unsigned(number: u64, out: &mut Vec<u8>) {
    match short(number) {
        Some(Short { digits, .. }) => append_first(out, digits, digits[3].into()),
        None => write_long(number, out),
    }
}

#[inline(always)]
pub(crate) fn write_signed(number: i64, out: &mut Vec<u8>) {
    match short(number.cast_unsigned()) {
        Some(Short { digits, .. }) => append_first(out, digits, digits[3].into()),
        None if number < 0 => write_negative(number, out),
        None => write_long(number.cast_unsigned(), out),
    }
}

/// Appends a string such as `"n12"`. The letter must need no escape.
#[cfg(feature = "workbench")]
#[inline]
pub(crate) fn write_name(letter: u8, number: u64, out: &mut Vec<u8>) {
    let Some(&Short { digits: [first, second, third, length], .. }) = short(number) else {
        return write_long_name(letter, number, out);
    };
    let start = u64::from_le_bytes([b'"', letter, first, second, third, 0, 0, 0]);
    let text = start | u64::from(b'"') << (8 * (2 + length));
    append_first(out, &text.to_le_bytes(), usize::from(length) + 3);
}

#[cfg(feature = "workbench")]
#[inline(never)]
fn write_long_name(letter: u8, number: u64, out: &mut Vec<u8>) {
    out.extend_from_slice(&[b'"', letter]);
    write_long(number, out);
    out.push(b'"');
}

#[inline(always)]
fn short(number: u64) -> Option<&'static Short> {
    SHORT.get(usize::try_from(number).ok()?)
}

#[inline(never)]
fn write_negative(number: i64, out: &mut Vec<u8>) {
    out.push(b'-');
    write_unsigned(number.unsigned_abs(), out);
}

/// Appends a number of at least 1,000.
#[inline(never)]
fn write_long(number: u64, out: &mut Vec<u8>) {
    if let (Some(high), Some(low)) = (short(number / 1000), short(number % 1000)) {
        let [first, second, third, length] = high.digits;
        let high = u64::from(u32::from_le_bytes([first, second, third, 0]));
        let low = u64::from(u32::from_le_bytes(low.padded));
        let text = high | low << (8 * length);
        return append_first(out, &text.to_le_bytes(), usize::from(length) + 3);
    }
    if number >= GROUP {
        return write_groups(number, out);
    }

    let digits = eight_digits(number);
    let leading_zeros = (digits ^ ZEROS).trailing_zeros() as usize / 8;
    let text = digits >> (8 * leading_zeros);
    append_first(out, &text.to_le_bytes(), 8 - leading_zeros);
}

#[inline(never)]
fn write_groups(number: u64, out: &mut Vec<u8>) {
    write_unsigned(number / GROUP, out);
    append_first(out, &eight_digits(number % GROUP).to_le_bytes(), 8);
}

/// Collects numbers with a comma after each. Its length stays in a register, unlike that of the output.
pub(crate) struct NumberList {
    text: [u8; Self::SIZE + PADDING],
    length: usize,
}

impl NumberList {
    const SIZE: usize = 256;

    #[inline(always)]
    pub(crate) const fn new() -> Self {
        Self { text: [0; _], length: 0 }
    }

    /// Adds a number and a comma. Returns `false` if the number has more than seven digits, or if there is no room.
    #[inline(always)]
    pub(crate) fn push(&mut self, number: u64) -> bool {
        if self.length > Self::SIZE {
            return false;
        }
        let room = &mut self.text[self.length..][..PADDING];
        let length = if let Some(Short { digits, .. }) = short(number) {
            room[..4].copy_from_slice(digits);
            usize::from(digits[3] & 3)
        } else if number < GROUP / 10 {
            let digits = eight_digits(number);
            let leading_zeros = ((digits ^ ZEROS) >> 8 | 1 << 48).trailing_zeros() as usize / 8;
            room.copy_from_slice(&(digits >> 8 >> (8 * leading_zeros)).to_le_bytes());
            7 - leading_zeros
        } else {
            return false;
        };
        room[length] = b',';
        self.length += length + 1;
        true
    }

    /// Moves the text to the output.
    #[inline(always)]
    pub(crate) fn drain(&mut self, out: &mut Vec<u8>) {
        if self.length > 0 {
            out.extend_from_slice(&self.text[..self.length]);
            self.length = 0;
        }
    }
}

/// Number of bytes after a text that [`write_with_comma`] and a [`NumberList`] can overwrite.
pub(crate) const PADDING: usize = 8;

/// Writes a number of `length` digits and a comma. Returns the room after them.
#[inline(always)]
pub(crate) fn write_with_comma(number: u64, length: usize, room: &mut [u8]) -> &mut [u8] {
    if length >= PADDING {
        return write_long_with_comma(number, room);
    }

    let block = &mut room[..PADDING];
    if let Some(Short { digits, .. }) = short(number) {
        block[..4].copy_from_slice(digits);
    } else {
        let text = eight_digits(number) >> (8 * (8 - length));
        block.copy_from_slice(&text.to_le_bytes());
    }
    block[length] = b',';
    &mut room[length + 1..]
}

#[cold]
#[inline(never)]
fn write_long_with_comma(number: u64, room: &mut [u8]) -> &mut [u8] {
    let mut buffer = itoa::Buffer::new();
    let digits = buffer.format(number).as_bytes();
    room[..digits.len()].copy_from_slice(digits);
    room[digits.len()] = b',';
    &mut room[digits.len() + 1..]
}

/// The eight digits of a number below [`GROUP`], with leading zeros. The first one is in the lowest byte.
///
/// The digits stay in a register: copying them from a buffer would have to wait for the stores into that buffer.
#[inline(always)]
#[allow(clippy::cast_possible_truncation, reason = "the number is below `GROUP`")]
fn eight_digits(number: u64) -> u64 {
    let three_digits = |number: u32| u64::from(u32::from_le_bytes(SHORT[number as usize].padded));
    let number = number as u32;
    let thousands = number / 1000;
    three_digits(thousands / 1000) >> 8
        | three_digits(thousands % 1000) << 16
        | three_digits(number % 1000) << 40
}

/// Appends the shortest digits that read back as the same number, in the notation of `{:?}`. JSON has no infinities and no
/// NaN: they become `null`.
#[inline]
pub(crate) fn write_float<F: zmij::Float + Into<f64> + Debug>(number: F, out: &mut Vec<u8>) {
    let magnitude = number.into().abs();
    // In these ranges, zmij has the same notation for both sizes of floats.
    if (1e-4..1e12).contains(&magnitude) || magnitude < 1e-7 {
        out.extend_from_slice(zmij::Buffer::new().format_finite(number).as_bytes());
    } else {
        write_extreme_float(number, magnitude, out);
    }
}

/// zmij has a `+` in a positive exponent, and begins to have an exponent at other magnitudes than `{:?}`.
#[cold]
fn write_extreme_float(number: impl zmij::Float + Debug, magnitude: f64, out: &mut Vec<u8>) {
    if !magnitude.is_finite() {
        return out.extend_from_slice(b"null");
    }

    let mut buffer = zmij::Buffer::new();
    let text = buffer.format_finite(number).as_bytes();
    let needs_exponent = !(1e-4..1e16).contains(&magnitude);
    match text {
        [.., b'e', b'-', _] => out.extend_from_slice(text),
        _ => match memchr::memrchr(b'+', text) {
            Some(plus) if needs_exponent => {
                out.extend_from_slice(&text[..plus]);
                out.extend_from_slice(&text[plus + 1..]);
            }
            None if !needs_exponent => out.extend_from_slice(text),
            _ => write!(out, "{number:?}").expect("writing to memory cannot fail"),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written<T>(write: fn(T, &mut Vec<u8>), number: T) -> String {
        let mut out = Vec::with_capacity(12);
        write(number, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[cfg(feature = "workbench")]
    #[test]
    fn a_name_has_its_letter_and_its_number() {
        for number in (0..=1000).chain([u64::MAX]) {
            assert_eq!(
                written(|number, out| write_name(b'c', number, out), number),
                format!("\"c{number}\"")
            );
        }
    }

    #[test]
    fn integers_have_their_decimal_digits() {
        // Each value of each group of digits, and the numbers around each power of ten.
        let groups =
            (0..10_000_i64).flat_map(|group| [group, group * 1_001, group * 10_001, group * 10_000 + 9_999]);
        let edges = (0..19).map(|power| 10_i64.pow(power)).flat_map(|edge| [edge - 1, edge, -edge]);
        for number in groups.chain(edges).chain([i64::MIN, i64::MAX]) {
            assert_eq!(written(write_signed, number), number.to_string());
            assert_eq!(written(write_unsigned, number.cast_unsigned()), number.cast_unsigned().to_string());
        }
    }

    #[test]
    fn floats_of_each_magnitude_have_the_notation_of_debug() {
        for exponent in -40..38 {
            for digits in ["1", "-1.25", "9.99999", "0", "-0"] {
                let text = format!("{digits}e{exponent}");
                let double: f64 = text.parse().unwrap();
                let single: f32 = text.parse().unwrap();
                assert_eq!(written(write_float, double), format!("{double:?}"));
                assert_eq!(written(write_float, single), format!("{single:?}"));
            }
        }
    }
}
