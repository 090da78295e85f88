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

    /// Returns the scenario of a seed. `must_agree` says that the nodes need one order of all writes.
    pub(super) fn scenario(self, seed: u64, must_agree: bool) -> Scenario {
        let deck = deal(&self.counts(must_agree));
        let size = deck.len() as u64;
        // Each round begins one card later. Otherwise one of a few shards could get all slow scenarios.
        let card = (seed % size + seed / size) % size;
        deck[usize::try_from(card).expect("a deck is small")]
    }

    /// Returns the scenarios of a deck, each with its number of seeds.
    fn counts(self, must_agree: bool) -> Vec<(Scenario, u8)> {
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
                // Takeovers keep their share of a deck that also has the cards for services.
                (Takeovers, if self.calls_services { 6 } else { 5 }),
                (LateCopies, 6),
                (CopiesAfterRestarts, 1),
                (Handover, 3),
                (EvenSplit, 2),
                (Bridge, 3),
                (RestartingBridge, 5),
                (StaleLeader, 2),
                (ClockJumps, 1),
            ],
            // Owners of keys, a commit in two phases, or quorums.
            (Peers::Equal, true) => vec![
                (Mixed, 3),
                (Contention, 3),
                (Losses, 2),
                (SlowLinks, 6),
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
        counts
    }
}

/// Spreads the cards of each scenario evenly over the deck. The deck begins with one card of each, for short searches.
fn deal(counts: &[(Scenario, u8)]) -> Vec<Scenario> {
    let mut cards = Vec::new();
    for &(scenario, count) in counts {
        cards.extend((0..count).map(|card| (f64::from(card) / f64::from(count), scenario)));
    }
    cards.sort_by(|(one, _), (other, _)| one.total_cmp(other));
    cards.into_iter().map(|(_, scenario)| scenario).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deck_begins_with_each_scenario_and_spreads_the_rest() {
        assert_eq!(
            deal(&[(Mixed, 3), (Losses, 1), (Bridge, 2), (Restarts, 3)]),
            [Mixed, Losses, Bridge, Restarts, Mixed, Restarts, Bridge, Mixed, Restarts]
        );
    }

    #[test]
    fn a_round_and_a_shard_both_get_the_whole_deck() {
        let counts = Behaviour::UNKNOWN.counts(true);
        let size = deal(&counts).len();
        for (first, step) in [(0, 1), (7 * size, 1), (3, size)] {
            let seeds = (first..).step_by(step).take(size);
            let dealt = seeds.map(|seed| Behaviour::UNKNOWN.scenario(seed as u64, true));
            for &(scenario, count) in &counts {
                assert_eq!(dealt.clone().filter(|&other| other == scenario).count(), usize::from(count));
            }
        }
    }
}
