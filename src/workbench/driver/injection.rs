//! Passes the faults of a test to nodes that run in virtual time.

use std::collections::BTreeMap;
use std::{io, mem};

use super::program::Program;
use super::simulation::node_seed;
use crate::time::Instant;
use crate::workbench::environment::fault::{Fault, Loss};
use crate::workbench::environment::settings::Settings;
use crate::workbench::tracer::{Faults, Node, Scope};
use crate::workbench::world::World;

/// The faults of the nodes that do not run. A running node has its own.
pub(super) struct Injector {
    by_node: BTreeMap<usize, Faults>,
}

impl Injector {
    pub(super) fn new(settings: &Settings, program: &Program) -> io::Result<Self> {
        let mut by_node = BTreeMap::new();
        for node in settings.node_numbers() {
            let mut faults =
                Faults::new(&program.data_folder(node)?, node_seed(!settings.seed, node, Instant::START))?;
            if settings.has_fault(|fault| matches!(fault, Fault::PowerLoss | Fault::StrictPowerLoss)) {
                faults.watch_disk()?;
            }
            faults.may_stall = settings.has_fault(|fault| fault == Fault::Stall);
            by_node.insert(node, faults);
        }
        Ok(Self { by_node })
    }

    /// Gives a node that has started its faults.
    pub(super) fn attach(&mut self, node: &mut Node, number: usize, world: &World) {
        node.faults = self.by_node.remove(&number).unwrap_or_default();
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
        if let Some(Faults { disk: Some(disk), rng, .. }) = self.by_node.get_mut(&number) {
            let losses = disk.lose_power(loss, rng);
            let now = world.now();
            for loss in &losses {
                world.event_log().note(now, Some(number), loss);
            }
            world.note_losses(number, losses);
        }
    }
}

/// Gives a running node the faults that are active.
pub(super) fn update(node: &mut Node, number: usize, world: &World) {
    let active = world.faults().iter().filter(|window| window.to.is_none()).map(|window| &window.action);
    node.faults.activate(active.filter(|action| action.affected_nodes().contains(&number)));
    node.jump_clock();
}

/// Returns the calls that the tracer has to see in a test.
pub(super) fn scope(settings: &Settings) -> Scope {
    if settings.has_fault(|fault| fault == Fault::Stall) { Scope::AllWrites } else { Scope::Time }
}
