//! The view with which the timeline opens.

use serde_json::{Value as Json, json};

use crate::time::{Duration, Instant};
use crate::workbench::events::calls::Calls;
use crate::workbench::events::moment::Moment;
use crate::workbench::report::finished::Report;
use crate::workbench::text::format::printable;
use crate::workbench::verdict::first_error::FirstError;
use crate::workbench::verdict::spread::ValuePath;

/// Maximum numbers of operations and of messages with a label, apart from the selection.
const LABELLED_MAX: usize = 3;

/// Minimum time before the first and after the last item.
const MARGIN_MIN: Duration = Duration::from_millis(50);

/// Returns the first error, its moment, the operations and messages that explain it, and a span of time.
///
/// The span contains them all, except for a final read that has only noticed the damage.
pub(super) fn opening(report: &Report<'_>, calls: &[Calls], end: Instant) -> Option<Json> {
    let Report { world, results, .. } = report;
    if let Some(path) = &results.excess.path {
        return Some(of_path(path));
    }
    let first_error = FirstError::of(world, results)?;
    let (mut operations, mut messages) = match results.why.first() {
        _ if first_error.operation.is_none() => (Vec::new(), Vec::new()),
        Some(why) => (why.operations.clone(), why.messages.clone()),
        None => (results.offending(world.history()), Vec::new()),
    };
    operations.truncate(LABELLED_MAX);
    messages.truncate(LABELLED_MAX);

    let moment = Moment::of(world, results)?;
    let place = moment.place;
    let is_damage = place.time_us < moment.noticed_us;
    let noticed =
        first_error.operation.map(|index| world.history()[index].interval.invoked).filter(|_| is_damage);

    let of_operation = |calls: &Calls| {
        json!({
            "operation": calls.operation,
            "title": calls.title(),
            "lines": calls.lines().map(|line| printable(&line).into_owned()).collect::<Vec<_>>(),
            "messages": calls.steps.iter().flat_map(|step| &step.messages).collect::<Vec<_>>(),
        })
    };

    let mut times = vec![first_error.at];
    let indices = operations.iter().chain(&first_error.operation).chain(&place.operation);
    for invocation in indices.filter_map(|&index| world.history().get(index)) {
        if !(is_damage && invocation.is_final) {
            times.extend([invocation.interval.invoked, invocation.interval.completed]);
        }
    }
    for entry in world.journal().entries().iter().filter(|entry| messages.contains(&entry.id)) {
        times.push(entry.sent);
        times.extend(&entry.received);
    }
    times.retain(|&time| noticed.is_none_or(|noticed| time < noticed));
    times.push(place.at());

    let from = *times.iter().min()?;
    let to = end.min(*times.iter().max()?).max(from);
    let margin = margin(to - from);
    let is_of_checker = first_error.operation.is_some()
        && results.finding.offending(world.history()).first() == first_error.operation.as_ref();
    let reason =
        is_of_checker.then(|| results.finding.explain_without_maelstrom().into_iter().next()).flatten();
    Some(json!({
        "operation": first_error.operation,
        "reason": reason.as_deref().map(printable),
        "node": first_error.node.map(|node| format!("n{node}")),
        "moment": {
            "operation": place.operation,
            "message": place.message,
            "node": place.node.map(|node| format!("n{node}")),
            "at": place.time_us,
        },
        "operations": operations,
        "messages": messages,
        "calls": calls.iter().map(of_operation).collect::<Vec<_>>(),
        "from": from.as_micros().saturating_sub(margin),
        "to": to.as_micros() + margin,
    }))
}

fn of_path(path: &ValuePath) -> Json {
    let margin = margin(path.arrived - path.added);
    json!({
        "operation": null,
        "reason": null,
        "node": null,
        "moment": {"operation": path.operation, "message": null, "node": null, "at": path.added.as_micros()},
        "operations": [path.operation],
        "calls": [],
        "messages": path.hops.iter().map(|hop| hop.message.id).collect::<Vec<_>>(),
        "from": path.added.as_micros().saturating_sub(margin),
        "to": path.arrived.as_micros() + margin,
    })
}

/// Returns the microseconds that the view has on each side of a span.
fn margin(span: Duration) -> u64 {
    (span.as_micros() / 5).max(MARGIN_MIN.as_micros())
}
