//! Runs the plans that earlier searches have saved.

use std::io;

use super::recovery::run_with_long_recovery;
use super::runner::{Run, Runner};
use super::seeds::Seeds;
use crate::workbench::checker::stats::Availability;
use crate::workbench::environment::fault::Fault;
use crate::workbench::explore::Swarm;
use crate::workbench::verdict::Results;
use crate::workbench::world::plan::Plan;

/// Whether a node that is right for this search has to pass the plan.
pub(crate) fn fits(plan: &Plan, seeds: &Seeds) -> bool {
    let (saved, fixed) = (&plan.settings, &seeds.swarm.fixed);
    is_within_rules(plan, seeds)
        && saved.search.separation.has_hosts() == fixed.search.separation.has_hosts()
        && saved.search.separation <= fixed.search.separation
        && saved.init_timeout() >= fixed.init_timeout()
}

/// Like [`fits`], without the options that only say how the nodes run.
pub(crate) fn is_within_rules(plan: &Plan, seeds: &Seeds) -> bool {
    let Swarm { workload, fixed, drawn } = &seeds.swarm;
    let saved = &plan.settings;
    let is_searched = |fault| fixed.has_fault(|searched| includes(searched, fault));
    let is_required = |requirement| fixed.search.requirements.iter().any(|other| other == requirement);

    plan.workload.name() == workload.name()
        && !saved.has_fault(|fault| !is_searched(fault))
        && !(fixed.search.omits_cas && plan.has_operation("cas"))
        && saved.transactions.models == fixed.transactions.models
        && [Availability::None, fixed.availability].contains(&saved.availability)
        && saved.search.requirements.iter().all(is_required)
        && (saved.search.orders_links || !fixed.search.orders_links)
        && (drawn.nodes || saved.nodes == fixed.nodes)
        && (drawn.latency || saved.latency.mean <= fixed.latency.mean)
}

/// Whether a fault is of the searched kind, or is what a reduction can make of that kind.
fn includes(searched: Fault, fault: Fault) -> bool {
    searched == fault
        || matches!(
            (searched, fault),
            (Fault::PowerLoss, Fault::Kill) | (Fault::StrictPowerLoss, Fault::Kill | Fault::PowerLoss)
        )
}

/// Runs a saved plan as a regression test. Returns `None` after a signal.
pub(crate) fn run_saved(runner: &Runner<'_>, plan: &Plan) -> io::Result<Option<Run>> {
    let run = run_and_judge(runner, plan);
    runner.check_stopped()?;
    Ok((!runner.is_stopped()).then_some(run))
}

pub(super) fn run_and_judge(runner: &Runner<'_>, plan: &Plan) -> Run {
    let judged = |mut run: Run| {
        run.results = Results::of_plan(&run.world, plan);
        run
    };
    let run = judged(runner.run_for_report(plan.clone(), &|| true));
    // As in the search, nodes that are only slow do not fail.
    run_with_long_recovery(runner, &run, &|| true).map_or(run, judged)
}
