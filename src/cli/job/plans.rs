//! The files that `--plan` and `--regressions` name.

use std::ffi::OsStr;
use std::path::{self, Path, PathBuf};
use std::{env, io};

use serde::Deserialize;

use crate::cli::input::{expecting, is_json, read_text};
use crate::cli::print::terminal::invalid;
use crate::workbench::program;
use crate::workbench::report::origin::{DATA_RACE, of_outcome};
use crate::workbench::report::outcome::Outcome;
use crate::workbench::text::format::with_path;
use crate::workbench::workload::Workload;
use crate::workbench::world::origin::Origin;
use crate::workbench::world::plan::Plan;

/// The folder in which `explore` saves failures, unless a key or a flag names another one.
pub(super) const REGRESSIONS_FOLDER: &str = "regressions";

/// The note after a failure has passed in real time.
pub(in crate::cli) const BY_CHANCE: &str =
    "in real time, a test can pass by chance although the bug is still there: repeat it a few times";

/// The plan of a report has up to a million operations.
pub(super) const PLAN_MEBIBYTES_MAX: usize = 256;

/// Maximum plans of a folder.
const PLANS_MAX: usize = 10_000;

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

/// Whether a file has a failure that a search has saved. A search saves none of messenger's own nodes.
pub(in crate::cli) fn is_saved_failure(file: &Path, plan: &Plan) -> bool {
    // A file of an earlier version does not state it, but its name ends with a CRC-32.
    let has_hash = |name: &str| {
        let hash = name.rsplit('-').next().unwrap_or_default();
        name.starts_with(plan.workload.name()) && hash.len() == 8 && u32::from_str_radix(hash, 16).is_ok()
    };
    plan.origin.is_saved
        || plan.seed_counts.is_some()
        || path::absolute(file)
            .is_ok_and(|file| file.parent().is_some_and(|folder| folder.ends_with(REGRESSIONS_FOLDER)))
        || file.file_stem().and_then(OsStr::to_str).is_some_and(has_hash)
}

/// Returns the outcome and the folder of a plan's report, if it is part of a complete one.
pub(super) fn report_of(plan: &Path) -> Option<(Outcome, PathBuf)> {
    let file = plan_file(plan);
    if !file.ends_with("plan.json") {
        return None;
    }
    let folder = file.parent()?;
    let outcome = Outcome::read(folder).ok()?;
    (!outcome.program.is_empty()).then(|| (outcome, folder.to_owned()))
}

/// Returns the origin of a plan whose file has none. Up to format 4, only its report and its name show the origin.
fn origin_from_report(plan: &Plan, path: &Path) -> Origin {
    let mut origin =
        report_of(path).map_or_else(|| plan.origin.clone(), |(outcome, _)| of_outcome(&outcome, plan));
    origin.was_data_race |= path.file_name().is_some_and(|name| name.to_string_lossy().contains(DATA_RACE));
    origin
}

#[derive(Deserialize)]
struct Head {
    workload: PathBuf,
}

/// Reads the plan of `--plan`.
pub(in crate::cli) fn read_plan(path: &Path, workloads: &[&'static dyn Workload]) -> io::Result<Plan> {
    if path.is_dir() && !plan_file(path).exists() {
        return Err(invalid(format!(
            "--plan {}: the folder has no plan.json; expected the folder of a report, such as store/latest",
            path.display()
        )));
    }

    let file = &plan_file(path);
    let text = read_text(file, PLAN_MEBIBYTES_MAX)
        .map_err(expecting(file, "a plan, a folder of plans, or a report such as store/latest"))?;
    // The user's program comes first. Any other one can be read, but does not run.
    let unnamed = serde_json::from_str(&text)
        .ok()
        .map(|Head { workload }| workload)
        .filter(|name| program::is_path(name))
        .map(|path| program::unnamed(&path));
    let mut plan = Plan::of_workloads(&[workloads, unnamed.as_slice()].concat(), &text)
        .map_err(|error| invalid(format!("{}: {error}", file.display())))?;
    if !plan.origin.is_stated() {
        plan.origin = origin_from_report(&plan, path);
    }
    Ok(plan)
}
