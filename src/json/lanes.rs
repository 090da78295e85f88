//! Compares sixteen bytes at once: with SSE2 on `x86_64`, and with integers on other processors.

/// Number of bytes that are compared at once.
pub(crate) const WIDTH: usize = 16;

/// One bit for each byte. The first byte has the lowest bit.
pub(crate) type Bits = u32;

#[cfg(not(target_arch = "x86_64"))]
pub(crate) use self::portable::{equal, non_digits, specials};
#[cfg(target_arch = "x86_64")]
pub(crate) use self::sse2::{equal, non_digits, specials};

#[cfg(target_arch = "x86_64")]
mod sse2 {
    use safe_arch::{
        cmp_eq_mask_i8_m128i, load_unaligned_m128i, m128i, max_u8_m128i, min_u8_m128i, move_mask_i8_m128i,
        set_splat_i8_m128i, sub_i8_m128i,
    };

    use super::{Bits, WIDTH};

    #[inline(always)]
    fn bits(mask: m128i) -> Bits {
        move_mask_i8_m128i(mask).cast_unsigned()
    }

    #[inline(always)]
    fn splat(byte: u8) -> m128i {
        set_splat_i8_m128i(byte.cast_signed())
    }

    /// Finds the positions at which two texts have the same byte.
    #[inline(always)]
    pub(crate) fn equal(left: &[u8; WIDTH], right: &[u8; WIDTH]) -> Bits {
        bits(cmp_eq_mask_i8_m128i(load_unaligned_m128i(left), load_unaligned_m128i(right)))
    }

    /// Finds the bytes that a string has to escape: quotes, backslashes and control characters.
    #[inline(always)]
    pub(crate) fn specials(bytes: &[u8; WIDTH]) -> Bits {
        let bytes = load_unaligned_m128i(bytes);
        // This turns a quote into 0x20, and keeps control characters below it.
        let flipped = bytes ^ splat(2);
        let quote_or_control = cmp_eq_mask_i8_m128i(min_u8_m128i(flipped, splat(0x20)), flipped);
        bits(quote_or_control | cmp_eq_mask_i8_m128i(bytes, splat(b'\\')))
    }

    /// Finds the bytes that are not digits.
    #[inline(always)]
    pub(crate) fn non_digits(bytes: &[u8; WIDTH]) -> Bits {
        let numbers = sub_i8_m128i(load_unaligned_m128i(bytes), splat(b'0'));
        bits(cmp_eq_mask_i8_m128i(max_u8_m128i(numbers, splat(10)), numbers))
    }
}

#[cfg(any(test, not(target_arch = "x86_64")))]
mod portable {
    use super::{Bits, WIDTH};

    const fn splat(byte: u8) -> u128 {
        u128::from_le_bytes([byte; WIDTH])
    }

    /// Finds the bytes that are zero.
    #[allow(clippy::cast_possible_truncation, reason = "each half has eight bytes")]
    fn zeros(bytes: u128) -> Bits {
        let low = splat(0x7f);
        // Sets the highest bit of each byte that is zero, and clears all other bits.
        let zeros = !(((bytes & low) + low) | bytes | low);
        // Moves the bits of eight bytes next to each other.
        let gather = |half: u64| ((half >> 7).wrapping_mul(0x0102_0408_1020_4080) >> 56) as Bits;
        gather(zeros as u64) | gather((zeros >> 64) as u64) << 8
    }

    pub(crate) fn equal(left: &[u8; WIDTH], right: &[u8; WIDTH]) -> Bits {
        zeros(u128::from_le_bytes(*left) ^ u128::from_le_bytes(*right))
    }

    pub(crate) fn specials(bytes: &[u8; WIDTH]) -> Bits {
        let bytes = u128::from_le_bytes(*bytes);
        zeros(bytes & splat(0xe0)) | zeros(bytes ^ splat(b'"')) | zeros(bytes ^ splat(b'\\'))
    }

    pub(crate) fn non_digits(bytes: &[u8; WIDTH]) -> Bits {
        let bytes = u128::from_le_bytes(*bytes);
        let beyond_nine = ((bytes & splat(0x0f)) + splat(6)) & splat(0x10);
        !zeros((bytes & splat(0xf0)) ^ splat(b'0') | beyond_nine) & 0xffff
    }
}

#[cfg(test)]
mod tests {
    use super::{WIDTH, portable};

    #[test]
    fn both_implementations_agree_on_each_byte() {
        let which = |is: fn(&u8) -> bool, bytes: &[u8; WIDTH]| {
            bytes.iter().rev().fold(0, |bits, byte| bits << 1 | u32::from(is(byte)))
        };
        for first in 0..=u8::MAX {
            let bytes = std::array::from_fn(|n| first.wrapping_add(u8::try_from(n * 37 % 256).unwrap()));
            let others = std::array::from_fn(|n| if n % 3 == 0 { bytes[n] } else { first });
            let special = which(|byte| matches!(byte, ..0x20 | b'"' | b'\\'), &bytes);
            assert_eq!((super::specials(&bytes), portable::specials(&bytes)), (special, special));
            let other = which(|byte| !byte.is_ascii_digit(), &bytes);
            assert_eq!((super::non_digits(&bytes), portable::non_digits(&bytes)), (other, other));
            assert_eq!(super::equal(&bytes, &others), portable::equal(&bytes, &others));
            assert_eq!(super::equal(&bytes, &others) & 0b1001, 0b1001);
        }
    }
}
