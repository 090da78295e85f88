//! Gives a submission Go's compiled standard library, which takes longer to build than a node has for its start.
//!
//! The user's own cache can hold a teacher's solution. So another one has only that library.

use std::collections::BTreeMap;
use std::env;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::fs::{FlockOperation, flock};

use super::permissions::Permissions;
use crate::workbench::search_path;

pub(super) const VARIABLE: &str = "GOCACHE";

/// Maximum levels of subfolders that are searched for Go code.
const DEPTH_MAX: usize = 3;

/// Fills the cache of a submission with links, if it may compile Go. Returns the folder to which they lead.
///
/// Without them, Go only takes longer. So an error is ignored.
pub(super) fn share(permissions: &Permissions, variables: &BTreeMap<OsString, OsString>) -> Option<PathBuf> {
    let Permissions { folder, program, .. } = permissions;
    let program = folder.join(program);
    if (program.starts_with(folder) && is_compiled(&program)) || !has_go_code(folder, DEPTH_MAX) {
        return None;
    }

    let variable = |name| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let caches = variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")?.join(".cache")))?;
    let shared = caches.join("messenger/go-build");
    build(&shared, variables).and_then(|()| link(&shared, variables[OsStr::new(VARIABLE)].as_ref())).ok()?;
    shared.canonicalize().ok()
}

fn is_compiled(program: &Path) -> bool {
    let mut start = [0; 4];
    program.is_file()
        && File::open(program).and_then(|mut file| file.read_exact(&mut start)).is_ok()
        && matches!(&start, b"\x7FELF" | b"\xCF\xFA\xED\xFE")
}

fn has_go_code(folder: &Path, depth: usize) -> bool {
    fs::read_dir(folder).into_iter().flatten().flatten().any(|entry| {
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            return depth > 0 && has_go_code(&path, depth - 1);
        }
        path.ends_with("go.mod") || path.extension().is_some_and(|extension| extension == "go")
    })
}

/// Builds the standard library, once for each installation of Go.
fn build(cache: &Path, variables: &BTreeMap<OsString, OsString>) -> io::Result<()> {
    let go = search_path::find(Path::new("go"))?;
    let file = go.metadata()?;
    let mark = cache.join(format!("built-{}-{}", file.ino(), file.ctime()));
    fs::create_dir_all(cache)?;
    let lock = File::open(cache)?;
    flock(&lock, FlockOperation::LockExclusive)?;
    if mark.exists() {
        return Ok(());
    }

    let mut command = Command::new(go);
    // No file of a submission is above this folder.
    command.args(["build", "std"]).current_dir("/").env_clear().envs(variables).env(VARIABLE, cache);
    if command.output()?.status.success() { fs::write(mark, "") } else { Ok(()) }
}

fn link(source: &Path, cache: &Path) -> io::Result<()> {
    for group in fs::read_dir(source)?.flatten().filter(|group| group.path().is_dir()) {
        let links = cache.join(group.file_name());
        fs::create_dir_all(&links)?;
        for entry in fs::read_dir(group.path())?.flatten() {
            symlink(entry.path(), links.join(entry.file_name()))?;
        }
    }
    Ok(())
}
