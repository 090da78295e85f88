//! Draws the targets, strengths and times of random faults.

use std::ops::Range;

use fastrand::Rng;

use super::fault::{Action, Crash, Cut, Fault, Links, Loss, Skew, node_list};
use super::partition::Shape;
use super::scenario::Scenario;
use super::settings::{SearchOptions, TimeScale};
use crate::time::Duration;

/// The fraction of messages or calls that a fault affects, and the fractions of a varied fault.
const RATE: f64 = 0.2;
const RATES: [f64; 4] = [0.1, 0.3, 0.6, 1.0];

/// The delay of messages in milliseconds. With 100 ms, most messages that are sent together arrive in another order.
const DELAY: u64 = 100;
const DELAYS: [u64; 5] = [20, 100, 400, 1_000, 3_000];

/// The longest delay of the copy of a message in a varied test, in milliseconds.
const COPY_DELAYS: [u64; 4] = [0, 300, 1_000, 3_000];

/// The same in the scenarios with late copies: longer than two changes of the leader.
const LATE_COPY_DELAY: u64 = 4_000;

/// The longest stall of a thread, in milliseconds.
const STALLS: [u64; 4] = [5, 20, 20, 100];
const SHORT_STALL: u64 = 5;

/// The offsets of a clock in milliseconds, and its drifts in percent. Leases assume that drift is small.
const OFFSETS: [i64; 4] = [30, 300, 1_500, 10_000];
const DRIFTS: [f64; 2] = [0.1, 1.0];

/// The offsets in [`Scenario::ClockJumps`]: longer than the usual margin of a lease.
const JUMPS: [i64; 2] = [1_500, 10_000];

/// Maximum calls that change files between the start of a crash and the crash.
const WRITES_MAX: u32 = 6;

/// A fault that is about to begin.
pub(super) struct Injection {
    pub(super) action: Action,
    /// The target of the fault, in a form that `--fault` accepts.
    pub(super) target: String,
}

impl From<Action> for Injection {
    fn from(action: Action) -> Self {
        Self { target: action.target(), action }
    }
}

/// The state of the cluster, from which a fault is drawn.
pub(super) struct Draw<'a> {
    pub(super) nodes: Range<usize>,
    /// The nodes that can be killed or paused.
    pub(super) free: Vec<usize>,
    pub(super) shapes: &'a [Shape],
    /// Without these options, the faults are those of Maelstrom and Jepsen.
    pub(super) options: SearchOptions,
    /// The node that has recently sent most messages, which is usually a leader.
    pub(super) busiest: usize,
    pub(super) rng: &'a mut Rng,
}

