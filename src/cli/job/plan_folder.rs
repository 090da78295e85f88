//! Decides which files of a folder run as plans, and names the others.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::Deserialize;
use serde_json::value::RawValue;

use super::command_line::CommandLine;
use super::plans::{PLAN_MEBIBYTES_MAX, plan_file, plan_files};
use crate::cli::input::{is_json, read_text};
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::{invalid, print_note};
use crate::workbench::report::outcome::RESULTS;
use crate::workbench::text::flag::Flag;
use crate::workbench::text::format::list;
use crate::workbench::text::text_file::EncodingError;
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::gap_kind::GapKind;

/// Maximum files that a note names.
const NAMES_MAX: usize = 10;

/// Returns the files that `test --plan FOLDER` runs, or `None` if the path names one plan.
pub(super) fn files(path: &Path) -> io::Result<Option<Vec<PathBuf>>> {
    // The report of a very long test has results, but no plan.
    if !path.is_dir() || path.join(RESULTS).exists() {
        return Ok(None);
    }

    let single = plan_file(path);
    if single.exists() {
        // The folder of a `plan.json` can have any number of files of other programs.
        let mut files = plan_files(path).unwrap_or_default();
        files.retain(|file| *file == single || is_plan(file));
        return Ok((files.len() > 1).then_some(files));
    }

    let files = plan_files(path)?;
    if files.is_empty() {
        return Err(invalid(format!(
            "--plan {}: the folder has no plan.json and no other *.json; expected a folder of plans, or the folder of \
             a report, such as store/latest",
            path.display()
        )));
    }
    Ok(Some(files))
}

/// Returns what is [`unused`] in a folder whose `plan.json` runs alone.
pub(in crate::cli) fn unused_beside(path: &Path) -> Vec<PathBuf> {
    let plan = plan_file(path);
    if path.is_dir() && plan.exists() { unused(path, &[plan, path.join(RESULTS)]) } else { Vec::new() }
}

/// Returns each `*.json` and each subfolder with a plan, except the `used` ones.
pub(in crate::cli) fn unused(folder: &Path, used: &[PathBuf]) -> Vec<PathBuf> {
    let used: HashSet<_> = used.iter().collect();
    let paths = folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    paths
        .filter(|path| !used.contains(path) && if path.is_dir() { has_plan(path) } else { is_json(path) })
        .collect()
}

/// Prints the entries of a folder that do not run. They are a gap if a plan is among them.
pub(in crate::cli) fn note_skipped(flag: Flag, folder: &Path, paths: &[PathBuf], line: &CommandLine<'_>) {
    let Some(gap) = skipped(flag, folder, paths) else { return };
    if paths.iter().any(|path| has_plan(path)) {
        line.add_gap(gap);
    } else {
        print_note(&gap);
    }
}

/// Returns the gap that names these entries of a folder, if there are any.
pub(in crate::cli) fn skipped(flag: Flag, folder: &Path, paths: &[PathBuf]) -> Option<Gap> {
    if paths.is_empty() {
        return None;
    }
    let name =
        |path: &PathBuf| quoted(path.file_name().unwrap_or_default()) + if path.is_dir() { "/" } else { "" };
    let mut names: Vec<_> = paths.iter().map(name).collect();
    names.sort();
    if names.len() > NAMES_MAX {
        let others = names.split_off(NAMES_MAX);
        names.push(format!("{} more", others.len()));
    }
    Some(Gap::new(
        GapKind::SkippedPlans,
        format!("{flag} {} skips {}", quoted(folder.as_os_str()), list(names)),
    ))
}

/// Whether a path is a plan, or a folder with one.
pub(in crate::cli) fn has_plan(path: &Path) -> bool {
    is_plan(path) || plan_files(path).is_ok_and(|files| files.iter().any(|file| is_plan(file)))
}

/// Whether a file is meant as a plan. It can be damaged.
pub(super) fn is_plan(file: &Path) -> bool {
    // Reading a FIFO can block.
    if !is_json(file) || !file.is_file() {
        return false;
    }
    let text = match read_text(file, PLAN_MEBIBYTES_MAX) {
        Ok(text) => text,
        // A wrong byte must not hide a saved failure, so only valid JSON without a workload is no plan.
        Err(error) => {
            return error.downcast::<EncodingError>().is_ok()
                && fs::read(file).is_ok_and(|bytes| {
                    let text = String::from_utf8_lossy(&bytes);
                    serde_json::from_str::<&RawValue>(&text).is_err() || is_plan_text(&text)
                });
        }
    };
    is_plan_text(&text)
}

fn is_plan_text(text: &str) -> bool {
    // The output of `--json` can have several values.
    let first = HashMap::<String, &RawValue>::deserialize(&mut serde_json::Deserializer::from_str(text));
    match first {
        // The results of `check` also name a workload.
        Ok(fields) if fields.contains_key("anomalies") => false,
        Ok(fields) => fields.get("workload").is_some_and(|value| value.get().starts_with('"')),
        Err(error) if error.is_data() => false,
        Err(_) => text
            .split_once("\"workload\"")
            .is_some_and(|(_, rest)| rest.trim_start_matches([':', ' ']).starts_with('"')),
    }
}
