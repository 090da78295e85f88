//! Keeps the tasks that wait for an unresponsive peer from taking the places of other tasks.
//!
//! Such a task is not cancelled, because it can be between two steps that belong together. Instead, it does not count
//! for [`Config::max_waiting`](crate::Config::max_waiting). A task that starts beyond that limit is *extra*, and its calls
//! to an unresponsive peer are refused. So the waiting tasks do not multiply.

use std::collections::BTreeSet;

use super::waiters::{WaiterKey, Work};
use crate::node::call::callbacks::Recipient;
use crate::node::context::Context;
use crate::rpc::link::PATIENCE;
use crate::rpc::pending::CallKey;
use crate::time::Duration;
use crate::wire::error::RpcError;

/// Minimum time between two counts, each of which visits all waiters.
const COUNT_INTERVAL: Duration = Duration::from_millis(100);

impl<H> Context<'_, H> {
    /// Returns error 11 if the node has its maximum of tasks.
    #[inline(always)]
    pub(super) fn check_room_for_task(&mut self) -> Result<(), RpcError> {
        if self.continuations.tasks.shared.has_room_for_task() {
            return Ok(());
        }
        self.count_stalled_tasks();
        self.continuations.tasks.shared.check_room_for_task()
    }

    /// Adds a place for each task that waits for an unresponsive peer.
    #[cold]
    pub(in crate::node) fn count_stalled_tasks(&mut self) {
        let now = self.core.now;
        if now < self.continuations.tasks.next_count {
            return;
        }
        self.continuations.tasks.next_count = now + COUNT_INTERVAL;

        let (mut tasks, mut peers) = (BTreeSet::new(), BTreeSet::new());
        for (task, call) in self.awaited_calls() {
            let Some(call) = self.continuations.calls.get_mut(call) else { continue };
            // An attempt can have a long timeout.
            if now - call.sent() >= PATIENCE {
                self.core.record_waiting(call.peer, call.sent());
            }
            if self.core.peers[call.peer.index()].link.as_ref().is_some_and(|link| link.is_down(now)) {
                tasks.insert(task);
                peers.insert(call.peer.index());
            }
        }
        let limit = self.core.config.max_waiting.saturating_mul(peers.len());
        self.continuations.tasks.shared.set_stalled(tasks.len().min(limit));
    }

    /// Returns the calls that tasks wait for, each with its task. Some of them can have ended.
    fn awaited_calls(&mut self) -> Vec<(u32, CallKey)> {
        let mut calls = Vec::new();
        let quorums = &mut self.continuations.quorums;
        for waiter in self.continuations.tasks.shared.waiters.borrow().all() {
            match (waiter.task, waiter.work) {
                (Some(task), Some(Work::Call(call))) => calls.push((task, call)),
                (Some(task), Some(Work::Quorum(key))) if quorums.is_open(key) => {
                    let open =
                        quorums.open[key.index].iter().flat_map(|quorum| quorum.tally.calls.iter().flatten());
                    calls.extend(open.map(|&(_, call)| (task, call)));
                }
                _ => {}
            }
        }
        calls
    }

    /// Whether the recipient of a new call is an extra task.
    pub(in crate::node) fn is_of_extra_task(&self, recipient: Option<Recipient>) -> bool {
        let waiter: Option<WaiterKey> = match recipient {
            Some(Recipient::Waiter(waiter)) => Some(waiter),
            Some(Recipient::Vote(_)) => self.continuations.quorums.newest_waiter,
            _ => None,
        };
        let tasks = &self.continuations.tasks;
        let task = waiter.and_then(|waiter| tasks.shared.waiters.borrow().task(waiter));
        task.is_some_and(|task| tasks.is_extra(task))
    }
}
