//! Checks a counter: each final read must return the sum of all adds.

use std::ops::RangeInclusive;

use super::{Completion, Findings, Interval, Place, Verdict, unchecked};

/// An add to the counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Add {
    /// The added amount. A negative amount is subtracted.
    pub delta: i64,
    /// The result of the add.
    pub completion: Completion,
}

/// A successful read at the end of the test, after the recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Read {
    /// The number of the node.
    pub node: usize,
    /// The time from the request to the response.
    pub interval: Interval,
    /// The returned value.
    pub value: i64,
}

/// The result of a counter check.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CounterResults {
    /// Invalid if a read is wrong. Unknown if there are no reads, or if the expected values have too many ranges.
    pub verdict: Verdict,
    /// Number of reads.
    pub reads: usize,
    /// Number of indeterminate adds.
    pub indefinite: usize,
    /// The values that a read can return, as sorted ranges with gaps between them. `None` if there are more than [`RANGES_MAX`]
    /// ranges, or if a value exceeds 64 bits.
    pub acceptable: Option<Vec<RangeInclusive<i64>>>,
    /// The wrong reads, in the order of the history.
    pub wrong: Findings<Read>,
}

/// Maximum number of ranges. The small deltas of a workload need only a few ranges.
pub const RANGES_MAX: usize = 10_000;

/// Checks that each read returns the sum of all successful adds and any of the indeterminate adds.
///
/// As in Maelstrom, two reads can include different indeterminate adds.
pub fn check(adds: &[Add], reads: &[Read]) -> CounterResults {
    let acceptable = acceptable(adds);
    let is_wrong = |read: &&Read| {
        acceptable.as_ref().is_some_and(|ranges| {
            let after = ranges.partition_point(|range| *range.end() < read.value);
            ranges.get(after).is_none_or(|range| !range.contains(&read.value))
        })
    };
    let wrong: Findings<_> = reads.iter().filter(is_wrong).copied().collect();
    let verdict = Verdict::of(!wrong.is_empty(), reads.is_empty() || acceptable.is_none());
    let indefinite = adds.iter().filter(|add| add.completion == Completion::Info).count();
    CounterResults { verdict, reads: reads.len(), indefinite, acceptable, wrong }
}

/// Returns all sums of the successful adds and any of the indeterminate adds, as in [`CounterResults::acceptable`].
pub(super) fn acceptable(adds: &[Add]) -> Option<Vec<RangeInclusive<i64>>> {
    let of = |completion| adds.iter().filter(move |add| add.completion == completion).map(|add| add.delta);
    let definite = i64::try_from(of(Completion::Ok).map(i128::from).sum::<i128>()).ok()?;
    let mut sums = vec![definite..=definite];
    for delta in of(Completion::Info).filter(|&delta| delta != 0) {
        for without in 0..sums.len() {
            let (start, end) = sums[without].clone().into_inner();
            sums.push(start.checked_add(delta)?..=end.checked_add(delta)?);
        }
        sums.sort_unstable_by_key(|range| *range.start());
        sums.dedup_by(|range, last| {
            let is_joined = *range.start() <= last.end().saturating_add(1);
            if is_joined {
                *last = *last.start()..=*last.end().max(range.end());
            }
            is_joined
        });
        if sums.len() > RANGES_MAX {
            return None;
        }
    }
    Some(sums)
}

impl CounterResults {
    /// Explains why the verdict is not valid.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = unchecked(self.reads == 0, "no final read succeeded");
        let Some(acceptable) = &self.acceptable else {
            sentences.push(format!(
                "the reads were not checked, because the possible sums are too many or exceed 64 bits ({} adds are \
                 indeterminate)",
                self.indefinite
            ));
            return sentences;
        };
        let expected = format!(
            "expected {}: the sum of the acknowledged adds and any of the {} indeterminate adds",
            any_of(acceptable),
            self.indefinite
        );
        self.wrong.explain(&mut sentences, |read| {
            let place = Place { node: read.node, at: read.interval.completed };
            format!("the final read of {place} returned {}, {expected}", read.value)
        });
        sentences
    }
}

