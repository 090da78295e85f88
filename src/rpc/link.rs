//! What a node has observed of a peer: its round trip, and whether it is unresponsive.
//!
//! A peer is unresponsive if attempts time out for a second, and no message of any kind arrives from it. So a slow peer
//! stops being unresponsive with its first late response.

use fastrand::Rng;

use super::breaker::{Breaker, BreakerConfig};
use super::retry::{Backoff, Policy};
use crate::time::{Duration, Instant};

/// The time from the first timeout until a peer is unresponsive, and between two probes. A breaker has its own.
pub(crate) const PATIENCE: Duration = Duration::from_secs(1);

/// A breaker refuses new calls to a peer that has sent nothing for this time. It is the timeout of clients.
const REFUSES_AFTER: Duration = Duration::from_secs(5);

/// Timeouts say nothing about a peer if no call has waited for it for this time.
const EVIDENCE_LASTS: Duration = Duration::from_secs(3);

/// The longest timeout that follows from a round trip.
const TIMEOUT_MAX: Duration = Duration::from_secs(10);

/// The state of the calls to one peer. A node has none for a peer whose calls are plain, and have never timed out.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) breaker: Option<Breaker>,
    /// The node's next `msg_id` at the last failure that the breaker has counted.
    pub(crate) id_after_failure: u64,
    /// `None` if a message has arrived since the last timeout.
    outage: Option<Outage>,
    round_trip: Option<RoundTrip>,
}

#[derive(Clone, Copy, Debug)]
struct Outage {
    since: Instant,
    /// When a call has last waited in vain.
    confirmed: Instant,
    timeouts: u32,
    /// For a retry, and for a first attempt. A new request can be the one that the peer's waiting handlers need.
    next_probes: [Instant; 2],
}

impl Outage {
    /// The time for which calls have waited in vain.
    fn length(&self) -> Duration {
        self.confirmed - self.since
    }
}

/// The estimates of RFC 6298, in microseconds.
#[derive(Clone, Copy, Debug)]
struct RoundTrip {
    smoothed: u64,
    deviation: u64,
}

impl RoundTrip {
    /// A steady round trip has no deviation, but it can still rise.
    fn timeout(self) -> Duration {
        Duration::from_micros(self.smoothed + self.smoothed.max(4 * self.deviation)).min(TIMEOUT_MAX)
    }
}

impl Link {
    pub(crate) fn new(breaker: Option<BreakerConfig>) -> Self {
        Self { breaker: breaker.map(Breaker::new), id_after_failure: 0, outage: None, round_trip: None }
    }

    /// Whether [`record_message`](Self::record_message) would change anything.
    pub(crate) const fn awaits_message(&self) -> bool {
        self.outage.is_some()
    }

    /// Records a message from the peer.
    pub(crate) fn record_message(&mut self, is_refusal: bool) {
        self.outage = None;
        if let Some(breaker) = self.breaker.as_mut().filter(|_| !is_refusal) {
            breaker.forget_timeouts();
        }
    }

    /// Records that a call has waited without a response since its `start`. `timeouts` is 1 if an attempt has timed out.
    pub(crate) fn record_waiting(&mut self, now: Instant, start: Instant, timeouts: u32) {
        let outage = self.current_outage(start);
        let outage =
            outage.unwrap_or(Outage { since: now, confirmed: now, timeouts: 0, next_probes: [now; 2] });
        self.outage =
            Some(Outage { confirmed: now, timeouts: outage.timeouts.saturating_add(timeouts), ..outage });
    }

    fn current_outage(&self, now: Instant) -> Option<Outage> {
        self.outage.filter(|outage| now - outage.confirmed <= EVIDENCE_LASTS)
    }

    pub(crate) fn is_unresponsive(&self, now: Instant) -> bool {
        self.current_outage(now).is_some_and(|outage| outage.length() >= PATIENCE)
    }

    /// Whether an attempt has to wait, because the peer is unresponsive. If it need not, it can be the probe.
    pub(crate) fn holds_attempt(&mut self, now: Instant, policy: &Policy, is_first: bool) -> bool {
        if policy.follows_peer {
            return self.stops(now, PATIENCE, 0, PATIENCE, is_first);
        }
        let Some(config) = self.breaker.as_ref().map(Breaker::config) else { return false };
        self.stops(now, config.cool_down, config.failures, config.cool_down, is_first)
    }

    /// Whether the breaker allows a new call. If it does, the call can be the probe.
    pub(crate) fn allows_call(&mut self, now: Instant) -> bool {
        let Some(config) = self.breaker.as_ref().map(Breaker::config) else { return true };
        // Only the ends of calls can close a breaker that they have opened, so its own probes come first.
        let is_closed = self.breaker.as_ref().is_some_and(Breaker::is_closed);
        if is_closed
            && self.stops(now, REFUSES_AFTER.max(config.cool_down), config.failures, config.cool_down, true)
        {
            return false;
        }
        self.breaker.as_mut().is_none_or(|breaker| breaker.allows(now))
    }

    /// Whether an outage of this length and number of timeouts stops an attempt. One of each kind passes in an interval.
    fn stops(
        &mut self,
        now: Instant,
        length: Duration,
        timeouts: u32,
        interval: Duration,
        is_first: bool,
    ) -> bool {
        let Some(mut outage) = self.current_outage(now) else { return false };
        if outage.length() < length || outage.timeouts < timeouts {
            return false;
        }
        let next_probe = &mut outage.next_probes[usize::from(is_first)];
        if now < *next_probe {
            return true;
        }
        *next_probe = now + interval;
        self.outage = Some(outage);
        false
    }

    pub(crate) fn record_round_trip(&mut self, took: Duration) {
        // One pause of the peer says little about the next response.
        let limit = self.round_trip.map_or(TIMEOUT_MAX, |trip| trip.timeout().max(PATIENCE));
        let took = took.min(limit).as_micros();
        self.round_trip = Some(match self.round_trip {
            None => RoundTrip { smoothed: took, deviation: took / 2 },
            Some(RoundTrip { smoothed, deviation }) => RoundTrip {
                smoothed: (7 * smoothed + took) / 8,
                deviation: (3 * deviation + smoothed.abs_diff(took)) / 4,
            },
        });
    }

    /// Returns timeout `k` of a call, counted from 0.
    pub(crate) fn timeout(&self, policy: &Policy, k: u32, rng: &mut Rng) -> Duration {
        let wait = policy.wait;
        if !policy.follows_peer {
            return wait.timeout(k, rng);
        }
        let base = self.round_trip.map_or(wait.cap, |trip| trip.timeout().max(wait.base));
        Backoff { base, cap: wait.cap.max(base), ..wait }.timeout(k, rng)
    }
}

/// Returns the time after which a held attempt is tried again. It is random, so that a peer that returns gets no burst.
///
/// The deadline of the call keeps running, so the time is at most the share of one attempt.
pub(crate) fn holding_time(policy: &Policy, rng: &mut Rng) -> Duration {
    let share = Duration::from_micros(policy.deadline.as_micros() / u64::from(policy.attempts.max(1)));
    Duration::from_micros(rng.u64(250_000..750_000)).min(share.max(policy.wait.base))
}
