//! `store/index.html`: the list of all tests in a store.

use std::cmp::Reverse;
use std::fmt::Write as _;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::page::write_head;
use crate::json::text::beginning;
use crate::workbench::text::format::{Escaped, brief, counted, thousands, with_path};

/// Maximum tests in the list.
pub const RUNS_MAX: usize = 1_000;

/// Maximum characters of a reason in the list.
const REASON: usize = 240;

/// Maximum bytes of a `results.json`. A test with a larger file is listed without its results.
const RESULTS_MAX: u64 = 4 << 20;

/// Writes the list of tests in a store. A store has a folder for each workload, which has a folder for each test. The name of a
/// test's folder is its time. Other files are ignored.
///
/// # Errors
/// If the store cannot be read or the list cannot be written.
pub fn write_index(store: &Path) -> io::Result<()> {
    let workloads = folders(store)?;
    let mut tests: Vec<_> = workloads.iter().flat_map(|of| folders(of).unwrap_or_default()).collect();
    tests.sort_by_key(|folder| Reverse(order(folder)));
    let mut rows = tests.iter().filter_map(|folder| row(store, folder));
    let listed: Vec<String> = rows.by_ref().take(RUNS_MAX).collect();
    let more = if listed.len() == RUNS_MAX { tests.len() - RUNS_MAX } else { 0 };
    // Replace the page atomically, so that a browser never loads an incomplete page.
    let unfinished = store.join(format!(".index-{}.html", std::process::id()));
    fs::write(&unfinished, page(&listed, more)).map_err(with_path(&unfinished))?;
    fs::rename(&unfinished, store.join("index.html"))
}

/// Returns the folders in a folder, without symbolic links such as `latest`: the tests behind the links are listed anyway.
fn folders(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder)?.filter_map(Result::ok);
    let folders = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    Ok(folders.map(|folder| folder.path()).collect())
}

/// Returns the sort key of a test's folder: its time, its number and its path. The number distinguishes folders of the same
/// millisecond: `20261122T142536.123-2`.
fn order(folder: &Path) -> (String, u64, PathBuf) {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let (time, number) = name.split_once('-').unwrap_or((&name, "1"));
    (time.to_owned(), number.parse().unwrap_or_default(), folder.to_owned())
}

/// Returns the row of a test, if the folder has its report.
fn row(store: &Path, folder: &Path) -> Option<String> {
    let began = folder.file_name()?.to_str()?;
    let page = folder.join("index.html");
    let is_time = began.len() > 8 && began.bytes().take(8).all(|byte| byte.is_ascii_digit());
    if !is_time || !page.is_file() {
        return None;
    }
    let file = folder.join("results.json");
    let results: Value = if fs::metadata(&file).ok()?.len() > RESULTS_MAX {
        let workload = folder.parent()?.file_name()?.to_str()?;
        let reason = "results.json is too large for this list";
        json!({"workload": {"name": workload}, "verdict": "", "explanations": [reason]})
    } else {
        serde_json::from_slice(&fs::read(file).ok()?).ok()?
    };
    let verdict = results["verdict"].as_str()?;
    let reason = results["explanations"][0].as_str().filter(|_| verdict != "valid").unwrap_or_default();
    Some(format!(
        r#"<tr class="{verdict}"><th><a href="{}">{}</a></th><td>{}</td><td><span class="verdict">{verdict}</span></td><td>{}<br/><span class="note">{}</span></td></tr>"#,
        Escaped(page.strip_prefix(store).ok()?.to_str()?),
        Escaped(&spoken(began)),
        Escaped(results["workload"]["name"].as_str()?),
        Escaped(&beginning(reason, REASON)),
        Escaped(&settings(&results)),
        verdict = Escaped(verdict),
    ))
}

/// Describes the settings: `5 nodes, 10 clients, 100 a second, 60 s, 100 ms latency, partition, seed 7, ./node`.
fn settings(results: &Value) -> String {
    let numbers = [
        ("nodes", 1.0, "nodes"),
        ("concurrency", 1.0, "clients"),
        ("rate", 1.0, "a second"),
        ("time_limit_ms", 1e3, "s"),
        ("latency_ms", 1.0, "ms latency"),
    ];
    let numbers = numbers.into_iter().filter_map(|(name, unit, what)| {
        let value = results[name].as_f64().filter(|value| *value > 0.0)? / unit;
        let value = if value.fract() == 0.0 { value.to_string() } else { brief(value) };
        Some(format!("{value} {what}"))
    });
    let faults = results["nemesis"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let seed = results["seed"].as_u64().map(|seed| format!("seed {seed}"));
    let program = results["program"].as_str().map(|program| beginning(program, 80).into_owned());
    let kind = results["kind"].as_str().map(str::to_owned);
    let parts = kind.into_iter().chain(numbers).chain(faults.map(str::to_owned)).chain(seed).chain(program);
    parts.collect::<Vec<_>>().join(", ")
}

fn page(rows: &[String], more: usize) -> String {
    let mut html = String::new();
    // Writing to a string cannot fail.
    let _ = write_head(&mut html, &"Runs", "");
    let _ = write!(
        html,
        r#"<body>
<main class="runs">
<h1>Runs</h1>
<p class="note">{}, the newest first.</p>
<div class="wide"><table>
<thead><tr><th>began</th><th>workload</th><th>verdict</th><th>reason and settings</th></tr></thead>
<tbody>
{}
</tbody>
</table></div>
"#,
        counted(rows.len(), "run"),
        rows.join("\n"),
    );
    if more > 0 {
        let _ = writeln!(html, "<p class=\"note\">Up to {} older runs are not listed.</p>", thousands(more));
    }
    html + "</main>\n</body>\n</html>\n"
}

/// Returns `2026-11-22 14:25:36` for `20261122T142536.123`. Both times are in UTC.
fn spoken(began: &str) -> String {
    let digits: String = began.chars().filter(char::is_ascii_digit).collect();
    let part = |from: usize, to: usize| digits.get(from..to).unwrap_or("??");
    let (date, time) = ([part(0, 4), part(4, 6), part(6, 8)], [part(8, 10), part(10, 12), part(12, 14)]);
    format!("{} {}", date.join("-"), time.join(":"))
}
