//! The files of `--junit`, `--summary` and `--csv`, before a command has results for them.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::plans::plan_file;
use crate::cli::print::junit;
use crate::cli::print::terminal::invalid;

/// Each flag, the usual extension of its file, and a text near the start of such a file.
const KINDS: [(&str, &str, &str); 3] = [
    ("--junit", "xml", "<testsuite"),
    ("--summary", "json", r#""search":"#),
    ("--csv", "csv", "submission,points"),
];

/// Number of bytes in which that text is.
const START_BYTES: usize = 100;

/// Refuses a file that can be the user's program, plan or suite. Replaces earlier `JUnit` results with an error, which stays if
/// this command ends before it has its own. `path_of` returns the value of a flag.
pub(super) fn prepare(path_of: impl Fn(&str) -> Option<PathBuf>) -> io::Result<()> {
    let plan = path_of("--plan").and_then(|plan| plan_file(&plan).canonicalize().ok());
    for (flag, extension, mark) in KINDS {
        let Some(path) = path_of(flag).filter(|path| is_regular(path)) else { continue };
        let text = fs::read(&path).unwrap_or_default();
        let has_results = String::from_utf8_lossy(&text[..text.len().min(START_BYTES)]).contains(mark);
        let has_extension = path.extension().is_some_and(|found| found.eq_ignore_ascii_case(extension));
        if !(text.is_empty() || has_results || has_extension)
            || (plan.is_some() && path.canonicalize().ok() == plan)
        {
            return Err(invalid(format!(
                "{flag} {}: the file exists, and {flag} has not written it; expected a new file",
                path.display()
            )));
        }

        if flag == "--junit" && has_results {
            let case = junit::error("messenger", &"the command is still running, or ended without results");
            junit::write(&path, "messenger", &[case])?;
        }
    }
    Ok(())
}

/// `/dev/stdout` can lead to a regular file.
fn is_regular(path: &Path) -> bool {
    path.is_file() && !path.starts_with("/dev") && !path.starts_with("/proc")
}
