//! The key `programs`: a project with a program for each workload.
//!
//! The sources decide which workloads have one, because a build does not remove the program of a deleted source.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::file::{Entry, find};
use crate::cli::job::flags::Flags;

/// The programs that the build puts beside that of the key `bin`.
#[derive(Default)]
pub(in crate::cli) struct Programs {
    main: PathBuf,
    /// The names of the sources, without their extensions.
    names: BTreeSet<String>,
}

impl Programs {
    /// Lists the folder of the key. `entries` are those that apply, so a command with its own `--bin` has no programs.
    pub(super) fn read(entries: &[Entry]) -> io::Result<Self> {
        let (Some(bin), Some(key)) = (find(entries, "bin"), find(entries, "programs")) else {
            return Ok(Self::default());
        };
        let sources = match fs::read_dir(key.text()?).and_then(Iterator::collect) {
            // A new project has no such folder yet.
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            sources => sources.map_err(|error| key.error(format!("expected a folder: {error}")))?,
        };
        let names = sources.iter().filter_map(|source| program_name(&source.path()));
        Ok(Self { main: bin.text()?.into(), names: names.collect() })
    }

    /// Returns the program of a workload, if it has its own one.
    pub(in crate::cli) fn of(&self, workload: &str) -> Option<PathBuf> {
        let name = self.names.iter().find(|name| name.replace('_', "-") == workload)?;
        Some(self.main.with_file_name(name))
    }

    pub(in crate::cli) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Replaces the program of a workload with that of the key `bin`, from which a command in the project finds it again.
    pub(in crate::cli::job) fn with_main(&self, flags: &Flags) -> Flags {
        let is_listed = |bin: &Path| self.names.iter().any(|name| bin.ends_with(name));
        match flags.value("--bin") {
            Some(bin) if is_listed(Path::new(bin)) => flags.with("--bin", &self.main),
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
