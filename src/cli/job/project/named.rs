//! Whether `--bin` names a program that the build of a project can write.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use super::file::{Entry, find};
use super::keys::Given;
use super::place;
use crate::cli::job::interpreters::runs_code;
use crate::cli::job::options::program;
use crate::workbench::search_path;
use crate::workbench::text::flag::{BIN, NODE_ARGS, POSITIONAL, SUBMISSIONS};

/// Whether the program of `--bin`, or a file among its arguments, belongs to the project in `folder`.
///
/// Only the build determines which files it writes. So each file counts that is in the project, or beside a file of the
/// keys `bin` and `args`. So does an interpreter without an existing file, which can run a module or a command.
pub(super) fn is_of_project(given: &Given<'_>, entries: &[Entry], folder: &Path) -> bool {
    let Some(bin) = given.flags.value(BIN).filter(|_| !given.flags.has(SUBMISSIONS)) else { return false };
    let keys = [BIN.key(), "args"].into_iter().filter_map(|key| find(entries, key)).flat_map(Entry::words);
    let keys: Vec<&Path> = keys.map(Path::new).collect();
    let beside_keys = keys.iter().filter_map(|key| Some(folder.join(key.parent()?)));
    let folders: Vec<_> = beside_keys.chain([folder.to_owned()]).collect();
    let is_inside = |file: &Path| folders.iter().any(|folder| place::contains(folder, file));

    // The positional argument of `grade` is its suite.
    let is_grade = given.command.get_name() == "grade";
    let args = given.flags.iter().filter(|flag| flag.is(NODE_ARGS) || (flag.is(POSITIONAL) && !is_grade));
    let args: Vec<_> = args.filter_map(|arg| arg.value.as_deref()).map(Path::new).collect();
    let is_interpreter = Path::new(bin).file_name().and_then(OsStr::to_str).is_some_and(runs_code);
    let lacks_file = is_interpreter && !args.iter().any(|arg| arg.exists());
    let files = args.into_iter().filter(|arg| arg.exists() || keys.contains(arg)).map(Path::to_owned);

    // A build such as `go install` writes a program on `PATH`.
    keys.first() == Some(&Path::new(bin))
        || lacks_file
        || files
            .chain([file_of(bin)])
            .any(|file| is_inside(&file) || file.canonicalize().is_ok_and(|target| is_inside(&target)))
}

/// Returns the file that `--bin` runs. It need not exist.
fn file_of(bin: &OsStr) -> PathBuf {
    let file = program(bin.into());
    search_path::find(&file).unwrap_or(file)
}
