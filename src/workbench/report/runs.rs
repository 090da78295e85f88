//! `store/index.html`: the list of all tests and grades in a store.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::Path;

use maud::{DOCTYPE, Markup, html};

use super::files::check_own_page;
use super::filter::{filtered, tags};
use super::grade_pages::{dated_pages, read_page, submission_count};
use super::header::verdict_label;
use super::html::{GRADES_PAGE, grades_link, head};
use super::outcome::{Outcome, RESULTS, Status};
use super::store::finished_reports;
use super::temporary;
use crate::json::text::beginning;
use crate::workbench::text::format::{counted, printable, rounded, thousands, with_path};
use crate::workbench::verdict::line::Kind;

/// Maximum tests in the list.
pub const RUNS_MAX: usize = 1_000;

/// Maximum characters of a reason in the list.
const REASON_MAX: usize = 240;

/// Maximum characters of a program in the list. Two commands often differ only at their ends.
const PROGRAM_MAX: usize = 2_000;

/// Maximum bytes of a `results.json`. A test with a larger file is listed without its results.
const RESULTS_MAX: u64 = 4 << 20;

/// Writes the list of tests in a store.
///
/// # Errors
/// If the store cannot be read, if the list cannot be written, or if its `index.html` is another page.
pub fn write_index(store: &Path) -> io::Result<()> {
    let index = store.join("index.html");
    check_own_page(&index, "runs")?;

    let tests = finished_reports(store)?;
    let known: BTreeSet<_> = tests.iter().collect();
    // The report of a reduced test is newer than its original, so it comes first.
    let mut originals = BTreeSet::new();
    let mut submission = None;
    let rows = tests.iter().filter_map(|folder| {
        if originals.remove(folder) {
            return None;
        }
        let outcome = read_outcome(folder)?;
        let original = outcome.original.as_ref().map(|name| folder.with_file_name(name));
        let original = original.filter(|original| known.contains(original));
        let row = row(store, folder, &outcome, original.as_deref())?;
        originals.extend(original);
        submission = submission.take().or(outcome.submission);
        Some(row)
    });
    let rows: Vec<Markup> = rows.take(RUNS_MAX).collect();
    let unlisted = if rows.len() == RUNS_MAX { tests.len() - RUNS_MAX } else { 0 };

    // Replace the page atomically, so that a browser never loads an incomplete page.
    let page = page(store, &rows, unlisted, submission.as_deref());
    temporary::replace(&index, &page.into_string()).map_err(with_path(&index))
}

/// Returns the row of a test. `original` is the folder of its report before the reduction.
fn row(store: &Path, folder: &Path, outcome: &Outcome, original: Option<&Path>) -> Option<Markup> {
    let name = folder.file_name()?.to_str()?;
    let link =
        |folder: &Path| Some(format!("{}/index.html", printable(folder.strip_prefix(store).ok()?.to_str()?)));
    let page = link(folder)?;
    let (class, verdict) = if outcome.program.is_empty() { ("", "") } else { verdict_label(outcome) };
    let reason = outcome.explanations.first().filter(|_| outcome.verdict != Status::Valid);
    let gap = outcome.gaps.iter().next().map(ToString::to_string);
    let reason = reason.or(outcome.task_failure.as_ref()).or(gap.as_ref()).map_or("", String::as_str);
    let headline = outcome.lines.first(Kind::Finding).filter(|headline| !reason.contains(headline));
    let culprit =
        outcome.has_failed_program().then(|| format!("{}: ", beginning(&outcome.program, PROGRAM_MAX)));
    let tags = (!outcome.program.is_empty()).then(|| {
        let status = outcome.status().name();
        tags(outcome.is_passed(), (verdict == status).then_some(status), outcome.seed)
    });

    Some(html! {
        tr class=(class) data-tags=[tags] {
            th { a href=(page) { (date_and_time(name)) } }
            td { (printable(&outcome.workload.name)) }
            td.program {
                @for (index, program) in outcome.program_names().into_iter().enumerate() {
                    div {
                        @if index > 0 { span.note { "against " } }
                        (printable(&beginning(program, PROGRAM_MAX)))
                    }
                }
            }
            td {
                span.verdict { (verdict) }
                @if outcome.reduced { " " span.note { "reduced" } }
            }
            td {
                @if let Some(name) = &outcome.finding {
                    div {
                        strong { (printable(name)) }
                        @if let Some(headline) = headline { ": " (printable(&beginning(headline, REASON_MAX))) }
                    }
                }
                div { (printable(&culprit.unwrap_or_default())) (printable(&beginning(reason, REASON_MAX))) }
                span.note { (printable(&settings(outcome))) }
                @if let Some(page) = original.and_then(link) { " " a.note href=(page) { "original" } }
            }
        }
    })
}

