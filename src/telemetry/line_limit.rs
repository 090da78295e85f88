//! Limits the log lines about an event that can be frequent.

use crate::time::{Duration, Instant};

/// Maximum number of lines in a [`PERIOD`].
const LINES_MAX: u32 = 10;

const PERIOD: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct LineLimit {
    period_end: Instant,
    /// Number of lines in the present period.
    lines: u32,
}

impl LineLimit {
    /// Counts a line, and returns the end of its text. Returns `None` if the period has its maximum of lines.
    pub(crate) fn take(&mut self, now: Instant) -> Option<&'static str> {
        if now >= self.period_end {
            *self = Self { period_end: now + PERIOD, lines: 0 };
        }
        if self.lines == LINES_MAX {
            return None;
        }
        self.lines += 1;
        Some(if self.lines == LINES_MAX { "; further ones in this second are not logged" } else { "" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_period_has_a_limited_number_of_lines() {
        let mut limit = LineLimit::default();
        for (micros, expected) in [(5_000_000, 10), (5_999_999, 0), (6_000_000, 10)] {
            assert_eq!((0..100).filter_map(|_| limit.take(Instant::from_micros(micros))).count(), expected);
        }
    }
}
