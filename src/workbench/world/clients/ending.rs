//! The end of a test: open operations end, nodes recover, the final phase runs, and unresponsive nodes are probed.

use super::schedule::TICK;
use super::{ClientEvent, Clients, Cluster, Phase, Worker};
use crate::time::Duration;
use crate::workbench::workload::properties::Form;
use crate::workbench::workload::{FinalStep, GeneratorContext, reads_after_probes};

/// The final reads that follow the probes end after this time without a success. A long test has many keys.
const FINAL_READS_MAX: Duration = Duration::from_secs(60);

/// Mean pause between two final transactions of a client. It is short, so that all nodes get a part of the keys.
const TRANSACTION_PAUSE: Duration = Duration::from_micros(200);

impl Clients {
    /// Ends the operations and the faults.
    pub(super) fn end_operations(&mut self, cluster: &mut Cluster) {
        self.phase = Phase::Ending;
        self.ended = cluster.now;
        cluster.heal();
        self.end_phase_if_idle(cluster);
    }

    /// Starts the next phase if no operation is open.
    pub(super) fn end_phase_if_idle(&mut self, cluster: &mut Cluster) {
        if self.workers.iter().any(|worker| worker.pending.is_some()) {
            return;
        }

        match self.phase {
            // The recovery covers only the default time for `init`, so it begins after longer restarts.
            Phase::Ending if cluster.pending_inits > 0 && self.settings.search.init_timeout.is_some() => {}
            Phase::Ending if self.workload.final_phase().is_some() => {
                self.phase = Phase::Recovering;
                cluster.schedule(cluster.now + self.recovery(), ClientEvent::Recovered);
            }
            Phase::Ending => {
                let delay = if cluster.nemesis.windows.is_empty() { TICK } else { self.recovery().max(TICK) };
                self.start_probing(cluster, delay);
            }
            Phase::Final if self.workers.iter().all(|worker| worker.is_done) => {
                self.start_probing(cluster, TICK);
            }
            _ => {}
        }
    }

    /// Time for the nodes to recover from faults and to exchange their state.
    fn recovery(&self) -> Duration {
        self.settings.stretched(self.settings.recovery)
    }

    pub(super) fn start_final_phase(&mut self, cluster: &mut Cluster) {
        self.phase = Phase::Final;
        self.operations.start_final_phase();
        // No write races with a final read, and such a read can need thousands of calls before its timeout.
        cluster.network.end_local_latency();
        let time_limit = self.settings.stretched(self.workload.final_phase().unwrap_or(FINAL_READS_MAX));
        cluster.schedule(cluster.now + time_limit, ClientEvent::FinalTimeLimit);

        if self.has_transactions() {
            for (worker, start) in
                self.pauses.starts(self.workers.len(), TRANSACTION_PAUSE).into_iter().enumerate()
            {
                cluster.schedule(cluster.now + start, ClientEvent::FinalStep(worker));
            }
        } else {
            for worker in 0..self.workers.len() {
                self.take_final_step(cluster, worker);
            }
        }
    }

    fn has_transactions(&self) -> bool {
        matches!(self.workload.properties().form, Form::Transactions)
    }

    /// The time from the end of a worker's final operation to its next step. Maelstrom's own final reads have no pauses.
    pub(super) fn final_pause(&mut self, worker: usize) -> Duration {
        let has_timed_out = self.probes.has_timed_out(self.workers[worker].node);
        if has_timed_out && (self.has_transactions() || reads_after_probes(self.workload, &self.settings)) {
            self.pauses.around(self.timeout / 4)
        } else if self.has_transactions() {
            self.pauses.around(TRANSACTION_PAUSE)
        } else {
            TICK
        }
    }