/// Reads the outcome of a test, or returns a placeholder without a program if the file is too large.
fn read_outcome(folder: &Path) -> Option<Outcome> {
    if fs::metadata(folder.join(RESULTS)).ok()?.len() <= RESULTS_MAX {
        return Outcome::read(folder).ok().filter(|outcome| !outcome.workload.name.is_empty());
    }
    let mut outcome = Outcome::default();
    folder.parent()?.file_name()?.to_str()?.clone_into(&mut outcome.workload.name);
    outcome.explanations.push(format!("{RESULTS} is too large for this list"));
    Some(outcome)
}

/// Describes the settings: `5 nodes, 10 clients, 100 a second, 60 s, 100 ms latency, partition, seed 7, virtual time`.
fn settings(outcome: &Outcome) -> String {
    let mut parts = Vec::from_iter(outcome.kind.clone());
    parts.extend(outcome.task.as_ref().map(|task| format!("task {task}")));
    for (count, noun) in [(outcome.nodes, "node"), (outcome.concurrency, "client")] {
        parts.extend((count > 0).then(|| counted(count, noun)));
    }
    for (value, unit) in [
        (outcome.rate.unwrap_or_default(), "a second"),
        (outcome.time_limit_ms / 1e3, "s"),
        (outcome.latency_ms, "ms latency"),
    ] {
        parts.extend((value > 0.0).then(|| format!("{} {unit}", rounded(value))));
    }

    parts.extend_from_slice(&outcome.nemesis);
    parts.extend(outcome.seed.map(|seed| format!("seed {seed}")));
    if outcome.subject.as_ref().is_some_and(|subject| subject.is_virtual) {
        parts.push("virtual time".to_owned());
    }
    parts.join(", ")
}

/// `submission` is the name of the submission whose store this is.
fn page(store: &Path, rows: &[Markup], unlisted: usize, submission: Option<&str>) -> Markup {
    let title = submission.map_or_else(|| "Tests".to_owned(), |name| format!("Tests of {name}"));
    let grades = if store.join(GRADES_PAGE).is_file() { Some("") } else { submission.map(|_| "../../") };
    html! {
        (DOCTYPE)
        html lang="en" {
            (head(&title, ""))
            body {
                main.runs {
                    @if let Some(folder) = grades { nav { (grades_link(folder)) } }
                    h1 { (printable(&title)) }
                    (grade_list(store))
                    (filtered(&table(rows), rows.len(), "test", "kafka failed seed 2"))
                    @if unlisted > 0 {
                        p.note { "Up to " (thousands(unlisted)) " older tests are not listed." }
                    }
                }
            }
        }
        "\n"
    }
}

/// Returns a link to each grade of a class, or nothing if the store has none.
fn grade_list(store: &Path) -> Markup {
    let item = |path: &Path| {
        let name = path.file_name()?.to_str()?;
        let submissions = counted(submission_count(&read_page(path)?), "submission");
        Some(html! { li { a href=(name) { (date_and_time(name)) } ": " (submissions) } })
    };
    let items: Vec<_> = dated_pages(store).iter().filter_map(|path| item(path)).collect();
    html! {
        @if !items.is_empty() {
            h3 { "Grades, the newest first" }
            ul #grade-list { @for item in &items { (item) } }
        }
    }
}

fn table(rows: &[Markup]) -> Markup {
    html! {
        table {
            thead {
                tr {
                    th { "began, the newest first" } th { "workload" } th { "program" } th { "verdict" }
                    th { "reason and settings" }
                }
            }
            tbody {
                @for row in rows {
                    (row) "\n"
                }
            }
        }
    }
}

/// Returns `2026-11-22 14:25:36 UTC` for `20261122T142536.123`.
fn date_and_time(folder_name: &str) -> String {
    let digits: String = folder_name.chars().filter(char::is_ascii_digit).collect();
    let date = [0..4, 4..6, 6..8].map(|range| digits.get(range).unwrap_or("??"));
    let time = [8..10, 10..12, 12..14].map(|range| digits.get(range).unwrap_or("??"));
    format!("{} {} UTC", date.join("-"), time.join(":"))
}
