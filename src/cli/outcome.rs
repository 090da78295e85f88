//! The result of a test: its folder in the store, and its full summary.

use std::fmt::Write as _;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::print_error;
use crate::cli::print::text::Text;
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::stats::Counts;
use crate::workbench::history::Invocation;
use crate::workbench::report::junit::{self, Case};
use crate::workbench::report::{Report, runs};
use crate::workbench::text::format::{brief, with_path};
use crate::workbench::verdict::{Results, catalog, effects};
use crate::workbench::workload::Workload;
use crate::workbench::world::World;

/// The start of the line of a summary that has the command that repeats the test.
pub(super) const COMMAND_LABEL: &str = "  repeat with: ";

/// The start of the line after a summary that has the path of the report.
pub(super) const REPORT_LABEL: &str = "  report: ";

/// The folder of a store that has a further store for each submission of a grade.
pub(super) const SUBMISSIONS: &str = "submissions";

/// Returns the present time as the name of a report has it. These texts sort by their times.
pub(super) fn report_time() -> String {
    humantime::format_rfc3339_millis(SystemTime::now()).to_string().replace(['-', ':', 'Z'], "")
}

/// Creates `store/echo/20261122T142536.123` with a folder for logs. A second test in the same millisecond gets
/// `20261122T142536.123-2`.
pub(super) fn create_folder(store: &Path, workload: &dyn Workload) -> io::Result<PathBuf> {
    let time = report_time();
    let parent = store.join(workload.name());
    fs::create_dir_all(&parent).map_err(with_path(&parent))?;

    let mut folder = parent.join(&time);
    let mut number = 1;
    while let Err(error) = fs::create_dir(&folder) {
        if error.kind() != ErrorKind::AlreadyExists {
            return Err(with_path(&folder)(error));
        }
        number += 1;
        folder = parent.join(format!("{time}-{number}"));
    }

    fs::create_dir(folder.join("node-logs")).map_err(with_path(&folder))?;
    Ok(folder)
}

/// Creates a link to a report. `parent` is the store or a folder in it.
pub(super) fn link(parent: &Path, name: &str, folder: &Path) {
    let link = parent.join(name);
    if link.is_dir() && !link.is_symlink() {
        // A copied store can have a folder here instead of a link. The folder may be the only copy of a report, so it is
        // renamed, not deleted.
        let mut candidates = (1..=u32::MAX).map(|number| parent.join(format!("{name}-{number}")));
        if let Some(unused) = candidates.find(|path| !path.exists()) {
            let _ = fs::rename(&link, unused);
        }
    }

    let _ = fs::remove_file(&link);
    if let Ok(target) = folder.strip_prefix(parent) {
        // Not every file system has links, and the report is complete without them.
        let _ = std::os::unix::fs::symlink(target, link);
    }
}

/// Links `latest` to a report, and lists the report in `store/index.html`.
pub(super) fn publish(store: &Path, workload: &dyn Workload, folder: &Path) {
    link(store, "latest", folder);
    link(&store.join(workload.name()), "latest", folder);
    if let Err(error) = runs::write_index(store) {
        print_error(&format_args!("cannot write the list of tests: {error}"));
    }
}

/// Replaces a file in one step, so that it is complete whenever the process is killed.
pub(super) fn replace_file(path: &Path, text: &str) -> io::Result<()> {
    // A rename would replace a link or a device, such as /dev/stdout, and not write to it.
    if fs::symlink_metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
        return fs::write(path, text);
    }

    fs::create_dir_all(path.parent().unwrap_or(path))?;
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push(format!(".{}.part", std::process::id()));
    fs::write(&unfinished, text)?;
    fs::rename(&unfinished, path)
}

pub(super) fn write_junit(path: &Path, suite: &str, cases: &[Case]) -> io::Result<()> {
    fs::write(path, junit::junit(suite, cases)?).map_err(with_path(path))
}

