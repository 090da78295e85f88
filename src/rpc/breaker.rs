//! A circuit breaker: it stops calls to an unresponsive peer.
//!
//! It counts the calls that fail, and then refuses new calls for a while. It stops no attempt of an admitted call, so a slow
//! peer that responds within the policy has no failure. A late response closes a breaker that timeouts have opened.
//!
//! With a breaker, retries also wait for a peer that is down, as those of [`Policy::until_acknowledged`] do. After 5 s
//! without a response, that peer gets only one new call a second.
//!
//! [`Policy::until_acknowledged`]: crate::Policy::until_acknowledged

use fastrand::Rng;

use crate::time::{Duration, Instant};

/// When a circuit breaker opens and closes. Later versions can add fields, so end a literal with
/// `..BreakerConfig::default()`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct BreakerConfig {
    /// Number of consecutive failed calls that open the breaker. A call fails if it ends with a timeout, with error 11 or
    /// with an indeterminate error, or if it is cancelled after a retry.
    pub failures: u32,
    /// Time that the breaker stays open. A random time of up to half of this is added, so that not all nodes send again at
    /// the same time.
    pub cool_down: Duration,
    /// Number of calls allowed after the cool-down. The breaker closes if all succeed, and opens again if a call fails.
    pub probes: u32,
}

impl Default for BreakerConfig {
    /// Five failures, one second, one probe.
    fn default() -> Self {
        Self { failures: 5, cool_down: Duration::from_secs(1), probes: 1 }
    }
}

/// The breaker of one peer.
#[derive(Clone, Debug)]
pub(crate) struct Breaker {
    config: BreakerConfig,
    state: State,
    last_failure: Failure,
}

/// Why a call has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Timeout,
    Refusal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Calls are allowed. `failures` counts consecutive failures.
    Closed { failures: u32 },
    /// Calls are refused.
    Open { until: Instant },
    /// Only probes are allowed. At `until`, probes without a result are replaced.
    HalfOpen { started: u32, succeeded: u32, until: Instant },
}

impl Breaker {
    pub(crate) const fn new(config: BreakerConfig) -> Self {
        Self { config, state: State::Closed { failures: 0 }, last_failure: Failure::Refusal }
    }

    pub(crate) const fn cool_down(&self) -> Duration {
        self.config.cool_down
    }

    /// Closes the breaker if a timeout was its last failure, because the peer has responded.
    pub(crate) fn forget_timeouts(&mut self) {
        if self.last_failure == Failure::Timeout {
            self.state = State::Closed { failures: 0 };
        }
    }

    /// Whether a call is allowed. Then pass its result to [`succeeded`](Self::succeeded) or [`failed`](Self::failed).
    pub(crate) fn allows(&mut self, now: Instant) -> bool {
        let cool_down = self.config.cool_down;
        match &mut self.state {
            State::Closed { .. } => {}
            State::HalfOpen { started, until, .. } if *started < self.config.probes => {
                *started += 1;
                *until = now + cool_down;
            }
            State::Open { until } | State::HalfOpen { until, .. } if now < *until => return false,
            State::Open { .. } => {
                self.state = State::HalfOpen { started: 1, succeeded: 0, until: now + cool_down };
            }
            // Some probes have no result.
            State::HalfOpen { started, succeeded, until } => {
                *started = *succeeded + 1;
                *until = now + cool_down;
            }
        }
        true
    }

    pub(crate) const fn is_closed(&self) -> bool {
        matches!(self.state, State::Closed { .. })
    }

    pub(crate) fn succeeded(&mut self) {
        match &mut self.state {
            State::Closed { failures } => *failures = 0,
            // The call was sent before the breaker opened.
            State::Open { .. } => {}
            State::HalfOpen { succeeded, .. } => {
                *succeeded += 1;
                if *succeeded >= self.config.probes {
                    self.state = State::Closed { failures: 0 };
                }
            }
        }
    }

