//! The end of a test: open operations end, nodes recover, the final phase runs, and unresponsive nodes are probed.

use super::schedule::TICK;
use super::{Clients, Cluster, Phase, Reminder, Worker};
use crate::time::Duration;
use crate::workbench::workload::{FinalStep, GeneratorContext};

impl Clients {
    /// Ends the operations and the faults.
    pub(super) fn end(&mut self, cluster: &mut Cluster) {
        self.phase = Phase::Ending;
        self.ended = cluster.now;
        cluster.heal();
        self.end_if_quiet(cluster);
    }

    /// Starts the next phase if no operation is open.
    pub(super) fn end_if_quiet(&mut self, cluster: &mut Cluster) {
        if self.workers.iter().any(|worker| worker.waits.is_some()) {
            return;
        }
        match self.phase {
            Phase::Ending if self.workload.final_phase().is_some() => {
                self.phase = Phase::Recovering;
                cluster.remind(cluster.now + self.rest(), Reminder::Recovered);
            }
            Phase::Ending => {
                let rest = if cluster.nemesis.windows.is_empty() { TICK } else { self.rest().max(TICK) };
                self.start_probing(cluster, rest);
            }
            Phase::Final if self.workers.iter().all(|worker| worker.is_done) => {
                self.start_probing(cluster, TICK);
            }
            _ => {}
        }
    }

    /// Time for the nodes to recover from faults and to exchange their state.
    fn rest(&self) -> Duration {
        self.settings.stretched(self.settings.recovery)
    }

    pub(super) fn start_final(&mut self, cluster: &mut Cluster) {
        self.phase = Phase::Final;
        self.operations.start_final();
        let longest = self.settings.stretched(self.workload.final_phase().unwrap_or_default());
        cluster.remind(cluster.now + longest, Reminder::FinalEnd);
        (0..self.workers.len()).for_each(|worker| self.go_on_finally(cluster, worker));
    }

    /// Takes a worker's next step in the final phase.
    pub(super) fn go_on_finally(&mut self, cluster: &mut Cluster, place: usize) {
        let worker = &self.workers[place];
        if self.phase != Phase::Final || worker.waits.is_some() || worker.is_done {
            return;
        }
        let now = cluster.now;
        if self.operations.are_full(&self.settings.limits, now) {
            return self.end_final(cluster);
        }
        let mut cx = GeneratorContext { rng: &mut self.operations.rng, now, process: worker.process };
        match self.operations.generator.final_step(place, &mut cx) {
            FinalStep::Do(operation) => self.invoke(cluster, place, operation),
            FinalStep::Wait(span) => {
                cluster.remind(now + span.max(TICK), Reminder::FinalStep(place));
            }
            FinalStep::Done => {
                self.workers[place].is_done = true;
                self.end_if_quiet(cluster);
            }
        }
    }

    pub(super) fn end_final(&mut self, cluster: &mut Cluster) {
        self.workers.iter_mut().for_each(|worker| worker.is_done = true);
        self.end_if_quiet(cluster);
    }

    /// Sends probes to each node whose last request timed out. Without faults, a correct node responds.
    fn start_probing(&mut self, cluster: &mut Cluster, rest: Duration) {
        self.phase = Phase::Probing;
        let worker_of = |node: usize| self.workers.iter().position(|worker| worker.node == node);
        self.silence.start_probing(worker_of);
        for place in self.silence.workers() {
            cluster.remind(cluster.now + rest, Reminder::Probe(place));
        }
        self.end_if_probed();
    }

    /// Sends another probe, unless the node has responded or got the maximum number of probes.
    pub(super) fn probe(&mut self, cluster: &mut Cluster, place: usize) {
        let Worker { node, process, .. } = self.workers[place];
        if !self.silence.probe(place, node, cluster.nodes[node].is_slow) {
            if !self.silence.nodes.contains(&node) || !cluster.end_if_flooded(node) {
                self.end_if_probed();
            }
            return;
        }
        let mut cx = GeneratorContext { rng: &mut self.operations.rng, now: cluster.now, process };
        let operation = self.operations.generator.probe(place, &mut cx);
        self.invoke(cluster, place, operation);
    }

    fn end_if_probed(&mut self) {
        if self.silence.is_decided() {
            self.phase = Phase::Done;
        }
    }
}
