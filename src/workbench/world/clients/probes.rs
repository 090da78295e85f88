//! Finds unresponsive nodes: their last request and all probes timed out. Probes are requests at the end of the test.

use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::history::{ErrorKind, Invocation, Outcome};

/// Maximum probes of a node. They start after the end of all faults. Each probe has the usual timeout.
const PROBES_MAX: u32 = 3;

/// See the [module](self).
#[derive(Debug)]
pub(crate) struct Probes {
    /// For each node, whether it has not responded since its last timeout.
    has_timed_out: Vec<bool>,
    probers: Vec<Prober>,
    /// Nodes that responded to no probe, although no fault was active.
    pub(crate) unresponsive: Vec<usize>,
    /// Nodes that responded to no probe, but lacked CPU time.
    pub(crate) slow: Vec<usize>,
}

/// A worker that sends probes to its node.
#[derive(Debug)]
struct Prober {
    worker: usize,
    probes_left: u32,
}

impl Probes {
    pub(super) fn new(nodes: usize) -> Self {
        Self {
            has_timed_out: vec![false; nodes],
            probers: Vec::new(),
            unresponsive: Vec::new(),
            slow: Vec::new(),
        }
    }

    pub(super) fn note_response(&mut self, node: usize) {
        self.has_timed_out[node] = false;
    }

    pub(super) fn note_timeout(&mut self, node: usize) {
        self.has_timed_out[node] = true;
    }

    /// Starts to probe each node whose last request timed out. `worker_for` returns a worker of a node.
    pub(super) fn start(&mut self, worker_for: impl Fn(usize) -> Option<usize>) {
        let nodes = (0..self.has_timed_out.len()).filter(|&node| self.has_timed_out[node]);
        let workers = nodes.filter_map(worker_for);
        self.probers = workers.map(|worker| Prober { worker, probes_left: PROBES_MAX }).collect();
    }

    /// The workers that send probes.
    pub(super) fn workers(&self) -> impl Iterator<Item = usize> {
        self.probers.iter().map(|prober| prober.worker)
    }

    /// Returns whether a worker has to send another probe. If the last probe also timed out, the node is added to
    /// `unresponsive` or `slow`.
    pub(super) fn needs_another(&mut self, worker: usize, node: usize, is_slow: bool) -> bool {
        let Some(index) = self.probers.iter().position(|prober| prober.worker == worker) else {
            return false;
        };

        if self.has_timed_out[node] {
            let prober = &mut self.probers[index];
            if prober.probes_left > 0 {
                prober.probes_left -= 1;
                return true;
            }
            self.note_unresponsive(node, is_slow);
        }

        self.probers.swap_remove(index);
        false
    }

    /// Whether a worker's probe has timed out, and was not its last one.
    pub(super) fn will_repeat(&self, worker: usize, node: usize) -> bool {
        self.has_timed_out[node]
            && self.probers.iter().any(|prober| prober.worker == worker && prober.probes_left > 0)
    }

    pub(super) fn has_timed_out(&self, node: usize) -> bool {
        self.has_timed_out[node]
    }

    pub(super) fn note_unresponsive(&mut self, node: usize, is_slow: bool) {
        let nodes = if is_slow { &mut self.slow } else { &mut self.unresponsive };
        nodes.push(node);
        nodes.sort_unstable();
    }

    pub(crate) const fn are_done(&self) -> bool {
        self.probers.is_empty()
    }
}

/// The state of the check that each node [serves requests again](super::progress).
#[derive(Debug, Default)]
pub(crate) struct Progress {
    pub(super) started: Instant,
    /// The workers whose nodes have not served a probe, each with the index of its latest probe in the history.
    pub(super) waiting: Vec<(usize, Option<usize>)>,
    /// Whether it is enough that one node serves requests, because the others may refer their clients to a leader.
    pub(super) is_one_enough: bool,
    pub(super) has_one_served: bool,
    /// The last probe of each node that responded, but served none.
    pub(crate) refusals: Vec<usize>,
}

/// Whether a node has served a request: it succeeded, or failed because of the state of the tested object.
pub(crate) fn is_served(invocation: &Invocation) -> bool {
    let is_refused = matches!(
        invocation.error,
        Some(ErrorKind::Code(
            ErrorCode::TIMEOUT
                | ErrorCode::NODE_NOT_FOUND
                | ErrorCode::TEMPORARILY_UNAVAILABLE
                | ErrorCode::CRASH
                | ErrorCode::ABORT
                | ErrorCode::TXN_CONFLICT
        ))
    );
    !invocation.is_local
        && !is_refused
        && !matches!(invocation.outcome, Outcome::Info(_) | Outcome::Silence { .. })
}

#[cfg(test)]
mod tests {
    use super::Probes;

    #[test]
    fn node_without_processor_time_is_not_unresponsive() {
        for is_slow in [false, true] {
            let mut probes = Probes::new(1);
            probes.note_timeout(0);
            probes.start(Some);
            while probes.needs_another(0, 0, is_slow) {}
            assert_eq!((probes.unresponsive.len(), probes.slow.len()), if is_slow { (0, 1) } else { (1, 0) });
        }
    }
}
