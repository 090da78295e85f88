//! Checks that some node accepts a write at the end of a test. Only a search does this: Maelstrom does not.
//!
//! A write can repair what a fault has damaged, so these writes follow all reads. No read can show them, so they are no part
//! of the history. The nodes get them in turn, because followers may refuse them, and concurrent ones can abort each other.

use super::probes::is_served;
use super::progress::pause_after;
use super::schedule::TICK;
use super::{ClientEvent, Clients, Cluster, Operations, Phase};
use crate::workbench::history::Invocation;
use crate::workbench::workload::{by_name, generate_writes};

impl Clients {
    /// Whether a test whose nodes have passed the probes ends with a write.
    pub(super) fn needs_last_write(&self) -> bool {
        // A node without a client can be the leader, and the writes of a user's workload are unknown.
        self.settings.search.requires_write
            && !self.settings.has_idle_clients(self.schedule.script.is_some())
            && self.workers.len() >= self.settings.nodes
            && by_name(self.workload.name()).is_some()
    }

    pub(super) fn start_writing(&mut self, cluster: &mut Cluster) {
        self.phase = Phase::Writing;
        self.operations.close_history();
        cluster.schedule(cluster.now + TICK, ClientEvent::Write(0));
    }

    /// Sends a write to the node of a worker. Ends the test if the workload has no writes.
    pub(super) fn write(&mut self, cluster: &mut Cluster, worker: usize) {
        let Operations { generator, rng, .. } = &mut self.operations;
        let write = generate_writes(&mut **generator, self.workers.len(), rng).next();
        match write {
            Some(write) => self.invoke(cluster, worker, write),
            None => self.phase = Phase::Done,
        }
    }

    /// Ends the test after a success, or after a round that began when the time was over. Otherwise tries the next node.
    pub(super) fn end_write(&mut self, cluster: &mut Cluster, worker: usize) {
        let Some(began) = self.refused_writes().first().map(|first| first.interval.invoked) else {
            self.phase = Phase::Done;
            return;
        };

        // The index of a node is also the number of its first worker.
        if worker + 1 < self.settings.nodes {
            cluster.schedule(cluster.now + TICK, ClientEvent::Write(worker + 1));
            return;
        }

        let writes = self.operations.last_writes();
        let round_began = writes[writes.len() - self.settings.nodes].interval.invoked;
        if round_began - began >= self.progress_timeout() {
            self.phase = Phase::Done;
        } else {
            cluster.schedule(cluster.now + pause_after(cluster.now - began), ClientEvent::Write(0));
        }
    }

    /// Returns the writes at the end of the test, unless one of them was accepted.
    pub(crate) fn refused_writes(&self) -> &[Invocation] {
        let writes = self.operations.last_writes();
        if writes.last().is_some_and(is_accepted) { &[] } else { writes }
    }
}

fn is_accepted(write: &Invocation) -> bool {
    // A bank that works refuses a transfer from an empty account.
    write.answer().is_some() || (write.operation.f == "transfer" && is_served(write))
}
