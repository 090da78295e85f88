//! Selects the scenarios of a search by what its nodes do.

use crate::workbench::environment::scenario::Scenario::{
    self, Bridge, ClockJumps, Contention, CopiesAfterRestarts, EvenSplit, ExpiredCalls, FewOperations,
    Handover, LateCopies, Losses, Mixed, RestartingBridge, Restarts, SlowLinks, StaleLeader, Takeovers,
};

/// What the nodes did in a test without faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Behaviour {
    pub(crate) writes_files: bool,
    pub(crate) calls_services: bool,
    pub(crate) peers: Peers,
}

/// The messages between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(all(unix, feature = "cli")), allow(dead_code, reason = "only commands observe nodes"))]
pub(crate) enum Peers {
    Unused,
    /// One node sends or receives nearly all of them.
    WithLeader,
    Equal,
}

impl Behaviour {
    /// For nodes that no test has observed. It selects the most scenarios.
    pub(crate) const UNKNOWN: Self =
        Self { writes_files: true, calls_services: true, peers: Peers::WithLeader };

    /// Returns the scenarios of consecutive seeds. `must_agree` says that the nodes need one order of all writes.
    pub(super) fn deck(self, must_agree: bool) -> Vec<Scenario> {
        let mut counts = match (self.peers, must_agree) {
            // A service can hold a lease.
            (Peers::Unused, true) if self.calls_services => {
                vec![(Mixed, 4), (Contention, 2), (StaleLeader, 1), (ClockJumps, 1)]
            }
            (Peers::Unused, _) => vec![(Mixed, 4), (Contention, 2)],
            // Gossip.
            (_, false) => vec![(Mixed, 4), (Losses, 1), (Contention, 1)],
            (Peers::WithLeader, true) => vec![
                (Mixed, 3),
                (Losses, 1),
                (Takeovers, 5),
                (LateCopies, 5),
                (CopiesAfterRestarts, 1),
                (Handover, 4),
                (EvenSplit, 2),
                (Bridge, 3),
                (RestartingBridge, 5),
                (StaleLeader, 2),
                (ClockJumps, 1),
            ],
            // Owners of keys, a commit in two phases, or quorums.
            (Peers::Equal, true) => vec![
                (Mixed, 3),
                (Losses, 3),
                (SlowLinks, 3),
                (Contention, 3),
                (ExpiredCalls, 2),
                (Takeovers, 1),
                (LateCopies, 1),
                (Handover, 1),
                (EvenSplit, 1),
                (RestartingBridge, 1),
                (StaleLeader, 1),
                (ClockJumps, 1),
            ],
        };
        if self.calls_services {
            counts.extend([(Contention, 1), (ExpiredCalls, 2)]);
        }
        if self.writes_files {
            counts.push((Restarts, 3));
        }
        // With a leader, so few operations can all fail.
        if !must_agree {
            counts.push((FewOperations, 3));
        }
        counts.into_iter().flat_map(|(scenario, seeds)| std::iter::repeat_n(scenario, seeds)).collect()
    }
}
