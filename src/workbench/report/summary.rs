//! The summary of a test: its reasons, their evidence, its figures and the next step.

use std::fmt::Write as _;

use serde_json::Value;

use super::finished::Report;
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::stats::Counts;
use crate::workbench::cluster::FailureKind;
use crate::workbench::events::calls::Calls;
use crate::workbench::events::states::States;
use crate::workbench::history::Invocation;
use crate::workbench::text::format::{significant, thousands, with_decimals};
use crate::workbench::text::log_line::{has_error_level, without_date};
use crate::workbench::verdict::calls::body::field;
use crate::workbench::verdict::effects;
use crate::workbench::verdict::line::{Kind, Line, Lines};
use crate::workbench::verdict::main_finding::MainFinding;
use crate::workbench::world::World;

/// Returns all lines of a test. `main` is the main finding of the report.
pub(super) fn lines(report: &Report<'_>, main: Option<&MainFinding<'_>>, calls: &[Calls]) -> Lines {
    let Report { results, last_words, cut_short, .. } = *report;
    let is_valid = results.verdict == Verdict::Valid && cut_short.is_none();
    let mut lines = report.reasons(main);
    if is_valid {
        // Each of these sentences qualifies the verdict.
        lines.0.iter_mut().for_each(|line| line.kind = Kind::Note);
    } else if main.is_none() {
        lines.make_first_main();
    }

    lines.add(Kind::Figure, wrong_operations(report));
    lines.add(Kind::Experiment, &results.experiment);
    let States { title, lines: states, notes, .. } = report.states();
    lines.add(if is_valid { Kind::Note } else { Kind::Detail }, notes);
    lines.add(Kind::Moment, states.first().map(|_| title));
    lines.add(Kind::State, states);
    // The end of a report of a race has neither of its accesses.
    if results.failure.as_ref().is_none_or(|failure| failure.kind != FailureKind::DataRace) {
        let listed = listed_types(report.world, calls);
        lines.add(Kind::Stderr, last_words.iter().filter(|line| !logs_message(line, &listed)));
    }

    let latencies =
        results.stats.all.latencies.filter(|latencies| is_valid && latencies.max > Duration::ZERO);
    let operations = (is_valid || cut_short.is_some()).then(|| operations(&results.stats.all));
    let totals = operations.into_iter().chain(latencies.map(|latencies| format!("latency: {latencies}")));
    lines.0.extend(totals.map(|total| Line::new(Kind::Overview, total).at_end()));
    add_figures(report, is_valid, &mut lines);
    lines.0.extend(results.excess.lines.0.iter().cloned().map(Line::at_end));

    let has_why = lines.first(Kind::Cause).or(lines.first(Kind::Mistake)).is_some();
    // Beside a cause, a request and its response alone add nothing. The fields of a hung request can show the mistake.
    let is_shown = |calls: &&Calls| {
        !has_why
            || calls.has_caused_messages
            || (results.first_hung == Some(calls.operation) && lines.first(Kind::Mistake).is_none())
    };
    for operation in calls.iter().filter(is_shown).collect::<Vec<_>>() {
        lines.0.push(Line::of_operation(operation.title(), operation.is_wrong).at_end());
        lines.0.extend(operation.lines().map(|line| Line::new(Kind::Call, line).at_end()));
    }
    let has_only_calls = !has_why && !calls.is_empty();
    lines.finish(main.and_then(|main| results.help(main, report.world, has_only_calls)))
}

/// Returns the types of the messages that the summary lists.
fn listed_types(world: &World, calls: &[Calls]) -> Vec<Value> {
    let steps = calls.iter().filter(|calls| calls.has_caused_messages).flat_map(|calls| &calls.steps);
    let entries = world.journal().entries();
    steps.flat_map(|step| &step.messages).filter_map(|&message| field(&entries[message], "type")).collect()
}

/// Whether a line of stderr has a message of one of these types, as JSON or as a dictionary of Python.
fn logs_message(line: &str, types: &[Value]) -> bool {
    let compact = line.replace('\'', "\"").replace(' ', "");
    !has_error_level(without_date(line))
        && types.iter().any(|kind| compact.contains(&format!("\"type\":{kind}")))
}

