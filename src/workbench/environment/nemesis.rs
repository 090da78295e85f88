//! Begins and ends faults.
//!
//! Planned faults have fixed times and targets. Random faults have random times and targets. Each kind of random fault
//! has its own random number generator, so that the kinds are independent.

use std::ops::Range;

use fastrand::Rng;

pub use super::fault::Fault;
use super::fault::{Action, Cut, Links, PlannedFault, Time, joined};
use super::network::{Network, mix};
use super::settings::Settings;
use crate::time::{Duration, Instant};

/// The fraction of messages that a random [`Fault::Loss`] or [`Fault::Duplicate`] affects.
const RATE: f64 = 0.2;

/// A fault that began.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Window {
    /// The kind of the fault.
    pub fault: Fault,
    /// What the fault did, and to which links or nodes.
    pub action: Action,
    /// The target of the fault, for reports.
    pub target: String,
    /// The nodes that the fault paused or killed.
    pub nodes: Vec<usize>,
    /// When the fault began.
    pub from: Instant,
    /// When the fault ended; `None` while it is active.
    pub to: Option<Instant>,
}

/// A command for the process of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProcessCommand {
    /// Kill the node.
    Kill(usize),
    /// Start the node again.
    Start(usize),
    /// Pause the node.
    Pause(usize),
    /// Resume the node.
    Resume(usize),
}

/// Begins and ends faults.
#[derive(Debug)]
pub struct Nemesis {
    nodes: Range<usize>,
    shapes: &'static [Shape],
    interval: Duration,
    /// Maximum time before the first random fault of each kind, and maximum duration of that fault.
    first_max: Duration,
    sources: Vec<Source>,
    /// Faults so far, the earliest first.
    pub windows: Vec<Window>,
    /// Descriptions of the planned faults that were skipped, each with the reason.
    pub skipped: Vec<String>,
}

/// A source of faults: a kind of random faults, or one planned fault. At most one of its faults is active.
#[derive(Debug)]
struct Source {
    /// The kind of the source's random faults.
    fault: Fault,
    /// The source's only fault, if this fault was planned.
    planned: Option<PlannedFault>,
    /// The index of the source's active fault in `windows`.
    open: Option<usize>,
    /// How often [`next_delay`](Nemesis::next_delay) was called.
    turns: u32,
    rng: Rng,
}

impl Nemesis {
    /// Creates the faults of a test. No fault is active yet.
    ///
    /// A random fault of each kind begins or ends about every `fault_interval`. The first fault of each kind ends
    /// within two thirds of the time limit. Planned faults after the time limit are skipped.
    pub fn new(settings: &Settings) -> Self {
        let Settings { seed, time_limit, fault_interval: interval, .. } = *settings;
        let mut drawn = settings.faults.clone();
        drawn.sort_unstable();
        drawn.dedup();
        let source = |fault, planned, number| Source {
            fault,
            planned,
            open: None,
            turns: 0,
            rng: Rng::with_seed(mix(seed ^ mix(number))),
        };
        let drawn = drawn.into_iter().map(|fault| source(fault, None, fault as u64));
        let (planned, late): (Vec<_>, Vec<_>) =
            settings.planned_faults.iter().partition(|fault| fault.at < time_limit);
        let too_late =
            |fault| format!("{fault} was left out: it begins after the time limit of {}", Time(time_limit));
        let planned = planned.into_iter().cloned();
        let planned = planned.map(|planned| source(planned.action.fault(), Some(planned), u64::MAX));
        Self {
            nodes: settings.node_numbers(),
            shapes: if settings.has_all_partitions { &Shape::ALL } else { &Shape::ALL[..Shape::MAELSTROM] },
            interval,
            first_max: (interval + interval).min(Duration::from_micros(time_limit.as_micros() / 3)),
            sources: drawn.chain(planned).collect(),
            windows: Vec::new(),
            skipped: late.into_iter().map(too_late).collect(),
        }
    }

    /// The numbers of the sources.
    pub fn sources(&self) -> Range<usize> {
        0..self.sources.len()
    }

