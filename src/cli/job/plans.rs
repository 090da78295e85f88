//! The files that `--plan` and `--regressions` name.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::{env, io};

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use crate::cli::input::{is_json, read_text};
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::invalid;
use crate::workbench::report::outcome::RESULTS;
use crate::workbench::text::format::{list, with_path};
use crate::workbench::workload::Workload;
use crate::workbench::world::plan::Plan;

/// The plan of a report has up to a million operations.
const PLAN_MEBIBYTES_MAX: usize = 256;

/// Maximum plans of a folder.
const PLANS_MAX: usize = 10_000;

/// Maximum files that a note names.
const NAMES_MAX: usize = 10;

/// What `test --plan` runs.
pub(super) struct Selection {
    /// The plans of a folder. `None` if the path names one plan.
    pub(super) files: Option<Vec<PathBuf>>,
    /// A note on the files that do not run.
    pub(super) skipped: Option<String>,
}

pub(super) fn select(path: &Path) -> io::Result<Selection> {
    // The report of a very long test has results, but no plan.
    if !path.is_dir() || path.join(RESULTS).exists() {
        return Ok(Selection { files: None, skipped: skipped_beside(path) });
    }

    let single = plan_file(path);
    let files = if single.exists() {
        // The folder of a `plan.json` can have any files of other programs.
        let mut files = plan_files(path).unwrap_or_default();
        files.retain(|file| *file == single || is_plan(file));
        if files.len() <= 1 {
            return Ok(Selection { files: None, skipped: skipped_beside(path) });
        }
        files
    } else {
        plan_files(path)?
    };
    if files.is_empty() {
        return Err(invalid(format!(
            "--plan {}: the folder has no plan.json and no other *.json; expected a folder of plans, or the folder of \
             a report, such as store/latest",
            path.display()
        )));
    }
    Ok(Selection { skipped: skipped("--plan", path, &files), files: Some(files) })
}

/// Returns the note of [`skipped`] for a folder whose `plan.json` runs alone.
pub(in crate::cli) fn skipped_beside(path: &Path) -> Option<String> {
    let plan = plan_file(path);
    if !path.is_dir() || !plan.exists() {
        return None;
    }
    skipped("--plan", path, &[plan, path.join(RESULTS)])
}

/// Returns a note that names each `*.json` and each subfolder with a plan, except the `used` ones.
pub(in crate::cli) fn skipped(flag: &str, folder: &Path, used: &[PathBuf]) -> Option<String> {
    let used: HashSet<_> = used.iter().collect();
    let describe = |path: PathBuf| {
        let name = quoted(path.file_name()?);
        if path.is_dir() {
            plan_files(&path).ok()?.iter().any(|file| is_plan(file)).then(|| name + "/")
        } else {
            is_json(&path).then_some(name)
        }
    };
    let paths = folder.read_dir().ok()?.flatten().map(|entry| entry.path());
    let mut names: Vec<_> = paths.filter(|path| !used.contains(path)).filter_map(describe).collect();
    names.sort();
    if names.len() > NAMES_MAX {
        let others = names.split_off(NAMES_MAX);
        names.push(format!("{} more", others.len()));
    }
    (!names.is_empty()).then(|| format!("{flag} {} skips {}", quoted(folder.as_os_str()), list(names)))
}

/// Whether a file is meant as a plan. It can be damaged.
pub(super) fn is_plan(file: &Path) -> bool {
    // Reading a FIFO can block.
    if !is_json(file) || !file.is_file() {
        return false;
    }
    let text = read_text(file, PLAN_MEBIBYTES_MAX).unwrap_or_default();
    // The output of `--json` can have several values.
    let first = HashMap::<String, &RawValue>::deserialize(&mut serde_json::Deserializer::from_str(&text));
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

/// Returns the path of the same file without links, relative to the current folder if it is inside.
pub(in crate::cli) fn without_links(path: &Path) -> PathBuf {
    // A slash at the end would follow the link.
    let has_link =
        path.components().collect::<PathBuf>().ancestors().any(|part| part.is_symlink() && part.is_dir());
    let Some(real) = path.canonicalize().ok().filter(|_| has_link) else { return path.to_owned() };
    let current = env::current_dir().unwrap_or_default();
    real.strip_prefix(&current).ok().filter(|_| real != current).unwrap_or(&real).to_owned()
}

/// Returns the file that `--plan` names: the plan itself, or the folder or page of its report.
pub(in crate::cli) fn plan_file(path: &Path) -> PathBuf {
    if path.is_dir() {
        path.join("plan.json")
    } else if path.ends_with("index.html") {
        path.with_file_name("plan.json")
    } else {
        path.to_owned()
    }
}

/// Returns the files `*.json` of a folder in the order of their names, without hidden files.
pub(in crate::cli) fn plan_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in folder.read_dir().map_err(with_path(folder))? {
        let name = entry.map_err(with_path(folder))?.file_name();
        if is_json(Path::new(&name)) && !name.as_encoded_bytes().starts_with(b".") {
            files.push(folder.join(name));
        }
        if files.len() > PLANS_MAX {
            return Err(invalid(format!(
                "{}: too many plans: expected at most {PLANS_MAX}",
                folder.display()
            )));
        }
    }
    files.sort();
    Ok(files)
}

/// Whether the plan of a report lists an operation. The workload of the plan need not be known.
pub(super) fn has_operations(report: &Path) -> bool {
    #[derive(Deserialize)]
    struct Operations {
        operations: Vec<IgnoredAny>,
    }

    let text = read_text(&plan_file(report), PLAN_MEBIBYTES_MAX).unwrap_or_default();
    serde_json::from_str::<Operations>(&text).is_ok_and(|plan| !plan.operations.is_empty())
}

/// Reads the plan of `--plan`.
pub(in crate::cli) fn read_plan(path: &Path, workloads: &[&'static dyn Workload]) -> io::Result<Plan> {
    if path.is_dir() && !plan_file(path).exists() {
        return Err(invalid(format!(
            "--plan {}: the folder has no plan.json; expected the folder of a report, such as store/latest",
            path.display()
        )));
    }

    let path = &plan_file(path);
    let text = read_text(path, PLAN_MEBIBYTES_MAX).map_err(with_path(path))?;
    Plan::of_workloads(workloads, &text).map_err(|error| invalid(format!("{}: {error}", path.display())))
}