impl Draw<'_> {
    /// Draws a fault of one kind; `None` if no node is free, or if the nodes are too few for a partition.
    pub(super) fn fault(mut self, fault: Fault) -> Option<Injection> {
        Some(match fault {
            Fault::Partition => return self.partition(),
            Fault::Kill => return self.crash(Loss::Memory),
            Fault::PowerLoss => return self.crash(Loss::Data),
            Fault::StrictPowerLoss => return self.crash(Loss::DataAndNames),
            Fault::Pause => Action::Pause(self.free_nodes()?).into(),
            Fault::Loss => Action::Loss(self.rate(), self.links()).into(),
            Fault::Duplicate => self.duplicate().into(),
            Fault::Slow => Action::Slow(self.delay(), self.links()).into(),
            Fault::Reorder => Action::Reorder(self.delay(), self.links()).into(),
            // A node that always fails to write cannot restart.
            Fault::DiskError => Action::DiskError(self.rate().min(0.5), self.any_nodes()).into(),
            Fault::Clock => Action::Clock(self.skew(), self.any_nodes()).into(),
            Fault::Stall => self.stall()?.into(),
            Fault::Service => {
                let delay = self.rng.bool().then(|| self.delay());
                Action::Service(self.rate().min(0.5), delay).into()
            }
        })
    }

    fn stall(&mut self) -> Option<Action> {
        let longest = Duration::from_millis(if self.options.has_short_stalls {
            SHORT_STALL
        } else {
            self.one_of(STALLS)
        });
        // Stalls are slow to run, but not those of a paused node.
        let is_stalled =
            |node: &usize| self.options.scenario != Scenario::ExpiredCalls || !self.free.contains(node);
        let nodes: Vec<_> = self.nodes.clone().filter(is_stalled).collect();
        (!nodes.is_empty()).then_some(Action::Stall(longest, nodes))
    }

    fn duplicate(&mut self) -> Action {
        if matches!(self.options.scenario, Scenario::LateCopies | Scenario::CopiesAfterRestarts) {
            return Action::LateDuplicate(1.0, Links::All, self.options.time_scale.millis(LATE_COPY_DELAY));
        }

        // Duplicates do not keep a cluster from working, so they can be frequent.
        let rate = self.rate().max(self.rate());
        let millis = if self.options.varies_faults { self.one_of(COPY_DELAYS) } else { 0 };
        match millis {
            0 => Action::Duplicate(rate, Links::All),
            _ => Action::LateDuplicate(rate, Links::All, self.options.time_scale.millis(millis)),
        }
    }

    fn partition(&mut self) -> Option<Injection> {
        let mut order: Vec<usize> = self.nodes.clone().collect();
        self.rng.shuffle(&mut order);
        // The first node is in the minority, and the middle one is the bridge.
        self.aim(&mut order);
        if self.options.scenario.has_bridge() {
            order.swap(0, self.nodes.len() / 2);
        }

        let shapes: Vec<_> = self.shapes.iter().filter(|shape| order.len() >= shape.nodes_min()).collect();
        let shape = *self.rng.choice(shapes)?;
        let mut injection = Injection::from(Action::Partition(Links::Some(shape.cut(&order))));
        if shape == Shape::MajoritiesRing {
            // The list of its links grows with the square of the nodes.
            injection.target = format!("ring {}", node_list(&order, ","));
        }
        Some(injection)
    }

    fn crash(&mut self, loss: Loss) -> Option<Injection> {
        let mut nodes = self.free_nodes()?;
        // A crash that waits for writes takes too long for many restarts.
        let may_wait = self.options.scenario != Scenario::RestartingBridge;
        let is_between_writes =
            may_wait && (self.options.kills_between_writes || loss != Loss::Memory) && self.rng.bool();
        if !is_between_writes {
            return Some(Action::crash(Crash { nodes, loss, after_writes: None }).into());
        }

        nodes = vec![nodes[self.rng.usize(..nodes.len())]];
        Some(Action::crash(Crash { nodes, loss, after_writes: Some(self.rng.u32(..WRITES_MAX)) }).into())
    }

    fn free_nodes(&mut self) -> Option<Vec<usize>> {
        let free = std::mem::take(&mut self.free);
        Some(self.some_of(free)).filter(|nodes| !nodes.is_empty())
    }

    fn any_nodes(&mut self) -> Vec<usize> {
        self.some_of(self.nodes.clone().collect())
    }

    fn some_of(&mut self, mut nodes: Vec<usize>) -> Vec<usize> {
        self.rng.shuffle(&mut nodes);
        self.aim(&mut nodes);
        nodes.truncate(self.count());
        nodes.sort_unstable();
        nodes
    }

    /// Moves the busiest node to the front: for half of the varied faults, and in most scenarios for two thirds.
    fn aim(&mut self, nodes: &mut [usize]) {
        let is_aimed = match self.options.scenario {
            Scenario::Mixed | Scenario::FewOperations | Scenario::Contention => {
                self.options.varies_faults && self.rng.bool()
            }
            // Its faults leave a gap only if they all hit the leader.
            Scenario::Handover => true,
            _ => self.rng.u8(..3) > 0,
        };
        if is_aimed && let Some(index) = nodes.iter().position(|&node| node == self.busiest) {
            nodes.swap(0, index);
        }
    }

    /// Draws a number of nodes as Jepsen does: any number, one, less than a third, a minority, a majority or all.
    fn count(&mut self) -> usize {
        if matches!(self.options.scenario, Scenario::StaleLeader | Scenario::ClockJumps) {
            return 1;
        }

        let nodes = self.nodes.len();
        let any = self.rng.usize(1..=nodes);
        let counts = [any, 1, (nodes - 1) / 3, (nodes - 1) / 2, nodes / 2 + 1, nodes];
        let counts: Vec<usize> = counts.into_iter().filter(|count| *count > 0).collect();
        self.rng.choice(counts).unwrap_or(1).min(nodes)
    }

    /// Draws all links, or those from one node to some others.
    fn links(&mut self) -> Links {
        let is_handover = self.options.scenario == Scenario::Handover;
        let must_be_all = !self.options.varies_faults
            || matches!(self.options.scenario, Scenario::Losses | Scenario::SlowLinks);
        if must_be_all || self.nodes.len() < 2 || (!is_handover && self.rng.bool()) {
            return Links::All;
        }

        let mut order: Vec<usize> = self.nodes.clone().collect();
        self.rng.shuffle(&mut order);
        self.aim(&mut order);
        let mut receivers = order.split_off(1);
        // A handover affects all receivers, because a gap remains only if a majority lacks the message.
        if !is_handover {
            receivers.truncate(self.rng.usize(1..=receivers.len()));
        }
        receivers.sort_unstable();
        Links::Some(vec![Cut::OneWay(order, receivers)])
    }

    fn rate(&mut self) -> f64 {
        match self.options.scenario {
            // Some messages have to arrive, and others not.
            Scenario::Handover => 0.6,
            Scenario::Losses => self.one_of([0.1, 0.15, 0.2]),
            Scenario::SlowLinks => self.one_of([0.03, 0.1]),
            _ if self.options.varies_faults => self.one_of(RATES),
            _ => RATE,
        }
    }

    fn delay(&mut self) -> Duration {
        self.options.time_scale.millis(match self.options.scenario {
            Scenario::Handover => self.one_of([400, 1_000]),
            _ if self.options.varies_faults => self.one_of(DELAYS),
            _ => DELAY,
        })
    }

    fn skew(&mut self) -> Skew {
        let sign: i8 = self.one_of([-1, 1]);
        let is_jump = self.options.scenario == Scenario::ClockJumps;
        if !is_jump && self.rng.u8(..4) == 0 {
            Skew::Drift { percent: f64::from(sign) * self.one_of(DRIFTS) }
        } else {
            let offset = if is_jump { self.one_of(JUMPS) } else { self.one_of(OFFSETS) };
            let millis = offset * i64::from(self.options.time_scale.0);
            Skew::Offset { micros: i64::from(sign) * millis * 1_000 }
        }
    }

    fn one_of<T: Copy, const COUNT: usize>(&mut self, values: [T; COUNT]) -> T {
        one_of(self.rng, &values)
    }
}

