//! The round trips, timeouts and errors of the calls to each peer.
//!
//! A node can call only the nodes of its `init` and the services, so their number bounds the memory.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use super::histogram::{LatencyHistogram, write_fitting};
use crate::json::write::{WriteJson, write_member};
use crate::time::Duration;

/// Maximum peers whose times have two digits: the peers that responded first.
const PRECISE_PEERS_MAX: usize = 64;

/// Maximum peers whose times have at least one digit.
const COARSE_PEERS_MAX: usize = 1024;

/// Number of slowest peers that a report lists even if the peers that fail would fill it. The maximum is about half of its room.
const SLOWEST_KEPT: RangeInclusive<usize> = 5..=15;

/// The results of a node's calls.
#[derive(Debug)]
pub(crate) struct PeerCalls {
    /// By the index of the peer.
    peers: Vec<Calls>,
    /// Number of peers that have responded.
    responding: usize,
    /// The round trips of all peers with [`Times::Coarse`], with two digits.
    other_times: LatencyHistogram,
}

/// The attempts of calls to one peer, or to several.
#[derive(Debug, Default)]
struct Calls {
    times: Times,
    failures: Failures,
}

/// The round trips of all responses, errors included.
#[derive(Debug, Default)]
enum Times {
    #[default]
    None,
    Precise(Box<LatencyHistogram>),
    Coarse(Box<LatencyHistogram>),
}

/// Counts of attempts without a successful response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Failures {
    pub(crate) timeouts: u64,
    pub(crate) errors: u64,
    /// A quorum call cancels its last calls, so an unresponsive peer can have no timeouts.
    pub(crate) cancelled: u64,
}

impl PeerCalls {
    pub(super) fn new() -> Self {
        Self { peers: Vec::new(), responding: 0, other_times: LatencyHistogram::new() }
    }

    #[inline(always)]
    pub(crate) fn record_round_trip(&mut self, peer: usize, took: Duration) {
        match self.peers.get_mut(peer) {
            Some(Calls { times: Times::Precise(times), .. }) => times.record(took, 1),
            _ => self.record_first_or_coarse(peer, took),
        }
    }

    #[cold]
    fn record_first_or_coarse(&mut self, peer: usize, took: Duration) {
        self.reserve(peer);
        let times = &mut self.peers[peer].times;
        if matches!(times, Times::None) {
            *times = match self.responding {
                ..PRECISE_PEERS_MAX => Times::Precise(Box::new(LatencyHistogram::new())),
                count => {
                    Times::Coarse(Box::new(LatencyHistogram::with_digits((count < COARSE_PEERS_MAX).into())))
                }
            };
            self.responding += 1;
        }

        if let Times::Precise(times) | Times::Coarse(times) = times {
            times.record(took, 1);
        }
        if matches!(times, Times::Coarse(_)) {
            self.other_times.record(took, 1);
        }
    }

    #[inline(never)]
    pub(crate) fn failures(&mut self, peer: usize) -> &mut Failures {
        self.reserve(peer);
        &mut self.peers[peer].failures
    }

    #[inline]
    fn reserve(&mut self, peer: usize) {
        if peer >= self.peers.len() {
            self.peers.resize_with(peer + 1, Calls::default);
        }
    }

    /// Appends the field `round_trip_us`, up to a length of `limit`. Returns the number of peers that do not fit.
    pub(super) fn write(&self, names: &[&str], limit: usize, out: &mut Vec<u8>) -> usize {
        out.extend_from_slice(b",\"round_trip_us\":{\"all\":");
        self.total().write_json(out);
        if self.other_times.len() > 0 {
            write_member("other_peers", &self.other_times, out);
        }

        out.extend_from_slice(b",\"by_peer\":{");
        let by_peer = self.worst_first().into_iter().map(|peer| (names[peer].into(), &self.peers[peer]));
        let omitted = write_fitting(out, limit, by_peer);
        out.extend_from_slice(b"}}");
        omitted
    }

    fn total(&self) -> Calls {
        let mut failures = Failures::default();
        let mut parts = vec![&self.other_times];
        for calls in &self.peers {
            failures.timeouts += calls.failures.timeouts;
            failures.errors += calls.failures.errors;
            failures.cancelled += calls.failures.cancelled;
            if let Times::Precise(times) = &calls.times {
                parts.push(times);
            }
        }
        Calls { times: Times::Precise(Box::new(LatencyHistogram::sum(parts.into_iter()))), failures }
    }

    /// Returns the called peers: the [slowest few](SLOWEST_KEPT), those that fail, and the others by their mean time.
    fn worst_first(&self) -> Vec<usize> {
        let called = self.peers.iter().enumerate().filter(|(_, calls)| calls.is_called());
        let mut peers: Vec<_> = called.map(|(peer, calls)| (peer, calls.mean_us())).collect();
        peers.sort_by(|(_, one), (_, other)| other.total_cmp(one));

        let median_us = peers.get(self.responding / 2).map_or(0.0, |&(_, mean_us)| mean_us);
        let slow = peers.partition_point(|&(_, mean_us)| mean_us > 2.0 * median_us);
        let kept = slow.clamp(*SLOWEST_KEPT.start(), *SLOWEST_KEPT.end()).min(self.responding);
        // The sort is stable, so peers without failures keep their order.
        peers[kept..].sort_by_key(|&(peer, _)| Reverse(self.peers[peer].severity()));
        peers.into_iter().map(|(peer, _)| peer).collect()
    }
}

