//! Finds unresponsive nodes: their last request and all probes timed out. Probes are requests at the end of the test.

/// Maximum probes of a node. They start after the end of all faults. Each probe has the usual timeout.
const PROBES: u32 = 3;

/// Nodes with a request that timed out.
#[derive(Debug)]
pub struct Silence {
    /// For each node, whether it has not responded since its last timeout.
    is_silent: Vec<bool>,
    /// The workers that send probes, each with the number of probes that it has left.
    probes: Vec<(usize, u32)>,
    /// Nodes that responded to no probe, although no fault was active.
    pub nodes: Vec<usize>,
    /// Nodes that responded to no probe, but lacked processor time.
    pub slow: Vec<usize>,
}

impl Silence {
    pub(super) fn new(nodes: usize) -> Self {
        Self { is_silent: vec![false; nodes], probes: Vec::new(), nodes: Vec::new(), slow: Vec::new() }
    }

    pub(super) fn note_response(&mut self, node: usize) {
        self.is_silent[node] = false;
    }

    pub(super) fn note_timeout(&mut self, node: usize) {
        self.is_silent[node] = true;
    }

    /// Starts to probe each node whose last request timed out. `worker_of` returns a worker of a node.
    pub(super) fn start_probing(&mut self, worker_of: impl Fn(usize) -> Option<usize>) {
        let silent = (0..self.is_silent.len()).filter(|&node| self.is_silent[node]);
        self.probes = silent.filter_map(worker_of).map(|place| (place, PROBES)).collect();
    }

    /// The workers that send probes.
    pub(super) fn workers(&self) -> impl Iterator<Item = usize> {
        self.probes.iter().map(|&(place, _)| place)
    }

    /// Returns whether a worker has to send another probe. If the last probe also timed out, the node is added to
    /// `nodes` or `slow`.
    pub(super) fn probe(&mut self, place: usize, node: usize, is_slow: bool) -> bool {
        let Some(at) = self.probes.iter().position(|&(worker, _)| worker == place) else { return false };
        let (_, left) = &mut self.probes[at];
        if self.is_silent[node] && *left > 0 {
            *left -= 1;
            return true;
        }
        if self.is_silent[node] {
            let nodes = if is_slow { &mut self.slow } else { &mut self.nodes };
            nodes.push(node);
            nodes.sort_unstable();
        }
        self.probes.swap_remove(at);
        false
    }

    /// Whether all probes are done.
    pub const fn is_decided(&self) -> bool {
        self.probes.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::Silence;

    #[test]
    fn node_without_processor_time_is_not_unresponsive() {
        for is_slow in [false, true] {
            let mut silence = Silence::new(1);
            silence.note_timeout(0);
            silence.start_probing(Some);
            while silence.probe(0, 0, is_slow) {}
            assert_eq!((silence.nodes.len(), silence.slow.len()), if is_slow { (0, 1) } else { (1, 0) });
        }
    }
}
