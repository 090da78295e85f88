//! Writes natural numbers in the order of their digits: 1, 10, 2.
//!
//! Among numbers of equal length this is the numeric order. So they are sorted as integers, and the runs of each length are
//! merged.

use serde_core::Serialize;
use smallvec::SmallVec;

use super::probe::as_natural;
use super::sort_integers::sort;
use crate::json::number::POWERS_OF_TEN;
use crate::json::write_number::{PADDING, write_with_comma};

/// The largest number that is sorted here. With 20 digits, the limits in [`merge`] would overflow.
const NATURAL_MAX: u64 = i64::MAX.cast_unsigned();

/// The value, if it is a natural number up to [`NATURAL_MAX`].
#[inline(always)]
pub(super) fn as_sortable<T: Serialize>(value: &T) -> Option<u64> {
    as_natural(value).filter(|&number| number <= NATURAL_MAX)
}

/// Appends the numbers with commas between them.
pub(super) fn write_sorted(mut numbers: Vec<u64>, out: &mut Vec<u8>) {
    sort(&mut numbers);

    let mut runs = SmallVec::<[Run<'_>; 8]>::new();
    let mut size = 0;
    let mut rest = numbers.as_slice();
    while !rest.is_empty() {
        let length = runs.len() + 1;
        let count = rest.partition_point(|&number| number < POWERS_OF_TEN[length]);
        runs.push(Run { length, unwritten: &rest[..count] });
        size += count * (length + 1);
        rest = &rest[count..];
    }

    let start = out.len();
    out.resize(start + size + PADDING, 0);
    merge(&mut runs, u64::MAX, &mut out[start..]);
    // The last comma goes, too.
    out.truncate(start + size.saturating_sub(1));
}

/// Sorted numbers with the same number of digits.
#[derive(Clone, Copy)]
struct Run<'a> {
    length: usize,
    unwritten: &'a [u64],
}

/// Writes the numbers of the first run below `end`, and the longer numbers that come before `end`. Returns the unused room.
///
/// Each run has one digit more than the previous one.
fn merge<'r>(runs: &mut [Run<'_>], end: u64, mut room: &'r mut [u8]) -> &'r mut [u8] {
    let Some((run, longer)) = runs.split_first_mut() else { return room };
    while let Some(number) = run.next_below(end) {
        room = match longer {
            [] => room,
            // Most numbers are in the last two runs, and need no recursion.
            [last] => last.write_below(10 * number, room),
            _ => merge(longer, 10 * number, room),
        };
        room = write_with_comma(number, run.length, room);
    }
    match longer {
        [last] => last.write_below(end.saturating_mul(10), room),
        _ => merge(longer, end.saturating_mul(10), room),
    }
}

impl Run<'_> {
    #[inline(always)]
    fn next_below(&mut self, end: u64) -> Option<u64> {
        let (&number, rest) = self.unwritten.split_first().filter(|&(&number, _)| number < end)?;
        self.unwritten = rest;
        Some(number)
    }

    #[inline(always)]
    fn write_below<'r>(&mut self, end: u64, mut room: &'r mut [u8]) -> &'r mut [u8] {
        // A copy stays in registers.
        let mut run = *self;
        while let Some(number) = run.next_below(end) {
            room = write_with_comma(number, run.length, room);
        }
        *self = run;
        room
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_order_of_texts(numbers: &[u64]) {
        let mut out = Vec::new();
        write_sorted(numbers.to_vec(), &mut out);
        let mut texts: Vec<_> = numbers.iter().map(u64::to_string).collect();
        texts.sort();
        assert_eq!(String::from_utf8(out).unwrap(), texts.join(","));
    }

    #[test]
    fn dense_and_sparse_numbers_have_the_order_of_their_texts() {
        let mut rng = fastrand::Rng::with_seed(1);
        for count in [0, 1, 2, 30, 1000] {
            for bits in 0..64 {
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
        let edges = POWERS_OF_TEN[..19].iter().rev().flat_map(|&power| [power + 1, power, power - 1]);
        assert_order_of_texts(&edges.chain([2, NATURAL_MAX]).collect::<Vec<_>>());
    }
}