/// Names the first operations that an invalid verdict is about, with their nodes and times.
fn wrong_operations(report: &Report<'_>) -> Option<String> {
    const LISTED_MAX: usize = 3;

    let Report { world, results, cut_short, .. } = *report;
    if results.verdict != Verdict::Invalid || results.failure.is_some() || cut_short.is_some() {
        return None;
    }
    let describe = |index: usize| {
        let Invocation { node, interval, .. } = world.history().get(index)?;
        Some(format!("{index} at n{node} ({})", results.names.time(interval.invoked)))
    };
    let operations: Vec<_> =
        results.offending(world.history()).into_iter().filter_map(describe).take(LISTED_MAX).collect();
    (!operations.is_empty()).then(|| format!("see operation {}: `logs --moment`", operations.join(", ")))
}

/// Returns a text such as `operations: 40 ok, 5 info`.
fn operations(&Counts { ok, fail, info, .. }: &Counts) -> String {
    let mut line = format!("operations: {} ok", thousands(ok));
    for (count, name) in [(fail, "fail"), (info, "info")].into_iter().filter(|&(count, _)| count > 0) {
        let _ = write!(line, ", {} {name}", thousands(count));
    }
    line
}

/// Adds the lines that count operations, messages and faults. A short summary has some of them if the test is valid.
fn add_figures(report: &Report<'_>, is_valid: bool, lines: &mut Lines) {
    let Report { world, results, .. } = *report;
    let total_if = |is_notable: bool| if is_valid && is_notable { Kind::Total } else { Kind::Figure };

    for (kind, Counts { ok, fail, info, latencies, .. }) in &results.stats.kinds {
        let latencies = latencies.map(|latencies| format!("; latency {latencies}")).unwrap_or_default();
        lines.add(Kind::Figure, [format!("{kind}: {ok} ok, {fail} fail, {info} info{latencies}")]);
    }

    // With another verdict, the errors are among the reasons.
    for error in results.errors.iter().filter(|_| results.verdict == Verdict::Valid) {
        lines.add(if error.is_suspicious { Kind::Note } else { Kind::Figure }, [&error.sentence]);
    }

    // A shorter test gives no meaningful rate.
    if results.operations_per_second > 0.0 && world.run_time() >= Duration::from_secs(1) {
        lines.add(Kind::Figure, [describe_rate(results.operations_per_second)]);
    }
    lines.add(total_if(true), results.finding.summary());
    let messages = format!(
        "messages: {} with clients, {} between nodes and services ({} per operation)",
        results.clients.sent,
        results.servers.sent,
        with_decimals(results.messages_per_operation, 2)
    );
    lines.add(total_if(results.servers.sent > 0), [messages]);

    let (settings, count) = (world.settings(), world.faults().len());
    if count > 0 {
        lines.add(total_if(true), [format!("faults: {count}")]);
        lines.add(total_if(true), effects::by_kind(world).map(|kind| format!("  {kind}")));
    } else if !settings.faults.is_empty() || !settings.planned_faults.is_empty() {
        let none =
            "faults: none, because the test ended before the first fault, or no node was available for it";
        lines.add(total_if(true), [none]);
    }
}

fn describe_rate(per_second: f64) -> String {
    if per_second < 1.5 {
        format!("{} operations a second", significant(per_second))
    } else {
        format!("{per_second:.0} operations a second")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_logged_message_of_a_listed_type_is_repeated() {
        for (line, is_repeated) in [
            (r#"Sent {"body":{"type":"cas"}}"#, true),
            ("got {'type': 'cas'}", true),
            (r#"Sent {"body":{"type":"cas_ok"}}"#, false),
            (r#"ERROR: no handler for {"type":"cas"}"#, false),
            ("cas failed", false),
        ] {
            assert_eq!(logs_message(line, &["cas".into()]), is_repeated, "{line}");
        }
    }

    #[test]
    fn a_low_rate_has_decimals() {
        let expected = ["0.200", "1.00", "5"].map(|rate| format!("{rate} operations a second"));
        assert_eq!([0.2, 1.0, 5.2].map(describe_rate), expected);
    }
}
