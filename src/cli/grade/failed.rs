//! Records a failed task for `test --last`, which finds only invalid tests by their reports.

use std::path::Path;

use super::args::GradeArgs;
use crate::cli::job::exercise::SUITE;
use crate::cli::store::failure::{Repetition, is_new_failure, record_task};
use crate::workbench::grade::table::Graded;
use crate::workbench::report::junit::CaseOutcome;

/// Records a task that has not passed, unless its test is invalid.
pub(super) fn record(args: &GradeArgs, store: &Path, graded: &Graded<'_>) {
    let name = &graded.task.name;
    let repetition = match (&graded.outcome, graded.report.as_deref().and_then(Path::parent)) {
        (CaseOutcome::Passed, _) => return,
        (_, Some(report)) if is_new_failure(report) => return,
        (CaseOutcome::Failed(_), Some(report)) if args.suite_name() == SUITE => {
            Repetition::from_report(store, report)
        }
        (CaseOutcome::Failed(reason) | CaseOutcome::Error(reason), _) => {
            let reason = reason.lines().next().unwrap_or_default().to_owned();
            Repetition::Grade { args: arguments(args, name), reason }
        }
    };
    record_task(store, name, repetition);
}

/// Returns the arguments that grade one task with the same program and seeds.
fn arguments(args: &GradeArgs, task: &str) -> Vec<String> {
    let mut words = vec![args.suite_name()];
    let options = [
        ("--task", Some(task.to_owned())),
        ("--seed", (args.seed != 1).then(|| args.seed.to_string())),
        ("--seeds", args.seeds.map(|seeds| seeds.to_string())),
        ("--submissions", args.submissions.as_ref().map(|folder| folder.display().to_string())),
        ("--bin", args.bin.clone()),
    ];
    words.extend(options.into_iter().filter_map(|(flag, value)| Some([flag.to_owned(), value?])).flatten());
    words.extend(args.sim.then(|| "--sim".to_owned()));
    words.extend((!args.args.is_empty()).then(|| "--".to_owned()));
    words.extend(args.args.iter().map(|word| word.to_string_lossy().into_owned()));
    words
}