/// Formats ranges as `3, 5 to 7 or 9`. Of many ranges, it formats only the first: `3, 5 to 7, …`.
fn any_of(ranges: &[RangeInclusive<i64>]) -> String {
    const SHOWN: usize = 8;
    let text = |range: &RangeInclusive<i64>| match (range.start(), range.end()) {
        (start, end) if start == end => start.to_string(),
        (start, end) => format!("{start} to {end}"),
    };
    let text = ranges.iter().take(SHOWN).map(text).collect::<Vec<_>>().join(", ");
    match text.rsplit_once(", ") {
        _ if ranges.len() > SHOWN => text + ", …",
        Some((others, last)) => format!("{others} or {last}"),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;
    use crate::time::Instant;

    fn add(delta: i64, completion: Completion) -> Add {
        Add { delta, completion }
    }

    fn read(value: i64) -> Read {
        let at = Instant::from_micros(12_500_000);
        Read { node: 2, interval: Interval { invoked: at, completed: at }, value }
    }

    /// A test case of Maelstrom has the same values.
    #[test]
    fn a_wrong_read_is_reported_with_the_acceptable_values() {
        use Completion::{Info, Ok};
        let adds = [add(10, Ok), add(5, Info), add(-1, Info), add(-1, Info)];
        let report = check(&adds, &[read(11), read(15)]);
        assert_eq!((report.verdict, &report.wrong.listed[..]), (Verdict::Invalid, &[read(11)][..]));
        assert_eq!(
            report.explain(),
            [
                "the final read of n2 at 12.500 s returned 11, expected 8 to 10 or 13 to 15: the sum of the acknowledged adds \
                 and any of the 3 indeterminate adds"
            ]
        );
    }

    #[test]
    fn too_many_or_too_large_sums_are_unknown() {
        let powers: Vec<_> = (0..15).map(|power| add(1 << (2 * power), Completion::Info)).collect();
        let report = check(&powers, &[read(0)]);
        assert_eq!((report.verdict, &report.acceptable), (Verdict::Unknown, &None));
        assert_eq!(report.explain().len(), 1);

        let large = |delta| add(delta, Completion::Ok);
        for (adds, value, verdict) in [
            (&[large(i64::MAX), large(i64::MAX)][..], -2, Verdict::Unknown),
            (&[large(i64::MAX), add(1, Completion::Info)], 0, Verdict::Unknown),
            (&[large(i64::MAX), large(i64::MAX), large(-i64::MAX)], i64::MAX, Verdict::Valid),
        ] {
            assert_eq!(check(adds, &[read(value)]).verdict, verdict);
        }
    }

    proptest! {
        #![proptest_config(crate::workbench::checker::random_histories(256))]

        #[test]
        fn acceptable_is_every_sum_of_a_subset(
            adds in prop::collection::vec((-20..20i64, 0..3usize), 0..10),
        ) {
            let completions = [Completion::Ok, Completion::Fail, Completion::Info];
            let adds: Vec<_> = adds.into_iter().map(|(delta, ended)| add(delta, completions[ended])).collect();
            let mut sums = BTreeSet::from([0]);
            for Add { delta, completion } in &adds {
                sums = match completion {
                    Completion::Ok => sums.iter().map(|sum| sum + delta).collect(),
                    Completion::Fail => sums,
                    Completion::Info => sums.iter().flat_map(|&sum| [sum, sum + delta]).collect(),
                };
            }
            let report = check(&adds, &[]);
            prop_assert_eq!(report.verdict, Verdict::Unknown);
            let ranges = report.acceptable.unwrap();
            prop_assert!(ranges.windows(2).all(|pair| pair[0].end() + 1 < *pair[1].start()));
            prop_assert_eq!(ranges.into_iter().flatten().collect::<Vec<_>>(), Vec::from_iter(sums.clone()));

            let reads: Vec<_> = (-250..250).map(read).collect();
            let wrong = reads.iter().filter(|read| !sums.contains(&read.value)).count();
            prop_assert_eq!(check(&adds, &reads).wrong.total, wrong);
        }
    }
}
