//! Assigns clients to the lanes of the timeline.

use std::collections::{BTreeMap, BTreeSet};

use crate::time::Instant;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::history::{Invocation, Names};
use crate::workbench::world::World;

/// Maximum clients of a recorded history that have their own lanes.
const LANES_MAX: usize = 40;

pub(super) struct Lanes {
    /// The client of each process.
    pub clients: BTreeMap<usize, Client>,
    pub count: usize,
    /// The numbers of the nodes in ascending order. Each node has a lane after those of the clients.
    pub nodes: Vec<usize>,
    /// The end of the timeline.
    pub end: Instant,
}

pub(super) struct Client {
    pub name: String,
    pub lane: usize,
}

impl Lanes {
    /// Assigns the lanes. In a test, a client shares its lane with the clients that replace it after indeterminate results. In
    /// a recorded history, each client has its own lane. Clients after the first [`LANES_MAX`] use lanes that are free.
    pub(super) fn new(world: &World, names: &Names, last_event: Instant) -> Self {
        let last_completions = last_completions(world.history());
        let mut clients = BTreeMap::new();
        let mut busy_until: Vec<Instant> = Vec::new();

        for &Invocation { process, interval, .. } in world.history() {
            let client = clients.entry(process).or_insert_with(|| {
                let lane = if world.is_recorded() {
                    free_lane(&busy_until, interval.invoked)
                } else {
                    process % world.settings().workers
                };
                Client { name: names.client(process), lane }
            });

            if busy_until.len() <= client.lane {
                busy_until.resize(client.lane + 1, Instant::START);
            }
            busy_until[client.lane] = last_completions[&process];
        }
        Self {
            clients,
            count: busy_until.len(),
            nodes: nodes(world),
            end: last_recorded(world).max(last_event),
        }
    }
}

/// Returns the numbers of the nodes. A recorded history has the nodes that its operations name.
fn nodes(world: &World) -> Vec<usize> {
    if !world.is_recorded() {
        return world.settings().node_numbers().collect();
    }
    let named: BTreeSet<_> = world.history().iter().map(|invocation| invocation.node).collect();
    named.into_iter().filter(|&node| node != UNKNOWN_NODE).collect()
}

/// Returns the time at which each process completed its last operation.
fn last_completions(history: &[Invocation]) -> BTreeMap<usize, Instant> {
    let mut completions: BTreeMap<usize, Instant> = BTreeMap::new();
    for invocation in history {
        let last = completions.entry(invocation.process).or_default();
        *last = invocation.interval.completed.max(*last);
    }
    completions
}

/// Returns the lane for a client that starts at `start`. It is a new lane if all lanes are busy.
fn free_lane(busy_until: &[Instant], start: Instant) -> usize {
    let new_lane = busy_until.len();
    if new_lane < LANES_MAX {
        return new_lane;
    }
    busy_until.iter().position(|end| *end < start).unwrap_or(new_lane)
}

/// Returns the time of the last invocation, completion or sent message.
fn last_recorded(world: &World) -> Instant {
    let intervals = world.history().iter().map(|invocation| invocation.interval);
    let operations = intervals.flat_map(|interval| [interval.invoked, interval.completed]);
    let messages = world.journal().entries().iter().map(|entry| entry.sent);
    operations.chain(messages).filter(|at| *at < Instant::END).max().unwrap_or_default()
}
