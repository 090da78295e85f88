//! `--plan FOLDER`: runs all plans of a folder that is no report, such as the saved failures of `explore`.

use std::io;
use std::path::{Path, PathBuf};

use super::args::TestArgs;
use super::runner::run_all;
use crate::cli::interrupt::check_signal;
use crate::cli::job::faults::check_driver;
use crate::cli::job::options::{plan_file, plan_files, read_plan};
use crate::cli::job::own_node::OwnNode;
use crate::cli::print::terminal::{invalid, verdict_status};
use crate::workbench::checker::Verdict;
use crate::workbench::report::junit::Case;
use crate::workbench::text::format::{counted, with_path};

/// Whether a path is a folder of plans. The report of a very long test has results, but no plan.
pub(super) fn has_plans(path: &Path) -> bool {
    path.is_dir() && !plan_file(path).exists() && !path.join("results.json").exists()
}

/// Runs each plan, also after a failure, and returns the worst exit status. Adds each test to `cases`.
pub(super) fn run(
    folder: &Path,
    args: &mut TestArgs,
    own: OwnNode<'_>,
    cases: &mut Vec<Case>,
) -> io::Result<u8> {
    let files = checked_files(folder, args, own)?;
    args.is_one_of_many = true;

    let mut statuses = Vec::new();
    let mut failed = Vec::new();
    for file in &files {
        args.announce(&format!("plan {}", file.display()))?;
        args.plan = Some(file.clone());
        let first = cases.len();
        let status = run_all(args, own, cases)?;

        let name = file.file_name().unwrap_or_default().to_string_lossy();
        for (number, case) in (1..).zip(&mut cases[first..]) {
            case.name =
                if args.test_count == 1 { name.to_string() } else { format!("{name}, test {number}") };
        }
        check_signal()?;
        statuses.push(status);
        failed.extend((status != 0).then(|| format!("  not valid: {}", file.display())));
    }

    args.announce(&format!("{} of {} passed", files.len() - failed.len(), counted(files.len(), "plan")))?;
    failed.iter().try_for_each(|line| args.announce(line))?;
    // An unknown test has a higher status than an invalid one, but is not worse.
    let unknown = verdict_status(Verdict::Unknown);
    Ok(statuses.into_iter().max_by_key(|&status| (status != 0, status != unknown, status)).unwrap_or(0))
}

/// Returns the files of a folder, if each has a plan that can run.
fn checked_files(folder: &Path, args: &TestArgs, own: OwnNode<'_>) -> io::Result<Vec<PathBuf>> {
    let files = plan_files(folder)?;
    if files.is_empty() {
        return Err(invalid(format!(
            "--plan {}: the folder has no plan.json and no other *.json; expected a folder of plans, or the folder of \
             a report, such as store/latest",
            folder.display()
        )));
    }
    for file in &files {
        check_driver(&read_plan(file, own.workloads)?.settings, args.driver()).map_err(with_path(file))?;
    }
    Ok(files)
}
