//! The programs to grade: one in the current folder, or one in each subfolder of `--submissions`.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

use super::args::GradeArgs;
use crate::cli::job::interpreters::{is_code, runs_code};
use crate::cli::print::terminal::invalid;
use crate::cli::store::{SUBMISSIONS, Store};

const SUBMISSIONS_MAX: usize = 10_000;

pub(super) struct Submission {
    pub(super) name: String,
    /// The working folder of its programs. `None` is the current folder.
    pub(super) folder: Option<PathBuf>,
    pub(super) store: Store,
}

/// Returns the submissions in the order of their names. Without `--submissions`, the only one has the name `program`.
pub(super) fn find(args: &GradeArgs, program: &str) -> io::Result<Vec<Submission>> {
    let root = &args.output.store.path;
    let Some(parent) = &args.submissions else {
        return Ok(vec![Submission { name: program.to_owned(), folder: None, store: Store::new(root) }]);
    };

    let folders = subfolders(parent, root, SUBMISSIONS_MAX)
        .map_err(|error| invalid(format!("--submissions {}: {error}", parent.display())))?;
    let submission = |folder: PathBuf| {
        let name = folder.file_name().unwrap_or_default().to_owned();
        let store = Store::new(&root.join(SUBMISSIONS).join(&name));
        Submission { name: name.to_string_lossy().into_owned(), folder: Some(folder), store }
    };
    Ok(folders.into_iter().map(submission).collect())
}

/// Whether `--bin` or one of its arguments names a file in the folder of a submission.
pub(super) fn are_named(args: &GradeArgs, submissions: &[Submission]) -> bool {
    let mut paths = args.args.iter().flat_map(|word| in_each(word.as_ref(), submissions));
    have_programs(args, submissions) || paths.any(|path| path.exists())
}

/// Whether `--bin` names a file in the folder of a submission. Only a bare name can be a program on `PATH`.
fn have_programs(args: &GradeArgs, submissions: &[Submission]) -> bool {
    let Some(bin) = &args.bin else { return false };
    let is_path = is_inside(bin.as_ref()) && bin.contains(['/', '{']);
    is_path || in_each(bin.as_ref(), submissions).any(|path| path.is_file())
}

/// Whether a program on `PATH` is an interpreter for a file in `folder`, with these arguments.
///
/// An unknown program needs a script among its arguments, and a name that no other submission has.
pub(super) fn is_interpreter<'a>(
    program: &'a str,
    args: impl Iterator<Item = &'a OsStr>,
    folder: &Path,
    submissions: &[Submission],
) -> bool {
    let manifest = match program {
        "cargo" => Some("Cargo.toml"),
        "npm" => Some("package.json"),
        "make" => Some("Makefile"),
        _ => None,
    };
    let args: Vec<_> = args.collect();
    if manifest.is_none() && !runs_code(program) {
        let is_script = |path: PathBuf| {
            is_inside(&path) && folder.join(&path).is_file() && (is_code(&path) || path.extension().is_none())
        };
        return args.iter().flat_map(|arg| paths_of(arg)).any(is_script)
            && !in_each(program.as_ref(), submissions).any(|path| path.is_file());
    }

    // An argument can be a command of a shell, a class path, or an option with its value.
    let parts = args.iter().filter_map(|arg| arg.to_str()).flat_map(|arg| arg.split([' ', ':', '=', '*']));
    let mut words = args.iter().copied().chain(parts.chain(manifest).map(OsStr::new));
    words.any(|word| names_code(folder, word))
}

/// Whether a word names a file, a folder with files, or a module such as `app.Main` in the folder of a submission.
fn names_code(folder: &Path, word: &OsStr) -> bool {
    let has_files =
        |path: PathBuf| path.is_file() || fs::read_dir(path).is_ok_and(|mut files| files.next().is_some());
    !word.is_empty() && paths_of(word).any(|path| is_inside(&path) && has_files(folder.join(path)))
}

/// Returns the paths that a word can name: itself, or those of a module, as in `app.main` or Python's `-mapp`.
fn paths_of(word: &OsStr) -> impl Iterator<Item = PathBuf> {
    let module = word.to_string_lossy().trim_start_matches("-m").replace('.', "/");
    let modules = ["py", "class", "js"].map(|extension| PathBuf::from(format!("{module}.{extension}")));
    modules.into_iter().chain([word.into(), module.into()])
}

/// Returns a path in the folder of each submission, unless it leaves that folder.
fn in_each(path: &Path, submissions: &[Submission]) -> impl Iterator<Item = PathBuf> {
    let folders = submissions.iter().filter_map(|submission| submission.folder.as_ref());
    folders.filter(|_| is_inside(path)).map(move |folder| folder.join(path))
}

fn is_inside(path: &Path) -> bool {
    path.components().all(|part| matches!(part, Component::CurDir | Component::Normal(_)))
}

/// Returns the sorted subfolders, without hidden ones and without the store.
fn subfolders(parent: &Path, store: &Path, count_max: usize) -> io::Result<Vec<PathBuf>> {
    let store = store.canonicalize().ok();
    let mut folders = Vec::new();
    for entry in fs::read_dir(parent)? {
        let entry = entry?;
        let path = entry.path();
        let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        let is_store = store.is_some() && path.canonicalize().ok() == store;
        if path.is_dir() && !is_hidden && !is_store {
            folders.push(path);
        }
        if folders.len() > count_max {
            return Err(invalid(format!("too many subfolders: expected at most {count_max}")));
        }
    }

    if folders.is_empty() {
        return Err(invalid("no subfolder: expected one for each submission"));
    }
    folders.sort();
    Ok(folders)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_folders_and_the_store_do_not_count_for_the_limit() {
        let parent = std::env::temp_dir().join(format!("messenger-submissions-{}", std::process::id()));
        for name in ["b", "a", ".git", "store"] {
            fs::create_dir_all(parent.join(name)).unwrap();
        }
        let [at_limit, above] = [2, 1].map(|count_max| subfolders(&parent, &parent.join("store"), count_max));
        fs::remove_dir_all(&parent).unwrap();

        assert_eq!(at_limit.unwrap(), [parent.join("a"), parent.join("b")]);
        assert_eq!(above.unwrap_err().to_string(), "too many subfolders: expected at most 1");
    }
}