    /// Time until the next [`toggle`](Self::toggle) of a source; `None` if the source has no further fault. For random
    /// faults after the first one, the time is uniform from 0 to twice the interval, as in Maelstrom.
    pub fn next_delay(&mut self, place: usize) -> Option<Duration> {
        let (first_max, max) = (self.first_max.as_micros(), (self.interval + self.interval).as_micros());
        let Source { planned, turns, rng, .. } = &mut self.sources[place];
        *turns += 1;
        if let Some(fault) = planned {
            return [Some(fault.at), fault.lasts].get(*turns as usize - 1).copied().flatten();
        }
        Some(Duration::from_micros(match turns {
            1 => rng.u64(0..=first_max),
            // A very short fault would have no effect.
            2 => rng.u64(first_max / 4..=first_max).max(1),
            _ => rng.u64(1..=max.max(1)),
        }))
    }

    /// Begins or ends the fault of a source. Only nodes that are `free` are killed or paused. The other nodes are dead,
    /// paused or have not responded to `init`.
    pub fn toggle(
        &mut self,
        place: usize,
        now: Instant,
        network: &mut Network,
        free: impl Fn(usize) -> bool,
    ) -> Vec<ProcessCommand> {
        if self.sources[place].open.is_some() {
            return self.end(place, now, network);
        }
        let is_struck = |node: usize| {
            self.windows.iter().any(|window| window.to.is_none() && window.nodes.contains(&node))
        };
        let free: Vec<usize> = self.nodes.clone().filter(|&node| free(node) && !is_struck(node)).collect();
        let Source { fault, planned, rng, turns, .. } = &mut self.sources[place];
        let begun = if let Some(fault) = planned {
            let busy = fault.action.nodes().iter().copied().filter(|node| !free.contains(node));
            let busy: Vec<usize> = busy.collect();
            if !busy.is_empty() {
                let reason = format!("{fault} was skipped for {}: already killed or paused", names(&busy));
                self.skipped.push(reason);
            }
            // Skip the end of a fault that does not begin.
            let begun = without_busy(&fault.action, &free);
            *turns = if begun.is_some() { *turns } else { 2 };
            begun
        } else {
            draw(*fault, self.nodes.clone(), self.shapes, free, rng)
        };
        let Some((action, target)) = begun else { return Vec::new() };
        network.begin(&action);
        let nodes = action.nodes().to_vec();
        let commands = commands(action.fault(), &nodes, true);
        self.sources[place].open = Some(self.windows.len());
        self.windows.push(Window { fault: action.fault(), action, target, nodes, from: now, to: None });
        commands
    }

    /// Ends all faults, the earliest first.
    pub fn heal(&mut self, now: Instant, network: &mut Network) -> Vec<ProcessCommand> {
        let mut open: Vec<_> = self.sources().filter(|&place| self.sources[place].open.is_some()).collect();
        open.sort_by_key(|&place| self.sources[place].open);
        open.into_iter().flat_map(|place| self.end(place, now, network)).collect()
    }

    fn end(&mut self, place: usize, now: Instant, network: &mut Network) -> Vec<ProcessCommand> {
        let Some(window) = self.sources[place].open.take() else { return Vec::new() };
        let window = &mut self.windows[window];
        window.to = Some(now);
        network.end(&window.action);
        commands(window.fault, &window.nodes, false)
    }
}

fn commands(fault: Fault, nodes: &[usize], begins: bool) -> Vec<ProcessCommand> {
    let command: fn(usize) -> ProcessCommand = match (fault, begins) {
        (Fault::Kill, true) => ProcessCommand::Kill,
        (Fault::Kill, false) => ProcessCommand::Start,
        (Fault::Pause, true) => ProcessCommand::Pause,
        (Fault::Pause, false) => ProcessCommand::Resume,
        // The network applies the other faults.
        _ => return Vec::new(),
    };
    nodes.iter().copied().map(command).collect()
}

