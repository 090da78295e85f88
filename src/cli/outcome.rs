//! The result of a test: its folder in the store, and its summary on the terminal.

use std::fmt::Write as _;
use std::fs;
use std::io::{self, ErrorKind};
use std::iter;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::terminal::{coloured, complain, harmless};
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::stats::Counts;
use crate::workbench::report::{Report, runs};
use crate::workbench::text::format::with_path;
use crate::workbench::workload::Workload;

/// Creates `store/echo/20261122T142536.123` with a folder for logs. A second test in the same millisecond gets
/// `20261122T142536.123-2`.
pub fn create_folder(store: &Path, workload: &dyn Workload) -> io::Result<PathBuf> {
    let time = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
    let time: String = time.chars().filter(|c| !matches!(c, '-' | ':' | 'Z')).collect();
    let place = store.join(workload.name());
    fs::create_dir_all(&place).map_err(with_path(&place))?;
    let numbered = iter::once(time.clone()).chain((2..).map(|number| format!("{time}-{number}")));
    for folder in numbered.map(|name| place.join(name)) {
        match fs::create_dir(&folder) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            made => {
                let made = made.and_then(|()| fs::create_dir(folder.join("node-logs")));
                return made.map_err(with_path(&folder)).map(|()| folder);
            }
        }
    }
    unreachable!("the numbers do not end")
}

/// Creates a link to a report. `place` is the store or a folder in it.
pub fn link(place: &Path, name: &str, folder: &Path) {
    let link = place.join(name);
    if link.is_dir() && !link.is_symlink() {
        // A copied store can have a folder here instead of a link. The folder may be the only copy of a report, so it is
        // renamed, not deleted.
        let mut others = (1..=u32::MAX).map(|number| place.join(format!("{name}-{number}")));
        let free = others.find(|path| !path.exists());
        let _ = free.map(|free| fs::rename(&link, free));
    }
    let _ = fs::remove_file(&link);
    if let Ok(target) = folder.strip_prefix(place) {
        // Not every file system has links, and the report is complete without them.
        let _ = std::os::unix::fs::symlink(target, link);
    }
}

/// Links `latest` to a report, and lists the report in `store/index.html`.
pub fn publish(store: &Path, workload: &dyn Workload, folder: &Path) {
    link(store, "latest", folder);
    link(&store.join(workload.name()), "latest", folder);
    if let Err(error) = runs::write_index(store) {
        complain(&format_args!("cannot write the list of tests: {error}"));
    }
}

/// The summary for the terminal. `is_repeatable` adds the command that runs the test again.
pub fn summary(report: &Report<'_>, is_repeatable: bool) -> String {
    let Report { world, results, last_words, command, .. } = *report;
    let word = match report.verdict() {
        "valid" => "valid".to_owned(),
        verdict => verdict.to_uppercase(),
    };
    let verdict = coloured(results.verdict, &word);
    let mut lines: Vec<String> = report.explain().iter().map(|sentence| harmless(sentence)).collect();
    if !last_words.is_empty() {
        lines.push("last lines of its stderr:".to_owned());
        lines.extend(last_words.iter().map(|line| format!("  {}", harmless(line))));
    }
    for (kind, Counts { ok, fail, info, latencies, .. }) in &results.stats.kinds {
        let latencies = latencies.map_or_else(String::new, |latencies| format!("; latency {latencies}"));
        lines.push(format!("{kind}: {ok} ok, {fail} fail, {info} info{latencies}"));
    }
    // A shorter test gives no meaningful rate.
    if !world.history().is_empty() && world.run_time() >= Duration::from_secs(1) {
        lines.push(format!("{:.0} operations a second", results.operations_per_second));
    }
    lines.extend(results.finding.summary());
    lines.push(format!(
        "messages: {} with clients, {} between nodes and services ({:.2} per operation)",
        results.clients.sent, results.servers.sent, results.messages_per_operation
    ));
    if !(world.settings().faults.is_empty() && world.settings().planned_faults.is_empty()) {
        lines.push(match world.faults().len() {
            0 => {
                "faults: none, because the test ended before the first fault, or no node was available for it"
                    .to_owned()
            }
            count => format!("faults: {count}"),
        });
    }
    if is_repeatable && results.verdict != Verdict::Valid {
        lines.extend(command.map(|command| format!("repeat with: {command}")));
    }
    let mut text = format!("{}: {verdict}\n", world.workload().name());
    for line in lines {
        let _ = writeln!(text, "  {line}");
    }
    text
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::workbench::workload::echo::Echo;

    #[test]
    fn tests_of_the_same_millisecond_have_different_folders() {
        let store = std::env::temp_dir().join(format!("messenger-folders-{}", std::process::id()));
        let folders: BTreeSet<_> = (0..100).map(|_| create_folder(&store, &Echo).unwrap()).collect();
        fs::remove_dir_all(store).unwrap();
        let has_second = folders.iter().any(|folder| folder.to_str().unwrap().ends_with("-2"));
        assert!(folders.len() == 100 && has_second, "{folders:?}");
    }
}
