//! Draws the targets, strengths and times of random faults.

use std::ops::Range;

use fastrand::Rng;

use super::fault::{Action, Crash, Cut, Fault, Links, Loss, Skew, node_list};
use super::partition::Shape;
use super::scenario::{Aim, LinkTargets, Paces, Scenario, Targets, WHOLE_TEST};
use super::settings::{SearchOptions, TimeScale};
use crate::time::Duration;

/// The fraction of messages or calls that a fault affects, unless faults vary.
const RATE: f64 = 0.2;

/// The delay of messages in milliseconds. With 100 ms, most messages that are sent together arrive in another order.
const DELAY: u64 = 100;

/// The longest delay of the copy of a message in a varied test, in milliseconds.
const COPY_DELAYS: [u64; 4] = [0, 300, 1_000, 3_000];

/// The longest stall of a thread, in milliseconds.
const STALLS: [u64; 4] = [5, 20, 20, 100];
const SHORT_STALL: u64 = 5;

/// The drifts of a clock in percent. Leases assume that drift is small.
const DRIFTS: [f64; 2] = [0.1, 1.0];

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
        let is_stalled =
            |node: &usize| !self.options.scenario.stalls_only_paused_nodes || !self.free.contains(node);
        let nodes: Vec<_> = self.nodes.clone().filter(is_stalled).collect();
        (!nodes.is_empty()).then_some(Action::Stall(longest, nodes))
    }

    fn duplicate(&mut self) -> Action {
        if let Some(millis) = self.options.scenario.copy_delay {
            return Action::LateDuplicate(1.0, Links::All, self.options.time_scale.millis(millis));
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
        let may_wait = self.options.scenario.targets != Targets::Bridge;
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

    /// Moves the busiest node to the front, for a share of the varied faults.
    fn aim(&mut self, nodes: &mut [usize]) {
        let is_aimed = match self.options.scenario.aim {
            _ if !self.options.varies_faults => false,
            Aim::Half => self.rng.bool(),
            Aim::TwoThirds => self.rng.u8(..3) > 0,
            Aim::All => true,
        };
        if is_aimed && let Some(index) = nodes.iter().position(|&node| node == self.busiest) {
            nodes.swap(0, index);
        }
    }

    /// Draws a number of nodes as Jepsen does: any number, one, less than a third, a minority, a majority or all.
    fn count(&mut self) -> usize {
        if self.options.scenario.targets == Targets::One {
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
        let links = if self.options.varies_faults { self.options.scenario.links } else { LinkTargets::All };
        if links == LinkTargets::All || self.nodes.len() < 2 || (links == LinkTargets::Any && self.rng.bool())
        {
            return Links::All;
        }

        let mut order: Vec<usize> = self.nodes.clone().collect();
        self.rng.shuffle(&mut order);
        self.aim(&mut order);
        let mut receivers = order.split_off(1);
        if links == LinkTargets::Any {
            receivers.truncate(self.rng.usize(1..=receivers.len()));
        }
        receivers.sort_unstable();
        Links::Some(vec![Cut::OneWay(order, receivers)])
    }

    fn rate(&mut self) -> f64 {
        match self.options.scenario.rates {
            _ if !self.options.varies_faults => RATE,
            &[rate] => rate,
            rates => one_of(self.rng, rates),
        }
    }

    fn delay(&mut self) -> Duration {
        let millis =
            if self.options.varies_faults { one_of(self.rng, self.options.scenario.delays) } else { DELAY };
        self.options.time_scale.millis(millis)
    }

    fn skew(&mut self) -> Skew {
        let sign: i8 = self.one_of([-1, 1]);
        if self.options.scenario.has_clock_drift && self.rng.u8(..4) == 0 {
            Skew::Drift { percent: f64::from(sign) * self.one_of(DRIFTS) }
        } else {
            let offset = one_of(self.rng, self.options.scenario.clock_offsets);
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
        scenario: &Scenario,
        time_limit: Duration,
        scale: TimeScale,
        rng: &mut Rng,
    ) -> Self {
        let whole_test = (time_limit / scale.0).as_micros() / 1_000;
        let Paces { lengths, pauses } = scenario.paces(fault);
        let length = match one_of(rng, lengths) {
            WHOLE_TEST => whole_test,
            length => length,
        };
        Self {
            longest: scale.millis(length).min(time_limit),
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
    use crate::workbench::environment::scenario::table::HANDOVER;

    #[test]
    fn all_faults_of_a_handover_hit_the_busiest_node() {
        let options = SearchOptions { varies_faults: true, scenario: &HANDOVER, ..Default::default() };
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
