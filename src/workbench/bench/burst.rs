//! A burst of a flood. Its requests are prepared before it, and its responses are checked after it.
//!
//! Writing a request and checking its response take longer than a fast node needs. In a burst, the driver only copies bytes.
//!
//! The wait for pending responses before the first burst is measured, but the time between two bursts is not.
//! `BURST_TIME` in `session/mod.rs` sets the length of a burst, and the constants of this module limit it.
//!
//! Bursts start when two conditions hold. The driver has used more than half as much CPU time as the node; without `/proc`,
//! real time counts as the node's CPU time. And the last 50 ms had at least 8,192 responses, none of them slower than 20 ms.
//! A cluster gets no bursts, nor does a node that has sent a message to a service or to itself. Neither does `kafka`, whose requests depend on
//! responses.
//!
//! If responses are missing 30 ms after the start of a burst, the flood continues without bursts until the conditions hold
//! again. So the first call of a node can wait for 30 ms, and for the check of the stored output. The node can work on its
//! pending requests during that check, which raises the throughput slightly.

use std::time::Duration;

use super::pacer::WINDOW_MAX;

/// Maximum number of requests.
const REQUESTS_MAX: usize = 4 * WINDOW_MAX;

/// A burst is full when its requests have this many bytes.
const REQUEST_BYTES: usize = 8 << 20;

/// Maximum bytes of stored output.
const OUTPUT_MAX: usize = 2 * REQUEST_BYTES;

/// Bytes that wait for room in the pipe, at which no further batch is sent.
const UNWRITTEN_MAX: usize = 128 << 10;

/// Number of requests that are sent at the same time.
const BATCH_LEN: usize = 256;

/// The bytes of a burst, and their times. Later bursts reuse the memory.
#[derive(Default)]
pub(super) struct Burst {
    requests: Vec<u8>,
    request_count: usize,
    /// The end of each batch in `requests`.
    batch_ends: Vec<usize>,
    /// The time of each batch that was sent.
    sent_at: Vec<Duration>,
    /// Bytes of `requests` that are in the pipe, or were read from it.
    written: usize,
    output: Vec<u8>,
    /// The end of each read in `output`, and its time.
    reads: Vec<(usize, Duration)>,
    line_count: usize,
}

impl Burst {
    /// Starts the next burst. `write` appends a request, or returns `false` if none is left.
    pub(super) fn prepare(&mut self, mut write: impl FnMut(&mut Vec<u8>) -> bool) {
        self.requests.clear();
        self.batch_ends.clear();
        self.sent_at.clear();
        self.reads.clear();
        self.request_count = 0;
        self.written = 0;
        self.line_count = 0;
        self.output.resize(OUTPUT_MAX, 0);

        while self.request_count < REQUESTS_MAX
            && self.requests.len() < REQUEST_BYTES
            && write(&mut self.requests)
        {
            self.requests.push(b'\n');
            self.batch_ends.truncate(self.request_count / BATCH_LEN);
            self.batch_ends.push(self.requests.len());
            self.request_count += 1;
        }
    }

    /// Whether there is a line for each request, or no room for more output.
    pub(super) fn is_over(&self) -> bool {
        self.line_count >= self.request_count || self.output_len() == OUTPUT_MAX
    }

    /// Sends the batches that fit into the window of a flood. Returns the sent bytes that are not written yet.
    pub(super) fn send(&mut self, now: Duration) -> &[u8] {
        let batches_max = self.batch_ends.len().min((self.line_count + WINDOW_MAX) / BATCH_LEN);
        while self.sent_at.len() < batches_max && self.unwritten().len() < UNWRITTEN_MAX {
            self.sent_at.push(now);
        }
        self.unwritten()
    }

    pub(super) const fn on_written(&mut self, count: usize) {
        self.written += count;
    }

    /// Room for the next read.
    pub(super) fn space(&mut self) -> &mut [u8] {
        let start = self.output_len();
        &mut self.output[start..]
    }