/// A random fault with its target, for reports; `None` if no node is free.
fn draw(
    fault: Fault,
    nodes: Range<usize>,
    shapes: &[Shape],
    mut free: Vec<usize>,
    rng: &mut Rng,
) -> Option<(Action, String)> {
    // With 100 ms, most messages that are sent together arrive in another order.
    const DELAY: Duration = Duration::from_millis(100);
    let of_messages = |action| {
        let is_for_all = matches!(fault, Fault::Slow | Fault::Reorder);
        let target =
            if is_for_all { "all messages".to_owned() } else { format!("{} % of messages", RATE * 100.0) };
        Some((action, target))
    };
    match fault {
        Fault::Partition => {
            let mut order: Vec<usize> = nodes.collect();
            rng.shuffle(&mut order);
            let shapes: Vec<_> = shapes.iter().filter(|shape| order.len() >= shape.nodes_min()).collect();
            let (cuts, target) = rng.choice(shapes)?.cut(&order);
            Some((Action::Partition(Links::Some(cuts)), target))
        }
        Fault::Loss => of_messages(Action::Loss(RATE, Links::All)),
        Fault::Duplicate => of_messages(Action::Duplicate(RATE, Links::All)),
        Fault::Slow => of_messages(Action::Slow(DELAY, Links::All)),
        Fault::Reorder => of_messages(Action::Reorder(DELAY, Links::All)),
        Fault::Kill | Fault::Pause => {
            rng.shuffle(&mut free);
            free.truncate(draw_count(nodes.len(), rng));
            free.sort_unstable();
            let target = names(&free);
            let action = if fault == Fault::Kill { Action::Kill(free) } else { Action::Pause(free) };
            (!action.nodes().is_empty()).then_some((action, target))
        }
    }
}

/// Draws a number of nodes as Jepsen does: any number, one, less than a third, a minority, a majority or all.
fn draw_count(nodes: usize, rng: &mut Rng) -> usize {
    let any = rng.usize(1..=nodes);
    let counts = [any, 1, (nodes - 1) / 3, (nodes - 1) / 2, nodes / 2 + 1, nodes];
    let counts: Vec<usize> = counts.into_iter().filter(|count| *count > 0).collect();
    rng.choice(counts).unwrap_or(1).min(nodes)
}