impl Calls {
    fn histogram(&self) -> Option<&LatencyHistogram> {
        match &self.times {
            Times::None => None,
            Times::Precise(times) | Times::Coarse(times) => Some(times),
        }
    }

    fn is_called(&self) -> bool {
        self.histogram().is_some() || self.failures != Failures::default()
    }

    /// The mean round trip. It is negative without a response.
    fn mean_us(&self) -> f64 {
        self.histogram().map_or(-1.0, |times| times.settled().mean())
    }

    fn severity(&self) -> impl Ord + use<> {
        severity(self.histogram().map_or(0, LatencyHistogram::len), self.failures)
    }
}

/// Ranks a called peer by the share and the number of its failed attempts.
///
/// Cancelled calls and a lack of responses only break ties, because a quorum also cancels calls to healthy peers.
pub(crate) fn severity(responses: u64, Failures { timeouts, errors, cancelled }: Failures) -> impl Ord {
    let attempts = responses.saturating_add(timeouts).saturating_add(cancelled).max(1);
    let percent = |count: u64| count.saturating_mul(100) / attempts;
    let failed = timeouts.saturating_add(errors);
    (percent(failed), failed, percent(cancelled), responses == 0)
}

/// The fields of its histogram, then `"timeouts":3,"errors":0`, and `cancelled` unless it is 0.
impl WriteJson for Calls {
    fn write_json(&self, out: &mut Vec<u8>) {
        self.histogram().unwrap_or(&LatencyHistogram::with_digits(0)).write_open(out);
        let Failures { timeouts, errors, cancelled } = &self.failures;
        write_member("timeouts", timeouts, out);
        write_member("errors", errors, out);
        if *cancelled > 0 {
            write_member("cancelled", cancelled, out);
        }
        out.push(b'}');
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Each peer responds three times within a millisecond, except those in `skipped`.
    fn healthy(peers: usize, skipped: &[usize]) -> PeerCalls {
        let mut calls = PeerCalls::new();
        for peer in (0..peers).filter(|peer| !skipped.contains(peer)) {
            for micros in [300, 400, 500] {
                calls.record_round_trip(peer, Duration::from_micros(micros));
            }
        }
        calls
    }

    /// Returns `round_trip_us`, and the number of omitted peers.
    fn report(calls: &PeerCalls) -> (Value, usize) {
        let names: Vec<_> = (0..calls.peers.len()).map(|peer| format!("n{peer}")).collect();
        let mut out = b"{\"node\":0".to_vec();
        let omitted = calls.write(&names.iter().map(String::as_str).collect::<Vec<_>>(), 3000, &mut out);
        out.push(b'}');
        (serde_json::from_slice::<Value>(&out).unwrap()["round_trip_us"].take(), omitted)
    }

    #[test]
    fn slow_and_failing_peers_are_listed_in_a_cluster_of_any_size() {
        for size in [60, 200, 3000] {
            let [slow, unresponsive, outvoted, refusing] = [1, 2, 3, 4].map(|last| size - last);
            let mut calls = healthy(size, &[slow, unresponsive, outvoted]);
            calls.record_round_trip(slow, Duration::from_millis(5));
            calls.failures(unresponsive).timeouts += 3;
            calls.failures(outvoted).cancelled += 2;
            calls.failures(refusing).errors += 1;

            let (report, omitted) = report(&calls);
            let field = |peer: usize, name: &str| report["by_peer"][format!("n{peer}")][name].as_u64();
            assert!(matches!(field(slow, "p50"), Some(5000..10_000)), "{report}");
            assert_eq!([field(unresponsive, "timeouts"), field(unresponsive, "count")], [Some(3), Some(0)]);
            assert_eq!([field(outvoted, "cancelled"), field(refusing, "errors")], [Some(2), Some(1)]);
            assert_eq!(report["by_peer"].as_object().unwrap().len() + omitted, size);

            let all = ["count", "timeouts", "errors"].map(|name| &report["all"][name]);
            assert_eq!(all, [&json!(3 * (size - 3) + 1), &json!(3), &json!(1)]);
        }
    }

    #[test]
    fn many_failing_peers_leave_room_for_the_slowest_and_the_unresponsive() {
        let mut calls = healthy(100, &[98, 99]);
        (0..98).for_each(|peer| calls.failures(peer).errors += 2);
        calls.record_round_trip(98, Duration::from_millis(50));
        calls.failures(99).timeouts += 1;

        let (report, _) = report(&calls);
        let peers = &report["by_peer"];
        assert_eq!([&peers["n98"]["count"], &peers["n99"]["timeouts"]], [1, 1], "{report}");
    }

    #[test]
    fn errors_of_fast_peers_leave_room_for_each_slow_peer() {
        let mut calls = healthy(60, &[]);
        (0..50).for_each(|peer| calls.failures(peer).errors += 1);
        (50..60).for_each(|peer| calls.record_round_trip(peer, Duration::from_millis(80)));

        let (report, omitted) = report(&calls);
        assert!(
            omitted > 0 && (50..60).all(|peer| report["by_peer"][format!("n{peer}")].is_object()),
            "{report}"
        );
    }

    #[test]
    fn peers_that_a_quorum_does_not_need_leave_room_for_a_peer_with_timeouts() {
        let outvoted: Vec<_> = (30..99).collect();
        let mut calls = healthy(100, &outvoted);
        for peer in outvoted {
            calls.failures(peer).cancelled += 30;
        }
        calls.failures(99).timeouts += 27;

        let (report, omitted) = report(&calls);
        assert!(omitted > 25, "{report}");
        assert_eq!(report["by_peer"]["n99"]["timeouts"], 27, "{report}");
    }
}
