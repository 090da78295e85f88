//! The file of `--junit`.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use super::terminal::invalid;
use crate::workbench::report::junit::{self, Case, CaseOutcome};
use crate::workbench::report::outcome::{Outcome, Status};
use crate::workbench::text::format::with_path;
use crate::workbench::verdict::line::{Kind, Line};

pub(in crate::cli) fn write(path: &Path, suite: &str, cases: &[Case]) -> io::Result<()> {
    fs::write(path, junit::junit(suite, cases)?).map_err(with_path(path))
}

/// Replaces earlier results with an error, which stays if this command ends before its own.
///
/// Refuses a file with other content, unless its name ends with `.xml`: it can be the program or the plan.
pub(in crate::cli) fn forget_success(path: &Path) -> io::Result<()> {
    // `/dev/stdout` can lead to a regular file.
    let is_regular = path.is_file() && !path.starts_with("/dev") && !path.starts_with("/proc");
    let text = if is_regular { fs::read(path).unwrap_or_default() } else { Vec::new() };
    if !has_results(&text) {
        let is_replaceable =
            text.is_empty() || path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("xml"));
        let refusal = || {
            invalid(format!(
                "--junit {}: the file exists and has no JUnit results; expected a new file",
                path.display()
            ))
        };
        return if is_replaceable { Ok(()) } else { Err(refusal()) };
    }
    write(path, "messenger", &[error("messenger", &"the command is still running, or ended without results")])
}

fn has_results(text: &[u8]) -> bool {
    let text = String::from_utf8_lossy(text);
    text.trim_start_matches(|c: char| c.is_whitespace() || c == '\u{feff}').starts_with('<')
        && text.contains("<testsuite")
}

/// Returns the case of something that could not run.
pub(in crate::cli) fn error(name: &str, error: &impl ToString) -> Case {
    Case { name: name.to_owned(), took: Duration::ZERO, outcome: CaseOutcome::Error(error.to_string()) }
}

/// Returns the result of a test, with its first reason and its next step. `footer` follows them.
pub(in crate::cli) fn outcome(ended: &Outcome, footer: Option<String>) -> CaseOutcome {
    // An error on stderr stands before the reason of the verdict.
    let reasons = ended.explanations.iter().take(1 + usize::from(ended.stderr_cause.is_some()));
    let reasons =
        ended.task_failure.clone().map_or_else(|| reasons.cloned().collect(), |reason| vec![reason]);
    let lines = reasons.into_iter().chain(ended.lines.of_kind(Kind::Help).map(Line::full)).chain(footer);
    let text = lines.collect::<Vec<_>>().join("\n");
    match ended.verdict {
        _ if ended.is_passed() => CaseOutcome::Passed,
        Status::Valid | Status::Invalid => CaseOutcome::Failed(text),
        verdict => CaseOutcome::Error(format!("{}: {text}", verdict.name())),
    }
}
