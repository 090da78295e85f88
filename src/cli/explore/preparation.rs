//! The tests before the first seed. They measure the time scale, or shorten the last failure.

use std::io;
use std::time::Duration;

use super::output::Output;
use super::print::print_line;
use crate::workbench::environment::settings::TimeScale;
use crate::workbench::explore::Drawn;
use crate::workbench::explore::search::{Runner, Seeds, Waits, short_failure};
use crate::workbench::interrupt;
use crate::workbench::text::format::counted;
use crate::workbench::workload::{self, Workload};
use crate::workbench::world::plan::Plan;

/// Fits the seeds to the nodes, and prints what has changed. Returns whether a short test replaces the last failure.
pub(super) fn prepare(runner: &Runner<'_>, output: &Output<'_>, seeds: &mut Seeds) -> io::Result<bool> {
    let Output { args, last, .. } = *output;
    let change = match (last, args.time_scale) {
        (Some(last), _) => shorten(runner, last.finding(), args.shrink.into(), seeds),
        (None, Some(factor)) => {
            seeds.set_time_scale(TimeScale(factor));
            Some(format!("time scale {factor}"))
        }
        (None, None) => match measure(runner, output, seeds) {
            Err(_) if interrupt::signal().is_some() => None,
            measured => measured?,
        },
    };
    let Some(line) = change else { return Ok(false) };
    output.progress.suspend(|| print_line(args, &line))?;
    Ok(last.is_some())
}

/// Replaces a long plan with a short one that has its finding.
///
/// The search for it takes up to half of the time of `--shrink`.
fn shorten(
    runner: &Runner<'_>,
    finding: Option<&str>,
    shrink: Duration,
    seeds: &mut Seeds,
) -> Option<String> {
    let settings = seeds.swarm.fixed.clone();
    let long = Plan::new(seeds.swarm.workload, settings, seeds.operations.clone());
    let short = short_failure(runner, &long, finding, shrink / 2)?;
    let [before, after] = [&long, &short].map(|plan| plan.operations.as_ref().map_or(0, Vec::len));
    seeds.set_plan(short);
    Some(format!(
        "the last failure has {}; a test with {after} has the same finding",
        counted(before, "operation")
    ))
}

/// Stretches the seeds if the nodes are slow to elect a leader. Prints a note if they elect no second one.
fn measure(runner: &Runner<'_>, output: &Output<'_>, seeds: &mut Seeds) -> io::Result<Option<String>> {
    let swarm = &seeds.swarm;
    let Drawn { time_limit, pace, .. } = swarm.drawn;
    let draws_times = time_limit || (pace && !swarm.fixed.faults.is_empty());
    let properties = workload::properties(swarm.workload);
    let request = if properties.has_unknown_kinds { "request" } else { "write" };
    // The writes of a user's workload in Rust are unknown.
    let has_leader = properties.has_unknown_roles
        || workload::by_name(swarm.workload.name()).is_some_and(Workload::may_need_a_leader);
    if !(draws_times && has_leader && runner.driver().is_virtual()) {
        return Ok(None);
    }

    let waits = Waits::measure(runner, swarm)?;
    if let Some((node, waited)) = waits.irreplaceable {
        let note = format!(
            "no failover: with the busiest node n{node} cut off, the others served no {request} for {} s",
            waited.as_secs_f64()
        );
        output.progress.suspend(|| print_line(output.args, &note))?;
    }
    let scale = waits.time_scale();
    seeds.set_time_scale(scale);
    let failover = waits.failover.map(|wait| format!(", and {:.1} s after a partition", wait.as_secs_f64()));
    Ok((scale != TimeScale::default()).then(|| {
        format!(
            "time scale {}: the nodes served a {request} {:.1} s after init{}; drawn times are longer by this factor \
             (--time-scale sets it)",
            scale.0,
            waits.start.as_secs_f64(),
            failover.unwrap_or_default(),
        )
    }))
}
