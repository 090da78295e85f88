//! Writes natural numbers in the order of their digits: 1, 10, 2.
//!
//! A sort costs more than the writing. The values of a broadcast or a set count from zero, and such dense numbers need none.

use std::mem;

use serde_core::Serialize;

use super::probe::as_natural;
use crate::json::number::POWERS_OF_TEN;
use crate::json::write_number::write_unsigned;

/// The largest number that can be written. Its [`rank`] has to fit into 64 bits.
const NATURAL_MAX: u64 = POWERS_OF_TEN[DIGITS_MAX] - 1;

const DIGITS_MAX: usize = 17;

/// Numbers are dense if they are below this multiple of their count.
const DENSE: usize = 6;

/// Dense numbers are below this, so their digits and a comma fit into eight bytes.
const DENSE_END: usize = 10_000_000;

/// Numbers up to [`NATURAL_MAX`], in any order.
pub(super) struct NaturalSet {
    pub(super) numbers: Vec<u64>,
    largest: u64,
}

/// Takes elements while they are natural numbers. Also returns the first other element.
#[inline(never)]
pub(super) fn take_naturals<T: Serialize>(elements: &mut impl Iterator<Item = T>) -> (NaturalSet, Option<T>) {
    let mut set = NaturalSet { numbers: Vec::with_capacity(elements.size_hint().0), largest: 0 };
    for element in elements {
        match as_natural(&element) {
            // Without a reallocation, the loop keeps its state in registers.
            Some(number @ ..=NATURAL_MAX) if set.numbers.len() < set.numbers.capacity() => {
                set.numbers.push(number);
                set.largest = set.largest.max(number);
            }
            _ => return (set, Some(element)),
        }
    }
    (set, None)
}

impl NaturalSet {
    /// Appends the numbers with commas between them.
    pub(super) fn write_sorted(self, out: &mut Vec<u8>) {
        let Self { numbers, largest } = self;
        if numbers.is_empty() {
            return;
        }

        match presence(&numbers, largest) {
            Some(is_present) => {
                let start = out.len();
                let length_max = largest.max(1).ilog10() as usize + 2;
                out.resize(start + length_max * numbers.len() + size_of::<u64>(), 0);
                let end = Dense { is_present: &is_present, out }.write_ten(Prefix::default(), start);
                out.truncate(end);
            }
            None => write_sparse(numbers, out),
        }
        // Each number has a comma after it.
        out.pop();
    }
}

/// For each number up to `largest`, whether it occurs. `None` unless the numbers are dense and distinct.
fn presence(numbers: &[u64], largest: u64) -> Option<Vec<bool>> {
    let largest = usize::try_from(largest).ok()?;
    if largest >= DENSE_END.min(DENSE * numbers.len()) {
        return None;
    }

    let mut is_present = vec![false; (largest + 1).next_multiple_of(10)];
    for &number in numbers {
        if mem::replace(&mut is_present[usize::try_from(number).ok()?], true) {
            return None;
        }
    }
    Some(is_present)
}

/// Visits all numbers up to the largest in order, and writes those that occur.
struct Dense<'a> {
    is_present: &'a [bool],
    out: &'a mut [u8],
}

/// The digits before the last one.
#[derive(Clone, Copy, Default)]
struct Prefix {
    number: usize,
    /// The first digit is in the lowest byte.
    text: u64,
    length: usize,
}

impl Dense<'_> {
    /// Writes the ten numbers with a prefix at `at`, each followed by the numbers that begin with it. Returns their end.
    fn write_ten(&mut self, prefix: Prefix, mut at: usize) -> usize {
        let first = 10 * prefix.number;
        let length = prefix.length + 1;
        let last_digit = 1 << (8 * prefix.length);
        let comma = u64::from(b',') << (8 * length);
        let mut text = prefix.text + u64::from(b'0') * last_digit;

        for (number, &is_present) in (first..).zip(&self.is_present[first..first + 10]) {
            // The next number overwrites one that does not occur. A branch here would often be mispredicted.
            self.out[at..][..8].copy_from_slice(&(text | comma).to_le_bytes());
            at += usize::from(is_present) * (length + 1);
            if 10 * number < self.is_present.len() && number > 0 {
                at = self.write_ten(Prefix { number, text, length }, at);
            }
            text += last_digit;
        }
        at
    }
}

fn write_sparse(numbers: Vec<u64>, out: &mut Vec<u8>) {
    let mut ranks: Vec<_> = numbers.into_iter().map(rank).collect();
    ranks.sort_unstable();
    for rank in ranks {
        write_unsigned(number_with_rank(rank), out);
        out.push(b',');
    }
}

/// An integer with the same order as the digits of a number: the digits with zeros after them, and in five more bits the
/// position of the last digit.
#[inline(always)]
fn rank(number: u64) -> u64 {
    // 1233 / 4096 is the decimal logarithm of 2. This takes half the instructions of `ilog10`.
    let estimate = ((number | 1).ilog2() as usize * 1233) >> 12;
    let last = estimate + usize::from(number >= POWERS_OF_TEN[estimate + 1]);
    (number * POWERS_OF_TEN[DIGITS_MAX - 1 - last]) << 5 | last as u64
}

#[inline(always)]
fn number_with_rank(rank: u64) -> u64 {
    (rank >> 5) / POWERS_OF_TEN[DIGITS_MAX - 1 - (rank & 31) as usize]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_order_of_texts(numbers: &[u64]) {
        let mut out = Vec::new();
        take_naturals(&mut numbers.iter()).0.write_sorted(&mut out);
        let mut texts: Vec<_> = numbers.iter().map(u64::to_string).collect();
        texts.sort();
        assert_eq!(String::from_utf8(out).unwrap(), texts.join(","));
    }

    #[test]
    fn dense_and_sparse_numbers_have_the_order_of_their_texts() {
        let mut rng = fastrand::Rng::with_seed(1);
        for count in [0, 1, 2, 30, 1000] {
            for bits in 0..57 {
                let mut numbers: Vec<_> = (0..count).map(|_| rng.u64(..1 << bits)).collect();
                assert_order_of_texts(&numbers);
                numbers.sort_unstable();
                numbers.dedup();
                assert_order_of_texts(&numbers);
            }
        }
    }

    #[test]
    fn a_number_comes_before_those_that_begin_with_it() {
        let edges = POWERS_OF_TEN[..DIGITS_MAX].iter().rev().flat_map(|&power| [power + 1, power, power - 1]);
        assert_order_of_texts(&edges.chain([NATURAL_MAX]).collect::<Vec<_>>());
    }
}
