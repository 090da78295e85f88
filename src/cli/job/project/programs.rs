//! The key `programs`: a project with a program for each workload.
//!
//! The sources decide which workloads have one, because a build does not remove the program of a deleted source.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use super::file::{Entry, find};
use super::place::{self, PROJECT_FILE};
use crate::cli::job::flags::Flags;
use crate::workbench::report::outcome::Outcome;
use crate::workbench::search_path;
use crate::workbench::text::flag::BIN;
use crate::workbench::text::format::list;
use crate::workbench::workload;

/// Maximum sources that a note names.
const NAMES_MAX: usize = 10;

/// The programs that the build puts beside that of the key `bin`.
#[derive(Default)]
pub(in crate::cli) struct Programs {
    main: PathBuf,
    key: Option<Entry>,
    /// The names of the files in its folder, or `None` if that is missing.
    sources: Option<BTreeSet<String>>,
    /// The names of the sources, without their extensions.
    names: BTreeSet<String>,
    /// The workloads that have had their [note](Self::fallback_note).
    noted: Mutex<BTreeSet<String>>,
}

impl Programs {
    /// Lists the folder of the key. `entries` are those that apply, so a command with its own `--bin` has no programs.
    pub(super) fn read(entries: &[Entry]) -> io::Result<Self> {
        let (Some(bin), Some(key)) = (find(entries, BIN.key()), find(entries, "programs")) else {
            return Ok(Self::default());
        };
        let files: Option<Vec<_>> = match fs::read_dir(key.text()?).and_then(Iterator::collect) {
            // A new project has no such folder yet.
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            files => Some(files.map_err(|error| key.error(format!("expected a folder: {error}")))?),
        };
        let sources: Option<BTreeSet<_>> = files
            .map(|files| files.iter().map(|file| file.file_name().to_string_lossy().into_owned()).collect());
        Ok(Self {
            main: bin.text()?.into(),
            noted: Mutex::default(),
            key: Some(key.clone()),
            names: sources.iter().flatten().filter_map(|source| program_name(Path::new(source))).collect(),
            sources,
        })
    }

    /// Refuses sources if `bin` is an installed program, beside which others have names such as `echo`. Call it after the build.
    pub(super) fn check(&self) -> io::Result<()> {
        let Some(key) = self.key.as_ref().filter(|_| !self.is_empty() && self.is_installed()) else {
            return Ok(());
        };
        Err(key.error(format_args!(
            "the build has to put these programs beside `bin`, but {} is an installed program: expected a `bin` of this \
             project, or no key `programs`",
            self.main.display()
        )))
    }

    /// Whether `bin` is in a folder of `PATH` outside the project, or in a virtual environment of Python.
    fn is_installed(&self) -> bool {
        let Some(folder) = self.main.parent().and_then(|folder| folder.canonicalize().ok()) else {
            return self.main.components().count() == 1 && !self.main.is_file();
        };
        let is_on_path =
            search_path::folders().into_iter().flat_map(fs::canonicalize).any(|known| known == folder);
        (is_on_path && !place::contains(Path::new(""), &self.main))
            || folder.with_file_name("pyvenv.cfg").exists()
    }

    /// Returns the program of a workload, if it has its own one.
    pub(in crate::cli) fn of(&self, workload: &str) -> Option<PathBuf> {
        let name = self.names.iter().find(|name| name.replace('_', "-") == workload)?;
        // A name without a folder would select a program on `PATH`.
        let has_folder = self.main.components().count() > 1;
        Some(if has_folder { self.main.with_file_name(name) } else { Path::new(".").join(name) })
    }

    /// Says once why a test ran the program of `bin`, if that program has never served some kind of operation.
    pub(in crate::cli) fn fallback_note(&self, outcome: &Outcome) -> Option<String> {
        let workload = &*outcome.workload.name;
        let folder = self.key.as_ref()?.text().ok()?;
        let can_have_program = workload::by_name(workload).is_some() && !self.is_installed();
        let is_due = outcome.lacks_success && can_have_program && self.of(workload).is_none();
        if !is_due || !self.noted.lock().expect("no thread panicked").insert(workload.to_owned()) {
            return None;
        }

        let sources: Vec<_> =
            self.sources.iter().flatten().filter(|name| !name.starts_with('.')).cloned().collect();
        let reason = match &self.sources {
            None => format!("the folder {folder} is missing"),
            Some(_) if sources.is_empty() => format!("the folder {folder} is empty"),
            Some(_) => {
                let others =
                    (sources.len() > NAMES_MAX).then(|| format!("{} more", sources.len() - NAMES_MAX));
                format!("{folder} has only {}", list(sources.into_iter().take(NAMES_MAX).chain(others)))
            }
        };
        Some(format!(
            "{} ran, because {reason}. If {workload} has its own program, give its source the name {workload}, and check \
             the key `programs` of {PROJECT_FILE}",
            self.main.display()
        ))
    }

    pub(in crate::cli) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Replaces the program of a workload with that of the key `bin`, from which a command in the project finds it again.
    pub(in crate::cli::job) fn with_main(&self, flags: &Flags) -> Flags {
        let is_listed = |bin: &Path| self.names.iter().any(|name| bin.ends_with(name));
        match flags.value(BIN) {
            Some(bin) if is_listed(Path::new(bin)) => flags.with(BIN, &self.main),
            _ => flags.clone(),
        }
    }
}

/// Returns `None` for the backup of a source.
fn program_name(source: &Path) -> Option<String> {
    let extension = source.extension().unwrap_or_default().to_str()?;
    let is_backup = extension.ends_with('~') || ["bak", "old", "orig"].contains(&extension);
    source.file_stem()?.to_str().filter(|_| !is_backup).map(str::to_owned)
}
