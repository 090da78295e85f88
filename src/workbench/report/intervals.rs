//! Divides the time of a test into the intervals of a rate. Times are in microseconds.
//!
//! A rate is the mean of its interval. So an outage has an interval of its own, or the successes around it would seem to
//! be within it.

use std::ops::Range;

use crate::workbench::text::chart::WIDTH;

/// Number of intervals of a test without outages.
pub(super) const INTERVALS: u64 = 50;

/// Returns the ascending bounds of the intervals, from 0 to at least `end`. An interval excludes its upper bound.
///
/// `successes` has the sorted times of the successful responses.
pub(super) fn bounds(end: u64, successes: &[u64], faults: &[Range<u64>]) -> Vec<u64> {
    let usual = end.div_ceil(INTERVALS).max(1);
    // A shorter interval is invisible, and one operation in it would have a huge rate.
    let pixel = end.div_ceil(WIDTH as u64).max(1);

    let (mut bounds, mut start) = (vec![0], 0);
    for outage in outages(successes, faults, pixel) {
        let from = if outage.start <= start { start } else { outage.start.max(start + pixel) };
        let to = outage.end.min(end);
        if to >= from + pixel {
            bounds.extend(divide(start..from, usual).chain(divide(from..to, usual)));
            start = to;
        }
    }
    if start < end {
        bounds.extend(divide(start..end.max(start + usual / 2), usual));
    }
    bounds
}

/// Returns the spans without a success, in order. Each is from the start of a fault to the end of a fault.
///
/// A response that was on its way can arrive up to `delay` after the start of a fault.
fn outages(successes: &[u64], faults: &[Range<u64>], delay: u64) -> Vec<Range<u64>> {
    let [mut starts, mut ends]: [Vec<u64>; 2] =
        [faults.iter().map(|fault| fault.start).collect(), faults.iter().map(|fault| fault.end).collect()];
    starts.sort_unstable();
    ends.sort_unstable();

    let mut outages: Vec<Range<u64>> = Vec::new();
    for end in ends {
        let after_success =
            successes[..successes.partition_point(|&at| at < end)].last().map_or(0, |at| at + 1);
        let first_start = starts.get(starts.partition_point(|start| start + delay < after_success));
        if let Some(start) = first_start.map(|&start| start.max(after_success)).filter(|&start| start < end) {
            outages.pop_if(|shorter| shorter.start == start);
            outages.push(start..end);
        }
    }
    outages
}

/// Divides a span into equal intervals of about the `usual` length, and returns their upper bounds.
fn divide(span: Range<u64>, usual: u64) -> impl Iterator<Item = u64> {
    let length = span.end - span.start;
    let count = ((length + usual / 2) / usual).max(1).min(length);
    (1..=count).map(move |index| span.start + length * index / count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_without_faults_has_equal_intervals() {
        assert_eq!(bounds(5_000, &[7, 4_999], &[]), (0..=5_000).step_by(100).collect::<Vec<_>>());
    }

    #[test]
    fn a_late_response_delays_the_start_of_an_outage() {
        assert_eq!(outages(&[90, 102, 300], &[100..200, 150..250, 290..400], 5), vec![103..250; 1]);
    }

    /// Paused nodes respond at one instant: between two pauses, and at the end of the test.
    #[test]
    fn no_interval_is_shorter_than_a_pixel() {
        let bounds = bounds(64_001, &[10, 30_000, 64_000], &[20..30_000, 30_000..64_000]);
        assert!(bounds.windows(2).all(|pair| pair[1] >= pair[0] + 100), "{bounds:?}");
        assert!(bounds.contains(&30_000) && bounds.contains(&64_000) && bounds.last() > Some(&64_000));
    }
}
