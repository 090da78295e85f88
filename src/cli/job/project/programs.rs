//! The key `programs`: a project with a program for each workload.
//!
//! The sources decide which workloads have one, because a build does not remove the program of a deleted source.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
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
    names: BTreeSet<OsString>,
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
        let names = sources.iter().filter_map(|source| Some(source.path().file_stem()?.to_owned()));
        Ok(Self { main: bin.text()?.into(), names: names.collect() })
    }

    /// Returns the program of a workload, if it has its own one.
    pub(in crate::cli) fn of(&self, workload: &str) -> Option<PathBuf> {
        self.names.contains(OsStr::new(workload)).then(|| self.main.with_file_name(workload))
    }

    /// Replaces the program of a workload with that of the key `bin`, from which a command in the project finds it again.
    pub(in crate::cli::job) fn with_main(&self, flags: &Flags) -> Flags {
        let is_listed = |bin: &Path| bin.file_name().is_some_and(|name| self.names.contains(name));
        match flags.value("--bin") {
            Some(bin) if is_listed(Path::new(bin)) => flags.with("--bin", &self.main),
            _ => flags.clone(),
        }
    }
}
