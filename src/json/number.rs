//! Decodes numbers whose grammar is checked.

use std::ops::Range;

use super::scalar::digits_len;
use super::scan::block;
use super::tape::narrow;

/// Number of digits that are decoded at once.
pub(crate) const GROUP: usize = 8;

/// Maximum number of digits that always fit into a `u64`.
pub(crate) const DIGITS_MAX: usize = 19;

/// The powers of ten that fit into a `u64`.
pub(crate) const POWERS_OF_TEN: [u64; DIGITS_MAX + 1] = {
    let mut powers = [1; DIGITS_MAX + 1];
    let mut exponent = 1;
    while exponent < powers.len() {
        powers[exponent] = 10 * powers[exponent - 1];
        exponent += 1;
    }
    powers
};

/// Decodes the 1 to 19 digits in a range of a text.
#[inline(always)]
pub(crate) fn natural(text: &[u8], digits: Range<usize>) -> u64 {
    match digits_at_end::<4>(text, digits.clone()) {
        Some(values) => four_digits(values).into(),
        None => long_natural(text, digits),
    }
}

/// Like [`natural`], without a branch on a length of up to eight digits. A short number takes more instructions.
#[inline(always)]
pub(crate) fn varying_natural(text: &[u8], digits: Range<usize>) -> u64 {
    match digits_at_end::<GROUP>(text, digits.clone()) {
        Some(values) => eight_digits(values),
        None => long_natural(text, digits),
    }
}

#[inline(never)]
fn long_natural(text: &[u8], digits: Range<usize>) -> u64 {
    if let Some(values) = digits_at_end::<GROUP>(text, digits.clone()) {
        return eight_digits(values);
    }

    // The `msg_id` of a call usually has two groups.
    if let Some(&last) = text[digits.clone()].last_chunk::<GROUP>()
        && let Some(first) = digits_at_end::<GROUP>(text, digits.start..digits.end - GROUP)
    {
        let last = eight_digits(u64::from_le_bytes(last) & DIGIT_BITS[GROUP]);
        return POWERS_OF_TEN[GROUP] * eight_digits(first) + last;
    }

    // The first group has up to seven digits, and all others have eight.
    let (first, groups) = text[digits.clone()].as_rchunks();
    let first = match digits_at_end::<GROUP>(text, digits.start..digits.start + first.len()) {
        Some(values) => eight_digits(values),
        None => first.iter().fold(0, |number, digit| 10 * number + u64::from(digit - b'0')),
    };
    groups.iter().fold(first, |number, &group| {
        POWERS_OF_TEN[GROUP] * number + eight_digits(u64::from_le_bytes(group) & DIGIT_BITS[GROUP])
    })
}

/// The values of up to `MAX` digits, with leading zeros. The last digit is in the highest byte.
///
/// Returns `None` for more digits, and near the start of the text.
#[inline(always)]
fn digits_at_end<const MAX: usize>(text: &[u8], digits: Range<usize>) -> Option<u64> {
    let count = digits.end - digits.start;
    if count > MAX {
        return None;
    }
    // An offset that wraps is beyond the text, so one comparison checks both bounds.
    let bytes = block(text, narrow(digits.end.wrapping_sub(GROUP)) as usize)?;
    Some(u64::from_le_bytes(*bytes) & DIGIT_BITS[count])
}

/// For each number of digits at the end of a group, the bits with their values.
const DIGIT_BITS: &[u64; GROUP + 1] = &{
    let mut bits = [0; GROUP + 1];
    let mut count = 1;
    while count < bits.len() {
        bits[count] = 0x0f0f_0f0f_0f0f_0f0f << (8 * (GROUP - count));
        count += 1;
    }
    bits
};

/// Joins the values in the four highest bytes. Each step joins all pairs of neighbours.
#[inline(always)]
const fn four_digits(values: u64) -> u32 {
    let twos = ((values >> 32) as u32).wrapping_mul(10 << 8 | 1) >> 8;
    (twos & 0x00ff_00ff).wrapping_mul(100 << 16 | 1) >> 16
}

#[inline(always)]
const fn eight_digits(values: u64) -> u64 {
    let twos = values.wrapping_mul(10 << 8 | 1) >> 8;
    let fours = (twos & 0x00ff_00ff_00ff_00ff).wrapping_mul(100 << 16 | 1) >> 16;
    (fours & 0x0000_ffff_0000_ffff).wrapping_mul(10_000 << 32 | 1) >> 32
}

/// A number as the first of these types that can represent it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Number {
    Unsigned(u64),
    Signed(i64),
    Float(f64),
}

impl Number {
    /// Decodes the number in a range of a text. Returns `None` beyond the range of a double.
    pub(crate) fn decode(text: &str, range: Range<usize>) -> Option<Self> {
        Self::integer(text, range.clone()).or_else(|| double(text, range).map(Self::Float))
    }

    #[inline(always)]
    fn integer(text: &str, range: Range<usize>) -> Option<Self> {
        let bytes = text.as_bytes();
        let (is_negative, digits) = split_sign(bytes, range);
        if digits_len(&bytes[digits.start..]) != digits.len() {
            return None;
        }

        let magnitude =
            if digits.len() <= DIGITS_MAX { natural(bytes, digits) } else { text[digits].parse().ok()? };
        if is_negative {
            0_i64.checked_sub_unsigned(magnitude).map(Self::Signed)
        } else {
            Some(Self::Unsigned(magnitude))
        }
    }
}

