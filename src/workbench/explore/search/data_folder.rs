//! Finds out whether a program writes to its data folder.

use std::path::Path;
use std::{fs, io};

use super::runner::{Runner, Start};
use crate::time::Duration;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::Swarm;
use crate::workbench::world::World;

/// Whether the nodes left files in their data folders.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DataFolder {
    Used,
    Empty,
    Unchecked,
}

impl DataFolder {
    /// Runs a short test without faults. It is the same for all seeds and shards, so that they agree on the result.
    pub(crate) fn check(runner: &Runner<'_>, swarm: &Swarm) -> io::Result<Self> {
        if !runner.driver().has_processes() {
            return Ok(Self::Unchecked);
        }

        let settings = without_faults(runner.driver(), &swarm.fixed);
        let mut world = World::new(swarm.workload, settings).map_err(io::Error::other)?;
        let output = runner.run_processes(&mut world, Start::New, &|_| true)?.complete()?;
        Ok(if has_files(&output.data()) { Self::Used } else { Self::Empty })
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
        // Process ids and random names follow from the seed, so this test must not have the seed of a later one.
        seed: u64::MAX,
        ..default
    }
}

/// Whether there is a file in a folder or below it.
fn has_files(folder: &Path) -> bool {
    let mut entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_type().is_ok_and(|kind| !kind.is_dir() || has_files(&entry.path())))
}
