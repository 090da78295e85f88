//! The test of each seed: the settings that options fix, and the settings that the seed draws.

use std::io;

use super::args::ExploreArgs;
use super::data_folder::DataFolder;
use crate::cli::faults::check_faults;
use crate::cli::nodes::check_fault_nodes;
use crate::cli::options::Concurrency;
use crate::cli::terminal::invalid;
use crate::time::Duration;
use crate::workbench::driver::subject::{Driver, Subject};
use crate::workbench::environment::fault::{Fault, Group};
use crate::workbench::environment::network::Distribution;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::{Drawn, Swarm};
use crate::workbench::world::plan::{Plan, PlannedOperation};

/// The time limit of tests in real time, which are too slow for longer ones.
const REAL_TIME_LIMIT: Duration = Duration::from_secs(5);

/// Minimum time from the end of the last `--fault` to the default time limit.
const TIME_AFTER_FAULTS: Duration = Duration::from_secs(5);

const NOTHING_DRAWN: Drawn = Drawn {
    nodes: false,
    workers: false,
    rate: false,
    latency: false,
    faults: &[],
    subset_of_faults: false,
    pace: false,
    time_limit: false,
};

pub(super) struct Seeds {
    pub(super) first: u64,
    pub(super) driver: Driver,
    pub(super) data_folder: DataFolder,
    swarm: Swarm,
    /// The operations of `--plan`.
    operations: Option<Vec<PlannedOperation>>,
    concurrency: Option<Concurrency>,
    latency_dist: Option<Distribution>,
}

impl Seeds {
    /// Checks the options.
    pub(super) fn new(args: &ExploreArgs, driver: Driver, plan: Option<Plan>) -> io::Result<Self> {
        let load = &args.load;
        let (mut fixed, drawn, operations) = match plan {
            Some(plan) => (plan.settings, NOTHING_DRAWN, plan.operations),
            None => (fixed_settings(args, driver)?, drawn_settings(args, driver), None),
        };
        check_faults(&fixed, driver)?;
        fixed.logging = args.logging.messages();
        // The search needs no journal for this program's own nodes: a test runs again for its report.
        fixed.journal_size = if args.bin.is_none() { 0 } else { Settings::default().journal_size };

        let seeds = Self {
            first: args.first_seed.unwrap_or(fixed.seed),
            driver,
            data_folder: DataFolder::Unchecked,
            swarm: Swarm { workload: load.workload, fixed, drawn },
            operations,
            concurrency: load.concurrency,
            latency_dist: load.latency_dist,
        };
        seeds.settings(seeds.first).check().map_err(|error| invalid(error.to_string()))?;
        Ok(seeds)
    }

    /// Adds the default faults, unless an option selects faults. Checks the data folder if the faults depend on it.
    pub(super) fn complete_faults(&mut self, args: &ExploreArgs, subject: &Subject<'_>) -> io::Result<()> {
        let fixed = &mut self.swarm.fixed;
        let has_defaults = args.plan.is_none() && args.load.nemesis.is_none() && args.load.fault.is_empty();
        // A correct node misses the required availability if it is stopped.
        let stops_nodes = has_defaults && args.workload.availability.is_none();
        if stops_nodes || fixed.has_fault(Fault::needs_files) {
            self.data_folder = DataFolder::check(args, subject, fixed)?;
        }

        if has_defaults {
            fixed.faults.extend(Group::Network.faults());
        }
        if stops_nodes {
            fixed.faults.push(Fault::Pause);
            fixed.faults.extend(self.driver.can_inject(Fault::Stall).then_some(Fault::Stall));
            fixed.faults.extend((self.data_folder == DataFolder::Used).then_some(Fault::Kill));
        }
        Ok(())
    }

    /// The settings before a seed draws some of them.
    pub(super) const fn fixed(&self) -> &Settings {
        &self.swarm.fixed
    }

    pub(super) fn plan(&self, seed: u64) -> Plan {
        Plan {
            workload: self.swarm.workload,
            settings: self.settings(seed),
            operations: self.operations.clone(),
        }
    }

    /// Returns a swarm that has only the settings of this seed.
    pub(super) fn swarm(&self, seed: u64) -> Swarm {
        Swarm { workload: self.swarm.workload, fixed: self.settings(seed), drawn: NOTHING_DRAWN }
    }

    fn settings(&self, seed: u64) -> Settings {
        // The clients depend on the nodes, so the nodes come first.
        let mut swarm = self.swarm.clone();
        swarm.fixed.nodes = swarm.settings(seed).nodes.max(nodes_in_faults(&swarm.fixed));
        swarm.drawn.nodes = false;

        let mut settings = swarm.settings(seed);
        if let Some(concurrency) = self.concurrency {
            settings.workers = concurrency.clients(settings.nodes);
        }
        if let Some(distribution) = self.latency_dist {
            settings.latency.spread = distribution;
        }
        settings
    }
}

fn fixed_settings(args: &ExploreArgs, driver: Driver) -> io::Result<Settings> {
    let load = &args.load;
    let mut fixed = load.settings(driver)?;
    args.workload.apply(&mut fixed);
    // Probes alone must not make a test without operations valid.
    fixed.search.requires_progress = driver != Driver::RealTime && load.rate != Some(0.0);
    fixed.search.kills_between_writes = driver == Driver::Traced;

    // A fault names the same nodes as in `test`, where the first node can be n1.
    if args.has_fixed_nodes() || nodes_in_faults(&fixed) > 0 {
        args.nodes.apply(&load.fault, &mut fixed)?;
        check_fault_nodes(&fixed)?;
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
        latency: load.latency.is_none(),
        faults: &[],
        subset_of_faults: true,
        pace: load.nemesis_interval.is_none(),
        time_limit: load.time_limit.is_none() && driver != Driver::RealTime && load.fault.is_empty(),
    }
}

/// Returns the smallest number of nodes that includes the nodes of all planned faults, at most that of the settings.
fn nodes_in_faults(settings: &Settings) -> usize {
    let Settings { nodes, first_node, ref planned_faults, .. } = *settings;
    let is_enough = |&count: &usize| {
        planned_faults.iter().all(|fault| fault.node_outside(&(first_node..first_node + count)).is_none())
    };
    (0..nodes).find(is_enough).unwrap_or(nodes)
}
