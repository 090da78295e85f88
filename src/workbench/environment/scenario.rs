//! Combinations of faults, each of which aims at one kind of bug.
//!
//! Independent draws seldom give such a combination, and further faults would hide its effect.

use fastrand::Rng;

use super::fault::Fault;

/// What the random faults of a test concentrate on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Scenario {
    /// Any kinds of faults, at any pace.
    #[default]
    Mixed,
    /// Long partitions, and so few operations that the nodes are idle between them, and no later one repairs a damage.
    /// This also finds gossip that stops in an idle cluster.
    FewOperations,
    /// Busy nodes restart again and again, with no other fault. This finds state that is not saved.
    Restarts,
    /// Some messages are dropped all the time, with no other fault. This finds a retry that arrives after later steps.
    Losses,
    /// Messages are slow, and only a few are dropped. This finds a lock that expires while its holder still works.
    SlowLinks,
    /// Partitions follow each other and the rate is low, so leaders change before they have replicated much.
    /// This finds an entry of an old term that is committed, and with late duplicates a vote that counts twice.
    Takeovers,
    /// Leaders change, and each message arrives again seconds later, when its sender can have another role.
    /// This finds a vote of an earlier election that counts. Operations are many, so a late snapshot is out of date.
    LateCopies,
    /// Nodes restart, and each message arrives again seconds later. This finds a table of duplicates that is not saved.
    CopiesAfterRestarts,
    /// A busy leader's messages are dropped and reordered, so its successor begins with gaps in what it has received.
    Handover,
    /// An even number of nodes is split into halves, of which neither is a majority.
    EvenSplit,
    /// Only one node has links to both sides of a partition, so candidates compete for it. This finds a second vote.
    Bridge,
    /// The node in the middle of a bridge restarts again and again. Any two quorums have only this node in common.
    /// This finds a vote or a promise that is not saved.
    RestartingBridge,
    /// One node at a time is paused or has a wrong clock, and operations are many, so a deposed leader gets requests.
    /// This finds a lease that outlasts its holder.
    StaleLeader,
    /// The clock of one node at a time jumps, while no other fault stops a leader, and messages are quick.
    /// This finds a lease that another node takes over too early.
    ClockJumps,
    /// Nodes are paused while they wait for calls, and their threads stall when they resume. So a timeout can overtake the
    /// response that has arrived meanwhile.
    ExpiredCalls,
    /// Few nodes get many requests at once, and their threads stall, so that several wait for one lock or change one key.
    Contention,
}

impl Scenario {
    /// Returns this scenario, or another one if it needs other kinds of faults than these.
    pub(crate) fn limited_to(self, kinds: &[Fault]) -> Self {
        [self]
            .into_iter()
            .chain(self.substitute())
            .find(|scenario| scenario.is_possible(kinds))
            .unwrap_or(Self::Mixed)
    }

    /// Returns the most similar scenario that needs other kinds of faults.
    const fn substitute(self) -> Option<Self> {
        match self {
            Self::ClockJumps => Some(Self::StaleLeader),
            Self::CopiesAfterRestarts => Some(Self::LateCopies),
            Self::ExpiredCalls => Some(Self::Contention),
            _ => None,
        }
    }

    pub(crate) const fn has_bridge(self) -> bool {
        matches!(self, Self::Bridge | Self::RestartingBridge)
    }

    fn is_possible(self, kinds: &[Fault]) -> bool {
        let has = |kind| kinds.contains(&kind);
        let has_kills = kinds.iter().any(|kind| kind.kills());
        match self {
            Self::Mixed | Self::FewOperations | Self::Contention => true,
            Self::Restarts => has_kills,
            Self::CopiesAfterRestarts => has_kills && has(Fault::Duplicate),
            Self::Losses | Self::SlowLinks => has(Fault::Loss),
            Self::Takeovers | Self::EvenSplit | Self::Bridge => has(Fault::Partition),
            Self::LateCopies => has(Fault::Partition) && has(Fault::Duplicate),
            Self::Handover => has(Fault::Partition) && (has(Fault::Loss) || has(Fault::Reorder)),
            Self::RestartingBridge => has(Fault::Partition) && has_kills,
            Self::StaleLeader | Self::ExpiredCalls => has(Fault::Pause),
            Self::ClockJumps => has(Fault::Clock),
        }
    }

