//! Finds out what the nodes do: whether they write files, send messages to peers, or call services.

use std::path::Path;
use std::{fs, io};

use super::runner::{Run, Runner, Start};
use crate::time::Duration;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::Swarm;
use crate::workbench::explore::rotation::{Behaviour, Peers};
use crate::workbench::interrupt;
use crate::workbench::verdict::Results;
use crate::workbench::workload::properties;
use crate::workbench::world::World;

/// The seed of the tests before a search. Process ids and random names follow from it, so no later test may have it.
pub(crate) const PREPARATION_SEED: u64 = u64::MAX;

/// Whether the nodes left files in their data folders.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DataFolder {
    Used,
    Empty,
    Unchecked,
}

/// Runs a short test without faults, and fits the scenarios of the swarm to it.
///
/// The test is the same for all seeds and shards, so they agree if the runs of the nodes repeat.
pub(crate) fn observe(runner: &Runner<'_>, swarm: &mut Swarm) -> io::Result<DataFolder> {
    let mut settings = without_faults(runner.driver(), &swarm.fixed);
    // The test waits for a slow election.
    settings.search.requires_write = swarm.fixed.search.requires_write;
    let mut world = World::new(swarm.workload, settings).map_err(io::Error::other)?;

    let data_folder = if runner.driver().has_processes() {
        let output = runner.run_processes(&mut world, Start::New, &|_| true)?;
        if interrupt::signal().is_some() {
            // A node that always hangs does so in this first test.
            let results = Results::of(&world);
            runner.report_if_interrupted(&Run::new(world, results, Some(output)));
            return Ok(DataFolder::Unchecked);
        }
        let output = output.complete()?;
        if has_files(&output.data()) { DataFolder::Used } else { DataFolder::Empty }
    } else {
        runner.drive(&mut world, Start::New);
        DataFolder::Unchecked
    };

    swarm.drawn.behaviour = Behaviour {
        writes_files: data_folder != DataFolder::Empty,
        calls_services: world.has_calls_to_services(),
        peers: peers(&world),
    };
    Ok(data_folder)
}

fn peers(world: &World) -> Peers {
    // Each of two nodes takes part in all messages.
    if world.settings().nodes > 2 && world.has_central_node() {
        Peers::WithLeader
    } else if world.has_messages_between_nodes() || world.waits().has_connected_nodes {
        if properties(world.workload()).has_unknown_roles { Peers::Unclear } else { Peers::Equal }
    } else {
        Peers::Unused
    }
}

pub(super) fn without_faults(driver: Driver, fixed: &Settings) -> Settings {
    let mut default = Settings::default();
    default.search.separation = fixed.search.separation;
    default.search.omits_cas = fixed.search.omits_cas;
    default.search.init_timeout = fixed.search.init_timeout;

    let (time_limit, recovery) = match driver {
        Driver::RealTime => (Duration::from_secs(2), Duration::ZERO),
        _ => (Duration::from_secs(5), default.recovery),
    };
    Settings {
        nodes: fixed.nodes,
        first_node: fixed.first_node,
        node_names: fixed.node_names.clone(),
        workers: fixed.nodes,
        rate: Some(20.0),
        time_limit,
        recovery,
        seed: PREPARATION_SEED,
        ..default
    }
}

/// Whether there is a file in a folder or below it.
fn has_files(folder: &Path) -> bool {
    let mut entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_type().is_ok_and(|kind| !kind.is_dir() || has_files(&entry.path())))
}
