//! The view with which the timeline opens.

use serde_json::{Value as Json, json};

use crate::time::{Duration, Instant};
use crate::workbench::report::finished::Report;
use crate::workbench::text::format::printable;
use crate::workbench::verdict::focus::Focus;

/// Maximum numbers of operations and of messages with a label, apart from the selection.
const LABELLED_MAX: usize = 3;

/// Minimum time before the first and after the last item.
const MARGIN_MIN: Duration = Duration::from_millis(50);

/// Returns the first error, the operations and messages that explain it, and a span of time that contains them all.
pub(super) fn opening(report: &Report<'_>, end: Instant) -> Option<Json> {
    let Report { world, results, .. } = report;
    let focus = Focus::of(world, results)?;
    let (mut operations, mut messages) = match results.why.first() {
        _ if focus.operation.is_none() => (Vec::new(), Vec::new()),
        Some(why) => (why.operations.clone(), why.messages.clone()),
        None => (results.offending(world.history()), Vec::new()),
    };
    operations.truncate(LABELLED_MAX);
    messages.truncate(LABELLED_MAX);

    let mut times = vec![focus.at];
    for invocation in
        operations.iter().chain(&focus.operation).filter_map(|&index| world.history().get(index))
    {
        times.extend([invocation.interval.invoked, invocation.interval.completed]);
    }
    for entry in world.journal().entries().iter().filter(|entry| messages.contains(&entry.id)) {
        times.push(entry.sent);
        times.extend(&entry.received);
    }

    let from = *times.iter().min()?;
    let to = end.min(*times.iter().max()?).max(from);
    let margin = ((to - from).as_micros() / 5).max(MARGIN_MIN.as_micros());
    let is_of_checker = focus.operation.is_some()
        && results.finding.offending(world.history()).first() == focus.operation.as_ref();
    let reason =
        is_of_checker.then(|| results.finding.explain_without_maelstrom().into_iter().next()).flatten();
    Some(json!({
        "operation": focus.operation,
        "reason": reason.as_deref().map(printable),
        "node": focus.node.map(|node| format!("n{node}")),
        "at": focus.at.as_micros(),
        "operations": operations,
        "messages": messages,
        "from": from.as_micros().saturating_sub(margin),
        "to": to.as_micros() + margin,
    }))
}
