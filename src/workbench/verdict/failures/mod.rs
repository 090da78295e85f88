//! The rules for failed requests. Each is a count over the [table](super::excuses) of their causes.
//!
//! `docs/verdicts.md` has the same rules for users.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use super::excuses::{Cause, Failed, can_have_followers, recovery_time};
use super::gap::Gap;
use super::gap_kind::GapKind;
use crate::time::Duration;
use crate::wire::error::ErrorCode as Code;
use crate::workbench::text::format::{Seconds, counted, list, list_at_most};
use crate::workbench::world::{EndedRequest, RequestEnd, World};

/// Minimum failed requests that are evidence of a fault. Fewer can fail by chance.
pub(super) const FAILURES_MIN: usize = 3;

/// Minimum errors after a success. A correct node can fail some of its requests.
const ERRORS_MIN: usize = 5;

/// Minimum failed requests that are usual for a correct node: errors after a failed call, and timeouts between refusals.
const USUAL_FAILURES_MIN: usize = 10;

/// Maximum nodes that a gap names.
pub(super) const NODES_MAX: usize = 10;

/// The requests that break a rule, in the order of the table.
pub(super) type Requests<'a> = Vec<&'a EndedRequest>;

/// See the [module](self).
#[derive(Clone, Copy)]
pub(super) struct Rules<'a> {
    pub(super) table: &'a [Failed],
    /// Whether an exception confirms a timeout.
    pub(super) has_trace: &'a dyn Fn(&EndedRequest) -> bool,
    /// The time for which errors have to last.
    pub(super) recovery: Duration,
    pub(super) can_have_followers: bool,
    /// Whether the causes that cannot be proved count as [`Cause::Unexplained`].
    pub(super) needs_proof: bool,
}

impl<'a> Rules<'a> {
    pub(super) fn new(
        world: &World,
        table: &'a [Failed],
        has_trace: &'a dyn Fn(&EndedRequest) -> bool,
    ) -> Self {
        let recovery = recovery_time(world.settings());
        Self { table, has_trace, recovery, can_have_followers: can_have_followers(world), needs_proof: false }
    }

    fn cause(&self, row: &Failed) -> Cause {
        if self.needs_proof && matches!(row.cause, Cause::Machine | Cause::Unrecorded) {
            Cause::Unexplained
        } else {
            row.cause
        }
    }

    /// Returns the errors 10 and 12, and the unexplained errors 13 and timeouts.
    ///
    /// A timeout needs an exception, or two further ones.
    pub(super) fn unexplained(&self) -> Requests<'a> {
        let is_unexplained = |row: &Failed| matches!(self.cause(row), Cause::Unexplained | Cause::Mistake);
        let is_timeout = |row: &Failed| row.request.end == RequestEnd::Timeout;
        let has_timeouts =
            self.table.iter().filter(|row| is_unexplained(row) && is_timeout(row)).count() >= FAILURES_MIN;
        let counts = |row: &&Failed| {
            if is_timeout(row) {
                // Neither an election nor a slow call writes an unexplained exception.
                (is_unexplained(row) && has_timeouts) || (self.is_open(row) && (self.has_trace)(&row.request))
            } else {
                is_unexplained(row)
                    && matches!(
                        row.request.error_code(),
                        Some(Code::CRASH | Code::NOT_SUPPORTED | Code::MALFORMED_REQUEST)
                    )
            }
        };
        self.table.iter().filter(counts).map(|row| &row.request).collect()
    }

    /// Returns the last requests of each node and type that never succeeds again.
    pub(super) fn stopped(&self) -> Requests<'a> {
        let mut tails = BTreeMap::<_, Vec<&Failed>>::new();
        for row in self.table.iter().filter(|row| row.is_last) {
            let tail = tails.entry((row.request.node, row.request.kind)).or_default();
            match row.cause {
                Cause::Follower => tail.clear(),
                Cause::Slow => {}
                _ => tail.push(row),
            }
        }

        let mut requests = Requests::new();
        for tail in tails.values() {
            let is_refusal = |row: &&Failed| row.cause == Cause::Refusal;
            let last = tail.rsplit(is_refusal).next().unwrap_or_default();
            let mut counted = tail.iter().filter(|row| self.is_open(row));
            if counted.nth(USUAL_FAILURES_MIN - 1).is_some() && tail.iter().any(is_refusal) {
                requests.extend(tail.iter().filter(|row| !is_refusal(row)).map(|row| &row.request));
            } else if self.is_lasting(last) {
                requests.extend(last.iter().map(|row| &row.request));
            }
        }
        requests.sort_by_key(|request| request.operation);
        requests
    }

    /// Whether the cause of a failure does not explain that its node never succeeds again.
    pub(super) fn is_open(&self, row: &Failed) -> bool {
        use Cause::{FailedCall, LeaderChange, Mistake, Unexplained, Unrecorded};
        matches!(self.cause(row), Mistake | FailedCall | LeaderChange | Unrecorded | Unexplained)
    }

    /// Whether the last failures of a node and type outlast their excuses. With a leader, an election can take long.
    fn is_lasting(&self, last: &[&Failed]) -> bool {
        let counted: Vec<_> = last.iter().filter(|row| self.is_open(row)).collect();
        let timeouts = counted.iter().filter(|row| row.request.error_code().is_none()).count();
        let timeouts_min = if self.can_have_followers { FAILURES_MIN } else { 1 };
        let is_late = |row: &Failed| {
            // Faults can leave less time than that, so without any success the excused failures count for it too.
            let first = if row.has_success { counted[0] } else { &last[0] };
            row.request.interval.completed >= first.request.interval.invoked + self.recovery
        };
        let without_call =
            counted.iter().filter(|row| !matches!(row.cause, Cause::FailedCall | Cause::Unrecorded)).count();
        let are_many = without_call >= ERRORS_MIN || counted.len() >= USUAL_FAILURES_MIN;
        (last.len() >= FAILURES_MIN && timeouts >= timeouts_min)
            || (are_many && counted.iter().any(|row| is_late(row)))
            || counted.iter().any(|row| !row.has_success && row.cause == Cause::Mistake)
    }
}

