//! What a node has observed of a peer: its round trip, and whether it is down.
//!
//! A peer is down if calls to it time out for a second without a response. Only a response shows that it serves calls again, also a late
//! one. Until then, it gets one [`Probe`] of each kind in a second, and further attempts are held in a queue. Each response
//! then releases some of them.

use std::collections::VecDeque;

use fastrand::Rng;

use super::breaker::{Breaker, BreakerConfig};
use super::pending::CallKey;
use super::retry::{Backoff, Policy};
use super::window::Window;
use crate::burst::shrink;
use crate::time::{Duration, Instant};

/// The time from the first timeout until a peer is down, and between two probes.
pub(crate) const PATIENCE: Duration = Duration::from_secs(1);

/// A breaker refuses new calls to a peer that has not responded for this time. It is the timeout of clients.
const REFUSES_AFTER: Duration = Duration::from_secs(5);

/// An outage ends if no call has waited for this time. A message of the peer lets first attempts pass as long.
const EVIDENCE_LASTS: Duration = Duration::from_secs(3);

/// The longest timeout that follows from a round trip.
const TIMEOUT_MAX: Duration = Duration::from_secs(10);

/// Number of held attempts that leave without a response for each.
const BATCH: usize = 32;

/// Number of held attempts that leave for each response.
const RELEASED_BY_RESPONSE: usize = 4;

/// The state of the calls to one peer. A node has none for a peer whose calls are plain, and have never timed out.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) breaker: Option<Breaker>,
    /// The node's next `msg_id` at the last failure that the breaker has counted.
    pub(crate) id_after_failure: u64,
    /// `None` if a response has arrived since the last timeout.
    outage: Option<Outage>,
    round_trip: Option<RoundTrip>,
    pub(crate) window: Window,
    /// The calls whose first attempts wait, and those whose retries wait. Some of them have ended.
    held: [VecDeque<CallKey>; 2],
    /// Number of held attempts that the last responses allow.
    credit: usize,
}

/// The kinds of attempts. Each has its own probes, because a peer's waiting handlers can need one of another kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Probe {
    First,
    Retry,
    Delivery,
}

/// The attempts of deliveries that have timed out together.
#[derive(Clone, Copy)]
pub(crate) struct Timeouts {
    pub(crate) count: u64,
    pub(crate) first_sent: Instant,
    pub(crate) cost: usize,
}

