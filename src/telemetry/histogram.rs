//! A histogram of latencies, and its JSON.

use std::borrow::Cow;

use hdrhistogram::Histogram;

use crate::json::write::{WriteJson, write_member};
use crate::time::Duration;

/// Maximum time in a histogram, in microseconds: a minute. Longer times are recorded as a minute, and counted in `beyond`.
const TIME_MAX_US: u64 = 60_000_000;

/// Maximum histograms that are tried for a report. Fewer fit into it.
const TRIED_MAX: usize = 128;

/// A histogram from 1 µs to a minute.
#[derive(Clone, Debug)]
pub(super) struct LatencyHistogram {
    histogram: Histogram<u64>,
    /// Number of times above a minute.
    beyond: u64,
    /// The last time and its count, which are not in `histogram` yet. Messages of one turn often have the same time.
    last: Repeated,
}

/// A time that was measured `count` times in a row.
#[derive(Clone, Copy, Debug, Default)]
struct Repeated {
    took: Duration,
    count: u64,
}

impl LatencyHistogram {
    /// Returns a histogram with a precision of two digits, which takes 20 KB.
    pub(super) fn new() -> Self {
        Self::with_digits(2)
    }

    /// With one digit, a histogram takes 3 KB. With none, it takes 200 bytes and rounds up to powers of two.
    pub(super) fn with_digits(digits: u8) -> Self {
        let histogram = Histogram::new_with_bounds(1, TIME_MAX_US, digits).expect("the bounds are valid");
        Self { histogram, beyond: 0, last: Repeated::default() }
    }

    /// Returns a histogram that has the times of all parts.
    pub(super) fn sum<'h>(parts: impl Iterator<Item = &'h Self>) -> Self {
        let mut sum = Self::new();
        for Self { histogram, beyond, last } in parts {
            sum.histogram.add(histogram).expect("they have the same bounds");
            sum.beyond += beyond;
            sum.add(*last);
        }
        sum
    }

    pub(super) fn len(&self) -> u64 {
        self.histogram.len() + self.last.count
    }

    #[inline]
    pub(super) fn record(&mut self, took: Duration, count: u64) {
        if took != self.last.took {
            self.add(self.last);
            self.last = Repeated { took, count: 0 };
        }
        self.last.count += count;
    }

    fn add(&mut self, Repeated { took, count }: Repeated) {
        let micros = took.as_micros();
        if micros > TIME_MAX_US {
            self.beyond += count;
        }
        self.histogram.saturating_record_n(micros.min(TIME_MAX_US), count);
    }

    /// Returns all times, in microseconds.
    pub(super) fn settled(&self) -> Histogram<u64> {
        let mut copy = self.clone();
        copy.add(self.last);
        copy.histogram
    }

    /// Writes the JSON object without its closing brace.
    pub(super) fn write_open(&self, out: &mut Vec<u8>) {
        let times = self.settled();
        out.extend_from_slice(b"{\"count\":");
        times.len().write_json(out);
        write_member("mean", &((times.mean() * 10.0).round() / 10.0), out);
        for (name, quantile) in [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p999", 0.999)] {
            write_member(name, &times.value_at_quantile(quantile), out);
        }
        write_member("max", &times.max(), out);

        let Repeated { took, count } = self.last;
        let beyond = self.beyond + if took.as_micros() > TIME_MAX_US { count } else { 0 };
        if beyond > 0 {
            write_member("beyond", &beyond, out);
        }
    }
}

/// `{"count":2,"mean":1.5,"p50":1,"p90":2,"p99":2,"p999":2,"max":2}`
impl WriteJson for LatencyHistogram {
    fn write_json(&self, out: &mut Vec<u8>) {
        self.write_open(out);
        out.push(b'}');
    }
}

/// Appends fields in their order, up to a length of `limit`. Returns the number of fields that do not fit.
pub(super) fn write_fitting<'a, T: WriteJson + 'a>(
    out: &mut Vec<u8>,
    limit: usize,
    fields: impl ExactSizeIterator<Item = (Cow<'a, str>, &'a T)>,
) -> usize {
    let mut omitted = fields.len();
    for (name, value) in fields.take(TRIED_MAX) {
        let start = out.len();
        write_member(&name, value, out);
        // The comma before the first field is removed.
        if out[start - 1] == b'{' {
            out.remove(start);
        }
        if out.len() < limit {
            omitted -= 1;
        } else {
            out.truncate(start);
        }
    }
    omitted
}