/// Returns the gap of the [stopped](Rules::stopped) requests.
pub(super) fn gap_of_stopped(world: &World, requests: &[&EndedRequest]) -> Option<Gap> {
    let by_type = world.requests_by_type();
    let has_handled = requests.iter().any(|request| by_type.has_handled(request.node, request.kind));
    let label = if has_handled { GapKind::Stopped } else { GapKind::Unhandled }.label();
    // Version 0.2.0 drops the kind `Unhandled` when it merges shards.
    Some(Gap { kind: GapKind::Stopped, sentence: format!("{label}{}", describe(requests, has_handled)?) })
}

/// Describes the [unexplained](Rules::unexplained) requests.
pub(super) fn describe_unexplained(requests: &[&EndedRequest]) -> Option<String> {
    let first = requests.first()?;
    let others = match requests.len() - 1 {
        0 => String::new(),
        count => format!(", or {}", counted(count, "later failure")),
    };
    Some(format!(
        "{} at n{} {} at {}, and no fault or failed call explains that{others}",
        first.kind,
        first.node,
        describe_ends([first.error_code().map(|code| code.0)]),
        Seconds(first.interval.completed),
    ))
}

/// `add at n1 since 2.000 s and n2 since 3.000 s; the requests timed out`.
pub(super) fn describe(requests: &[&EndedRequest], has_times: bool) -> Option<String> {
    requests.first()?;
    let mut by_kind = BTreeMap::<_, BTreeMap<_, _>>::new();
    for request in requests {
        by_kind.entry(request.kind).or_default().entry(request.node).or_insert(request.interval.invoked);
    }
    let kinds = by_kind.iter().map(|(kind, nodes)| {
        let nodes = nodes.iter().map(|(node, &since)| {
            if has_times { format!("n{node} since {}", Seconds(since)) } else { format!("n{node}") }
        });
        format!("{kind} at {}", list_at_most(nodes, NODES_MAX))
    });
    let codes = requests.iter().map(|request| request.error_code().map(|code| code.0));
    Some(format!("{}; the requests {}", list(kinds), describe_ends(codes)))
}

/// `timed out or got error 13`. A timeout has no code.
pub(super) fn describe_ends(codes: impl IntoIterator<Item = Option<i64>>) -> String {
    const CODES_MAX: usize = 5;
    let describe =
        |code: Option<i64>| code.map_or("timed out".to_owned(), |code| format!("got error {code}"));
    BTreeSet::from_iter(codes).into_iter().take(CODES_MAX).map(describe).collect::<Vec<_>>().join(" or ")
}
