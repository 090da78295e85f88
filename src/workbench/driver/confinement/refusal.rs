//! Names a file that a submission could not read. The kernel reports that only to the process, so its errors are searched.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use super::readable::Readable;
use crate::workbench::driver::start_error::first_line;
use crate::workbench::text::flag::ALLOW_READ;
use crate::workbench::text::format::printable;

/// Maximum bytes of the end of a log that are searched.
const END_BYTES: i64 = 8192;

/// Returns the end of each file in a folder.
pub(super) fn ends_of_logs(folder: &Path) -> String {
    let mut ends = Vec::new();
    for mut log in fs::read_dir(folder).into_iter().flatten().flatten().flat_map(|log| File::open(log.path()))
    {
        // This fails for a shorter file, which is then read from its start.
        let _ = log.seek(SeekFrom::End(-END_BYTES));
        ends.push(b'\n');
        let _ = log.read_to_end(&mut ends);
    }
    String::from_utf8_lossy(&ends).into_owned()
}

/// Returns the hint for the errors of a submission, which runs in `folder`.
pub(super) fn of_stderr(stderr: &str, folder: &Path, readable: &Readable) -> Option<String> {
    let mut lines = stderr.lines().filter(|line| line.contains("denied") || line.contains("Denied"));
    lines.find_map(|line| {
        // A path in quotes can have spaces.
        let words = line.split(['\'', '"']).chain(line.split([' ', ':', '(', ')', '`', '\'', '"']));
        hint(words.map(Path::new), folder, readable)
    })
}

/// Returns the hint for a program that is refused, or whose interpreter is.
pub(super) fn of_start(
    error: &io::Error,
    program: &Path,
    folder: &Path,
    readable: &Readable,
) -> Option<String> {
    let line = first_line(program);
    let interpreter = line.strip_prefix("#!").and_then(|command| command.split_whitespace().next());
    let paths = [program].into_iter().chain(interpreter.map(Path::new));
    hint(paths.filter(|_| error.kind() == ErrorKind::PermissionDenied), folder, readable)
}

fn hint<'a>(paths: impl Iterator<Item = &'a Path>, folder: &Path, readable: &Readable) -> Option<String> {
    let mut paths = paths.flat_map(|path| folder.join(path).canonicalize());
    let path = paths.find(|path| path.is_file() && !path.starts_with(folder) && !readable.contains(path))?;
    let name = printable(&path.to_string_lossy()).into_owned();
    Some(if readable.is_hidden(&path) {
        format!("a submission cannot read or run {name}")
    } else {
        format!("a submission cannot read {name}; if it should, pass that file or its folder to {ALLOW_READ}")
    })
}
