//! Finds out whether the copies of a started program behave as its new starts do.

use std::cell::OnceCell;
use std::io;
use std::time::{Duration as RealDuration, Instant};

use super::first_run::without_faults;
use super::runner::{Runner, Start, has_long_start};
use super::starts::{COPY_DIFFERS, REACHES_MACHINE, start_seed_of_group};
use crate::time::Duration;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::{Swarm, first_difference};
use crate::workbench::world::World;

/// Maximum nodes of the test that compares copies with new starts.
const CHECKED_NODES_MAX: usize = 3;

/// Maximum real time of that test after the starts. If it takes longer, copies would save little.
const CHECK_TIME_MAX: RealDuration = RealDuration::from_secs(5);

/// Turns the sharing on if copies give the same short test as new starts do.
pub(super) fn check(runner: &Runner<'_>, swarm: &Swarm, first_seed: u64) {
    if runner.sharing.has_reached_machine() {
        return;
    }

    // The first run of a Python program differs if it fills `__pycache__`.
    let start_seed = start_seed_of_group(first_seed);
    let is_same = |start_seed| gives_same_test(runner, swarm, start_seed);
    match is_same(start_seed).and_then(|same| if same { Ok(true) } else { is_same(start_seed + 1) }) {
        Ok(false) => runner.end_copies(COPY_DIFFERS),
        Ok(true) => runner.sharing.begin(has_long_start()),
        Err(obstacle) => runner.end_copies(&obstacle.to_string()),
    }
}

/// Runs a short test with copies and with new starts. The error says why the program cannot share its starts.
fn gives_same_test(runner: &Runner<'_>, swarm: &Swarm, start_seed: u64) -> io::Result<bool> {
    let run = |start| {
        let settings = checked_test(&swarm.fixed, start_seed);
        let mut world = World::new(swarm.workload, settings).map_err(io::Error::other)?;
        let began = OnceCell::new();
        let has_time = |_: &World| began.get_or_init(Instant::now).elapsed() < CHECK_TIME_MAX;
        runner.run_processes(&mut world, start, &has_time)?.complete()?;
        if world.is_abandoned() {
            return Err(io::Error::other(format!(
                "a short test takes more than {} s",
                CHECK_TIME_MAX.as_secs()
            )));
        }
        if world.waits().reaches_machine { Err(io::Error::other(REACHES_MACHINE)) } else { Ok(world) }
    };
    Ok(first_difference(&run(Start::Copied)?, &run(Start::New)?).is_none())
}

fn checked_test(fixed: &Settings, start_seed: u64) -> Settings {
    let nodes = fixed.nodes.min(CHECKED_NODES_MAX);
    let mut settings = Settings {
        nodes,
        workers: nodes,
        time_limit: Duration::from_secs(2),
        recovery: Duration::from_secs(1),
        // A program sees more processors in a test with stalls, and may start more threads.
        faults: Vec::from_iter(fixed.find_fault(|fault| fault == Fault::Stall)),
        fault_interval: Duration::from_millis(500),
        ..without_faults(Driver::Traced, fixed)
    };
    settings.node_names.truncate(nodes);
    settings.search.start_seed = Some(start_seed);
    settings
}
