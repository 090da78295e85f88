//! Selects the scenarios of a search by what its nodes do.

use crate::workbench::environment::scenario::Scenario;
use crate::workbench::environment::scenario::table::{
    CLOCK_JUMPS, CONTENTION, COPIES_AFTER_RESTARTS, EVEN_SPLIT, EXPIRED_CALLS, FEW_OPERATIONS, HANDOVER,
    LATE_COPIES, LOSSES, MIXED, RESTARTING_BRIDGE, RESTARTS, SLOW_LINKS, STALE_LEADER, TAKEOVERS,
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
    /// Like `Equal`, but the requests can have moved a leader. Half of the seeds assume one.
    Unclear,
}

impl Behaviour {
    /// For nodes that no test has observed. It selects the most scenarios.
    pub(crate) const UNKNOWN: Self =
        Self { writes_files: true, calls_services: true, peers: Peers::WithLeader };

    /// Returns the scenario of a seed. `must_agree` says that the nodes need one order of all writes.
    pub(super) fn scenario(self, seed: u64, must_agree: bool) -> &'static Scenario {
        if self.peers == Peers::Unclear {
            // Not the lowest bit alone, because each of two shards has only one value of it.
            let peers = if seed.count_ones().is_multiple_of(2) { Peers::WithLeader } else { Peers::Equal };
            return Self { peers, ..self }.scenario(seed / 2, must_agree);
        }
        let rotation = spread(&self.counts(must_agree));
        let size = rotation.len() as u64;
        // Each round begins one position later. Otherwise one of a few shards could get all slow scenarios.
        let position = (seed % size + seed / size) % size;
        rotation[usize::try_from(position).expect("a rotation is small")]
    }

    /// Returns the scenarios of a rotation, each with its number of seeds.
    fn counts(self, must_agree: bool) -> Vec<(&'static Scenario, u8)> {
        let mut counts = match (self.peers, must_agree) {
            // A service can hold a lease.
            (Peers::Unused, true) if self.calls_services => {
                vec![(&MIXED, 4), (&CONTENTION, 2), (&STALE_LEADER, 1), (&CLOCK_JUMPS, 1)]
            }
            (Peers::Unused, _) => vec![(&MIXED, 4), (&CONTENTION, 2)],
            // Gossip.
            (_, false) => vec![(&MIXED, 4), (&LOSSES, 1), (&CONTENTION, 1)],
            (Peers::WithLeader, true) => vec![
                (&MIXED, 3),
                (&LOSSES, 1),
                (&TAKEOVERS, 10),
                (&LATE_COPIES, 10),
                (&COPIES_AFTER_RESTARTS, 2),
                (&HANDOVER, 4),
                (&EVEN_SPLIT, 2),
                (&RESTARTING_BRIDGE, 8),
                // A service can hold the lease of the leader.
                (&STALE_LEADER, if self.calls_services { 3 } else { 1 }),
                (&CLOCK_JUMPS, 1),
            ],
            // Owners of keys, a commit in two phases, or quorums.
            (Peers::Equal | Peers::Unclear, true) => vec![
                (&MIXED, 3),
                (&CONTENTION, 3),
                (&LOSSES, 2),
                (&SLOW_LINKS, 6),
                (&EXPIRED_CALLS, 2),
                (&TAKEOVERS, 1),
                (&LATE_COPIES, 1),
                (&HANDOVER, 1),
                (&EVEN_SPLIT, 1),
                (&RESTARTING_BRIDGE, 1),
                (&STALE_LEADER, 1),
                (&CLOCK_JUMPS, 1),
            ],
        };
        if self.calls_services {
            counts.extend([(&CONTENTION, 1), (&EXPIRED_CALLS, 2)]);
        }
        if self.writes_files {
            // With a leader, `restarting-bridge` and `copies-after-restarts` restart nodes too.
            counts.push((&RESTARTS, if must_agree && self.peers == Peers::WithLeader { 2 } else { 3 }));
        }
        // With a leader, so few operations can all fail.
        if !must_agree {
            counts.push((&FEW_OPERATIONS, 3));
        }
        counts
    }
}

/// Spreads the seeds of each scenario evenly over the rotation. The rotation begins with one seed of each, for short searches.
fn spread(counts: &[(&'static Scenario, u8)]) -> Vec<&'static Scenario> {
    let mut positions = Vec::new();
    for &(scenario, count) in counts {
        positions.extend((0..count).map(|index| (f64::from(index) / f64::from(count), scenario)));
    }
    positions.sort_by(|(one, _), (other, _)| one.total_cmp(other));
    positions.into_iter().map(|(_, scenario)| scenario).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotation_begins_with_each_scenario_and_spreads_the_rest() {
        assert_eq!(
            spread(&[(&MIXED, 3), (&LOSSES, 1), (&HANDOVER, 2), (&RESTARTS, 3)]),
            [&MIXED, &LOSSES, &HANDOVER, &RESTARTS, &MIXED, &RESTARTS, &HANDOVER, &MIXED, &RESTARTS]
        );
    }

    #[test]
    fn a_round_and_a_shard_both_get_the_whole_rotation() {
        let counts = Behaviour::UNKNOWN.counts(true);
        let size = spread(&counts).len();
        for (first, step) in [(0, 1), (7 * size, 1), (3, size)] {
            let seeds = (first..).step_by(step).take(size);
            let scenarios = seeds.map(|seed| Behaviour::UNKNOWN.scenario(seed as u64, true));
            for &(scenario, count) in &counts {
                assert_eq!(scenarios.clone().filter(|&other| other == scenario).count(), usize::from(count));
            }
        }
    }
}
