//! The newest failure of a store: an invalid test, or a task that failed without one.

use std::fs::File;
use std::io::{self, BufReader, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::cli::outcome::{replace_file, report_time};
use crate::cli::print::terminal::print_error;
use crate::workbench::checker::Verdict;
use crate::workbench::report::store::finished_reports;
use crate::workbench::text::format::with_path;

/// The file of a [`FailedTask`]. It has no extension, because `test --plan FOLDER` runs each `*.json`.
const FAILED_TASK: &str = "failed-task";

pub(in crate::cli) enum Failure {
    /// The folder of the report of an invalid test.
    Test(PathBuf),
    Task(FailedTask),
}

/// A task that failed by a check that no plan has, such as a limit or a conversation.
#[derive(Deserialize, Serialize)]
pub(in crate::cli) struct FailedTask {
    /// When the task failed, as in the name of a report.
    time: String,
    pub(in crate::cli) name: String,
    pub(in crate::cli) repetition: Repetition,
}

/// What repeats the check of a failed task.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::cli) enum Repetition {
    /// The plan of this report, with the rules of `test --task`. The path is relative to the store.
    Report(PathBuf),
    /// Only `grade`, with these arguments.
    Grade { args: Vec<String>, reason: String },
}

impl Repetition {
    pub(in crate::cli) fn from_report(store: &Path, report: &Path) -> Self {
        Self::Report(report.strip_prefix(store).unwrap_or(report).to_owned())
    }
}

/// Makes a task the newest failure of a store. An error is only printed, so that the exit status is the verdict.
pub(in crate::cli) fn record_task(store: &Path, name: &str, repetition: Repetition) {
    /// The threads of a grade write the same temporary file.
    static WRITING: Mutex<()> = Mutex::new(());

    let _writing = WRITING.lock().expect("no thread panicked");
    let path = store.join(FAILED_TASK);
    let text = serde_json::to_string(&FailedTask { time: report_time(), name: name.to_owned(), repetition });
    if let Err(error) = text.map_err(io::Error::from).and_then(|text| replace_file(&path, &(text + "\n"))) {
        print_error(&format_args!("cannot record the failed task in {}: {error}", path.display()));
    }
}

impl Failure {
    /// Returns `None` if the store has no failure, or does not exist.
    pub(in crate::cli) fn newest(store: &Path) -> io::Result<Option<Self>> {
        let reports = match finished_reports(store) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            reports => reports.map_err(with_path(store))?,
        };
        let task = read::<FailedTask>(&store.join(FAILED_TASK)).filter(|task| match &task.repetition {
            Repetition::Report(report) => store.join(report).exists(),
            Repetition::Grade { .. } => true,
        });
        let time = task.as_ref().map_or("", |task| &task.time);
        let mut newer = reports.into_iter().take_while(|report| has_begun_since(report, time));
        Ok(newer.find(|report| is_new_failure(report)).map(Self::Test).or(task.map(Self::Task)))
    }

    /// Returns the folder of the failure's report.
    pub(super) fn report(self, store: &Path) -> Option<PathBuf> {
        match self {
            Self::Test(report) => Some(report),
            Self::Task(FailedTask { repetition: Repetition::Report(report), .. }) => Some(store.join(report)),
            Self::Task(_) => None,
        }
    }
}

/// Whether the test of a report began at this time or later.
pub(super) fn has_begun_since(report: &Path, time: &str) -> bool {
    report.file_name().is_some_and(|name| name >= time)
}

/// Whether the test of a report is invalid. A test whose node crashed is; an interrupted test is not.
///
/// A benchmark has no plan. A test of `--last` does not count, because after a crash its plan lacks the rest of the test.
pub(in crate::cli) fn is_new_failure(report: &Path) -> bool {
    #[derive(Deserialize)]
    struct Results {
        verdict: String,
        #[serde(default)]
        is_repetition: bool,
    }

    let results = read::<Results>(&report.join("results.json"));
    results.is_some_and(|results| results.verdict == Verdict::Invalid.name() && !results.is_repetition)
        && report.join("plan.json").is_file()
}

pub(super) fn read<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_reader(BufReader::new(File::open(path).ok()?)).ok()
}
