//! The test of each seed: the settings that are fixed, and the settings that the seed draws.

use super::first_run::DataFolder;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::fault::{Fault, Group};
use crate::workbench::environment::network::{Distribution, Latency};
use crate::workbench::environment::settings::{Settings, TimeScale};
use crate::workbench::explore::rotation::Behaviour;
use crate::workbench::explore::{Drawn, Swarm};
use crate::workbench::world::origin::Origin;
use crate::workbench::world::plan::{Plan, PlannedOperation};

pub(crate) const NOTHING_DRAWN: Drawn = Drawn {
    nodes: false,
    workers: false,
    rate: false,
    latency: false,
    faults: &[],
    subset_of_faults: false,
    pace: false,
    time_limit: false,
    pause_after_init: false,
    long_logs: false,
    short_stalls: false,
    quick_set_up: false,
    joins: false,
    behaviour: Behaviour::UNKNOWN,
};

/// Makes the plan of each seed.
pub(crate) struct Seeds {
    pub(crate) swarm: Swarm,
    /// The operations of all seeds. If this is `None`, each seed draws its own.
    pub(crate) operations: Option<Vec<PlannedOperation>>,
    /// The origin of the plan that the user has given.
    pub(crate) origin: Origin,
    /// The seed of the plan that the user has given.
    pub(crate) planned_seed: Option<u64>,
    /// Replaces the number of clients, also if the number of nodes is drawn.
    pub(crate) clients_per_node: Option<usize>,
    /// Replaces the distribution of latencies, also if their mean is drawn. The local latency stays.
    pub(crate) latency_spread: Option<Distribution>,
}

impl Seeds {
    /// Returns the plan of a seed with this start seed. The seed of a given plan keeps its start, and so repeats that test.
    pub(super) fn plan(&self, seed: u64, start_seed: Option<u64>) -> Plan {
        let mut settings = self.settings(seed);
        if self.planned_seed != Some(seed) {
            settings.search.start_seed = start_seed;
        }
        Plan {
            workload: self.swarm.workload,
            settings,
            operations: self.operations.clone(),
            origin: self.origin.clone(),
            seed_counts: None,
        }
    }

    /// Replaces the plan that the user has given.
    pub(crate) fn set_plan(&mut self, plan: Plan) {
        self.planned_seed = Some(plan.settings.seed);
        self.swarm.fixed = Settings { journal_size: self.swarm.fixed.journal_size, ..plan.settings };
        self.operations = plan.operations;
    }

    /// Stretches the times of all seeds, and the time in which the nodes have to recover.
    pub(crate) fn set_time_scale(&mut self, scale: TimeScale) {
        let fixed = &mut self.swarm.fixed;
        fixed.search.time_scale = scale;
        fixed.recovery = fixed.recovery * scale.0;
    }

    pub(crate) fn settings(&self, seed: u64) -> Settings {
        let mut settings = self.swarm.settings(seed);
        let nodes = settings.nodes.max(nodes_in_faults(&self.swarm.fixed));
        if self.swarm.drawn.workers {
            settings.workers = settings.workers / settings.nodes * nodes;
        }
        settings.nodes = nodes;

        if let Some(clients) = self.clients_per_node {
            settings.workers = clients * settings.nodes;
        }
        if let Some(spread) = self.latency_spread.filter(|_| settings.latency != Latency::LOCAL) {
            settings.latency.spread = spread;
        }
        settings
    }
}

/// Returns the kinds of faults of a search for which the user has selected none.
///
/// `stops_nodes` adds the kinds during which a correct node is unavailable.
pub(crate) fn default_faults(driver: Driver, data_folder: DataFolder, stops_nodes: bool) -> Vec<Fault> {
    let mut faults: Vec<_> = Group::Network.faults().collect();
    if stops_nodes {
        faults.push(Fault::Pause);
        faults.extend(driver.can_inject(Fault::Stall).then_some(Fault::Stall));
        // A kill would make each node without a disk lose its values.
        faults.extend((data_folder == DataFolder::Used).then_some(Fault::Kill));
    }
    faults
}

/// Returns the smallest number of nodes that includes the nodes of all planned faults, at most that of the settings.
pub(crate) fn nodes_in_faults(settings: &Settings) -> usize {
    let Settings { nodes, first_node, ref planned_faults, .. } = *settings;
    let is_enough = |&count: &usize| {
        planned_faults.iter().all(|fault| fault.node_outside(&(first_node..first_node + count)).is_none())
    };
    (0..nodes).find(is_enough).unwrap_or(nodes)
}
