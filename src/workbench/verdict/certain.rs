//! Decides from the first operations of a test that the whole test would fail.

use super::incomplete::discard_provisional_anomalies;
use super::unsupported;
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::stats::Availability;
use crate::workbench::history::Invocation;
use crate::workbench::world::World;

/// A test with fewer operations so far is short anyway.
const OPERATIONS_MIN: usize = 100;

/// Maximum operations that a checker gets. With more, a passed test would take noticeably longer.
const CHECKED_MAX: usize = 2_000;

/// Minimum refused requests of a kind that show a missing handler.
const REFUSALS_MIN: usize = 10;

/// The probes of a shortened test last beyond this time limit, so they find a node that only begins to respond late.
const PROBED_MAX: Duration = Duration::from_secs(20);

/// Whether neither more operations nor a recovery can make a test valid, however few operations it has.
pub(crate) fn has_failed_for_good(world: &World) -> bool {
    !world.breaches().is_empty() || lacks_handler(&ended_operations(world)) || has_anomaly(world)
}

fn ended_operations(world: &World) -> Vec<&Invocation> {
    let is_counted = |invocation: &&Invocation| {
        invocation.is_complete() && world.workload().counts(invocation.operation.f)
    };
    world.history().iter().filter(is_counted).collect()
}

/// Whether more operations cannot make a test valid. Most errors show nothing, because one later success outweighs them.
pub(crate) fn has_failed(world: &World) -> bool {
    let ended = ended_operations(world);
    let is_short = world.history().iter().filter(|invocation| !invocation.is_final).count() <= CHECKED_MAX;
    let is_unavailable = world.settings().availability == Availability::Total
        && ended.iter().any(|invocation| invocation.answer().is_none());
    if never_responds(world, &ended) && (is_unavailable || world.settings().time_limit <= PROBED_MAX) {
        return true;
    }
    world.history().len() >= OPERATIONS_MIN
        && (!world.breaches().is_empty()
            || is_unavailable
            || lacks_handler(&ended)
            || (is_short && has_anomaly(world)))
}

/// Whether each request has timed out. An operation such as the `assign` of `kafka` has no request.
fn never_responds(world: &World, ended: &[&Invocation]) -> bool {
    let rpcs = world.workload().rpcs();
    let mut requests = ended
        .iter()
        .filter(|invocation| rpcs.iter().any(|rpc| rpc.request == invocation.operation.f))
        .peekable();
    requests.peek().is_some() && requests.all(|invocation| invocation.has_timed_out())
}

fn lacks_handler(ended: &[&Invocation]) -> bool {
    let count = |kind: &str| ended.iter().filter(|invocation| invocation.operation.f == kind).count();
    unsupported(&ended.iter().copied()).into_iter().any(|kind| count(kind) >= REFUSALS_MIN)
}

/// Whether the checker finds an anomaly that final reads cannot disprove.
fn has_anomaly(world: &World) -> bool {
    let mut finding = world.workload().check(world.history(), world.settings());
    finding.verdict() == Verdict::Invalid
        && discard_provisional_anomalies(&mut finding, world) == Verdict::Invalid
}
