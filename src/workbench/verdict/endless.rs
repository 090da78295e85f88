//! A request that never ends is the wrong operation of a test that a limit or an unresponsive node has ended.

use std::cmp::Reverse;

use super::Results;
use super::calls::CallIndex;
use super::calls::body::content;
use crate::workbench::cluster::FailureKind;
use crate::workbench::history::{Invocation, Outcome};
use crate::workbench::world::World;

/// The name of the limit at which the cost of messages in virtual time can have kept a request from succeeding.
pub(crate) const COST_LIMIT: &str = "messages before a response";

impl Results {
    /// Finds the open operation that caused the most messages. Advises real time if that can help it to end.
    pub(super) fn find_endless_operation(&mut self, world: &World) {
        self.endless = self.busiest_open_operation(world);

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

    fn busiest_open_operation(&self, world: &World) -> Option<usize> {
        let failed_node = match &self.failure {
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

        let caused = self.call_index(world).count_caused(world.history().len());
        let open = world.history().iter().enumerate().filter(|(_, invocation)| is_open(invocation));
        let suspects = open.filter(|&(index, invocation)| is_suspect(invocation, caused[index]));
        suspects.map(|(index, _)| index).min_by_key(|&index| Reverse(caused[index]))
    }
}

fn is_open(invocation: &Invocation) -> bool {
    !invocation.is_complete() || matches!(invocation.outcome, Outcome::Silence { .. })
}

/// Whether most calls of an operation are equal to its last one, and none of these has succeeded.
fn repeats_in_vain(operation: usize, world: &World, index: &CallIndex) -> bool {
    let entries = world.journal().entries();
    let calls: Vec<_> = index.messages_of(operation).skip(1).map(|call| &entries[call]).collect();
    let [.., _, last] = calls[..] else { return false };

    let repeated = content(last);
    let equal: Vec<_> =
        calls.iter().filter(|call| call.dest == last.dest && content(call) == repeated).collect();
    let mut responses = equal.iter().filter_map(|call| index.response(call.index()));
    2 * equal.len() > calls.len() && responses.all(|response| index.is_error(response))
}
