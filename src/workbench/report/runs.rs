//! `store/index.html`: the list of all tests in a store.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::Path;

use maud::{DOCTYPE, Markup, PreEscaped, html};
use serde_json::{Value, json};

use super::html::head;
use super::store::finished_reports;
use crate::json::text::beginning;
use crate::workbench::text::format::{brief, counted, printable, thousands, with_path};

/// Maximum tests in the list.
pub const RUNS_MAX: usize = 1_000;

/// The page of a store with the grades of a class.
pub(crate) const GRADES_PAGE: &str = "grades.html";

/// Maximum characters of a reason in the list.
const REASON_MAX: usize = 240;

/// Maximum characters of a program in the list.
const PROGRAM_MAX: usize = 80;

/// Maximum bytes of a `results.json`. A test with a larger file is listed without its results.
const RESULTS_MAX: u64 = 4 << 20;

const SEARCH_FIELD: PreEscaped<&str> =
    PreEscaped(r#"<input id="find" type="search" placeholder="filter: kafka invalid" aria-label="filter"/>"#);

/// The script in a CDATA section, which keeps the page well-formed XML.
const SCRIPT: PreEscaped<&str> =
    PreEscaped(concat!("\n//<![CDATA[\n", include_str!("assets/runs.js"), "//]]>\n"));

/// Writes the list of tests in a store.
///
/// # Errors
/// If the store cannot be read or the list cannot be written.
pub fn write_index(store: &Path) -> io::Result<()> {
    let tests = finished_reports(store)?;
    // The report of a reduced test is newer than its original, so it comes first.
    let mut originals = BTreeSet::new();
    let rows = tests.iter().filter_map(|folder| {
        if originals.remove(folder) {
            return None;
        }
        let results = read_results(folder)?;
        let original = results["original"].as_str().map(|name| folder.with_file_name(name));
        let original = original.filter(|original| tests.contains(original));
        let row = row(store, folder, &results, original.as_deref())?;
        originals.extend(original);
        Some(row)
    });
    let rows: Vec<Markup> = rows.take(RUNS_MAX).collect();
    let unlisted = if rows.len() == RUNS_MAX { tests.len() - RUNS_MAX } else { 0 };

    // Replace the page atomically, so that a browser never loads an incomplete page.
    let unfinished = store.join(format!(".index-{}.html", std::process::id()));
    let page = page(&rows, unlisted, store.join(GRADES_PAGE).is_file());
    fs::write(&unfinished, page.into_string()).map_err(with_path(&unfinished))?;
    fs::rename(&unfinished, store.join("index.html"))
}

/// Returns the row of a test. `original` is the folder of its report before the reduction.
fn row(store: &Path, folder: &Path, results: &Value, original: Option<&Path>) -> Option<Markup> {
    let name = folder.file_name()?.to_str()?;
    let link =
        |folder: &Path| Some(format!("{}/index.html", printable(folder.strip_prefix(store).ok()?.to_str()?)));
    let page = link(folder)?;
    let workload = results["workload"]["name"].as_str()?;
    let verdict = printable(results["verdict"].as_str()?);
    let reason =
        if verdict == "valid" { "" } else { results["explanations"][0].as_str().unwrap_or_default() };

    let program =
        results["subject"]["name"].as_str().or_else(|| results["program"].as_str()).unwrap_or_default();

    Some(html! {
        tr class=(verdict) {
            th { a href=(page) { (date_and_time(name)) } }
            td { (printable(workload)) }
            td.program { (printable(&beginning(program, PROGRAM_MAX))) }
            td {
                span.verdict { (verdict) }
                @if results["reduced"] == true { " " span.note { "reduced" } }
            }
            td {
                div { (printable(&beginning(reason, REASON_MAX))) }
                span.note { (printable(&settings(results))) }
                @if let Some(page) = original.and_then(link) { " " a.note href=(page) { "original" } }
            }
        }
    })
}

/// Reads the `results.json` of a test, or returns a placeholder if the file is too large.
fn read_results(folder: &Path) -> Option<Value> {
    let file = folder.join("results.json");
    if fs::metadata(&file).ok()?.len() > RESULTS_MAX {
        let workload = folder.parent()?.file_name()?.to_str()?;
        let reason = "results.json is too large for this list";
        return Some(json!({"workload": {"name": workload}, "verdict": "", "explanations": [reason]}));
    }
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}

/// Describes the settings: `5 nodes, 10 clients, 100 a second, 60 s, 100 ms latency, partition, seed 7, virtual time`.
fn settings(results: &Value) -> String {
    let mut parts = Vec::new();
    if let Some(kind) = results["kind"].as_str() {
        parts.push(kind.to_owned());
    }

    for (key, noun) in [("nodes", "node"), ("concurrency", "client")] {
        let count = results[key].as_u64().and_then(|count| usize::try_from(count).ok());
        parts.extend(count.filter(|count| *count > 0).map(|count| counted(count, noun)));
    }
    for (key, divisor, unit) in
        [("rate", 1.0, "a second"), ("time_limit_ms", 1e3, "s"), ("latency_ms", 1.0, "ms latency")]
    {
        let value = results[key].as_f64().unwrap_or_default() / divisor;
        if value > 0.0 {
            let number = if value.fract() == 0.0 { value.to_string() } else { brief(value) };
            parts.push(format!("{number} {unit}"));
        }
    }

    if let Some(faults) = results["nemesis"].as_array() {
        parts.extend(faults.iter().filter_map(Value::as_str).map(str::to_owned));
    }
    if let Some(seed) = results["seed"].as_u64() {
        parts.push(format!("seed {seed}"));
    }
    if results["subject"]["is_virtual"] == true {
        parts.push("virtual time".to_owned());
    }
    parts.join(", ")
}

fn page(rows: &[Markup], unlisted: usize, has_grades: bool) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            (head("Tests", ""))
            body {
                main.runs {
                    @if has_grades { nav { a href=(GRADES_PAGE) { "Grades" } } }
                    h1 { "Tests" }
                    p.note { (counted(rows.len(), "test")) ", the newest first." }
                    (SEARCH_FIELD)
                    (table(rows))
                    script { (SCRIPT) }
                    @if unlisted > 0 {
                        p.note { "Up to " (thousands(unlisted)) " older tests are not listed." }
                    }
                }
            }
        }
        "\n"
    }
}

fn table(rows: &[Markup]) -> Markup {
    html! {
        div.wide {
            table {
                thead {
                    tr { th { "began" } th { "workload" } th { "program" } th { "verdict" } th { "reason and settings" } }
                }
                tbody {
                    @for row in rows {
                        (row) "\n"
                    }
                }
            }
        }
    }
}

/// Returns `2026-11-22 14:25:36` for `20261122T142536.123`. Both times are in UTC.
fn date_and_time(folder_name: &str) -> String {
    let digits: String = folder_name.chars().filter(char::is_ascii_digit).collect();
    let date = [0..4, 4..6, 6..8].map(|range| digits.get(range).unwrap_or("??"));
    let time = [8..10, 10..12, 12..14].map(|range| digits.get(range).unwrap_or("??"));
    format!("{} {}", date.join("-"), time.join(":"))
}
