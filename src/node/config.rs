//! The settings of a node.

use crate::boundary::chaos::ChaosConfig;
use crate::boundary::dedup::DedupConfig;
use crate::rpc::breaker::BreakerConfig;
use crate::time::Duration;

/// The settings of a node, which it states in [`Handler::config`](super::Handler::config).
///
/// Later versions can add fields, so end a literal with `..Config::default()`.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Seed of the random number generator, which also depends on the node's id. The default is
    /// [`ANY_SEED`](Self::ANY_SEED).
    pub seed: u64,
    /// The smallest `msg_id` of a call. If `None`, the reactor chooses another number at each start, so a late reply to an
    /// earlier process of the node matches no call of this process.
    pub first_call_id: Option<u64>,
    /// Maximum pending calls. Further calls fail with code 11 and are not sent. For a peer that is down, the
    /// limit is a tenth lower.
    pub max_pending: usize,
    /// Maximum tasks of async code. Further requests that need a task get error 11.
    ///
    /// For each peer that is down, as many tasks can wait in addition. Further tasks get code 11 if they call that peer.
    ///
    /// It also limits the closures of [`Handle::blocking`](super::Handle::blocking), and the pending calls of the node
    /// `lin-kv`. A node keeps about 150 bytes for each task of its peak. The allocator can keep more.
    pub max_waiting: usize,
    /// Maximum [deliveries](super::Context::deliver_with) to one peer that wait, or have failed and are kept.
    /// Further ones fail with code 11.
    pub max_deliveries: usize,
    /// Maximum commands from other threads in the queue. If it is full, [`Remote::run`](super::Remote::run) fails.
    pub max_remote: usize,
    /// Time after a client's request at which the deferred response is dropped. Clients time out after 5 s. If a node
    /// responds to a closed client, Maelstrom ignores the node for the rest of the test.
    ///
    /// The node counts the responses that it drops, and logs up to ten in a second.
    ///
    /// Clients of `lin-kv` time out earlier than others. If the node states no limit, a simulation takes 95 % of its
    /// clients' timeout. Then only a test with `--bin` reports late responses.
    pub answer_within: Duration,
    /// The circuit breaker for calls to unresponsive peers, or `None` for no breaker.
    pub breaker: Option<BreakerConfig>,
    /// The cache of responses for duplicate requests. With `None`, the node handles duplicates like other requests.
    ///
    /// With a cache, a call with several attempts runs [exactly once](super::Call::exactly_once), unless it goes to a service.
    pub dedup: Option<DedupConfig>,
    /// Faults to inject into the messages that the node sends, from the start.
    pub chaos: Option<ChaosConfig>,
    /// Number of recent messages to keep for [`Context::trace`](super::Context::trace), at least 1.
    pub trace_size: usize,
    /// If `true`, messages are sent before the records of their turn are durable, so a crash can lose acknowledged writes.
    /// Only for tests that have to detect this bug.
    pub loses_acknowledged_writes: bool,
    /// The settings that options on the command line have given. Only `args::NodeArgs` sets this.
    pub overrides: Overrides,
}

/// The settings of a [`Config`] that replace those of the handler even if they equal the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Overrides {
    pub(crate) max_pending: bool,
    pub(crate) answer_within: bool,
    pub(crate) trace_size: bool,
}

/// Builds a struct from the fields of `$top`, with those of `$base` in place of each one that has its default.
/// Each `$other` field takes the variable of its name.
macro_rules! overlay {
    ($top:ident over $base:ident: $name:ident { $($field:ident),* } $($other:ident),*) => {{
        let default = $name::default();
        $name { $($field: if $top.$field == default.$field { $base.$field } else { $top.$field },)* $($other),* }
    }};
}

impl Config {
    /// The [`seed`](Self::seed) of a node that sets none. A process then draws a random seed at each start.
    ///
    /// A `TestCluster` and an event loop of your own use 0.
    pub const ANY_SEED: u64 = 0x616e_795f_7365_6564;

    pub(super) const fn seed_or(&self, other: u64) -> u64 {
        if self.seed == Self::ANY_SEED { other } else { self.seed }
    }

    /// Returns these settings, with those of `base` in place of each one that has its default.
    ///
    /// The [`overrides`](Self::overrides) always apply. So do the numbers of `--dedup` and `--breaker`, which have no default here.
    pub(crate) fn over(self, mut base: Self) -> Self {
        let overrides = self.overrides;
        if overrides.max_pending {
            base.max_pending = self.max_pending;
        }
        if overrides.answer_within {
            base.answer_within = self.answer_within;
        }
        if overrides.trace_size {
            base.trace_size = self.trace_size;
        }

        let dedup = match (self.dedup, base.dedup) {
            (Some(top @ DedupConfig { entries, .. }), Some(base)) => {
                Some(overlay!(top over base: DedupConfig { bytes, within } entries))
            }
            (top, base) => top.or(base),
        };
        let breaker = match (self.breaker, base.breaker) {
            (Some(top @ BreakerConfig { failures, .. }), Some(base)) => {
                Some(overlay!(top over base: BreakerConfig { cool_down, probes } failures))
            }
            (top, base) => top.or(base),
        };
        overlay!(self over base: Self {
            seed, first_call_id, max_pending, max_waiting, max_deliveries, max_remote, answer_within, chaos, trace_size, loses_acknowledged_writes
        } dedup, breaker, overrides)
    }
}

impl Default for Config {
    /// Any seed, 1,000,000 calls, 10,000 tasks, 100,000 deliveries, 1,000 commands, 4.5 s, 100 messages.
    ///
    /// No breaker, cache or faults.
    fn default() -> Self {
        Self {
            seed: Self::ANY_SEED,
            first_call_id: None,
            max_pending: 1_000_000,
            max_waiting: 10_000,
            max_deliveries: 100_000,
            max_remote: 1000,
            answer_within: Duration::from_millis(4500),
            breaker: None,
            dedup: None,
            chaos: None,
            trace_size: 100,
            loses_acknowledged_writes: false,
            overrides: Overrides::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_keeps_the_other_settings_of_the_cache_and_the_breaker() {
        let minute = Duration::from_secs(60);
        let config = |entries, failures, time: Option<Duration>| {
            let (dedup, breaker) = (DedupConfig::default(), BreakerConfig::default());
            Config {
                dedup: Some(DedupConfig { entries, within: time.unwrap_or(dedup.within), ..dedup }),
                breaker: Some(BreakerConfig {
                    failures,
                    cool_down: time.unwrap_or(breaker.cool_down),
                    ..breaker
                }),
                ..Config::default()
            }
        };
        for (entries, failures) in
            [(100, 3), (DedupConfig::default().entries, BreakerConfig::default().failures)]
        {
            let flags = config(entries, failures, None);
            assert_eq!(flags.over(config(7, 7, Some(minute))), config(entries, failures, Some(minute)));
        }
    }
}
