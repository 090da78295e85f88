//! Combinations of faults for replication with a leader or with quorums, and for races between threads.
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
    /// Partitions follow each other and operations are few, so leaders change before they have replicated much.
    Takeovers,
    /// The only node that has links to both sides of a partition restarts again and again. Any two quorums have only
    /// this node in common.
    RestartingBridge,
    /// One node at a time is paused or has a wrong clock, and operations are many, so a deposed leader gets requests.
    StaleLeader,
    /// Few nodes get many requests at once, and their threads stall, so that several wait for one lock.
    Contention,
}

impl Scenario {
    /// Draws a scenario that needs only these kinds of faults.
    pub(crate) fn draw(kinds: &[Fault], rng: &mut Rng) -> Self {
        let has_partitions = kinds.contains(&Fault::Partition);
        let has_crashes = kinds.iter().any(|kind| kind.kills());
        let has_pauses = kinds.contains(&Fault::Pause);
        match rng.u8(..20) {
            0..7 if has_partitions => Self::Takeovers,
            7..9 if has_partitions && has_crashes => Self::RestartingBridge,
            9..13 if has_pauses => Self::StaleLeader,
            _ => Self::Mixed,
        }
    }

    /// The same for a workload that needs no leader.
    pub(crate) fn draw_without_leader(kinds: &[Fault], rng: &mut Rng) -> Self {
        if kinds.contains(&Fault::Stall) && rng.u8(..8) == 0 { Self::Contention } else { Self::Mixed }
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
            (Self::Takeovers | Self::RestartingBridge, Fault::Partition)
            | (Self::StaleLeader, Fault::Pause)
            | (Self::Contention, Fault::Stall) => 1.0,
            (Self::Takeovers, Fault::Duplicate) => 0.6,
            (Self::RestartingBridge, kind) if kind.kills() => 1.0,
            (Self::StaleLeader, Fault::Clock | Fault::Stall) => 0.5,
            _ => 0.0,
        }
    }
}
