//! The results of nodes that send without end, and the request that never ended.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::calls::CallIndex;
use super::calls::body::content;
use super::gap::{Gap, endless_advice};
use super::gap_kind::GapKind;
use super::{Reason, Results, hops};
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::cluster::{Failure, FailureKind};
use crate::workbench::history::Invocation;
use crate::workbench::world::World;

/// The name of the limit at which the cost of messages in virtual time can have kept a request from succeeding.
pub(crate) const COST_LIMIT: &str = "messages before a response";

/// The names of the limits for nodes that send without end: in reaction to messages, and in a loop.
pub(crate) const STORM_LIMIT: &str = "messages at one instant";
pub(crate) const LOOP_LIMIT: &str = "messages without a wait";

/// A node can have a deadline of its own. Few are shorter than this.
pub(crate) const DEADLINE_MIN: Duration = Duration::from_millis(100);

/// Returns how many messages a queue between two correct nodes can need for the operations of a test.
///
/// Each part of an operation can be an entry, which the receiver acknowledges.
pub(crate) fn backlog_max(world: &World) -> usize {
    world.history().len().saturating_mul(2 * world.settings().max_txn_length)
}

impl Results {
    /// Adds the hops of a flood, and a flood that has not ended the test.
    ///
    /// That makes a complete test unknown, and never hides an invalid one. In real time, it is a gap.
    pub(super) fn add_flood(&mut self, world: &World) {
        let flood = world.waits().flood.as_ref();
        if world.failure().or(flood).is_some_and(|failure| failure.kind == FailureKind::Limit(STORM_LIMIT)) {
            self.hops = hops::describe(world, &self.names);
        }
        let Some(flood) = flood else { return };

        let is_real_time = world.waits().is_real_time;
        if is_real_time && self.verdict == Verdict::Valid {
            self.gaps.push(Gap::new(
                GapKind::Endless,
                format!("{}; {}", flood.reason, endless_advice(self.workload)),
            ));
        } else if is_real_time {
            self.other_findings.push(format!("nodes send without end: {}", flood.reason));
        } else if self.verdict == Verdict::Invalid || world.is_abandoned() {
            self.other_findings.push(flood.reason.clone());
        } else {
            self.failure = Some(flood.clone());
            self.add_first_reason(Reason::Ended(flood.verdict));
        }
        if self.verdict != Verdict::Invalid && !is_real_time {
            self.endless = self.busiest_open_operation(world, Some(flood));
        }
    }

    /// Whether the test has ended because each message causes another one.
    pub(super) fn has_endless_messages(&self) -> bool {
        self.failure.as_ref().is_some_and(|failure| failure.kind == FailureKind::Limit(STORM_LIMIT))
    }

    /// Returns the gap of a search, if the nodes of its seed have sent without end.
    pub(crate) fn endless_gap(&self, seed: u64) -> Option<Gap> {
        let is_limit =
            |failure: &Failure| matches!(failure.kind, FailureKind::Limit(STORM_LIMIT | LOOP_LIMIT));
        let is_endless = self.failure.as_ref().is_some_and(is_limit)
            || self.gaps.iter().any(|gap| gap.kind() == GapKind::Endless);
        is_endless.then(|| Gap::of_endless(seed, self.workload))
    }

    /// Finds the open operation that caused the most messages. Advises real time if that can help it to end.
    pub(super) fn find_endless_operation(&mut self, world: &World) {
        self.endless = self.busiest_open_operation(world, self.failure.as_ref());

        if self.failure.as_ref().is_none_or(|failure| failure.kind != FailureKind::Limit(COST_LIMIT)) {
            return;
        }
        // In real time, such a request only times out, and the test can pass.
        let is_stuck =
            self.endless.is_some_and(|endless| repeats_in_vain(endless, world, self.call_index(world)));
        if !is_stuck && let Some(failure) = &mut self.failure {
            failure.reason.push_str(". If they are correct, test in real time");
        }
    }

    fn busiest_open_operation(&self, world: &World, failure: Option<&Failure>) -> Option<usize> {
        let failed_node = match failure {
            Some(failure) if matches!(failure.kind, FailureKind::Limit(_) | FailureKind::UnreadInbox) => {
                Some(failure.node)
            }
            None if !self.silent.is_empty() => None,
            _ => return None,
        };
        let is_suspect = |invocation: &Invocation, caused: usize| match failed_node {
            // The other nodes need not have had the time to respond.
            Some(node) => caused > 0 || (invocation.node == node && !invocation.is_complete()),
            // A fault can explain the earlier timeouts.
            None => self
                .silent
                .iter()
                .any(|silent| silent.node == invocation.node && silent.since <= invocation.interval.invoked),
        };

        let caused = self.call_index(world).count_caused(world);
        let open = world.history().iter().enumerate().filter(|(_, invocation)| is_open(invocation));
        let suspects = open.filter(|&(index, invocation)| is_suspect(invocation, caused[index]));
        // Among equal ones, the summary is about the first unresponsive node.
        let first_node = self.silent.first().map(|silent| silent.node);
        let busiest = suspects
            .min_by_key(|&(index, invocation)| (Reverse(caused[index]), Some(invocation.node) != first_node));
        busiest.map(|(index, _)| index)
    }
}

fn is_open(invocation: &Invocation) -> bool {
    !invocation.is_complete() || invocation.has_timed_out()
}

/// Whether at least half of the calls of an operation repeat a call that has never succeeded.
fn repeats_in_vain(operation: usize, world: &World, index: &CallIndex) -> bool {
    let entries = world.journal().entries();
    // The number of equal calls, and whether one of them has succeeded.
    let mut groups = BTreeMap::<_, (usize, bool)>::new();
    for call in index.messages_of(operation).skip(1) {
        let (count, has_success) = groups.entry((entries[call].dest, content(&entries[call]))).or_default();
        *count += 1;
        *has_success |= index.response(call).is_some_and(|response| !index.is_error(response));
    }

    let all: usize = groups.values().map(|(count, _)| count).sum();
    let in_vain = groups.values().filter(|&&(count, has_success)| count > 1 && !has_success);
    // A loop can also read the same value in each round. Its last round can end after that read.
    all > 1 && 2 * in_vain.map(|(count, _)| count).sum::<usize>() + 1 >= all
}
