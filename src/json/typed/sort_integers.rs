//! Sorts integers in linear time. A sort by comparisons takes more instructions than writing them.

use std::mem;

/// A bitmap is used if it has at most this many bits for each number.
const BITS_PER_NUMBER_MAX: u64 = 128;

/// A radix sort with more passes is slower than the sort of the standard library.
const PASSES_MAX: u32 = 3;

/// Sorts numbers in ascending order.
pub(super) fn sort(numbers: &mut Vec<u64>) {
    let Some(&first) = numbers.first() else { return };
    let differing = numbers.iter().fold(0, |bits, number| bits | (number ^ first));
    let Some(highest_bit) = differing.checked_ilog2() else { return };
    let mask = u64::MAX >> (63 - highest_bit);

    if mask / BITS_PER_NUMBER_MAX < numbers.len() as u64 && sort_by_bitmap(numbers, mask) {
        return;
    }
    let passes = highest_bit / 8 + 1;
    if passes <= PASSES_MAX && numbers.len() > usize::from(u8::MAX) {
        sort_by_bytes(numbers, passes);
    } else {
        numbers.sort_unstable();
    }
}

/// Sorts numbers that differ only in the bits of `mask`. Returns `false`, and changes nothing, if one is repeated.
#[allow(clippy::cast_possible_truncation, reason = "the bitmap is at most twice as large as the numbers")]
fn sort_by_bitmap(numbers: &mut [u64], mask: u64) -> bool {
    let mut bitmap = vec![0_u64; (mask / 64) as usize + 1];
    for number in &*numbers {
        bitmap[((number & mask) / 64) as usize] |= 1 << (number % 64);
    }
    if bitmap.iter().map(|word| word.count_ones() as usize).sum::<usize>() < numbers.len() {
        return false;
    }

    let common = numbers[0] & !(mask | 63);
    let mut unfilled = numbers.iter_mut();
    for (index, mut word) in (0..).zip(bitmap) {
        let start = common + 64 * index;
        while word != 0
            && let Some(number) = unfilled.next()
        {
            *number = start + u64::from(word.trailing_zeros());
            word &= word - 1;
        }
    }
    true
}

/// A radix sort by the lowest `passes` bytes.
fn sort_by_bytes(numbers: &mut Vec<u64>, passes: u32) {
    let mut sorted = numbers.clone();
    for pass in 0..passes {
        let byte = |number: u64| (number >> (8 * pass) & 0xff) as usize;

        let mut positions = [0; 256];
        for &number in &*numbers {
            positions[byte(number)] += 1;
        }
        let mut start = 0;
        for position in &mut positions {
            start += mem::replace(position, start);
        }

        for &number in &*numbers {
            let position = &mut positions[byte(number)];
            sorted[*position] = number;
            *position += 1;
        }
        mem::swap(numbers, &mut sorted);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_each_density_are_sorted_with_and_without_repeats() {
        let mut rng = fastrand::Rng::with_seed(1);
        for count in [0, 1, 2, 255, 256, 1000] {
            for shift in 0..64 {
                let common = rng.u64(..);
                let mut repeated: Vec<_> = (0..count).map(|_| common ^ rng.u64(..) >> shift).collect();
                repeated.sort_unstable();
                let mut distinct = repeated.clone();
                distinct.dedup();

                for expected in [repeated, distinct] {
                    let mut numbers = expected.clone();
                    rng.shuffle(&mut numbers);
                    sort(&mut numbers);
                    assert_eq!(numbers, expected);
                }
            }
        }
    }
}
