//! Finds out what the nodes do: whether they write files, send messages to peers, or call services.

use std::io;

use super::runner::{ProcessOutput, Run, Runner, Start};
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::network::Latency;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::Swarm;
use crate::workbench::explore::rotation::{Behaviour, Peers};
use crate::workbench::interrupt;
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::verdict::{Reason, Results};
use crate::workbench::workload::properties;
use crate::workbench::world::World;

/// The seed of the tests before a search. Process ids and random names follow from it, so no later test may have it.
pub(crate) const PREPARATION_SEED: u64 = u64::MAX;

/// Whether the nodes left files in their data folders.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum DataFolder {
    Used,
    Empty,
    #[default]
    Unchecked,
}

/// What the test before the first seed has shown.
#[derive(Default)]
pub(crate) struct FirstRun {
    pub(crate) data_folder: DataFolder,
    /// The test, if it shows a fault.
    pub(crate) failed: Option<Run>,
}

/// Runs a short test without faults, and fits the scenarios of the swarm to it.
///
/// The test is the same for all seeds and shards, so they agree if the runs of the nodes repeat.
pub(crate) fn observe(runner: &Runner<'_>, swarm: &mut Swarm) -> io::Result<FirstRun> {
    let mut settings = without_faults(runner.driver(), &swarm.fixed);
    // The test waits for a slow election.
    settings.search.requires_write = swarm.fixed.search.requires_write;
    let mut world = World::new(swarm.workload, settings).map_err(io::Error::other)?;

    let (data_folder, output) = if runner.driver().has_processes() {
        let output = runner.run_processes(&mut world, Start::New, &|_| true)?;
        if interrupt::signal().is_some() {
            // A node that always hangs does so in this first test.
            let results = Results::of(&world);
            runner.report_if_interrupted(&Run::new(world, results, Some(output)));
            return Ok(FirstRun::default());
        }
        let output = output.complete()?;
        (if output.has_files() { DataFolder::Used } else { DataFolder::Empty }, Some(output))
    } else {
        runner.drive(&mut world, Start::New);
        (DataFolder::Unchecked, None)
    };

    swarm.drawn.behaviour = Behaviour {
        writes_files: data_folder != DataFolder::Empty,
        calls_services: world.has_calls_to_services(),
        peers: peers(&world),
    };
    Ok(FirstRun { data_folder, failed: if_failed(world, output) })
}

/// Returns a test before the first seed if it shows a fault. It can be too short for successes, or for values to spread.
pub(super) fn if_failed(world: World, output: Option<ProcessOutput>) -> Option<Run> {
    let mut results = Results::of(&world);
    // No seed repeats the first start of a node.
    results.gaps.extend(results.handling.gaps());
    let is_fault = |reason: &Reason| match reason {
        Reason::Anomaly => !results.lacks_values(&world),
        // Error 11 can be that of a node that is not ready.
        Reason::NoSuccess(kind) => {
            let mut failed = world.requests_by_type().failed.iter().filter(|request| request.kind == kind);
            !world.workload().may_need_a_leader() && failed.all(|request| !request.end.is_handled())
        }
        reason => matches!(reason, Reason::Ended(Verdict::Invalid) | Reason::ProtocolError),
    };
    let is_certain = |gap: &Gap| match gap.kind() {
        GapKind::Stopped | GapKind::Unhandled => !world.workload().may_need_a_leader(),
        kind => matches!(kind, GapKind::FailedRequest | GapKind::WrongRefusal | GapKind::FailedRun),
    };
    let has_failed = results.reasons.iter().any(is_fault) || results.gaps.iter().any(is_certain);
    has_failed.then(|| Run::new(world, results, output))
}

/// Returns the gap of a search in which only a test before the first seed has failed.
pub(super) fn gap(Run { results, .. }: &Run, report: Option<&str>) -> Gap {
    let reason = results
        .gaps
        .iter()
        .find(|gap| gap.blocks_pass())
        .map(Gap::to_string)
        .or_else(|| results.explain().into_iter().next());
    let report = report.map(|page| format!("; report: {page}")).unwrap_or_default();
    let text = format!(
        "in the test before the first seed, {}{report}; look for a file that only the first start of a node lacks, or \
         search longer",
        reason.unwrap_or_default()
    );
    Gap::new(GapKind::FailedRun, text)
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
        latency: Latency::NONE,
        topology: fixed.topology,
        key_count: fixed.key_count,
        max_txn_length: fixed.max_txn_length,
        transactions: fixed.transactions.clone(),
        ..default
    }
}