/// The full summary, for pipes and `--verbose`. `is_repeatable` adds the command that runs the test again.
pub(super) fn summary(report: &Report<'_>, is_repeatable: bool) -> Text {
    let Report { world, results, last_words, command, .. } = *report;

    let is_valid = results.verdict == Verdict::Valid && report.cut_short.is_none();
    let word = if is_valid { report.verdict().to_owned() } else { report.verdict().to_uppercase() };
    let mut text = Text::from_verdict(&format!("{}: ", world.workload().name()), results.verdict, &word, "");
    for sentence in report.explain() {
        text.push(format_args!("  {sentence}"));
    }

    for line in wrong_operations(report).iter().chain(&results.experiment) {
        text.push(format_args!("  {line}"));
    }
    let states = report.states();
    for note in &states.notes {
        text.push(format_args!("  {note}"));
    }
    if !states.lines.is_empty() {
        text.push(format_args!("  {}:", states.title));
    }
    for line in &states.lines {
        text.push(format_args!("    {line}"));
    }

    if !last_words.is_empty() {
        text.push("  last lines of its stderr:");
    }
    for line in last_words {
        text.push_output(format_args!("    {line}"));
    }

    for line in statistics(world, results) {
        text.push(format_args!("  {line}"));
    }
    if let Some(command) = command
        && is_repeatable
        && results.verdict != Verdict::Valid
    {
        text.push(format_args!("{COMMAND_LABEL}{command}"));
    }
    text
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
    Some(format!("see operation {}: `logs {}`", operations.join(", "), report.logs_arguments()?))
}

/// Returns the lines after a summary: the commands that explain an invalid test, and the path of its page.
pub(super) fn references(report: &Report<'_>, folder: &Path, command: &str) -> Vec<String> {
    let events = format!("  events: {command} logs {}", quoted(folder.as_os_str()));
    let page = format!("{REPORT_LABEL}{}", folder.join("index.html").display());
    if report.results.verdict != Verdict::Invalid {
        return vec![page];
    }

    let anomaly = report.results.finding.first_anomaly().filter(|_| report.results.failure.is_none());
    let topic = anomaly.filter(|name| catalog::rows_of(name).next().is_some());
    let meaning = format!("  meaning: {command} help {}", topic.as_deref().unwrap_or("verdicts"));
    vec![meaning, events, page]
}

/// Returns the lines of the summary that count operations, messages and faults.
fn statistics(world: &World, results: &Results) -> Vec<String> {
    let mut lines = Vec::new();
    for (kind, Counts { ok, fail, info, latencies, .. }) in &results.stats.kinds {
        let mut line = format!("{kind}: {ok} ok, {fail} fail, {info} info");
        if let Some(latencies) = latencies {
            let _ = write!(line, "; latency {latencies}");
        }
        lines.push(line);
    }

    // With another verdict, the errors are among the reasons.
    if results.verdict == Verdict::Valid {
        lines.extend(results.error_sentences());
    }

    // A shorter test gives no meaningful rate.
    if results.operations_per_second > 0.0 && world.run_time() >= Duration::from_secs(1) {
        lines.push(describe_rate(results.operations_per_second));
    }
    lines.extend(results.finding.summary());
    lines.push(format!(
        "messages: {} with clients, {} between nodes and services ({:.2} per operation)",
        results.clients.sent, results.servers.sent, results.messages_per_operation
    ));

    let settings = world.settings();
    if !settings.faults.is_empty() || !settings.planned_faults.is_empty() {
        lines.push(match world.faults().len() {
            0 => {
                "faults: none, because the test ended before the first fault, or no node was available for it"
                    .to_owned()
            }
            count => format!("faults: {count}"),
        });
    }
    if !world.faults().is_empty() {
        lines.extend(effects::by_kind(world).map(|kind| format!("  {kind}")));
    }
    lines
}

fn describe_rate(per_second: f64) -> String {
    if per_second < 1.5 {
        format!("{} operations a second", brief(per_second))
    } else {
        format!("{per_second:.0} operations a second")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::workbench::workload::echo::Echo;

    #[test]
    fn a_low_rate_has_decimals() {
        let expected = ["0.200", "1.00", "5"].map(|rate| format!("{rate} operations a second"));
        assert_eq!([0.2, 1.0, 5.2].map(describe_rate), expected);
    }

    #[test]
    fn tests_of_the_same_millisecond_have_different_folders() {
        let store = std::env::temp_dir().join(format!("messenger-folders-{}", std::process::id()));
        let folders: BTreeSet<_> = (0..100).map(|_| create_folder(&store, &Echo).unwrap()).collect();
        fs::remove_dir_all(store).unwrap();
        let has_second = folders.iter().any(|folder| folder.to_str().unwrap().ends_with("-2"));
        assert!(folders.len() == 100 && has_second, "{folders:?}");
    }
}
