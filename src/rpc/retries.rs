//! The attempts of a pending call.

use std::collections::VecDeque;

use super::name::CallName;
use super::retry::Policy;
use crate::label::{Label, WHOLE};
use crate::time::{Duration, Instant};
use crate::wire::error::{ErrorCode, RpcError};

/// A call accepts a response to its first attempt, and to this many of its newest ones.
const RETRIES_KEPT: usize = 10_000;

/// The same for a call whose timeouts follow the round trip, so that a response has few attempts after it.
pub(crate) const RETRIES_KEPT_IF_FOLLOWING: usize = 64;

/// The state that a call needs only for retries. Each call sets the first three fields, so they are neighbours (`repr`).
#[derive(Debug, Default)]
#[repr(C)]
pub(crate) struct Retries {
    pub(crate) policy: Policy,
    /// The time from the timeout of the current attempt to the deadline of the call.
    pub(crate) time_left: Duration,
    /// The fields of the body.
    pub(crate) members: Label<WHOLE, 64>,
    /// The name by which the peer recognises the attempts.
    pub(crate) name: Option<CallName>,
    /// The time by which a backlog has delayed the timeouts of the earlier attempts.
    pub(crate) delay: Duration,
    /// The peer's error for the current attempt, if it allows a retry.
    pub(crate) refusal: Option<RpcError>,
    /// Whether the next attempt waits for a peer that is down, so that the timer is the deadline of the call.
    pub(crate) is_held: bool,
    /// The `msg_id` of the last attempt that got the response "running".
    pub(crate) running: Option<u64>,
    /// The newest attempts after the first one, the oldest first.
    newest: VecDeque<Attempt>,
    /// Number of all attempts after the first one.
    count: u32,
    first: First,
    /// Whether an attempt got an indefinite error, or has left `newest` without a definite one.
    is_indefinite: bool,
}

#[derive(Debug)]
struct Attempt {
    msg_id: u64,
    /// Whether it got a definite error.
    has_failed: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum First {
    #[default]
    Sent,
    /// It got a definite error.
    Failed,
    /// The call has a `msg_id` for it, but it was never sent.
    Skipped,
}

impl Retries {
    /// Records that the first attempt of a new call waits for the peer.
    pub(crate) const fn skip_first(&mut self) {
        self.first = First::Skipped;
    }

    /// Adds an attempt. Returns the `msg_id` of the attempt that the call forgets for it.
    pub(super) fn add(&mut self, msg_id: u64) -> Option<u64> {
        self.count = self.count.saturating_add(1);
        let kept = if self.policy.follows_peer { RETRIES_KEPT_IF_FOLLOWING } else { RETRIES_KEPT };
        let oldest = if self.newest.len() == kept { self.newest.pop_front() } else { None };
        self.newest.push_back(Attempt { msg_id, has_failed: false });
        self.is_indefinite |= oldest.as_ref().is_some_and(|oldest| !oldest.has_failed);
        oldest.map(|oldest| oldest.msg_id)
    }

    pub(super) fn msg_ids(&self) -> impl Iterator<Item = u64> {
        self.newest.iter().map(|attempt| attempt.msg_id)
    }

    /// Returns `None` if the first attempt is the newest one.
    pub(super) fn newest_id(&self) -> Option<u64> {
        self.newest.back().map(|attempt| attempt.msg_id)
    }

    /// Whether the attempt with this `msg_id` is the newest one.
    pub(crate) fn is_current(&self, msg_id: u64) -> bool {
        self.newest_id().is_none_or(|newest| newest == msg_id)
    }

    /// Records the error of an attempt. The network can deliver an error twice.
    pub(crate) fn record_error(&mut self, msg_id: u64, code: ErrorCode) {
        if !code.is_definite() {
            self.is_indefinite = true;
        } else if let Ok(index) = self.newest.binary_search_by_key(&msg_id, |attempt| attempt.msg_id) {
            self.newest[index].has_failed = true;
        } else {
            self.fail_first();
        }
    }

    /// Records that no attempt up to the one with this `msg_id` takes effect.
    pub(crate) fn fail_up_to(&mut self, msg_id: u64) {
        self.fail_first();
        for attempt in self.newest.iter_mut().take_while(|attempt| attempt.msg_id <= msg_id) {
            attempt.has_failed = true;
        }
        self.is_indefinite &= self.newest_id().is_some_and(|newest| newest > msg_id);
    }

