//! A small test as its steps: faults, operations, and the dropped messages of its cause.

use crate::json::text::beginning;
use crate::time::Instant;
use crate::workbench::environment::nemesis::Window;
use crate::workbench::explore::search::Run;
use crate::workbench::history::{Invocation, Outcome};
use crate::workbench::workload::Workload;

/// Maximum steps of a small test.
const STEPS_MAX: usize = 8;

/// Maximum characters of a request, and of its result.
const VALUE_MAX: usize = 24;

/// Returns a line for each step, in the order of time. Returns `None` if the test has too many steps.
pub(super) fn lines(run: &Run) -> Option<Vec<String>> {
    let Run { world, results, .. } = run;
    let names = &results.names;
    let mut steps: Vec<(Instant, String)> = Vec::new();

    for Window { fault, target, from, to, .. } in world.faults() {
        let end = to.map(|to| format!(", until {}", names.time(to))).unwrap_or_default();
        steps.push((*from, format!("{} {target}{end}", fault.name())));
    }

    // The plan has no final reads and probes, so only the first wrong one is a step.
    let wrong = results.offending(world.history()).first().copied();
    for (index, invocation) in world.history().iter().enumerate() {
        let is_wrong = wrong == Some(index);
        if is_wrong || !(invocation.is_final || invocation.is_probe) {
            let mark = if is_wrong { "  <- wrong" } else { "" };
            steps.push((invocation.interval.invoked, describe(invocation, world.workload()) + mark));
        }
    }

    let messages = results.why.first().map_or(&[][..], |why| &why.messages);
    let dropped = world.journal().entries().iter().filter(|entry| entry.dropped.is_some());
    for entry in dropped.filter(|entry| entry.received.is_empty() && messages.contains(&entry.id)) {
        steps.push((entry.sent, format!("{} -> {}: dropped {}", entry.src, entry.dest, entry.body)));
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
    format!(
        "n{node}: {phase}{} => {}",
        beginning(&operation.to_string(), VALUE_MAX),
        beginning(&result, VALUE_MAX)
    )
}