    pub(super) fn on_read(&mut self, count: usize, now: Duration) {
        let start = self.output_len();
        self.line_count += memchr::memchr_iter(b'\n', &self.output[start..start + count]).count();
        self.reads.push((start + count, now));
    }

    /// The time of each request that was sent.
    pub(super) fn times(&self) -> impl ExactSizeIterator<Item = Duration> {
        let count = self.request_count.min(self.sent_at.len() * BATCH_LEN);
        (0..count).map(|index| self.sent_at[index / BATCH_LEN])
    }

    /// The bytes of sent requests that are not in the pipe yet.
    pub(super) fn unwritten(&self) -> &[u8] {
        let end = self.batch_ends[..self.sent_at.len()].last().copied().unwrap_or(0);
        &self.requests[self.written..end]
    }

    /// The bytes and the time of each read.
    pub(super) fn reads(&self) -> impl Iterator<Item = (&[u8], Duration)> {
        let starts = [0].into_iter().chain(self.reads.iter().map(|&(end, _)| end));
        starts.zip(&self.reads).map(|(start, &(end, time))| (&self.output[start..end], time))
    }

    fn output_len(&self) -> usize {
        self.reads.last().map_or(0, |&(end, _)| end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// A burst of lines with this many bytes.
    fn burst(line_len: usize) -> Burst {
        let mut burst = Burst::default();
        burst.prepare(|out| {
            out.resize(out.len() + line_len - 1, b'x');
            true
        });
        burst
    }

    fn read(burst: &mut Burst, bytes: &[u8], now: Duration) {
        burst.space()[..bytes.len()].copy_from_slice(bytes);
        burst.on_read(bytes.len(), now);
    }

    #[test]
    fn requests_are_limited_by_number_and_by_bytes() {
        assert_eq!(burst(2).request_count, REQUESTS_MAX);
        assert_eq!(burst(REQUEST_BYTES / 4).request_count, 4);
    }

    #[test]
    fn a_batch_is_sent_when_the_window_has_room_for_it() {
        let mut burst = burst(2);
        assert_eq!(burst.send(SECOND).len(), 2 * WINDOW_MAX);
        burst.on_written(2 * WINDOW_MAX - 1);

        read(&mut burst, &[b'\n'; BATCH_LEN - 1], SECOND);
        assert_eq!(burst.send(2 * SECOND).len(), 1);
        read(&mut burst, b"\n", SECOND);
        assert_eq!(burst.send(3 * SECOND).len(), 1 + 2 * BATCH_LEN);

        let times: Vec<_> = burst.times().map(|time| time.as_secs()).collect();
        let runs: Vec<_> = times.chunk_by(PartialEq::eq).map(|run| (run[0], run.len())).collect();
        assert_eq!(runs, [(1, WINDOW_MAX), (3, BATCH_LEN)]);
    }

    #[test]
    fn no_batch_is_sent_while_many_bytes_wait() {
        let mut burst = burst(UNWRITTEN_MAX / BATCH_LEN);
        assert_eq!(burst.send(SECOND).len(), UNWRITTEN_MAX);
        burst.on_written(1);
        assert_eq!(burst.send(SECOND).len(), 2 * UNWRITTEN_MAX - 1);
    }

    #[test]
    fn a_burst_ends_with_its_last_line_and_keeps_each_read() {
        let mut burst = burst(REQUEST_BYTES / 2);
        read(&mut burst, b"a\nb", SECOND);
        assert!(!burst.is_over());
        read(&mut burst, b"\n", 2 * SECOND);
        assert!(burst.is_over());
        assert_eq!(burst.reads().collect::<Vec<_>>(), [(&b"a\nb"[..], SECOND), (b"\n", 2 * SECOND)]);
    }

    #[test]
    fn a_burst_ends_when_its_output_is_full() {
        let mut burst = burst(2);
        burst.on_read(OUTPUT_MAX - 1, SECOND);
        assert!(!burst.is_over());
        burst.on_read(1, SECOND);
        assert!(burst.is_over());
    }
}
