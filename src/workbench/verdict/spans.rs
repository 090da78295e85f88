//! A set of times.

use crate::time::Instant;

/// Sorted spans of time that do not overlap. Each includes both of its ends.
pub(super) struct Spans(Vec<(Instant, Instant)>);

impl Spans {
    pub(super) fn contain(&self, at: Instant) -> bool {
        self.overlap(at, at)
    }

    pub(super) fn overlap(&self, from: Instant, to: Instant) -> bool {
        let first = self.0.partition_point(|&(_, end)| end < from);
        self.0.get(first).is_some_and(|&(start, _)| start <= to)
    }
}

impl FromIterator<(Instant, Instant)> for Spans {
    /// Merges the spans. One that ends before it starts is empty.
    fn from_iter<I: IntoIterator<Item = (Instant, Instant)>>(spans: I) -> Self {
        let mut spans: Vec<_> = spans.into_iter().filter(|(start, end)| start <= end).collect();
        spans.sort_unstable();
        spans.dedup_by(|next, last| {
            let overlaps = next.0 <= last.1;
            if overlaps {
                last.1 = last.1.max(next.1);
            }
            overlaps
        });
        Self(spans)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_in_the_set_if_a_span_has_it() {
        let at = Instant::from_micros;
        let spans: Spans =
            [(8, 8), (1, 5), (2, 3), (7, 6)].into_iter().map(|(a, b)| (at(a), at(b))).collect();
        let times: Vec<_> = (0..10).filter(|&time| spans.contain(at(time))).collect();
        assert_eq!(times, [1, 2, 3, 4, 5, 8]);
        assert!(spans.overlap(at(6), at(9)) && !spans.overlap(at(6), at(7)));
    }
}
