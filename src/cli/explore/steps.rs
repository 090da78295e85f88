//! Describes a reduced test by its size, or by its steps: faults, operations, and the dropped messages of its cause.

use crate::json::text::beginning;
use crate::time::Instant;
use crate::workbench::environment::nemesis::Window;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::search::Run;
use crate::workbench::history::{Invocation, Outcome};
use crate::workbench::program;
use crate::workbench::text::format::counted;
use crate::workbench::workload::{Workload, properties};
use crate::workbench::world::plan::Plan;

/// Maximum steps of a small test.
const STEPS_MAX: usize = 8;

/// Maximum characters of an operation, or of the body of a message.
const TEXT_MAX: usize = 200;

/// Returns a text such as `3 nodes, 3 clients, 4 operations, 1 fault, 1.200 s`.
pub(super) fn size(plan: &Plan) -> String {
    let Settings { nodes, workers, planned_faults, time_limit, .. } = &plan.settings;
    let operations = plan.operations.as_ref().map_or(0, Vec::len);

    let counts =
        [(*nodes, "node"), (*workers, "client"), (operations, "operation"), (planned_faults.len(), "fault")];
    let counts = counts.map(|(count, noun)| counted(count, noun)).join(", ");
    format!("{counts}, {:.3} s", time_limit.as_secs_f64())
}

/// Returns a line for each step, in the order of time. Returns `None` if the test has too many steps.
pub(super) fn lines(run: &Run) -> Option<Vec<String>> {
    let Run { world, results, .. } = run;
    let names = &results.names;
    let mut steps: Vec<(Instant, String)> = Vec::new();

    for Window { fault, target, from, to, .. } in world.faults() {
        let end = to.map(|to| format!(", until {}", names.time(to))).unwrap_or_default();
        steps.push((*from, format!("{} {target}{end}", fault.name())));
    }

    // The plan has no final reads and probes, so only those of the anomaly are steps.
    let mut marked = results.offending(world.history());
    marked.extend(results.finding.first_witnesses(world.history()));
    marked.dedup();
    let marks: Vec<_> = marked.into_iter().zip(["wrong", "evidence"]).collect();
    for (index, invocation) in world.history().iter().enumerate() {
        let operation = || beginning(&describe(invocation, world.workload()), TEXT_MAX).into_owned();
        let step = match marks.iter().find(|(marked, _)| *marked == index) {
            Some((_, mark)) => format!("{}  <- {mark}", operation()),
            None if invocation.is_final || invocation.is_probe => continue,
            None => operation(),
        };
        steps.push((invocation.interval.invoked, step));
    }

    let messages = results.why.first().map_or(&[][..], |why| &why.messages);
    let dropped = world.journal().entries().iter().filter(|entry| entry.dropped.is_some());
    for entry in dropped.filter(|entry| entry.received.is_empty() && messages.contains(&entry.id)) {
        let body = beginning(&entry.body, TEXT_MAX);
        steps.push((entry.sent, format!("{} -> {}: dropped {body}", entry.src, entry.dest)));
    }

    if steps.len() > STEPS_MAX {
        return None;
    }
    steps.sort_by_key(|(at, _)| *at);
    let width = steps.last().map_or(0, |(at, _)| names.time(*at).len());
    Some(steps.into_iter().map(|(at, step)| format!("{:>width$}  {step}", names.time(at))).collect())
}

/// Formats an operation as `n1: read => ok [5]`.
fn describe(invocation: &Invocation, workload: &dyn Workload) -> String {
    let Invocation { node, operation, outcome, is_final, .. } = invocation;
    if properties(workload).has_unknown_kinds {
        return format!("n{node}: {}", program::describe(invocation));
    }
    let result = match outcome {
        Outcome::Ok(value) if *value == operation.value && !workload.is_idempotent(operation.f) => {
            "ok".to_owned()
        }
        Outcome::Ok(value) => format!("ok {value}"),
        Outcome::Fail(reason) => format!("fail: {reason}"),
        Outcome::Info(reason) => format!("info: {reason}"),
        Outcome::Silence { .. } => "no response".to_owned(),
    };
    let phase = if *is_final { "final " } else { "" };
    format!("n{node}: {phase}{operation} => {result}")
}
