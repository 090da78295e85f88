//! Logs the responses that a node drops because their clients have timed out.

use super::deferred::ReturnAddress;
use crate::json::text::excerpt;
use crate::telemetry::log_failure;
use crate::time::{Duration, Instant};

/// Maximum number of lines in a [`PERIOD`].
const LINES_MAX: u32 = 10;

const PERIOD: Duration = Duration::from_secs(1);

/// Limits the lines about late responses.
#[derive(Debug, Default)]
pub(super) struct LateResponses {
    period_end: Instant,
    /// Number of lines in the present period.
    lines: u32,
}

impl LateResponses {
    /// Logs a dropped response, unless the period has its maximum of lines. Returns whether it did.
    ///
    /// `count` is the number of dropped responses so far. A correct node also drops some, as after a pause, so the line is
    /// no warning.
    pub(super) fn log(&mut self, address: &ReturnAddress, now: Instant, count: u64) -> bool {
        if now >= self.period_end {
            *self = Self { period_end: now + PERIOD, lines: 0 };
        }
        if self.lines == LINES_MAX {
            return false;
        }
        self.lines += 1;

        let (client, msg_id) = (excerpt(address.dest.as_str()), excerpt(address.msg_id.as_str()));
        let millis = (now - address.arrived).as_millis();
        let further =
            if self.lines == LINES_MAX { "; further ones in this second are not logged" } else { "" };
        let text = format_args!(
            "dropped a late response to {client:?} (msg_id {msg_id}): it was ready after {millis} ms, which exceeds \
             `Config::answer_within`; {count} dropped so far{further}"
        );
        log_failure(log::Level::Info, text);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_period_has_a_limited_number_of_lines() {
        let (mut late, address) = (LateResponses::default(), ReturnAddress::default());
        for (micros, expected) in [(5_000_000, 10), (5_999_999, 0), (6_000_000, 10)] {
            let lines = (0..100).filter(|&count| late.log(&address, Instant::from_micros(micros), count));
            assert_eq!(lines.count(), expected);
        }
    }
}
