//! The short summary of a test, for a terminal.

use std::path::Path;

use crate::cli::print::screen::{Rank, Screen};
use crate::cli::print::shell::quoted;
use crate::time::Duration;
use crate::workbench::checker::stats::Counts;
use crate::workbench::report::Report;
use crate::workbench::text::format::thousands;
use crate::workbench::verdict::diagnostic::Diagnostic;
use crate::workbench::verdict::effects;

/// Lines of stderr below an error that is already named. In Python they are its frame, its source line and its text.
const TRACE_MAX: usize = 4;

/// Lines of stderr if no error was recognized in them.
const STDERR_MAX: usize = 8;

/// Adds the verdict, and then the diagnostic or the figures of a valid test.
///
/// The footer has the path of the report in `folder`, and the commands of `program` that explain and repeat the test.
pub(in crate::cli) fn add(
    screen: &mut Screen,
    report: &Report<'_>,
    folder: &Path,
    program: &str,
    is_repeatable: bool,
) {
    let Report { world, results, command, .. } = *report;
    let diagnostic = report.diagnostic();

    let word =
        if diagnostic.is_none() { report.verdict().to_owned() } else { report.verdict().to_uppercase() };
    screen.verdict(&format!("{}: ", world.workload().name()), results.verdict, &word, "");
    match &diagnostic {
        Some(diagnostic) => screen.diagnostic(diagnostic, |screen| add_evidence(screen, report)),
        None => add_figures(screen, report),
    }

    screen.start_footer();
    if let Some(diagnostic) = &diagnostic {
        screen.blank_line(Rank::Detail);
        add_meaning(screen, diagnostic, program);
        let options = report.logs_arguments().map(|options| format!(" {options}")).unwrap_or_default();
        screen.verbatim(
            Rank::Events,
            "events",
            &format!("{program} logs {}{options}", quoted(folder.as_os_str())),
        );
        if let Some(command) = command.filter(|_| is_repeatable) {
            screen.verbatim(Rank::Always, "repeat with", command);
        }
    }
    screen.verbatim(Rank::Always, "report", &folder.join("index.html").display().to_string());
}

/// Adds the command that explains the finding.
pub(in crate::cli) fn add_meaning(screen: &mut Screen, diagnostic: &Diagnostic, program: &str) {
    if let Some(name) = &diagnostic.name {
        screen.verbatim(Rank::Evidence, "meaning", &format!("{program} help {name}"));
    }
}

/// Adds the last lines of a node's stderr. `is_explained` says whether a cause already names their error.
pub(in crate::cli) fn add_stderr(screen: &mut Screen, lines: &[String], is_explained: bool) {
    let count = if is_explained { TRACE_MAX } else { STDERR_MAX };
    screen.excerpt(Rank::Evidence, "last lines of its stderr", &lines[lines.len().saturating_sub(count)..]);
}

fn add_evidence(screen: &mut Screen, report: &Report<'_>) {
    if report.cut_short.is_some() {
        screen.prose(Rank::Evidence, "operations", &operations(report));
    }
    screen.group(Rank::Steps, report.results.experiment.iter().cloned(), 2);
    add_stderr(screen, report.last_words, report.results.logged.cause.is_some());
    let states = report.states();
    screen.excerpt(Rank::Detail, &states.title, &states.lines);
}

/// Returns a text such as `40 ok, 5 info`.
fn operations(report: &Report<'_>) -> String {
    let Counts { ok, fail, info, .. } = report.results.stats.all;
    let counts = [(ok, "ok"), (fail, "fail"), (info, "info")].into_iter();
    let counts = counts.filter(|&(count, name)| count > 0 || name == "ok");
    counts.map(|(count, name)| format!("{} {name}", thousands(count))).collect::<Vec<_>>().join(", ")
}

/// Adds what a valid test did, and every note that qualifies its verdict.
fn add_figures(screen: &mut Screen, report: &Report<'_>) {
    let Report { world, results, .. } = *report;

    screen.paragraph("operations", &operations(report));
    if let Some(latencies) = results.stats.all.latencies.filter(|latencies| latencies.max > Duration::ZERO) {
        screen.paragraph("latency", &latencies.to_string());
    }
    if results.servers.sent > 0 {
        let messages =
            format!("{:.2} per operation between nodes and services", results.messages_per_operation);
        screen.paragraph("messages", &messages);
    }
    let faults: Vec<_> = effects::by_kind(world).map(|kind| kind.to_string()).collect();
    if !faults.is_empty() {
        screen.paragraph("faults", &faults.join("; "));
    }
    for line in results.finding.summary() {
        screen.paragraph("", &line);
    }

    let errors = results.errors.iter().filter(|line| line.is_suspicious).map(|line| line.sentence.clone());
    for note in report.explain().into_iter().chain(report.states().notes).chain(errors) {
        screen.paragraph("note", &note);
    }
}
