//! Finds out whether a program writes to its data folder.

use std::path::Path;
use std::{fs, io};

use super::args::ExploreArgs;
use crate::time::Duration;
use crate::workbench::driver::subject::{Driver, Subject};
use crate::workbench::environment::settings::Settings;
use crate::workbench::text::format::with_path;
use crate::workbench::world::World;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DataFolder {
    Used,
    Empty,
    Unchecked,
}

impl DataFolder {
    /// Runs a short test without faults. It is the same for all seeds and shards, so that they agree on the result.
    pub(super) fn check(args: &ExploreArgs, subject: &Subject<'_>, fixed: &Settings) -> io::Result<Self> {
        if !subject.driver().has_processes() {
            return Ok(Self::Unchecked);
        }
        let settings = short_test(subject.driver(), fixed);
        let mut world = World::new(args.load.workload, settings).map_err(io::Error::other)?;

        let logs = args.store.join(format!("explore-{}", std::process::id()));
        fs::create_dir_all(&logs).map_err(with_path(&logs))?;
        let data = logs.join("data");
        let ending = subject.run(&mut world, &data, &logs, |_, _| {});

        let is_used = has_files(&data);
        let _ = fs::remove_dir_all(&logs);
        match ending?.cut_short {
            Some(reason) => Err(io::Error::other(reason)),
            None => Ok(if is_used { Self::Used } else { Self::Empty }),
        }
    }
}

fn short_test(driver: Driver, fixed: &Settings) -> Settings {
    let default = Settings::default();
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
        ..default
    }
}

/// Whether there is a file in a folder or below it.
fn has_files(folder: &Path) -> bool {
    let mut entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_type().is_ok_and(|kind| !kind.is_dir() || has_files(&entry.path())))
}
