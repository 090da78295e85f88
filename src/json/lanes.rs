//! Compares sixteen bytes at once: with SSE2 on `x86_64`, and with NEON on ARM64.
//!
//! The crate `wide` provides both without `unsafe` code in this crate.

use wide::u8x16;

/// Number of bytes that are compared at once.
pub(crate) const WIDTH: usize = 16;

/// Number of bytes whose bits fill a `u64`.
pub(crate) const BLOCK: usize = 4 * WIDTH;

/// One bit for each byte. The first byte has the lowest bit.
pub(crate) type Bits = u32;

/// Finds the positions at which two texts have the same byte.
#[inline(always)]
pub(crate) fn equal(left: &[u8; WIDTH], right: &[u8; WIDTH]) -> Bits {
    u8x16::from_array(*left).simd_eq(u8x16::from_array(*right)).to_bitmask()
}

/// Finds the bytes that a string has to escape: quotes, backslashes and control characters.
#[inline(always)]
pub(crate) fn specials(bytes: &[u8; WIDTH]) -> Bits {
    let bytes = u8x16::from_array(*bytes);
    // This turns a quote into 0x20, and keeps control characters below it.
    let flipped = bytes ^ u8x16::splat(2);
    let quote_or_control = flipped.min(u8x16::splat(0x20)).simd_eq(flipped);
    (quote_or_control | bytes.simd_eq(u8x16::splat(b'\\'))).to_bitmask()
}

/// Finds the bytes that are not digits.
#[inline(always)]
pub(crate) fn non_digits(bytes: &[u8; WIDTH]) -> Bits {
    let numbers = u8x16::from_array(*bytes) - u8x16::splat(b'0');
    numbers.max(u8x16::splat(10)).simd_eq(numbers).to_bitmask()
}

/// Finds a byte in a block. The first position has the lowest bit.
#[inline(always)]
pub(crate) fn positions(block: &[u8; BLOCK], byte: u8) -> u64 {
    bits(block, |bytes| equal(bytes, &[byte; WIDTH]))
}

/// Joins the results of `find` for the parts of a block.
#[inline(always)]
pub(crate) fn bits(block: &[u8; BLOCK], find: impl Fn(&[u8; WIDTH]) -> Bits) -> u64 {
    block.as_chunks().0.iter().rfold(0, |bits, bytes| bits << WIDTH | u64::from(find(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_byte_is_found_at_each_position() {
        let which =
            |is: &dyn Fn(usize) -> bool| (0..WIDTH).rev().fold(0, |bits, at| bits << 1 | u32::from(is(at)));
        for first in 0..=u8::MAX {
            let bytes = std::array::from_fn(|at| first.wrapping_add(u8::try_from(at * 37 % 256).unwrap()));
            let others = std::array::from_fn(|at| if at % 3 == 0 { bytes[at] } else { first });
            assert_eq!(specials(&bytes), which(&|at| matches!(bytes[at], ..0x20 | b'"' | b'\\')));
            assert_eq!(non_digits(&bytes), which(&|at| !bytes[at].is_ascii_digit()));
            assert_eq!(equal(&bytes, &others), which(&|at| bytes[at] == others[at]));
        }
    }
}
