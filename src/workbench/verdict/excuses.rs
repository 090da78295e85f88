//! The rule for the requests whose failure a fault can explain.
//!
//! The rule holds for `no-success`, `never handled` and `stopped handling`. A fault excuses a request during the fault, and for [`RECOVERY`]
//! after it. The time scale of a search extends that time.
//!
//! - The fault must have had an effect. A partition that drops no message excuses nothing.
//! - It excuses a timeout or error 13 only at the nodes that it hits, and at those that call them or share a service with
//!   them. If the nodes may use sockets, it excuses all of them.
//! - It never excuses errors 1, 10 and 12, or a request during which the node called a service with an unknown type.

use std::collections::{BTreeMap, BTreeSet};

use super::calls::CallIndex;
use super::reach::reached_nodes;
use super::spans::Spans;
use crate::time::{Duration, Instant};
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Interval;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::nemesis::Window;
use crate::workbench::environment::settings::Settings;
use crate::workbench::world::{EndedRequest, World, is_served};

/// Time after the start, and after a fault, when operations can fail on a correct node, because it elects a leader or waits
/// for a timeout. A high latency extends it.
const RECOVERY: Duration = Duration::from_secs(5);

pub(super) fn recovery_time(settings: &Settings) -> Duration {
    settings.stretched(RECOVERY * settings.search.time_scale.0)
}

/// Whether a correct node can depend on another one that is the leader.
pub(super) fn can_have_followers(world: &World) -> bool {
    world.workload().may_need_a_leader() && world.settings().nodes > 1
}

/// Returns the time until which a request can time out because the nodes lack their first leader.
pub(super) fn first_election(world: &World) -> Instant {
    let (settings, history) = (world.settings(), world.history());
    let Some(first) = history.first().filter(|_| can_have_followers(world)) else {
        return Instant::START;
    };
    // A follower can serve the `assign` of `kafka` by itself.
    let served = history.iter().filter(|other| is_served(other) && other.operation.f != "assign");
    served
        .map(|other| other.interval.completed)
        .fold(first.interval.invoked + recovery_time(settings), Instant::min)
}

/// What is known about the faults of a history.
#[derive(Clone, Copy)]
pub(super) enum Faults<'a> {
    /// Any failure can have a fault as its reason.
    Unknown,
    OfTest(&'a World),
}

/// The times of the faults that had an effect, each with its recovery.
struct FaultTimes {
    all: Spans,
    /// For each node, the times of the faults that can affect it.
    by_node: BTreeMap<usize, Spans>,
}

impl FaultTimes {
    fn new(world: &World, recovery: Duration) -> Self {
        // A correct node responds in spite of duplicates and late messages.
        let can_disturb = |window: &&Window| {
            window.has_effect() && !matches!(window.fault, Fault::Duplicate | Fault::Reorder)
        };
        let faults = world.faults().iter().filter(can_disturb);
        // A span includes its end, and the recovery does not.
        let after = recovery - Duration::from_micros(1);
        let span = |window: &Window| (window.from, window.to.map_or(Instant::END, |to| to + after));

        let mut by_node = BTreeMap::<_, Vec<_>>::new();
        for window in faults.clone() {
            for node in reached_nodes(world, &window.action) {
                by_node.entry(node).or_default().push(span(window));
            }
        }
        Self {
            all: faults.map(span).collect(),
            by_node: by_node.into_iter().map(|(node, spans)| (node, Spans::from_iter(spans))).collect(),
        }
    }
}

/// See the [module](self).
pub(super) struct Excuses {
    /// `None` if the faults are unknown.
    faults: Option<FaultTimes>,
    /// The node and the time of each call that a service has ignored.
    ignored_calls: BTreeSet<(usize, Instant)>,
}

impl Excuses {
    pub(super) fn new(faults: Faults<'_>, settings: &Settings) -> Self {
        let Faults::OfTest(world) = faults else {
            return Self { faults: None, ignored_calls: BTreeSet::new() };
        };
        Self {
            faults: Some(FaultTimes::new(world, recovery_time(settings))),
            ignored_calls: ignored_calls(world),
        }
    }

    /// Whether a mistake of the node explains the failure of a request, so that neither a fault nor an election does.
    ///
    /// `code` is that of the error response, if there was one.
    pub(super) fn is_mistake(&self, node: usize, request: Interval, code: Option<ErrorCode>) -> bool {
        let is_wrong_code = matches!(
            code,
            Some(ErrorCode::NODE_NOT_FOUND | ErrorCode::NOT_SUPPORTED | ErrorCode::MALFORMED_REQUEST)
        );
        is_wrong_code || is_during(&self.ignored_calls, node, request)
    }

    /// Whether a request can have failed on a correct node, if the nodes have a leader from the time `elected` on.
    pub(super) fn covers(&self, request: &EndedRequest, elected: Instant) -> bool {
        let (&EndedRequest { node, interval, .. }, code) = (request, request.error_code());
        let lacks_leader = interval.invoked < elected && code != Some(ErrorCode::CRASH);
        !self.is_mistake(node, interval, code) && (lacks_leader || self.has_fault(node, interval, code))
    }

    /// Whether a fault, or the recovery from it, can make a request fail on a correct node.
    pub(super) fn has_fault(&self, node: usize, request: Interval, code: Option<ErrorCode>) -> bool {
        // A node that calls no other node can still refuse requests, for example because heartbeats are missing.
        let is_refusal = !matches!(code, None | Some(ErrorCode::TIMEOUT | ErrorCode::CRASH));
        self.faults.as_ref().is_none_or(|faults| {
            let times = if is_refusal { Some(&faults.all) } else { faults.by_node.get(&node) };
            times.is_some_and(|times| times.overlap(request.invoked, request.completed))
        })
    }
}

/// Whether one of these events of nodes happened at `node` during a request.
pub(super) fn is_during(events: &BTreeSet<(usize, Instant)>, node: usize, request: Interval) -> bool {
    events.range((node, request.invoked)..).next().is_some_and(|&first| first <= (node, request.completed))
}

fn ignored_calls(world: &World) -> BTreeSet<(usize, Instant)> {
    if !world.has_calls_to_services() || !world.journal().is_complete() {
        return BTreeSet::new();
    }
    let index = CallIndex::of(world);
    let ignored = world.journal().entries().iter().filter(|entry| index.is_ignored(entry));
    ignored.filter_map(|call| Some((call.src.node()?, call.sent))).collect()
}
