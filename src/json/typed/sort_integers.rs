//! Sorts integers by their bits. A sort by comparisons takes more instructions than writing them.

use std::mem;

/// A bitmap is used if it has at most this many bits for each number.
const BITS_PER_NUMBER_MAX: u64 = 128;

/// A larger bucket is sorted separately, because insertions would take quadratic time.
const BUCKET_MAX: u32 = 16;

/// With more numbers, the counts of the buckets do not fit into a cache.
const BUCKETED_MAX: usize = 1 << 18;

/// Sorts numbers in ascending order.
pub(super) fn sort(numbers: &mut [u64]) {
    let Some(&first) = numbers.first() else { return };
    let differing = numbers.iter().fold(0, |bits, number| bits | (number ^ first));
    let Some(highest_bit) = differing.checked_ilog2() else { return };
    let mask = u64::MAX >> (63 - highest_bit);

    if mask / BITS_PER_NUMBER_MAX < numbers.len() as u64 && sort_by_bitmap(numbers, mask) {
        return;
    }
    if numbers.len() <= BUCKETED_MAX {
        sort_by_buckets(numbers);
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

/// Distributes numbers by their highest bits, about one for each bucket. Then few of them are out of order.
#[allow(clippy::cast_possible_truncation, reason = "there are at most four buckets for each number")]
fn sort_by_buckets(numbers: &mut [u64]) {
    let (min, max) =
        numbers.iter().fold((u64::MAX, 0), |(min, max), &number| (min.min(number), max.max(number)));
    let shift = (max - min).ilog2().saturating_sub(numbers.len().ilog2() + 1);
    let bucket = |number: u64| ((number - min) >> shift) as usize;

    let mut positions = vec![0_u32; bucket(max) + 1];
    for &number in &*numbers {
        positions[bucket(number)] += 1;
    }
    let has_clusters = positions.iter().fold(0, |max, &count| count.max(max)) > BUCKET_MAX;
    let mut start = 0;
    for position in &mut positions {
        start += mem::replace(position, start);
    }

    let unsorted = numbers.to_vec();
    let places = unsorted.into_iter().map(|number| {
        let position = &mut positions[bucket(number)];
        (mem::replace(position, *position + 1) as usize, number)
    });
    if !has_clusters {
        return insert(places, numbers);
    }

    places.for_each(|(at, number)| numbers[at] = number);
    for bucket in numbers.chunk_by_mut(|&one, &other| bucket(one) == bucket(other)) {
        if bucket.len() > BUCKET_MAX as usize { sort(bucket) } else { bucket.sort_unstable() }
    }
}

/// Puts each number at the end of its bucket, and moves it down to its place.
#[inline(always)]
fn insert(places: impl Iterator<Item = (usize, u64)>, sorted: &mut [u64]) {
    // So the room before a bucket has only smaller numbers.
    sorted.fill(0);
    for (mut at, number) in places {
        while let Some(&before) = sorted.get(at.wrapping_sub(1))
            && before > number
        {
            sorted[at] = before;
            at -= 1;
        }
        sorted[at] = number;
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

    #[test]
    fn clusters_and_counts_at_the_limits_are_sorted() {
        let mut rng = fastrand::Rng::with_seed(1);
        for (cluster, spread) in
            [(16, 100), (17, 100), (100_000, 1), (0, BUCKETED_MAX), (0, BUCKETED_MAX + 1)]
        {
            let mut expected: Vec<_> = (0..cluster).collect();
            expected.extend((1..=spread as u64).map(|number| number << 40));

            let mut numbers = expected.clone();
            rng.shuffle(&mut numbers);
            sort(&mut numbers);
            assert_eq!(numbers, expected);
        }
    }
}
