//! Which nodes can be followers, or lack a leader. The history does not name the leader, but it shows who serves.

use std::collections::BTreeMap;

use super::faults::recovery_time;
use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::world::{EndedRequest, RequestEnd, World, is_served};

/// Whether a correct node can depend on another one that is the leader.
pub(in crate::workbench::verdict) fn can_have_followers(world: &World) -> bool {
    world.workload().may_need_a_leader() && world.settings().nodes > 1
}

/// Whether a node can refuse a request as a follower, while it serves others. Outside a task, any workload can have a leader.
pub(super) fn may_refer_to_leader(world: &World, request: &EndedRequest) -> bool {
    let settings = world.settings();
    let is_unavailable = request.error_code() == Some(ErrorCode::TEMPORARILY_UNAVAILABLE);
    (can_have_followers(world) && !world.workload().properties().needs_each_node && request.end.is_handled())
        || (settings.nodes > 1 && is_unavailable && !settings.search.is_of_task)
}

/// See the [module](self).
pub(super) struct Roles<'a> {
    world: &'a World,
    /// For each node, the ends of the requests that it has served, in order.
    served: BTreeMap<usize, Vec<Instant>>,
    /// For each node and kind of operation, the end of the first one that it has served.
    first: BTreeMap<(usize, &'static str), Instant>,
    /// For each kind of operation, the end of the latest one that a node has served, and that node.
    latest: BTreeMap<&'static str, (Instant, usize)>,
}

impl<'a> Roles<'a> {
    pub(super) fn of(world: &'a World) -> Self {
        let mut roles =
            Self { world, served: BTreeMap::new(), first: BTreeMap::new(), latest: BTreeMap::new() };
        // A follower can serve the `assign` of `kafka` by itself.
        for one in world.history().iter().filter(|one| is_served(one) && one.operation.f != "assign") {
            roles.served.entry(one.node).or_default().push(one.interval.completed);
            roles.first.entry((one.node, one.operation.f)).or_insert(one.interval.completed);
            let end = (one.interval.completed, one.node);
            let latest = roles.latest.entry(one.operation.f).or_insert(end);
            *latest = end.max(*latest);
        }
        roles.served.values_mut().for_each(|times| times.sort_unstable());
        roles
    }

    /// Whether a request precedes the first one that its node has served, within the time of an election.
    ///
    /// A node can serve some types without a leader. That is no reason for error 13, or to ignore a type for ever.
    pub(super) fn lacks_first_leader(&self, request: &EndedRequest) -> bool {
        let (world, invoked) = (self.world, request.interval.invoked);
        let of_type = self.first.get(&(request.node, request.kind));
        let first = (of_type.filter(|_| request.error_code() != Some(ErrorCode::CRASH)))
            .or_else(|| self.served_by(request.node).first().filter(|_| request.error_code().is_some()))
            .or_else(|| self.first.values().min());
        world.workload().may_need_a_leader()
            && invoked < world.history()[0].interval.invoked + recovery_time(world.settings())
            && first.is_none_or(|&first| invoked < first)
    }

    /// Whether a node can have responded with an error because another one is the leader.
    ///
    /// The node that served last is no follower after that.
    pub(super) fn is_follower(&self, request: &EndedRequest) -> bool {
        let Some(code) = request.error_code() else { return false };
        let has_other_leader = |latest: Option<&(Instant, usize)>| {
            // A search has its own check that the nodes serve again.
            self.world.settings().search.requires_progress
                || latest.is_none_or(|&(at, node)| node != request.node || at > request.interval.invoked)
        };
        let serves_nothing = can_have_followers(self.world)
            && !self.is_serving(request)
            && !(self.needs_each_node() && code == ErrorCode::CRASH);
        (serves_nothing && has_other_leader(self.latest.values().max()))
            || (may_refer_to_leader(self.world, request) && has_other_leader(self.latest.get(request.kind)))
    }

    /// Whether a request can have failed during an election. A leader that is replaced often drops its open requests.
    pub(super) fn may_lack_leader(&self, request: &EndedRequest) -> bool {
        let is_timeout = request.end == RequestEnd::Timeout;
        can_have_followers(self.world)
            && if self.needs_each_node() {
                is_timeout && !self.is_serving(request)
            } else {
                is_timeout || !self.is_serving(request)
            }
    }

    /// Whether the node of a request has served others shortly before and after it. In `kafka`, one of these is enough.
    fn is_serving(&self, request: &EndedRequest) -> bool {
        let (served, at) = (self.served_by(request.node), request.interval.invoked);
        let (earlier, later) = served.split_at(served.partition_point(|&end| end <= at));
        let within = recovery_time(self.world.settings());
        let has_served = earlier.last().is_some_and(|&end| at <= end + within);
        let serves_again = later.first().is_some_and(|&end| end <= request.interval.completed + within);
        if self.needs_each_node() { has_served || serves_again } else { has_served && serves_again }
    }

    fn served_by(&self, node: usize) -> &[Instant] {
        self.served.get(&node).map_or(&[], Vec::as_slice)
    }

    fn needs_each_node(&self) -> bool {
        self.world.workload().properties().needs_each_node
    }
}
