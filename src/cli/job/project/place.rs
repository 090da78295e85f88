//! Finds the project that encloses the current folder, and enters it.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::{self, Component, Path, PathBuf};
use std::{env, io};

use clap::{Command, ValueHint};
use rustix::process::geteuid;

use crate::cli::job::flags::{Flags, name_of};
use crate::cli::print::terminal::{invalid, print_note};
use crate::workbench::program;
use crate::workbench::text::flag::{AGAINST, NODE_ARGS, POSITIONAL, WORKLOAD};
use crate::workbench::text::format::with_path;

pub(in crate::cli) const PROJECT_FILE: &str = "messenger.toml";

pub(super) fn has_file(folder: &Path) -> bool {
    folder.join(PROJECT_FILE).symlink_metadata().is_ok()
}

/// Returns the nearest folder above this one that has a project file.
pub(super) fn above(folder: &Path) -> Option<PathBuf> {
    let folder = env::current_dir().ok()?.join(folder);
    folder.ancestors().skip(1).find(|folder| folder.join(PROJECT_FILE).is_file()).map(Path::to_owned)
}

/// Whether a file is in a folder or below it, by its name or behind a link. The file need not exist.
pub(in crate::cli::job) fn contains(folder: &Path, file: &Path) -> bool {
    let (Ok(folder), Ok(file)) = (Path::new(".").join(folder).canonicalize(), path::absolute(file)) else {
        return false;
    };
    let parent = file.ancestors().skip(1).find_map(|parent| parent.canonicalize().ok());
    let is_named_inside =
        file.starts_with(&folder) && !file.components().any(|part| part == Component::ParentDir);
    is_named_inside || parent.is_some_and(|parent| parent.starts_with(&folder))
}

/// Whether the file of a folder belongs to the user. In a folder such as `/tmp`, another user could choose the build.
pub(super) fn is_own(folder: &Path) -> bool {
    let file = folder.join(PROJECT_FILE);
    let is_own =
        |metadata: io::Result<Metadata>| metadata.is_ok_and(|metadata| metadata.uid() == geteuid().as_raw());
    is_own(file.symlink_metadata()) && is_own(file.metadata())
}

/// Like [`is_own`], with a note about the file of another user.
///
/// A command that `tests_nodes` without `-w` relies on the project. It gets an error, because it would pass with messenger's own node.
pub(super) fn is_trusted(folder: &Path, flags: &Flags, tests_nodes: bool) -> io::Result<bool> {
    if is_own(folder) {
        return Ok(true);
    }

    let problem = distrust(folder);
    if tests_nodes && !flags.has(WORKLOAD) {
        return Err(invalid(format!("{problem}; to test messenger's own node, pass --no-project")));
    }
    print_note(&problem);
    Ok(false)
}

/// Says why the file of a folder is not [the user's](is_own).
pub(super) fn distrust(folder: &Path) -> String {
    let file = folder.join(PROJECT_FILE);
    format!("{} belongs to another user: to use it, run the command in its folder", file.display())
}

/// Makes a folder the current one. The paths in `flags` keep their meaning.
pub(super) fn enter(folder: &Path, command: &Command, flags: &mut Flags) -> io::Result<()> {
    let is_path = |name: &str| {
        command.get_arguments().any(|arg| name_of(arg) == name && arg.get_value_hint() == ValueHint::AnyPath)
    };
    for flag in flags.iter_mut().filter(|flag| !flag.is(NODE_ARGS)) {
        let Some(value) = flag.value.as_ref().filter(|value| *value != "-") else { continue };
        // A suite can also be a name, and `--against` a command.
        let may_be_file = flag.is(AGAINST) || (flag.is(POSITIONAL) && command.get_name() == "grade");
        let is_file = if may_be_file {
            Path::new(value).is_file()
        } else {
            is_path(&flag.name) || (flag.is(WORKLOAD) && program::is_path(value))
        };
        if is_file {
            flag.value = Some(path::absolute(value)?.into());
        }
    }
    env::set_current_dir(folder).map_err(with_path(folder))
}