    fn fail_first(&mut self) {
        if self.first == First::Sent {
            self.first = First::Failed;
        }
    }

    /// Whether any attempt can have taken effect, or can still take effect.
    pub(crate) fn may_take_effect(&self) -> bool {
        self.is_indefinite
            || self.first == First::Sent
            || self.newest.iter().any(|attempt| !attempt.has_failed)
    }

    /// Number of attempts that were sent.
    #[inline]
    pub(crate) fn attempts(&self) -> u32 {
        self.count.saturating_add((self.first != First::Skipped).into())
    }

    /// Whether the policy allows another attempt at `now`. The current attempt times out at `due`.
    pub(crate) fn has_attempts_left(&self, now: Instant, due: Instant) -> bool {
        let limit = self.policy.attempts;
        (self.attempts() < limit || limit == Policy::ATTEMPTS_MAX) && now < due + self.time_left
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEFINITE: ErrorCode = ErrorCode::TEMPORARILY_UNAVAILABLE;

    const fn at(micros: u64) -> Instant {
        Instant::from_micros(micros)
    }

    /// Returns the state of a call whose attempts have the ids from 1 to `attempts`.
    fn retries_after(attempts: u32) -> Retries {
        let policy = Policy::repeat(3, Duration::from_secs(1));
        let mut retries = Retries { policy, time_left: Duration::from_micros(40), ..Retries::default() };
        for msg_id in 2..=attempts {
            retries.add(msg_id.into());
        }
        retries
    }

    #[test]
    fn only_the_newest_attempt_is_current() {
        assert!(retries_after(1).is_current(1));
        assert_eq!([1, 2, 3].map(|msg_id| retries_after(3).is_current(msg_id)), [false, false, true]);
    }

    #[test]
    fn a_call_may_take_effect_until_each_attempt_has_a_definite_error() {
        let mut retries = retries_after(2);
        assert!(retries.may_take_effect());

        retries.record_error(2, DEFINITE);
        assert!(retries.may_take_effect());

        retries.record_error(1, DEFINITE);
        assert!(!retries.may_take_effect());
    }

    #[test]
    fn a_duplicate_error_counts_once() {
        let mut retries = retries_after(2);
        retries.record_error(1, DEFINITE);
        retries.record_error(1, DEFINITE);
        assert!(retries.may_take_effect());
    }

    #[test]
    fn a_definite_error_does_not_undo_an_indefinite_one() {
        let mut retries = retries_after(1);
        retries.record_error(1, ErrorCode::CRASH);
        retries.record_error(1, DEFINITE);
        assert!(retries.may_take_effect());
    }

    #[test]
    fn retries_end_at_the_policys_limit() {
        assert_eq!(
            [2, 3, 4].map(|attempts| retries_after(attempts).has_attempts_left(at(0), at(60))),
            [true, false, false]
        );
    }

    #[test]
    fn retries_end_at_the_deadline() {
        assert_eq!(
            [99, 100, 101].map(|now| retries_after(1).has_attempts_left(at(now), at(60))),
            [true, false, false]
        );
    }

    #[test]
    fn an_error_for_all_attempts_leaves_only_the_later_ones() {
        for (msg_id, may_take_effect) in [(1, true), (2, true), (3, false), (u64::MAX, false)] {
            let mut retries = retries_after(3);
            retries.record_error(1, ErrorCode::CRASH);
            retries.fail_up_to(msg_id);
            assert_eq!(retries.may_take_effect(), may_take_effect, "{msg_id}");
        }
    }

    #[test]
    fn a_call_without_a_limit_keeps_its_newest_attempts_and_the_result_of_the_others() {
        for unanswered in [None, Some(5)] {
            let mut retries = Retries { policy: Policy::until_acknowledged(), ..retries_after(1) };
            for msg_id in 1..20_000 {
                if Some(msg_id) != unanswered {
                    retries.record_error(msg_id, DEFINITE);
                }
                assert!(retries.has_attempts_left(at(0), at(60)));
                assert_eq!(retries.add(msg_id + 1), (msg_id > 64).then(|| msg_id - 63));
            }
            retries.record_error(20_000, DEFINITE);
            assert_eq!((retries.attempts(), retries.may_take_effect()), (20_000, unanswered.is_some()));
        }
    }
}
