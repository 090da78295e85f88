//! Temporary files and folders. Commands in containers can share a folder and a process id, so each name is created exclusively.
//!
//! The creator holds a lock on the entry. An entry without a lock is the leftover of a killed command.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

/// Random names rarely collide, so more attempts show another problem.
const ATTEMPTS_MAX: usize = 100;

/// Returns the empty file that marks a folder as temporary. It has the folder's name, so a renamed copy has no mark.
#[cfg(all(unix, feature = "cli"))]
fn mark_of(folder: &Path) -> PathBuf {
    folder.join(format!(".messenger-scratch-{}", folder.file_name().unwrap_or_default().display()))
}

/// Allows `clean` to remove a folder once its lock is free. A name proves nothing, because users can choose any.
#[cfg(all(unix, feature = "cli"))]
pub(crate) fn mark(folder: &Path) -> io::Result<()> {
    File::create(mark_of(folder)).map(drop)
}

#[cfg(all(unix, feature = "cli"))]
pub(crate) fn is_marked(folder: &Path) -> bool {
    mark_of(folder).is_file()
}

/// Replaces a file in one step, so that it is complete whenever the process is killed.
pub(crate) fn replace(path: &Path, text: &str) -> io::Result<()> {
    let name = |number| {
        let mut name = path.as_os_str().to_owned();
        name.push(format!(".{number}.part"));
        name.into()
    };
    let (unfinished, mut file) = create_locked(name, |path| File::create_new(path))?;
    let replaced = file.write_all(text.as_bytes()).and_then(|()| fs::rename(&unfinished, path));
    if replaced.is_err() {
        let _ = fs::remove_file(unfinished);
    }
    replaced
}

/// Creates an entry with a random number in its name. `create` must fail if the entry exists.
pub(crate) fn create_locked(
    name: impl Fn(u32) -> PathBuf,
    create: impl Fn(&Path) -> io::Result<File>,
) -> io::Result<(PathBuf, File)> {
    let mut last = ErrorKind::NotFound.into();
    for _ in 0..ATTEMPTS_MAX {
        let path = name(fastrand::u32(..));
        match create(&path) {
            Ok(entry) => {
                // Without locks in the file system, `clean` gets none either, and removes nothing.
                let _ = entry.lock();
                // `clean` can have removed the entry before it was locked.
                if path.exists() {
                    return Ok((path, entry));
                }
            }
            Err(error) if matches!(error.kind(), ErrorKind::AlreadyExists | ErrorKind::NotFound) => {
                last = error;
            }
            Err(error) => return Err(error),
        }
    }
    Err(last)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn taken_names_are_skipped_up_to_the_limit() {
        let attempts = Cell::new(0);
        let create = |_: &Path| {
            attempts.set(attempts.get() + 1);
            Err(ErrorKind::AlreadyExists.into())
        };
        let error = create_locked(|number| number.to_string().into(), create).unwrap_err();
        assert_eq!((error.kind(), attempts.get()), (ErrorKind::AlreadyExists, ATTEMPTS_MAX));
    }
}
