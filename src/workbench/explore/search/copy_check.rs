//! Finds out whether the copies of a started program behave as its new starts do.

use std::cell::OnceCell;
use std::io;
use std::time::{Duration as RealDuration, Instant};

use super::first_run::{if_failed, without_faults};
use super::runner::{Run, Runner, Start, has_long_start};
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
///
/// Returns a failed test that has changed the machine, so that no seed may repeat its failure.
pub(super) fn check(runner: &Runner<'_>, swarm: &Swarm, first_seed: u64) -> Option<Run> {
    if runner.sharing.has_reached_machine() {
        return None;
    }

    // The first run of a Python program differs if it fills `__pycache__`.
    let (start_seed, mut failed) = (start_seed_of_group(first_seed), None);
    let mut is_same = |start_seed| gives_same_test(runner, swarm, start_seed, &mut failed);
    match is_same(start_seed).and_then(|same| if same { Ok(true) } else { is_same(start_seed + 1) }) {
        Ok(false) => runner.end_copies(COPY_DIFFERS),
        Ok(true) => runner.sharing.begin(has_long_start()),
        Err(obstacle) => runner.end_copies(&obstacle.to_string()),
    }
    failed
}

/// Runs a short test with copies and with new starts. The error says why the program cannot share its starts.
fn gives_same_test(
    runner: &Runner<'_>,
    swarm: &Swarm,
    start_seed: u64,
    failed: &mut Option<Run>,
) -> io::Result<bool> {
    let mut run = |start| {
        let settings = checked_test(&swarm.fixed, start_seed);
        let mut world = World::new(swarm.workload, settings).map_err(io::Error::other)?;
        let began = OnceCell::new();
        let has_time = |_: &World| began.get_or_init(Instant::now).elapsed() < CHECK_TIME_MAX;
        let output = runner.run_processes(&mut world, start, &has_time)?.complete()?;
        if world.is_abandoned() {
            return Err(io::Error::other(format!(
                "a short test takes more than {} s",
                CHECK_TIME_MAX.as_secs()
            )));
        }
        if !world.waits().reaches_machine {
            return Ok(world);
        }
        *failed = if_failed(world, Some(output));
        Err(io::Error::other(REACHES_MACHINE))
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
