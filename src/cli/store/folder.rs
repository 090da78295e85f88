//! Creates reports, and the links and the list that lead to them.

use std::io::{self, ErrorKind};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, SystemTime};
use std::{fs, thread};

use clap::Args;

use crate::cli::print::terminal::{print_error, print_note};
use crate::workbench::report::runs::write_index;
use crate::workbench::report::temporary;
use crate::workbench::text::format::with_path;

/// The folder of a store that has a further store for each submission of a grade.
pub(in crate::cli) const SUBMISSIONS: &str = "submissions";

/// The folder in the report of a test that ran again alone. It has the report of the run beside other tests.
pub(in crate::cli) const FIRST_RUN: &str = "first-run";

/// Time between two updates of the list of tests during a search. Each update reads up to a thousand reports.
const LIST_INTERVAL: Duration = Duration::from_secs(3);

// The options of each subcommand that reads the project file.
#[derive(Args)]
pub(in crate::cli) struct StoreArgs {
    /// Folder of the reports
    #[arg(long = "store", id = "store", value_name = "FOLDER", default_value = "store")]
    pub(in crate::cli) path: PathBuf,
    /// Ignore messenger.toml
    #[arg(long = "no-project", id = "no_project")]
    _ignores_project: bool,
}

/// The store of one command. It replaces only what Messenger wrote, because the folder can be any of the user's.
pub(in crate::cli) struct Store {
    pub(in crate::cli) path: PathBuf,
    /// When the command began, as in the name of a report.
    pub(super) began: String,
    /// Whether the list of tests lacks a report of this command.
    is_list_old: AtomicBool,
    has_noted_link: AtomicBool,
}

impl Store {
    pub(in crate::cli) fn new(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            began: report_time(),
            is_list_old: false.into(),
            has_noted_link: false.into(),
        }
    }

    /// Creates the folder unless it exists. A new store keeps itself out of git.
    pub(in crate::cli) fn create(&self) -> io::Result<()> {
        if self.path.is_dir() {
            return Ok(());
        }
        let ignore = || fs::write(self.path.join(".gitignore"), "# Written by messenger.\n*\n");
        fs::create_dir_all(&self.path).and_then(|()| ignore()).map_err(with_path(&self.path))
    }

    /// Creates `store/echo/20261122T142536.123` with a folder for logs. A second test in the same millisecond gets
    /// `20261122T142536.123-2`.
    pub(in crate::cli) fn create_report(&self, workload: &str) -> io::Result<PathBuf> {
        self.create()?;
        let time = report_time();
        let parent = self.path.join(workload);
        fs::create_dir_all(&parent).map_err(with_path(&parent))?;

        let mut folder = parent.join(&time);
        let mut number = 1;
        while let Err(error) = fs::create_dir(&folder) {
            if error.kind() != ErrorKind::AlreadyExists {
                return Err(with_path(&folder)(error));
            }
            number += 1;
            folder = parent.join(format!("{time}-{number}"));
        }

        fs::create_dir(folder.join("node-logs")).map_err(with_path(&folder))?;
        Ok(folder)
    }

    /// Links `current` to the report of a running test.
    pub(in crate::cli) fn announce(&self, report: &Path) {
        self.link(&self.path, "current", report);
    }

    /// Links `latest` to a finished report.
    pub(in crate::cli) fn publish(&self, report: &Path) {
        for parent in [Some(&*self.path), report.parent()].into_iter().flatten() {
            self.link(parent, "latest", report);
        }
        self.note_change();
    }

    /// Makes [`update_list`](Self::update_list) write the list of tests.
    pub(in crate::cli) fn note_change(&self) {
        self.is_list_old.store(true, Ordering::Relaxed);
    }

    /// Writes the list of tests, if this command has changed it. An error is only printed.
    pub(in crate::cli) fn update_list(&self) {
        if self.is_list_old.swap(false, Ordering::Relaxed) {
            write_list(&self.path);
        }
    }

    /// Runs `work`, and updates the list of tests at intervals meanwhile.
    pub(in crate::cli) fn update_list_during<T>(&self, work: impl FnOnce() -> T) -> T {
        thread::scope(|scope| {
            // The end of `work` drops the sender, also in a panic.
            let (_sender, receiver) = mpsc::channel::<()>();
            scope.spawn(move || {
                while receiver.recv_timeout(LIST_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    // The last update of the command prints an error that remains.
                    if self.is_list_old.swap(false, Ordering::Relaxed) && write_index(&self.path).is_err() {
                        self.note_change();
                    }
                }
            });
            work()
        })
    }

    fn link(&self, parent: &Path, name: &str, report: &Path) {
        let link = parent.join(name);
        if !make_room(&link) {
            if !self.has_noted_link.swap(true, Ordering::Relaxed) {
                print_note(&format_args!(
                    "{} is not a link to a report, so it stays as it is",
                    link.display()
                ));
            }
            return;
        }
        if let Ok(target) = report.strip_prefix(parent) {
            // Not every file system has links, and the report is complete without them.
            let _ = symlink(target, link);
        }
    }
}

/// Removes a link to a report. Returns `false` if something else has its name.
fn make_room(link: &Path) -> bool {
    match fs::read_link(link) {
        Ok(target) if after_time(&target).is_some() => drop(fs::remove_file(link)),
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        // A copied store can have the report here instead of a link. It may be the only copy, so it is renamed.
        Err(_) if link.join("results.json").is_file() || link.join("node-logs").is_dir() => {
            let numbered = |number| PathBuf::from(format!("{}-{number}", link.display()));
            let unused = (1..=u32::MAX).map(numbered).find(|path| !path.exists());
            return unused.is_some_and(|unused| fs::rename(link, unused).is_ok());
        }
        _ => return false,
    }
    true
}

pub(super) fn write_list(store: &Path) {
    match write_index(store) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            print_note(&format_args!("no list of tests: {error}"));
        }
        Err(error) => print_error(&format_args!("cannot write the list of tests: {error}")),
        Ok(()) => {}
    }
}

/// Returns what follows the time in the name of a report of Messenger or Maelstrom, with 0 for each digit.
pub(super) fn after_time(report: &Path) -> Option<String> {
    let shape = report.file_name()?.to_string_lossy().replace(|c: char| c.is_ascii_digit(), "0");
    shape.strip_prefix("00000000T000000.000").map(str::to_owned)
}

/// Returns the present time as the name of a report has it. These texts sort by their times.
pub(super) fn report_time() -> String {
    time_in_name(SystemTime::now())
}

pub(super) fn time_in_name(time: SystemTime) -> String {
    humantime::format_rfc3339_millis(time).to_string().replace(['-', ':', 'Z'], "")
}

/// Replaces a file in one step, so that it is complete whenever the process is killed.
pub(in crate::cli) fn replace_file(path: &Path, text: &str) -> io::Result<()> {
    // A rename would replace a link or a device, such as /dev/stdout, and not write to it.
    if fs::symlink_metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
        return fs::write(path, text);
    }

    fs::create_dir_all(path.parent().unwrap_or(path))?;
    temporary::replace(path, text)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn tests_of_the_same_millisecond_have_different_folders() {
        let store =
            Store::new(&std::env::temp_dir().join(format!("messenger-folders-{}", std::process::id())));
        let folders: BTreeSet<_> = (0..100).map(|_| store.create_report("echo").unwrap()).collect();
        fs::remove_dir_all(store.path).unwrap();
        let has_second = folders.iter().any(|folder| folder.to_str().unwrap().ends_with("-2"));
        assert!(folders.len() == 100 && has_second, "{folders:?}");
    }
}
