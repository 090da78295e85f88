//! Profiles a node with Linux perf, and draws its flamegraph.
//!
//! `perf` records the `launcher`, and so each process that the launcher starts. `stacks` reads the samples, and
//! `picture` draws them. `symbols` examines the program before it starts.

mod launcher;
mod perf;
mod picture;
mod stacks;
mod symbols;

use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use self::launcher::Launcher;
use self::perf::{DATA_MIB_MAX, Inlined, Recording};
use self::stacks::Stacks;
pub(crate) use self::symbols::missing_symbols;
use super::figures::Flamegraph;
use super::settings::{Candidate, Observer};
use crate::workbench::driver::running::Running;
use crate::workbench::text::format::with_path;

/// Maximum time for finding inlined functions. Some versions of `addr2line` take many minutes for a large program.
const INLINED_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum time for reading the samples without inlined functions.
const READ_TIMEOUT: Duration = Duration::from_secs(600);

/// A picture with fewer samples gets a note.
const FEW_SAMPLES: usize = 100;

/// Profiles all processes of one candidate.
pub(super) struct Profiler<'a> {
    candidate: &'a Candidate,
    picture: &'a Path,
    recording: Recording<'a>,
    launcher: Launcher,
    /// The times of the loads on perf's clock, in ascending order.
    loads: Vec<Range<Duration>>,
}

impl<'a> Profiler<'a> {
    /// Starts perf for loads of `time_limit` in total.
    pub(super) fn start(
        candidate: &'a Candidate,
        picture: &'a Path,
        time_limit: Duration,
        observer: &'a dyn Observer,
    ) -> io::Result<Self> {
        let launcher = Launcher::start(candidate.program.clone())?;
        let recording =
            Recording::start(launcher.thread_id(), &candidate.program.logs, time_limit, observer)?;
        Ok(Self { candidate, picture, recording, launcher, loads: Vec::new() })
    }

    /// Starts a process of the node.
    pub(super) fn spawn(&self) -> io::Result<Running> {
        self.launcher.spawn()
    }

    /// Runs a load. The picture has only the samples of these calls.
    pub(super) fn record<T>(&mut self, load: impl FnOnce() -> T) -> T {
        let start = perf::now();
        let result = load();
        self.loads.push(start..perf::now());
        result
    }

    /// Stops perf, writes the picture, and deletes perf's data.
    pub(super) fn finish(mut self) -> io::Result<Flamegraph> {
        let mut notes = Vec::new();
        self.recording.stop()?;
        if self.recording.is_full() {
            notes.push(format!(
                "the flamegraph lacks the end of the run: perf's data reached the limit of {DATA_MIB_MAX} MiB"
            ));
        }

        // `addr2line` is slow even for a program without debug information.
        let inlined =
            missing_symbols(&self.candidate.program.path).map_or(Inlined::Shown, |_| Inlined::Hidden);
        let stacks = match self.read_stacks(inlined, INLINED_TIMEOUT) {
            Err(error) if error.kind() == io::ErrorKind::TimedOut => {
                notes.push(format!(
                    "the flamegraph lacks inlined functions: addr2line did not find them within {INLINED_TIMEOUT:?}; \
                     use a newer perf, or less debug information"
                ));
                self.read_stacks(Inlined::Hidden, READ_TIMEOUT)?
            }
            result => result?,
        };

        let samples = stacks.samples();
        if samples < FEW_SAMPLES {
            notes.push(format!(
                "too few samples for a flamegraph: found {samples}, expected at least {FEW_SAMPLES}; use --flood, or \
                 a longer --time-limit"
            ));
        }
        if samples == 0 {
            return Ok(Flamegraph { file: None, samples, notes });
        }

        notes.extend(stacks.notes());
        fs::write(self.picture, picture::draw(&self.candidate.name, &stacks)?)
            .map_err(with_path(self.picture))?;
        let file = self.picture.file_name().map(|name| name.to_string_lossy().into_owned());
        Ok(Flamegraph { file, samples, notes })
    }

    fn read_stacks(&self, inlined: Inlined, timeout: Duration) -> io::Result<Stacks> {
        let loads = &self.loads;
        self.recording.read(inlined, timeout, |script| Stacks::read(script, loads))
    }
}