    /// Takes a worker's next step in the final phase.
    pub(super) fn take_final_step(&mut self, cluster: &mut Cluster, worker: usize) {
        let Worker { process, ref pending, is_done, .. } = self.workers[worker];
        if self.phase != Phase::Final || pending.is_some() || is_done {
            return;
        }
        let now = cluster.now;
        if self.operations.reach_limit(&self.settings.limits, now) {
            return self.end_final_phase(cluster);
        }

        let mut cx = GeneratorContext { rng: &mut self.operations.rng, now, process };
        match self.operations.generator.final_step(worker, &mut cx) {
            FinalStep::Do(operation) => self.invoke(cluster, worker, operation),
            FinalStep::Wait(span) => {
                cluster.schedule(now + span.max(TICK), ClientEvent::FinalStep(worker));
            }
            FinalStep::Done => {
                self.workers[worker].is_done = true;
                self.end_phase_if_idle(cluster);
            }
        }
    }

    /// Ends the final phase at its time limit, unless reads that follow the probes still succeed.
    pub(super) fn reach_final_time_limit(&mut self, cluster: &mut Cluster) {
        let mut newest_first = self.operations.history.iter().rev();
        let success =
            newest_first.find(|invocation| invocation.is_final_operation() && invocation.answer().is_some());
        match success.map(|read| read.interval.completed + self.settings.stretched(FINAL_READS_MAX)) {
            Some(end)
                if end > cluster.now
                    && self.phase == Phase::Final
                    && reads_after_probes(self.workload, &self.settings) =>
            {
                cluster.schedule(end, ClientEvent::FinalTimeLimit);
            }
            _ => self.end_final_phase(cluster),
        }
    }

    fn end_final_phase(&mut self, cluster: &mut Cluster) {
        for worker in &mut self.workers {
            worker.is_done = true;
        }
        self.end_phase_if_idle(cluster);
    }

    /// Sends probes to each node whose last request timed out. Without faults, a correct node responds.
    fn start_probing(&mut self, cluster: &mut Cluster, delay: Duration) {
        self.phase = Phase::Probing;
        if self.settings.search.requires_progress {
            if self.start_progress_check(cluster) {
                self.end_probing(cluster);
            }
            return;
        }

        let first_worker = |node: usize| self.workers.iter().position(|worker| worker.node == node);
        self.probes.start(first_worker);
        // A node gets only a few probes, so even the first ones must not collide.
        let starts = self.pauses.starts(self.probes.workers().count(), self.timeout / 2);
        for (worker, start) in self.probes.workers().zip(starts) {
            cluster.schedule(cluster.now + delay + start, ClientEvent::Probe(worker));
        }
        self.end_if_probed(cluster);
    }

    /// Sends another probe, unless the node has responded or got the maximum number of probes.
    pub(super) fn probe(&mut self, cluster: &mut Cluster, worker: usize) {
        if self.settings.search.requires_progress {
            if self.check_progress(cluster, worker) {
                self.end_probing(cluster);
            }
            return;
        }

        let Worker { node, process, .. } = self.workers[worker];
        if !self.probes.needs_another(worker, node, cluster.nodes[node].is_slow) {
            let is_flooded = self.probes.unresponsive.contains(&node) && cluster.end_if_flooded(node);
            if !is_flooded {
                self.end_if_probed(cluster);
            }
            return;
        }

        let mut cx = GeneratorContext { rng: &mut self.operations.rng, now: cluster.now, process };
        let operation = self.operations.generator.probe(worker, &mut cx);
        self.invoke(cluster, worker, operation);
    }

    fn end_if_probed(&mut self, cluster: &mut Cluster) {
        if self.probes.are_done() {
            self.end_probing(cluster);
        }
    }

    /// Starts the final reads or the last write, or ends the test.
    ///
    /// These final reads need a leader, but no time for a recovery. Probes follow them again.
    fn end_probing(&mut self, cluster: &mut Cluster) {
        let have_recovered = self.probes.unresponsive.is_empty()
            && self.probes.slow.is_empty()
            && self.progress.refusals.is_empty();
        let has_read = self.workers.iter().all(|worker| worker.is_done);
        if have_recovered && !has_read && reads_after_probes(self.workload, &self.settings) {
            self.start_final_phase(cluster);
        } else if have_recovered && self.needs_last_write() {
            self.start_writing(cluster);
        } else {
            self.phase = Phase::Done;
        }
    }
}