    pub(crate) fn failed(&mut self, now: Instant, failure: Failure, rng: &mut Rng) {
        self.last_failure = failure;
        match &mut self.state {
            State::Closed { failures } if *failures + 1 < self.config.failures => *failures += 1,
            State::Open { .. } => {}
            State::Closed { .. } | State::HalfOpen { .. } => {
                let cool_down = self.config.cool_down.as_micros();
                let jitter = rng.u64(0..=cool_down / 2);
                self.state = State::Open { until: now + Duration::from_micros(cool_down + jitter) };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const CONFIG: BreakerConfig =
        BreakerConfig { failures: 3, cool_down: Duration::from_millis(100), probes: 2 };

    const fn at(millis: u64) -> Instant {
        Instant::from_micros(millis * 1000)
    }

    fn fail(breaker: &mut Breaker, count: u32, now: Instant) {
        for _ in 0..count {
            breaker.failed(now, Failure::Timeout, &mut Rng::with_seed(1));
        }
    }

    /// Returns a breaker whose cool-down ends at 100 ms.
    fn open_breaker() -> Breaker {
        Breaker { state: State::Open { until: at(100) }, ..Breaker::new(CONFIG) }
    }

    /// Returns the number of allowed calls among ten that have no result.
    fn allowed(breaker: &mut Breaker, now: Instant) -> usize {
        (0..10).filter(|_| breaker.allows(now)).count()
    }

    #[test]
    fn opens_at_the_limit_of_consecutive_failures() {
        let mut breaker = Breaker::new(CONFIG);
        fail(&mut breaker, 2, at(0));
        assert_eq!(allowed(&mut breaker, at(0)), 10);

        fail(&mut breaker, 1, at(0));
        assert_eq!(allowed(&mut breaker, at(0)), 0);
    }

    #[test]
    fn a_success_resets_the_count_of_failures() {
        let mut breaker = Breaker::new(CONFIG);
        fail(&mut breaker, 2, at(0));
        breaker.succeeded();
        fail(&mut breaker, 2, at(0));
        assert!(breaker.allows(at(0)));
    }

    #[test]
    fn jitter_adds_up_to_half_of_the_cool_down() {
        let config = BreakerConfig { failures: 1, cool_down: Duration::from_micros(6), probes: 1 };
        let mut rng = Rng::with_seed(1);
        let mut ends = BTreeSet::new();
        for _ in 0..100 {
            let mut breaker = Breaker::new(config);
            breaker.failed(at(1), Failure::Timeout, &mut rng);
            let State::Open { until } = breaker.state else { panic!("{breaker:?}") };
            ends.insert(until.as_micros());
        }
        assert_eq!(ends, BTreeSet::from([1006, 1007, 1008, 1009]));
    }

    #[test]
    fn results_of_earlier_calls_do_not_change_an_open_breaker() {
        let mut breaker = open_breaker();
        breaker.succeeded();
        fail(&mut breaker, 1, at(50));
        assert_eq!(breaker.state, open_breaker().state);
    }

    #[test]
    fn only_the_probes_are_allowed_after_the_cool_down() {
        let mut breaker = open_breaker();
        assert_eq!(allowed(&mut breaker, at(99)), 0);
        assert_eq!(allowed(&mut breaker, at(100)), 2);
    }

    #[test]
    fn closes_when_all_probes_have_succeeded() {
        let mut breaker = open_breaker();
        assert_eq!(allowed(&mut breaker, at(100)), 2);
        breaker.succeeded();
        assert_eq!(allowed(&mut breaker, at(100)), 0);

        breaker.succeeded();
        assert_eq!(breaker.state, State::Closed { failures: 0 });
    }

    #[test]
    fn a_failed_probe_opens_it_again() {
        let mut breaker = open_breaker();
        assert!(breaker.allows(at(100)));
        fail(&mut breaker, 1, at(100));
        assert_eq!(allowed(&mut breaker, at(199)), 0);
        assert_eq!(allowed(&mut breaker, at(250)), 2);
    }

    #[test]
    fn probes_without_a_result_are_replaced_a_cool_down_after_the_last_one() {
        let mut breaker = open_breaker();
        assert!(breaker.allows(at(100)));
        assert!(breaker.allows(at(150)));
        assert_eq!(allowed(&mut breaker, at(249)), 0);
        assert_eq!(allowed(&mut breaker, at(250)), 2);
    }

    #[test]
    fn a_successful_probe_still_counts_after_the_others_are_replaced() {
        let mut breaker = open_breaker();
        assert_eq!(allowed(&mut breaker, at(100)), 2);
        breaker.succeeded();
        assert_eq!(allowed(&mut breaker, at(200)), 1);

        breaker.succeeded();
        assert_eq!(breaker.state, State::Closed { failures: 0 });
    }

    #[test]
    fn a_single_probe_blocks_calls_for_a_cool_down() {
        let mut breaker = Breaker { config: BreakerConfig { probes: 1, ..CONFIG }, ..open_breaker() };
        assert_eq!(allowed(&mut breaker, at(100)), 1);
        assert_eq!(allowed(&mut breaker, at(199)), 0);
        assert_eq!(allowed(&mut breaker, at(200)), 1);
    }

    #[test]
    fn opens_after_consecutive_failures_and_closes_after_successful_probes() {
        let mut breaker = Breaker::new(CONFIG);
        let mut rng = Rng::with_seed(1);

        // Calls at a time in milliseconds: `+` succeeds, `-` fails, `?` has no result, `x` is refused.
        for (millis, calls) in [
            (0, "--+---x"),
            // The cool-down takes 100 to 150 ms. Then there are two probes.
            (99, "x"),
            (150, "??x"),
            (249, "x"),
            (250, "++"),
            (251, "??????---x"),
            // A failed probe opens the breaker again.
            (401, "-x"),
            (500, "x"),
            (551, "+"),
        ] {
            let now = at(millis);
            for call in calls.chars() {
                assert_eq!(breaker.allows(now), call != 'x', "{call} at {millis} ms");
                match call {
                    '+' => breaker.succeeded(),
                    '-' => breaker.failed(now, Failure::Timeout, &mut rng),
                    _ => {}
                }
            }
        }
    }
}