/// A planned fault without the nodes that are not free; `None` if no node is left.
fn without_busy(action: &Action, free: &[usize]) -> Option<(Action, String)> {
    let struck =
        |nodes: &[usize]| nodes.iter().copied().filter(|node| free.contains(node)).collect::<Vec<_>>();
    let action = match action {
        Action::Kill(nodes) => Action::Kill(struck(nodes)),
        Action::Pause(nodes) => Action::Pause(struck(nodes)),
        action => action.clone(),
    };
    let is_empty = action.links().is_none() && action.nodes().is_empty();
    let text = action.to_string();
    let target = text.split_once(' ').map_or("all messages", |(_, target)| target).to_owned();
    (!is_empty).then_some((action, target))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shape {
    /// One node is separated from the rest.
    Single,
    /// Less than a third of the nodes are separated from the rest.
    MinorityThird,
    /// A minority and a majority are separated.
    Halves,
    /// Each node receives from a different majority.
    MajoritiesRing,
    /// Messages from the minority to the majority are dropped.
    OneWay,
    /// Two halves are separated, but one node has links to both halves.
    Bridge,
}

impl Shape {
    /// Number of shapes that Maelstrom has. They are the first shapes of `ALL`.
    const MAELSTROM: usize = 4;

    const ALL: [Self; 6] =
        [Self::Single, Self::MinorityThird, Self::Halves, Self::MajoritiesRing, Self::OneWay, Self::Bridge];

    const fn nodes_min(self) -> usize {
        match self {
            Self::Single | Self::Halves | Self::OneWay => 2,
            Self::MajoritiesRing | Self::Bridge => 3,
            Self::MinorityThird => 4,
        }
    }

    /// The cuts, and their description for reports. `order` has all nodes in random order.
    fn cut(self, order: &[usize]) -> (Vec<Cut>, String) {
        let nodes = order.len();
        let between = |groups: [&[usize]; 2]| vec![Cut::Between(groups.map(sorted).to_vec())];
        let split = |place| {
            let (few, many) = order.split_at(place);
            (between([few, many]), format!("{} | {}", names(few), names(many)))
        };
        let (minority, majority) = order.split_at(nodes / 2);
        match self {
            Self::Single => (split(1).0, format!("{} | the rest", names(&order[..1]))),
            Self::MinorityThird => split((nodes - 1) / 3),
            Self::Halves => split(nodes / 2),
            Self::OneWay => {
                let cut = Cut::OneWay(sorted(minority), sorted(majority));
                (vec![cut], format!("{} receive nothing from {}", names(majority), names(minority)))
            }
            Self::Bridge => {
                let (bridge, majority) = majority.split_at(1);
                let target =
                    format!("{} | {} with the bridge {}", names(minority), names(majority), names(bridge));
                (between([minority, majority]), target)
            }
            Self::MajoritiesRing => {
                // Each node receives from itself, and from the half of the other nodes that is nearest on the ring.
                let (before, after) = (nodes / 2 / 2, nodes / 2 - nodes / 2 / 2);
                let blocked = |place: usize| {
                    let ahead = after + 1..nodes - before;
                    sorted(&ahead.map(|ahead| order[(place + ahead) % nodes]).collect::<Vec<_>>())
                };
                let cuts = (0..nodes).map(|place| Cut::OneWay(blocked(place), vec![order[place]])).collect();
                (cuts, format!("a ring of {}", names(order)))
            }
        }
    }
}

fn sorted(nodes: &[usize]) -> Vec<usize> {
    let mut nodes = nodes.to_vec();
    nodes.sort_unstable();
    nodes
}

fn names(nodes: &[usize]) -> String {
    joined(nodes, " ")
}

/// `tests/clusters/injected_faults.rs` has tests of whole clusters with faults.
#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::workbench::environment::network::Latency;

    const SECOND: u64 = 1_000_000;

    fn network(nodes: usize) -> Network {
        Network::new(0, Latency::constant(Duration::ZERO), nodes)
    }

    /// The faults of a test of ten seconds with one kind of fault.
    fn windows(settings: &Settings) -> Vec<Window> {
        let (mut nemesis, mut network) = (Nemesis::new(settings), network(settings.nodes));
        let mut now = Instant::START;
        while let Some(delay) = nemesis.next_delay(0)
            && (now + delay).as_micros() < 10 * SECOND
        {
            now += delay;
            nemesis.toggle(0, now, &mut network, |_| true);
        }
        nemesis.windows
    }

    #[test]
    fn default_test_has_a_complete_fault() {
        for fault in Fault::ALL {
            for seed in 0..200 {
                let windows = windows(&Settings { seed, faults: vec![fault], ..Settings::default() });
                let first = windows.first().unwrap_or_else(|| panic!("no {fault:?} with seed {seed}"));
                let (from, to) = (first.from.as_micros(), first.to.unwrap().as_micros());
                assert!(to - from > SECOND / 2 && to <= 7 * SECOND, "{first:?}");
            }
        }
    }

    #[test]
    fn kinds_of_faults_are_independent() {
        let times = |faults: &[Fault], place| {
            let mut nemesis =
                Nemesis::new(&Settings { seed: 7, faults: faults.to_vec(), ..Settings::default() });
            (0..10).map(|_| nemesis.next_delay(place).unwrap()).collect::<Vec<_>>()
        };
        assert_eq!(times(&[Fault::Pause], 0), times(&[Fault::Pause, Fault::Partition, Fault::Pause], 1));
        assert_ne!(times(&[Fault::Pause], 0), times(&[Fault::Partition], 0));
    }

    /// The nodes from which each node receives, itself included.
    fn heard(shape: Shape, order: &[usize]) -> Vec<Vec<usize>> {
        let mut network = network(order.len());
        network.begin(&Action::Partition(Links::Some(shape.cut(order).0)));
        let heard = |receiver| (0..order.len()).filter(|&of| !network.is_blocked(of, receiver)).collect();
        (0..order.len()).map(heard).collect()
    }

    #[test]
    fn shapes_cut_the_right_links() {
        let (rest, all) = (vec![0, 1, 2, 4], vec![0, 1, 2, 3, 4]);
        let (minority, majority, left) = (vec![0, 3], vec![1, 2, 4], vec![0, 3, 4]);
        for (shape, expected) in [
            (Shape::Single, [&rest, &rest, &rest, &vec![3], &rest]),
            (Shape::MinorityThird, [&rest, &rest, &rest, &vec![3], &rest]),
            (Shape::Halves, [&minority, &majority, &majority, &minority, &majority]),
            (Shape::OneWay, [&all, &majority, &majority, &all, &majority]),
            (Shape::Bridge, [&left, &majority, &majority, &left, &all]),
            // Each node receives from its two neighbours on the ring.
            (Shape::MajoritiesRing, [&left, &majority, &vec![1, 2, 3], &vec![0, 2, 3], &vec![0, 1, 4]]),
        ] {
            assert_eq!(heard(shape, &[3, 0, 4, 1, 2]).iter().collect::<Vec<_>>(), expected, "{shape:?}");
        }
        for nodes in 3..12 {
            let heard = heard(Shape::MajoritiesRing, &(0..nodes).collect::<Vec<_>>());
            assert!((0..nodes).all(|of| heard[of].len() == nodes / 2 + 1 && heard[of].contains(&of)));
            assert_eq!(heard.iter().collect::<BTreeSet<_>>().len(), nodes, "each has its own majority");
        }
    }

    #[test]
    fn partitions_have_the_shapes_of_maelstrom_unless_all_are_wanted() {
        let cut_links = |nodes, has_all_partitions| {
            let faults = vec![Fault::Partition];
            let settings = Settings { nodes, faults, has_all_partitions, ..Settings::default() };
            let mut counts = BTreeSet::new();
            for window in (0..500).flat_map(|seed| windows(&Settings { seed, ..settings.clone() })) {
                let mut count = 0;
                window.action.links().unwrap().for_each(nodes, |_, _| count += 1);
                counts.insert(count);
            }
            counts.into_iter().collect::<Vec<_>>()
        };
        // Cut links: 2·6 for a single node, 2·2·5 for a third, 2·3·4 for halves, 7·3 for a ring.
        assert_eq!(cut_links(7, false), [12, 20, 21, 24]);
        // With all shapes, also 3·4 for one direction, and 2·3·3 for halves with a bridge.
        assert_eq!(cut_links(7, true), [12, 18, 20, 21, 24]);
        assert_eq!(cut_links(1, false), [0; 0], "one node has no link");
    }

    #[test]
    fn planned_faults_skip_nodes_that_are_killed_or_paused() {
        use ProcessCommand::{Kill, Pause, Resume, Start};
        let faults =
            ["kill n0,n2 at 1s for 2s", "pause n2,n1,n0 at 1s", "kill n2 at 1s for 2s", "loss 1 at 10s"];
        let planned_faults = faults.iter().map(|text| text.parse().unwrap()).collect();
        let mut nemesis = Nemesis::new(&Settings { nodes: 3, planned_faults, ..Settings::default() });
        let (mut network, at) = (network(3), Instant::from_micros);
        assert_eq!(nemesis.sources(), 0..3);
        assert!(nemesis.next_delay(2).is_some());
        assert_eq!(nemesis.toggle(0, at(5), &mut network, |_| true), [Kill(0), Kill(2)]);
        assert_eq!(nemesis.toggle(1, at(6), &mut network, |_| true), [Pause(1)]);
        assert!(nemesis.toggle(2, at(7), &mut network, |_| true).is_empty());
        assert_eq!(nemesis.next_delay(2), None, "it does not begin when it should end");
        assert_eq!(nemesis.toggle(0, at(8), &mut network, |_| true), [Start(0), Start(2)]);
        assert_eq!(nemesis.heal(at(9), &mut network), [Resume(1)]);
        let window =
            |of: &Window| format!("{} {} {}", of.action, of.from.as_micros(), of.to.unwrap().as_micros());
        let windows: Vec<_> = nemesis.windows.iter().map(window).collect();
        assert_eq!(windows, ["kill n0,n2 5 8", "pause n1 6 9"]);
        assert_eq!(
            nemesis.skipped,
            [
                "loss 1 at 10s was left out: it begins after the time limit of 10s",
                "pause n2,n1,n0 at 1s was skipped for n2 n0: already killed or paused",
                "kill n2 at 1s for 2s was skipped for n2: already killed or paused",
            ]
        );
    }
}
