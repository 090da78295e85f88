//! Combinations of faults, each of which aims at one kind of bug.
//!
//! Independent random choices seldom give such a combination, and further faults would hide its effect.

pub(crate) mod table;

use std::fmt;
use std::ops::RangeInclusive;

use fastrand::Rng;

use super::fault::Fault;
use super::partition::Shape;

/// The values from which a seed draws its settings and its faults. A value that a list repeats is more likely.
///
/// In all fields, [`Fault::Kill`] stands for each kind of crash, and times without a unit are milliseconds.
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Scenario {
    /// The name in `explore --json`.
    pub(crate) name: &'static str,
    /// The search has to allow one kind of each of these lists.
    needs: &'static [&'static [Fault]],
    /// The most similar scenario that needs other kinds of faults.
    substitute: Option<&'static Self>,
    /// Whether the scenario is pointless with a fixed rate or time limit.
    pub(crate) needs_drawn_operations: bool,

    pub(crate) nodes: &'static [usize],
    pub(crate) clients_per_node: &'static [usize],
    /// Time limits.
    pub(crate) seconds: &'static [u64],
    /// The operations of a test whose rate and time limit are drawn.
    pub(crate) operations: RangeInclusive<f64>,
    /// Mean latencies; 0 stands for the local latency.
    pub(crate) latencies: &'static [u64],
    pub(crate) allows_long_logs: bool,
    /// Whether each test of a task has short stalls, not only some.
    pub(crate) always_stalls: bool,

    /// Kinds of faults, each with the chance that a test has it.
    chances: &'static [(Fault, f64)],
    /// Whether a test can also have the kinds that `chances` omits.
    has_other_kinds: bool,
    paces: &'static [(Fault, Paces)],
    /// For the kinds that `paces` omits. With `None`, each kind has its usual paces.
    other_paces: Option<Paces>,

    /// The shape of all partitions, or `None` for any shapes.
    pub(super) shape: Option<Shape>,
    pub(super) aim: Aim,
    pub(super) targets: Targets,
    pub(super) links: LinkTargets,
    /// The fractions of messages or calls that a fault affects.
    pub(super) rates: &'static [f64],
    /// The delays of slow and reordered messages.
    pub(super) delays: &'static [u64],
    /// If it is set, each message arrives again, with at most this delay.
    pub(super) copy_delay: Option<u64>,
    pub(super) clock_offsets: &'static [i64],
    pub(super) has_clock_drift: bool,
    /// Stalls are slow to run, but not those of a paused node.
    pub(super) stalls_only_paused_nodes: bool,
}

/// The values from which a test draws the longest fault of one kind, and the longest pause between two of them.
#[derive(Clone, Copy)]
pub(super) struct Paces {
    pub(super) lengths: &'static [u64],
    pub(super) pauses: &'static [u64],
}

/// The length of a fault that can last as long as its test.
pub(super) const WHOLE_TEST: u64 = u64::MAX;

/// The share of faults that hit the busiest node, which is usually a leader. The others hit any node.
#[derive(Clone, Copy)]
pub(super) enum Aim {
    Half,
    TwoThirds,
    All,
}

/// The nodes that one kill, pause or wrong clock affects.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Targets {
    AnyNumber,
    One,
    /// The node that has links to both sides of the partition.
    Bridge,
}

/// The links on which one fault drops or delays messages.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LinkTargets {
    /// All links, or those from one node to some others.
    Any,
    All,
    /// The links from one node to all others.
    FromOneNode,
}

