//! What `test`, `explore` and `grade` have in common for the tasks of a suite.

use std::fs::File;
use std::io::{self, BufReader};
use std::path::Path;

use serde_json::Value;

use crate::cli::print::terminal::invalid;
use crate::time;
use crate::workbench::checker::Interval;
use crate::workbench::grade::{Suite, Task};
use crate::workbench::history_file::{self, Limits, Recorded};
use crate::workbench::text::format::with_path;
use crate::workbench::verdict::requirement::Observed;
use crate::workbench::workload::Workload;

/// The suite of `test --task` and `explore --task`.
pub(in crate::cli) const SUITE: &str = "gossip-glomers";

/// The first seed of a task, unless an option sets it.
pub(in crate::cli) const FIRST_SEED: u64 = 1;

/// Number of tests in virtual time, unless the task or an option sets it.
pub(in crate::cli) const DEFAULT_SEEDS: u64 = 3;

/// Returns the tasks of [`SUITE`] that the values of `--task` name.
pub(in crate::cli) fn select(values: &[String]) -> io::Result<Vec<Task>> {
    let suite = Suite::built_in(SUITE).expect("the suite is built in");
    let tasks = suite.select(values).map_err(|name| {
        let numbers: Vec<_> = suite.tasks.iter().map(Task::number).collect();
        invalid(format!("--task {name}: no such task; expected {}", numbers.join(", ")))
    })?;
    Ok(tasks.into_iter().cloned().collect())
}

/// Returns why the history in the report of a valid test fails a requirement of the task.
pub(in crate::cli) fn unmet_requirement(
    task: &Task,
    workload: &'static dyn Workload,
    folder: &Path,
    results: &Value,
) -> io::Result<Option<String>> {
    if task.requirements.is_empty() {
        return Ok(None);
    }

    let path = folder.join("history.jsonl");
    let file = BufReader::new(File::open(&path).map_err(with_path(&path))?);
    let Recorded { histories, names, .. } = history_file::read_all(file, workload, Limits::default())
        .map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;

    let faults = fault_times(results);
    let unmet = histories.iter().find_map(|(_, history)| {
        Observed { history, names: &names, faults: &faults, is_drawn: false }.unmet(task.requirements)
    });
    Ok(unmet.map(|(_, reason)| format!("{reason}. The test is valid, but the task requires more")))
}

/// Returns when the faults in the results of a test were active.
fn fault_times(results: &Value) -> Vec<Interval> {
    let at = |micros: &Value| micros.as_u64().map_or(time::Instant::END, time::Instant::from_micros);
    let faults = results["faults"].as_array().into_iter().flatten();
    faults.map(|fault| Interval { invoked: at(&fault["from_us"]), completed: at(&fault["to_us"]) }).collect()
}
