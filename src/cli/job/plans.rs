//! The files that `--plan` and `--regressions` name.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::{env, io};

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use crate::cli::input::{is_json, read_text};
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::{invalid, print_note};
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

/// Returns the files of `test --plan FOLDER`, or `None` if the path names one plan. Notes the files that it leaves out.
pub(super) fn of_folder(path: &Path) -> io::Result<Option<Vec<PathBuf>>> {
    // The report of a very long test has results, but no plan.
    if !path.is_dir() || path.join(RESULTS).exists() {
        note_other_plans(path);
        return Ok(None);
    }

    let (mut files, single) = (plan_files(path)?, plan_file(path));
    // The folder of a `plan.json` can have files of other programs.
    if single.exists() {
        files.retain(|file| *file == single || is_plan(file));
    }
    if files.is_empty() {
        return Err(invalid(format!(
            "--plan {}: the folder has no plan.json and no other *.json; expected a folder of plans, or the folder of \
             a report, such as store/latest",
            path.display()
        )));
    }
    note_skipped("--plan", path, &files);
    Ok((files != [single]).then_some(files))
}

/// Notes the other files of a folder whose `plan.json` runs alone.
pub(super) fn note_other_plans(path: &Path) {
    let plan = plan_file(path);
    if path.is_dir() && plan.exists() {
        note_skipped("--plan", path, &[plan, path.join(RESULTS)]);
    }
}

/// Names each `*.json` of a folder that is not `used`, and each subfolder with a plan.
pub(in crate::cli) fn note_skipped(flag: &str, folder: &Path, used: &[PathBuf]) {
    let used: HashSet<_> = used.iter().collect();
    let describe = |path: PathBuf| {
        let name = quoted(path.file_name()?);
        if path.is_dir() {
            plan_files(&path).ok()?.iter().any(|file| is_plan(file)).then(|| name + "/")
        } else {
            (is_json(&path) && !used.contains(&path)).then_some(name)
        }
    };
    let entries = folder.read_dir().into_iter().flatten().flatten();
    let mut names: Vec<_> = entries.filter_map(|entry| describe(entry.path())).collect();
    names.sort();
    if names.len() > NAMES_MAX {
        let others = names.split_off(NAMES_MAX);
        names.push(format!("{} more", others.len()));
    }
    if !names.is_empty() {
        let folder = quoted(folder.as_os_str());
        print_note(&format_args!("{flag} {folder}: these do not run: {}", list(names)));
    }
}

/// Whether a file is meant as a plan. It can be damaged.
pub(super) fn is_plan(file: &Path) -> bool {
    // Reading a FIFO can block.
    let Some(Ok(text)) = file.is_file().then(|| read_text(file, PLAN_MEBIBYTES_MAX)) else { return false };
    match serde_json::from_str::<HashMap<String, &RawValue>>(&text) {
        // The `workload` of results is an object.
        Ok(fields) => fields.get("workload").is_some_and(|value| value.get().starts_with('"')),
        Err(error) => !error.is_data() && text.contains("\"workload\""),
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