impl Scenario {
    /// Returns this scenario, or another one if it needs other kinds of faults than these.
    pub(crate) fn limited_to(&'static self, kinds: &[Fault]) -> &'static Self {
        [self]
            .into_iter()
            .chain(self.substitute)
            .find(|scenario| scenario.is_possible(kinds))
            .unwrap_or_default()
    }

    pub(crate) fn has_bridge(&self) -> bool {
        self.shape == Some(Shape::Bridge)
    }

    fn is_possible(&self, kinds: &[Fault]) -> bool {
        self.needs.iter().all(|needed| kinds.iter().any(|&kind| needed.contains(&as_listed(kind))))
    }

    /// Draws at least one of these kinds. A fault can hide the effect of another, so most tests lack most kinds.
    pub(crate) fn kinds(&self, allowed: &[Fault], rng: &mut Rng) -> Vec<Fault> {
        // The kinds of crashes count as one.
        let (crashes, mut kinds): (Vec<_>, Vec<_>) = allowed.iter().partition(|kind| kind.kills());
        kinds.extend(rng.choice(crashes));

        let base = [0.2, 0.4][rng.usize(..2)];
        let some: Vec<Fault> =
            kinds.iter().copied().filter(|&kind| rng.f64() < self.chance(kind, base)).collect();
        if some.is_empty() { Vec::from_iter(rng.choice(kinds)) } else { some }
    }

    /// The chance that a test has a kind of fault. In a mixed test, most kinds have the chance `base`.
    fn chance(&self, kind: Fault, base: f64) -> f64 {
        look_up(self.chances, kind).unwrap_or(match as_listed(kind) {
            _ if !self.has_other_kinds => 0.0,
            // Most bugs of protocols need a partition or a crash. Duplicates and stalls hide no other fault.
            Fault::Partition => 2.2 * base,
            Fault::Kill | Fault::Duplicate | Fault::Stall => 1.6 * base,
            _ => base,
        })
    }

    pub(super) fn paces(&self, kind: Fault) -> Paces {
        look_up(self.paces, kind).or(self.other_paces).unwrap_or(match as_listed(kind) {
            Fault::Kill => Paces { lengths: &[2, 2, 300, 2_000], pauses: &[400, 1_000, 3_000] },
            Fault::Partition => {
                Paces { lengths: &[600, 1_500, 1_500, 3_000, WHOLE_TEST], pauses: &[0, 0, 500, 2_000] }
            }
            Fault::Pause => Paces { lengths: &[100, 600, 1_500, 3_000], pauses: &[500, 2_000, 4_000] },
            Fault::Stall | Fault::Duplicate => Paces { lengths: &[2_000, WHOLE_TEST], pauses: &[0, 1_000] },
            _ => Paces { lengths: &[200, 1_000, 3_000], pauses: &[300, 1_000, 3_000] },
        })
    }
}

/// Returns the kind that stands for this one in a scenario.
const fn as_listed(kind: Fault) -> Fault {
    if kind.kills() { Fault::Kill } else { kind }
}

fn look_up<T: Copy>(rows: &[(Fault, T)], kind: Fault) -> Option<T> {
    rows.iter().find(|(listed, _)| *listed == as_listed(kind)).map(|&(_, value)| value)
}

impl PartialEq for Scenario {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for Scenario {}

impl fmt::Debug for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::table::*;
    use super::*;

    #[test]
    fn a_rotation_has_clock_jumps_alone_or_else_another_stale_leader() {
        let count = |kinds: &[Fault], scenario| {
            let rotation = [&STALE_LEADER, &STALE_LEADER, &CLOCK_JUMPS];
            rotation.iter().filter(|other| other.limited_to(kinds) == scenario).count()
        };
        let counts = |kinds| [&CLOCK_JUMPS, &STALE_LEADER].map(|scenario| count(kinds, scenario));
        assert_eq!(counts(&[Fault::Pause, Fault::Clock]), [1, 2]);
        assert_eq!(counts(&[Fault::Pause]), [0, 3]);
        assert_eq!(counts(&[Fault::Loss]), [0, 0]);
        assert_eq!(CLOCK_JUMPS.kinds(Fault::EVERY, &mut Rng::with_seed(1)), [Fault::Clock]);
    }

    #[test]
    fn bridges_and_late_copies_need_no_kills() {
        let draw = |scenario: &'static Scenario| scenario.limited_to(&[Fault::Partition, Fault::Duplicate]);
        assert_eq!(draw(&BRIDGE), &BRIDGE);
        assert_eq!(draw(&COPIES_AFTER_RESTARTS), &LATE_COPIES);
        assert_eq!(draw(&RESTARTING_BRIDGE), &BRIDGE);
    }

    #[test]
    fn threads_still_race_without_pauses() {
        assert_eq!(EXPIRED_CALLS.limited_to(&[]), &CONTENTION);
    }
}
