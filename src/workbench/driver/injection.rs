//! Passes the faults of a test to nodes that run in virtual time.

use std::collections::BTreeMap;
use std::{io, mem};

use super::program::Program;
use super::simulation::node_seed;
use crate::time::Instant;
use crate::workbench::environment::fault::{Fault, Loss};
use crate::workbench::environment::settings::Settings;
use crate::workbench::tracer::{Faults, FilterScope, Node, TracedWrites};
use crate::workbench::world::World;

/// The faults of the nodes that do not run. A running node has its own.
pub(super) struct Injector {
    by_node: BTreeMap<usize, Faults>,
}

impl Injector {
    pub(super) fn new(settings: &Settings, program: &Program) -> io::Result<Self> {
        let mut by_node = BTreeMap::new();
        for node in settings.node_numbers() {
            let [seed, boot_seed] = [settings.seed, settings.search.start_seed.unwrap_or(settings.seed)]
                .map(|seed| node_seed(!seed, node, Instant::START));
            let mut faults = Faults::new(&program.data_folder(node)?, seed, boot_seed)?;
            if settings.has_fault(|fault| fault == Fault::StrictPowerLoss) {
                faults.watch_disk(Loss::DataAndNames);
            } else if settings.has_fault(|fault| fault == Fault::PowerLoss) {
                faults.watch_disk(Loss::Data);
            }
            faults.may_stall = settings.has_fault(|fault| fault == Fault::Stall);
            faults.delays_monitor = settings.search.start_seed.is_some();
            by_node.insert(node, faults);
        }
        Ok(Self { by_node })
    }

    /// Gives a node that has started its faults.
    pub(super) fn attach(&mut self, node: &mut Node, number: usize, world: &World) {
        node.inherit(self.by_node.remove(&number).unwrap_or_default());
        update(node, number, world);
    }

    /// Kills a node, and keeps its faults.
    pub(super) fn kill(&mut self, node: Option<Node>, number: usize) {
        if let Some(mut node) = node {
            node.faults.end_processes();
            self.by_node.insert(number, mem::take(&mut node.faults));
        }
    }

    /// Undoes a part of what a killed node has not synced.
    pub(super) fn lose_power(&mut self, number: usize, loss: Loss, world: &mut World) {
        let now = world.now();
        let Some(effect) = self.by_node.get_mut(&number).and_then(|faults| faults.lose_power(loss, now))
        else {
            return;
        };
        for sentence in effect.sentences() {
            world.event_log().note(now, Some(number), &sentence);
        }
        world.note_disk_effect(number, effect);
    }
}

/// Gives a running node the faults that are active.
pub(super) fn update(node: &mut Node, number: usize, world: &World) {
    let actions = world.active_faults().map(|fault| &fault.action);
    node.faults.activate(actions.filter(|action| action.affected_nodes().contains(&number)));
    node.jump_clock();
}

/// Returns the calls that the tracer has to see in a test.
pub(super) fn scope(world: &World) -> FilterScope {
    let settings = world.settings();
    let writes = if settings.has_fault(|fault| fault == Fault::Stall) {
        TracedWrites::All
    } else if world.journal().events.is_exact {
        TracedWrites::Stderr
    } else {
        TracedWrites::None
    };

    let counts_writes = settings.planned_faults.iter().any(|planned| planned.action.is_armed())
        || (settings.search.kills_between_writes && settings.faults.contains(&Fault::Kill));
    let changes_files = settings.has_fault(Fault::needs_files);
    FilterScope { writes, has_disk_faults: counts_writes || changes_files }
}