/// The double that is nearest to the scalar in a range. `None` for other scalars than numbers, and beyond the range of a
/// double. `-0` keeps its sign.
#[inline(always)]
pub(crate) fn double(text: &str, range: Range<usize>) -> Option<f64> {
    let (is_negative, unsigned) = split_sign(text.as_bytes(), range.clone());
    match decimal(text.as_bytes(), unsigned) {
        Some(magnitude) => Some(if is_negative { -magnitude } else { magnitude }),
        None => text[range].parse().ok().filter(|number: &f64| number.is_finite()),
    }
}

/// Returns whether a number is negative, and its range without the sign.
#[inline(always)]
fn split_sign(text: &[u8], range: Range<usize>) -> (bool, Range<usize>) {
    // Keep the branch. rustc 1.95 can miscompile `start + usize::from(is_negative)` if the code also branches on
    // `is_negative`: see rust-lang/rust#158206.
    if text[range.start] == b'-' { (true, range.start + 1..range.end) } else { (false, range) }
}

/// Decodes a number that has no sign, no exponent and at most 19 digits.
#[inline(always)]
fn decimal(text: &[u8], range: Range<usize>) -> Option<f64> {
    let length = range.end - range.start;
    let whole_length = digits_len(&text[range.start..]);
    if whole_length == length {
        return (length <= DIGITS_MAX).then(|| quotient(natural(text, range), 1));
    }

    let point = range.start + whole_length;
    let fraction_length = length - whole_length - 1;
    if length > DIGITS_MAX + 1 || text[point] != b'.' || digits_len(&text[point + 1..]) != fraction_length {
        return None;
    }
    let scale = POWERS_OF_TEN[fraction_length];
    Some(quotient(natural(text, range.start..point) * scale + natural(text, point + 1..range.end), scale))
}

/// The double that is nearest to `dividend / scale`, where `scale` is a power of ten.
#[inline(always)]
#[allow(clippy::cast_precision_loss, clippy::cast_possible_truncation, reason = "see the comments")]
pub(crate) fn quotient(dividend: u64, scale: u64) -> f64 {
    const EXPONENT_BIAS: u32 = 1023;

    // Both are exact as doubles, so only the division rounds.
    if dividend < 1 << f64::MANTISSA_DIGITS {
        return dividend as f64 / scale as f64;
    }

    // The shift gives the integer quotient 63 or 64 bits. Its lowest bit records a remainder, which decides a tie.
    let shift = 63 + dividend.leading_zeros() - scale.leading_zeros();
    let shifted = u128::from(dividend) << shift;
    let quotient = (shifted / u128::from(scale)) as u64;
    let has_remainder = u128::from(quotient) * u128::from(scale) != shifted;
    let undo_shift = f64::from_bits(u64::from(EXPONENT_BIAS - shift) << (f64::MANTISSA_DIGITS - 1));
    (quotient | u64::from(has_remainder)) as f64 * undo_shift
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_of_each_length_are_decoded_anywhere_in_a_text() {
        for length in 1..=DIGITS_MAX {
            let digits = &"9876543210123456789"[..length];
            for before in 0..=GROUP {
                let text = format!("{}{digits}9", "9".repeat(before));
                let range = before..before + length;
                assert_eq!(Ok(natural(text.as_bytes(), range.clone())), digits.parse(), "{text}");
                assert_eq!(Ok(varying_natural(text.as_bytes(), range)), digits.parse(), "{text}");
            }
        }
    }

    #[test]
    fn decimals_are_rounded_as_by_the_standard_library() {
        let mut rng = fastrand::Rng::with_seed(1);
        let random = (0..50_000)
            .map(|_| format!("{}.{:03}", rng.i32(..) >> rng.u8(..32), rng.u64(..) >> rng.u8(..64)));
        let edges = [
            "-0",
            "-0.0",
            "999999999999999",
            "1e2",
            "9007199254740993",
            "9007199254740993.001",
            "4503599627370497.5",
        ];
        for text in random.chain(edges.map(String::from)) {
            let expected = text.parse().ok().map(f64::to_bits);
            assert_eq!(double(&text, 0..text.len()).map(f64::to_bits), expected, "{text}");
            let in_line = format!("{:GROUP$}{text}{:20}", "", "");
            assert_eq!(double(&in_line, GROUP..GROUP + text.len()).map(f64::to_bits), expected, "{text}");
        }
    }

    #[test]
    fn integers_beyond_64_bits_are_floats() {
        let decode = |text: &str| Number::decode(text, 0..text.len());
        assert_eq!(decode("18446744073709551615"), Some(Number::Unsigned(u64::MAX)));
        assert_eq!(decode("18446744073709551616"), Some(Number::Float(2_f64.powi(64))));
        assert_eq!(decode("-9223372036854775808"), Some(Number::Signed(i64::MIN)));
        assert_eq!(decode("-9223372036854775809"), Some(Number::Float(-(2_f64.powi(63)))));
        assert_eq!(decode("1e400"), None);
    }
}