#[derive(Clone, Copy, Debug)]
struct Outage {
    since: Instant,
    /// When a call has last waited without a response.
    confirmed: Instant,
    /// Until this time, first attempts pass, because the peer has sent a message.
    active_until: Instant,
    next_probes: [Instant; 3],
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
        Self {
            breaker: breaker.map(Breaker::new),
            id_after_failure: 0,
            outage: None,
            round_trip: None,
            window: Window::NEW,
            held: Default::default(),
            credit: 0,
        }
    }

    /// Whether a message of the peer would change anything.
    pub(crate) fn awaits_message(&self) -> bool {
        self.outage.is_some() || self.has_held()
    }

    fn has_held(&self) -> bool {
        self.held.iter().any(|held| !held.is_empty())
    }

    /// Records a response to any call. Returns whether attempts can leave that could not before.
    pub(crate) fn record_response(&mut self, is_refusal: bool, now: Instant) -> bool {
        let was_down = self.is_down(now);
        if let Some(breaker) = self.breaker.as_mut().filter(|_| self.outage.is_some() && !is_refusal) {
            breaker.forget_timeouts();
        }
        self.outage = None;

        self.credit = if was_down { BATCH } else { self.credit + RELEASED_BY_RESPONSE };
        was_down || self.has_held()
    }

    /// Records a message of the peer that is no response. Returns whether held attempts can leave.
    pub(crate) fn record_message(&mut self, now: Instant) -> bool {
        let Some(outage) = &mut self.outage else { return false };
        outage.active_until = now + EVIDENCE_LASTS;
        !self.held[Probe::First as usize].is_empty()
    }

    /// Records that a call has waited without a response since its `start`.
    pub(crate) fn record_waiting(&mut self, now: Instant, start: Instant) {
        let new = Outage { since: now, confirmed: now, active_until: Instant::START, next_probes: [now; 3] };
        self.outage = Some(Outage { confirmed: now, ..self.current_outage(start).unwrap_or(new) });
    }

    /// Records the timeouts of deliveries. The window starts anew if an attempt that was sent in an outage has timed out.
    pub(crate) fn record_timeouts(&mut self, timeouts: Timeouts, now: Instant) {
        let is_repeated = self.outage.is_some_and(|outage| outage.since <= timeouts.first_sent);
        self.window.shrink(if is_repeated { usize::MAX } else { timeouts.cost });
        self.record_waiting(now, timeouts.first_sent);
    }

    fn current_outage(&self, now: Instant) -> Option<Outage> {
        self.outage.filter(|outage| now - outage.confirmed <= EVIDENCE_LASTS)
    }

    /// Whether calls have waited without a response for this time.
    fn has_outage_of(&self, length: Duration, now: Instant) -> bool {
        self.current_outage(now).is_some_and(|outage| outage.confirmed - outage.since >= length)
    }

    pub(crate) fn is_down(&self, now: Instant) -> bool {
        self.has_outage_of(PATIENCE, now)
    }

    /// Whether an attempt of a kind may leave. If the peer is down, it then is the probe.
    pub(crate) fn passes(&mut self, kind: Probe, now: Instant) -> bool {
        let is_active = self.outage.is_some_and(|outage| now < outage.active_until);
        !self.is_down(now) || (kind == Probe::First && is_active) || self.take_probe(kind, now)
    }

    fn take_probe(&mut self, kind: Probe, now: Instant) -> bool {
        let next = self.outage.as_mut().map(|outage| &mut outage.next_probes[kind as usize]);
        next.filter(|next| **next <= now).map(|next| *next = now + PATIENCE).is_some()
    }

    pub(crate) fn next_probe(&self, kind: Probe) -> Option<Instant> {
        self.outage.map(|outage| outage.next_probes[kind as usize])
    }

    /// Whether the breaker allows a new call. If it does, the call can be the probe.
    pub(crate) fn allows_call(&mut self, now: Instant) -> bool {
        let Some(breaker) = &self.breaker else { return true };
        // Only the ends of calls can close a breaker that they have opened, so its own probes come first.
        let is_refused =
            breaker.is_closed() && self.has_outage_of(REFUSES_AFTER.max(breaker.cool_down()), now);
        (!is_refused || self.take_probe(Probe::First, now))
            && self.breaker.as_mut().is_none_or(|breaker| breaker.allows(now))
    }

    /// Holds the next attempt of a call. `is_pending` returns which of the other held calls have not ended.
    pub(crate) fn hold(&mut self, kind: Probe, call: CallKey, is_pending: impl FnMut(&CallKey) -> bool) {
        let held = &mut self.held[kind as usize];
        if held.len() == held.capacity() {
            held.retain(is_pending);
            held.reserve(held.len());
        }
        held.push_back(call);
    }

    /// Takes the held calls whose attempts may leave, the first attempts first.
    pub(crate) fn release(
        &mut self,
        now: Instant,
        mut is_pending: impl FnMut(&CallKey) -> bool,
    ) -> Vec<CallKey> {
        let credit = match std::mem::take(&mut self.credit) {
            0 => BATCH,
            earned => earned,
        };
        let mut released = Vec::new();
        for kind in [Probe::First, Probe::Retry] {
            while let Some(&call) = self.held[kind as usize].front() {
                if is_pending(&call) {
                    if released.len() == credit || !self.passes(kind, now) {
                        break;
                    }
                    released.push(call);
                }
                self.held[kind as usize].pop_front();
            }
            shrink(&mut self.held[kind as usize]);
        }
        if let Some(outage) = self.outage.as_mut().filter(|_| !released.is_empty()) {
            outage.confirmed = now;
        }
        released
    }

    /// When held attempts leave next, if no message arrives.
    pub(crate) fn next_release(&self, now: Instant) -> Option<Instant> {
        let kinds =
            [Probe::First, Probe::Retry].into_iter().filter(|&kind| !self.held[kind as usize].is_empty());
        let probe = |kind| self.next_probe(kind).filter(|&next| next > now && self.is_down(now));
        kinds.map(|kind| probe(kind).unwrap_or(now + self.delivery_timeout())).min()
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
        if policy.follows_peer { self.follow(policy.wait) } else { policy.wait }.timeout(k, rng)
    }

    /// Returns the timeout of a delivery, which doubles while no response arrives.
    pub(crate) fn delivery_timeout(&self) -> Duration {
        let Backoff { base, cap, .. } = self.follow(Policy::until_acknowledged().wait);
        self.outage.map_or(base, |outage| (base + (outage.confirmed - outage.since)).min(cap))
    }

    /// Returns the time from an error that does not end a delivery to its next attempt.
    pub(crate) fn delivery_pause(&self, attempts: u32) -> Duration {
        let Backoff { base, cap, .. } = self.follow(Policy::until_acknowledged().wait);
        (base * (1 << attempts.saturating_sub(1).min(8))).min(cap)
    }

    fn follow(&self, wait: Backoff) -> Backoff {
        let base = self.round_trip.map_or(wait.cap, |trip| trip.timeout().max(wait.base));
        Backoff { base, cap: wait.cap.max(base), ..wait }
    }
}
