//! Turns the options into the settings that are fixed, and the settings that each seed draws.

use std::io;

use super::args::ExploreArgs;
use crate::cli::job::faults::check_driver;
use crate::cli::job::nodes::check_fault_nodes;
use crate::cli::job::options::Concurrency;
use crate::cli::print::terminal::invalid;
use crate::time::Duration;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::search::{
    DataFolder, NOTHING_DRAWN, Runner, Seeds, default_faults, nodes_in_faults,
};
use crate::workbench::explore::{Drawn, Swarm};
use crate::workbench::world::plan::Plan;

/// The time limit of tests in real time, which are too slow for longer ones.
const REAL_TIME_LIMIT: Duration = Duration::from_secs(5);

/// Minimum time from the end of the last `--fault` to the default time limit.
const TIME_AFTER_FAULTS: Duration = Duration::from_secs(5);

/// Checks the options, and returns their seeds without the default faults.
pub(super) fn from_options(args: &ExploreArgs, driver: Driver, plan: Option<Plan>) -> io::Result<Seeds> {
    let load = &args.load;
    let planned_seed = plan.as_ref().map(|plan| plan.settings.seed);
    let (mut fixed, drawn, operations) = match plan {
        Some(plan) => (plan.settings, NOTHING_DRAWN, plan.operations),
        None => (fixed_settings(args, driver)?, drawn_settings(args, driver), None),
    };
    check_driver(&fixed, driver)?;
    fixed.logging = args.logging.messages();
    // The search needs no journal for simulated nodes: a test runs again for its report.
    fixed.journal_size = if driver.has_processes() { Settings::default().journal_size } else { 0 };

    let first_seed = args.first_seed.unwrap_or(fixed.seed);
    let seeds = Seeds {
        swarm: Swarm { workload: load.workload, fixed, drawn },
        operations,
        planned_seed,
        clients_per_node: load.concurrency.and_then(Concurrency::per_node),
        latency_spread: load.latency_dist,
    };
    seeds.settings(first_seed).check().map_err(|error| invalid(error.to_string()))?;
    Ok(seeds)
}

/// Adds the default faults, unless an option selects faults. Checks the data folder if the faults depend on it.
pub(super) fn complete_faults(
    args: &ExploreArgs,
    runner: &Runner<'_>,
    swarm: &mut Swarm,
) -> io::Result<DataFolder> {
    let has_defaults = args.plan.is_none() && args.load.nemesis.is_none() && args.load.fault.is_empty();
    // A correct node misses the required availability if it is stopped.
    let stops_nodes = has_defaults && args.workload.availability.is_none();
    let depends_on_files = stops_nodes || swarm.fixed.has_fault(Fault::needs_files);
    let data_folder =
        if depends_on_files { DataFolder::check(runner, swarm)? } else { DataFolder::Unchecked };

    if has_defaults {
        let mut faults = default_faults(runner.driver(), data_folder, stops_nodes);
        faults.retain(|&fault| swarm.fixed.allows(fault));
        swarm.fixed.faults = faults;
    }
    Ok(data_folder)
}

fn fixed_settings(args: &ExploreArgs, driver: Driver) -> io::Result<Settings> {
    let load = &args.load;
    let mut fixed = load.settings(driver)?;
    args.workload.apply(&mut fixed);
    // Probes alone must not make a test without operations valid.
    fixed.search.requires_progress = driver != Driver::RealTime && load.rate != Some(0.0);
    fixed.search.kills_between_writes = driver == Driver::Traced;
    fixed.search.requirements = args.requirements;

    // A fault names the same nodes as in `test`, where the first node can be n1.
    if args.has_fixed_nodes() || nodes_in_faults(&fixed) > 0 {
        args.nodes.apply(&load.fault, &mut fixed)?;
        check_fault_nodes(&fixed)?;
    }

    if let Some(concurrency) = load.concurrency {
        fixed.workers = concurrency.clients(fixed.nodes);
    }

    if load.time_limit.is_none() {
        let shortest = if driver == Driver::RealTime { REAL_TIME_LIMIT } else { fixed.time_limit };
        let ends =
            load.fault.iter().map(|fault| fault.at + fault.lasts.unwrap_or_default() + TIME_AFTER_FAULTS);
        fixed.time_limit = ends.fold(shortest, Duration::max).min(Settings::TIME_MAX);
    }
    Ok(fixed)
}

fn drawn_settings(args: &ExploreArgs, driver: Driver) -> Drawn {
    let load = &args.load;
    Drawn {
        nodes: !args.has_fixed_nodes(),
        workers: load.concurrency.is_none(),
        rate: load.rate.is_none(),
        // The usual solution of an exercise makes more calls than a long latency allows.
        latency: load.latency.is_none() && (args.task.is_none() || load.latency_dist.is_some()),
        faults: &[],
        subset_of_faults: true,
        pace: load.nemesis_interval.is_none(),
        time_limit: load.time_limit.is_none() && driver != Driver::RealTime && load.fault.is_empty(),
        pause_after_init: true,
    }
}