pub(crate) fn one_of<T: Copy>(rng: &mut Rng, values: &[T]) -> T {
    values[rng.usize(..values.len())]
}

/// How long the faults of one kind last in a test with a varied pace, and how long the pauses between them are.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pace {
    longest: Duration,
    longest_pause: Duration,
}

impl Pace {
    /// Draws a pace. Some tests have quick restarts, some have partitions back to back, and some have one long fault.
    pub(super) fn draw(
        fault: Fault,
        scenario: Scenario,
        time_limit: Duration,
        scale: TimeScale,
        rng: &mut Rng,
    ) -> Self {
        let whole_test = (time_limit / scale.0).as_micros() / 1_000;
        let (lengths, pauses): (&[u64], &[u64]) = match (scenario, fault) {
            (Scenario::Takeovers, Fault::Partition) => (&[600, 600, 1_500, 4_000], &[0]),
            (Scenario::Takeovers, Fault::Duplicate) => (&[2_000, whole_test], &[0]),
            (Scenario::LateCopies, Fault::Partition) => (&[2_000], &[500]),
            (Scenario::LateCopies | Scenario::Losses | Scenario::SlowLinks, _)
            | (Scenario::CopiesAfterRestarts, Fault::Duplicate)
            | (Scenario::FewOperations, Fault::Partition) => (&[whole_test], &[0]),
            (Scenario::Handover, Fault::Partition) => (&[1_500], &[2_000]),
            (Scenario::Handover, Fault::Reorder) => (&[300], &[0]),
            (Scenario::Handover, _) => (&[1_000], &[0]),
            (Scenario::EvenSplit | Scenario::Bridge | Scenario::RestartingBridge, Fault::Partition) => {
                (&[4_000, whole_test], &[1_000])
            }
            (Scenario::RestartingBridge, _) => (&[2, 100], &[200, 400]),
            (Scenario::CopiesAfterRestarts, _) => (&[2, 100], &[2_000]),
            (Scenario::Restarts, _) => (&[2, 2, 100, 600], &[400, 1_000, 2_000]),
            (Scenario::ExpiredCalls, Fault::Pause) => (&[3_000], &[500]),
            (Scenario::ExpiredCalls, _) => (&[600], &[100]),
            (Scenario::StaleLeader, Fault::Pause) => (&[1_500, 3_000], &[1_000]),
            (Scenario::ClockJumps, _) => (&[1_500], &[200]),
            (_, Fault::Kill | Fault::PowerLoss | Fault::StrictPowerLoss) => {
                (&[2, 2, 300, 2_000], &[400, 1_000, 3_000])
            }
            (_, Fault::Partition) => (&[600, 1_500, 1_500, 3_000, whole_test], &[0, 0, 500, 2_000]),
            (_, Fault::Pause) => (&[100, 600, 1_500, 3_000], &[500, 2_000, 4_000]),
            (_, Fault::Stall | Fault::Duplicate) => (&[2_000, whole_test], &[0, 1_000]),
            _ => (&[200, 1_000, 3_000], &[300, 1_000, 3_000]),
        };
        Self {
            longest: scale.millis(one_of(rng, lengths)).min(time_limit),
            longest_pause: scale.millis(one_of(rng, pauses).min(whole_test / 2)),
        }
    }

    pub(super) fn length(self, action: &Action, rng: &mut Rng) -> Duration {
        /// A crash between writes needs time for these writes.
        const ARMED_MIN: Duration = Duration::from_millis(500);

        let max = if action.is_armed() { self.longest.max(ARMED_MIN) } else { self.longest }.as_micros();
        Duration::from_micros(rng.u64(max / 3..=max).max(1))
    }

    pub(super) fn pause(self, rng: &mut Rng) -> Duration {
        Duration::from_micros(rng.u64(..=self.longest_pause.as_micros()).max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_faults_of_a_handover_hit_the_busiest_node() {
        let options =
            SearchOptions { varies_faults: true, scenario: Scenario::Handover, ..Default::default() };
        let rng = &mut Rng::with_seed(1);
        for fault in [Fault::Partition, Fault::Loss, Fault::Reorder].repeat(20) {
            let draw =
                Draw { nodes: 0..3, free: Vec::new(), shapes: &[Shape::Halves], options, busiest: 1, rng };
            let Injection { action, target } = draw.fault(fault).unwrap();
            let links = action.links().unwrap();
            assert!(links.contain(1, 0) && links.contain(1, 2) && !links.contain(0, 2), "{target}");
        }
    }
}
