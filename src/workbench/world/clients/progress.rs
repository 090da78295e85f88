//! Checks that each node serves requests again after the faults. Only a search does this: Maelstrom does not.

use super::probes::{Progress, is_served};
use super::{ClientEvent, Clients, Cluster};
use crate::time::{Duration, Instant};
use crate::workbench::workload::{GeneratorContext, reads_after_probes};

/// Time without faults after which a node has to serve requests. A high latency extends it.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(120);

/// The first probes of all nodes begin within about this time. It is short, because it lengthens each test of a search.
const FIRST_PROBES: Duration = Duration::from_millis(20);

/// Mean time between two probes of a node. Later, it is a quarter of the time since the first probe.
const PROBE_PAUSE: Duration = Duration::from_millis(250);

/// Returns the pause before the next probe, this long after the first one.
pub(super) fn pause_after(waited: Duration) -> Duration {
    (waited / 4).max(PROBE_PAUSE)
}

impl Clients {
    pub(super) fn progress_timeout(&self) -> Duration {
        self.settings.stretched(PROGRESS_TIMEOUT * self.settings.search.time_scale.0)
    }

    /// Sends probes to each node, unless it has served its latest request, and that came after the faults.
    ///
    /// Returns whether no node needs a probe.
    pub(super) fn start_progress_check(&mut self, cluster: &mut Cluster) -> bool {
        let windows = &cluster.nemesis.windows;
        let first_fault = windows.first().map_or(Instant::END, |window| window.from);
        let healed = windows.iter().filter_map(|window| window.to).max().unwrap_or(Instant::START);

        // The probes of `lin-kv` run again after its final reads, and the leader can have changed meanwhile.
        let probes_twice = reads_after_probes(self.workload, &self.settings);

        // The index of a node is also the number of its first worker.
        let mut served_before = vec![false; self.settings.nodes];
        let mut served_after = served_before.clone();
        for invocation in &self.operations.history {
            let index = invocation.node - self.settings.first_node;
            let is_before =
                invocation.interval.completed < first_fault && !(invocation.is_final && probes_twice);
            served_before[index] |= is_before && is_served(invocation);
            served_after[index] = invocation.interval.invoked > healed && is_served(invocation);
        }

        let workers =
            (0..self.settings.nodes.min(self.workers.len())).filter(|&worker| !served_after[worker]);
        self.progress = Progress {
            started: cluster.now,
            waiting: workers.clone().map(|worker| (worker, None)).collect(),
            // A request can have removed a node from its cluster.
            is_one_enough: self.workload.properties().may_name_nodes
                || (self.workload.may_need_a_leader() && served_before.contains(&false)),
            has_one_served: served_after.contains(&true),
            refusals: Vec::new(),
        };
        for (worker, start) in workers.zip(self.pauses.starts(self.progress.waiting.len(), FIRST_PROBES)) {
            cluster.schedule(cluster.now + PROBE_PAUSE + start, ClientEvent::Probe(worker));
        }
        self.progress.waiting.is_empty()
    }

    /// The time from the end of a worker's probe to its next step.
    pub(super) fn probe_pause(&mut self, worker: usize, now: Instant) -> Duration {
        if self.probes.will_repeat(worker, self.workers[worker].node) {
            return self.pauses.around(PROBE_PAUSE);
        }
        let probe =
            self.progress.waiting.iter().find_map(|&(other, probe)| probe.filter(|_| other == worker));
        if probe.is_none_or(|probe| is_served(&self.operations.history[probe])) {
            return Duration::ZERO;
        }
        self.pauses.around(pause_after(now - self.progress.started))
    }

    /// Sends another probe, unless the node has served one or its time is over. Returns whether all nodes are done.
    pub(super) fn check_progress(&mut self, cluster: &mut Cluster, worker: usize) -> bool {
        let timeout = self.progress_timeout();
        let progress = &mut self.progress;
        let Some(index) = progress.waiting.iter().position(|&(other, _)| other == worker) else {
            return false;
        };

        if let (_, Some(last)) = progress.waiting[index] {
            let probe = &self.operations.history[last];
            let has_timed_out = self.probes.has_timed_out(probe.node);
            progress.has_one_served |= is_served(probe);
            let refers_to_leader = progress.is_one_enough && progress.has_one_served;
            // A node that has never served such a request has nothing to recover. Other checks report it.
            let has_served_earlier = self.operations.history.iter().any(|earlier| {
                let is_by_node = earlier.node == probe.node || self.workload.may_need_a_leader();
                // If a node may refuse a kind, the probes have all kinds, and one success is enough.
                let is_alike =
                    earlier.operation.f == probe.operation.f || self.workload.properties().may_refuse_a_kind;
                is_by_node && is_alike && is_served(earlier)
            });
            let is_excused = !has_timed_out && (refers_to_leader || !has_served_earlier);
            let is_late = probe.interval.invoked - progress.started >= timeout;

            if is_served(probe) || is_excused || is_late {
                if has_timed_out && !cluster.end_if_flooded(probe.node) {
                    self.probes.note_unresponsive(probe.node, cluster.nodes[probe.node].is_slow);
                } else if !is_served(probe) && !is_excused {
                    progress.refusals.push(last);
                    progress.refusals.sort_by_key(|&probe| self.operations.history[probe].node);
                }
                progress.waiting.remove(index);
                return progress.waiting.is_empty();
            }
        }

        progress.waiting[index].1 = Some(self.operations.history.len());
        let process = self.workers[worker].process;
        let mut cx = GeneratorContext { rng: &mut self.operations.rng, now: cluster.now, process };
        let operation = self.operations.generator.probe(worker, &mut cx);
        self.invoke(cluster, worker, operation);
        false
    }
}
