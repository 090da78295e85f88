//! Finds programs in the folders of `PATH`, as `execvp` does.

use std::path::{Path, PathBuf};
use std::{env, io};

use rustix::fs::{Access, access};
use rustix::io::Errno;

/// The folders in which the C library looks for a program if `PATH` is not set.
const DEFAULT: &str =
    if cfg!(target_env = "musl") { "/usr/local/bin:/bin:/usr/bin" } else { "/bin:/usr/bin" };

/// Returns the folders in their order. A relative one begins in the working folder.
pub(crate) fn folders() -> Vec<PathBuf> {
    env::split_paths(&env::var_os("PATH").unwrap_or_else(|| DEFAULT.into())).collect()
}

/// Returns the path of a program. A name without a slash is the first executable file in the [`folders`].
pub(crate) fn find(program: &Path) -> io::Result<PathBuf> {
    if program.as_os_str().as_encoded_bytes().contains(&b'/') {
        return Ok(program.into());
    }

    let mut error = Errno::NOENT;
    for path in folders().into_iter().map(|folder| folder.join(program)) {
        if path.is_file() && access(&path, Access::EXEC_OK).is_ok() {
            return Ok(path);
        }
        if path.exists() {
            error = Errno::ACCESS;
        }
    }
    Err(error.into())
}