    /// Draws at least one of these kinds. A fault can hide the effect of another, so most tests lack most kinds.
    pub(crate) fn kinds(self, allowed: &[Fault], rng: &mut Rng) -> Vec<Fault> {
        // The kinds of crashes count as one.
        let (crashes, mut kinds): (Vec<_>, Vec<_>) = allowed.iter().partition(|kind| kind.kills());
        kinds.extend(rng.choice(crashes));

        let base = [0.2, 0.4][rng.usize(..2)];
        let some: Vec<Fault> =
            kinds.iter().copied().filter(|&kind| rng.f64() < self.chance(kind, base)).collect();
        if some.is_empty() { Vec::from_iter(rng.choice(kinds)) } else { some }
    }

    /// The chance that a test has a kind of fault. In a mixed test, most kinds have the chance `base`.
    fn chance(self, kind: Fault, base: f64) -> f64 {
        match (self, kind) {
            // Most bugs of protocols need a partition or a crash. Duplicates and stalls hide no other fault.
            (Self::Mixed, Fault::Partition) => 2.2 * base,
            (Self::Mixed, Fault::Duplicate | Fault::Stall) => 1.6 * base,
            (Self::Mixed, kind) if kind.kills() => 1.6 * base,
            (Self::Mixed, _) => base,
            (Self::FewOperations, Fault::Partition) => 0.9,
            (Self::FewOperations, _) => Self::Mixed.chance(kind, base),
            (Self::Takeovers | Self::EvenSplit | Self::Bridge | Self::RestartingBridge, Fault::Partition)
            | (Self::LateCopies, Fault::Partition | Fault::Duplicate)
            | (Self::Handover, Fault::Partition | Fault::Loss | Fault::Reorder)
            | (Self::CopiesAfterRestarts, Fault::Duplicate)
            | (Self::Losses | Self::SlowLinks, Fault::Loss)
            | (Self::StaleLeader, Fault::Pause)
            | (Self::ClockJumps, Fault::Clock)
            | (Self::ExpiredCalls, Fault::Pause | Fault::Stall)
            | (Self::Contention, Fault::Stall) => 1.0,
            (Self::Takeovers, Fault::Duplicate) => 0.6,
            (Self::Restarts | Self::CopiesAfterRestarts | Self::RestartingBridge, kind) if kind.kills() => {
                1.0
            }
            (Self::StaleLeader, Fault::Clock | Fault::Stall) => 0.5,
            _ => 0.0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deck_has_clock_jumps_alone_or_else_another_stale_leader() {
        let count = |kinds: &[Fault], scenario| {
            let deck = [Scenario::StaleLeader, Scenario::StaleLeader, Scenario::ClockJumps];
            deck.iter().filter(|card| card.limited_to(kinds) == scenario).count()
        };
        let counts =
            |kinds| [Scenario::ClockJumps, Scenario::StaleLeader].map(|scenario| count(kinds, scenario));
        assert_eq!(counts(&[Fault::Pause, Fault::Clock]), [1, 2]);
        assert_eq!(counts(&[Fault::Pause]), [0, 3]);
        assert_eq!(counts(&[Fault::Loss]), [0, 0]);
        assert_eq!(Scenario::ClockJumps.kinds(Fault::EVERY, &mut Rng::with_seed(1)), [Fault::Clock]);
    }

    #[test]
    fn bridges_and_late_copies_need_no_kills() {
        let draw = |scenario: Scenario| scenario.limited_to(&[Fault::Partition, Fault::Duplicate]);
        assert_eq!(draw(Scenario::Bridge), Scenario::Bridge);
        assert_eq!(draw(Scenario::CopiesAfterRestarts), Scenario::LateCopies);
        assert_eq!(draw(Scenario::RestartingBridge), Scenario::Mixed);
    }

    #[test]
    fn threads_still_race_without_pauses() {
        assert_eq!(Scenario::ExpiredCalls.limited_to(&[]), Scenario::Contention);
    }
}
