//! Profiles a node with Linux perf, and draws its flamegraph.
//!
//! `perf` records the `launcher`, and so each process that the launcher starts. `stacks` reads the samples, and
//! `picture` draws them. `symbols` examines the program before it starts.

mod functions;
mod launcher;
mod perf;
mod picture;
mod stacks;
mod symbols;

use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use std::{fs, io, thread};

use self::functions::Changes;
use self::launcher::Launcher;
use self::perf::{DATA_MIB_MAX, Inlined, Recording};
use self::stacks::Stacks;
pub(crate) use self::symbols::missing_symbols;
use super::figures::{Flamegraph, ProgramFigures};
use super::settings::{Candidate, Observer, Settings};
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
    /// Starts perf.
    pub(super) fn start(
        candidate: &'a Candidate,
        picture: &'a Path,
        settings: &Settings,
        observer: &'a dyn Observer,
    ) -> io::Result<Self> {
        let launcher = Launcher::start(candidate.program.clone(), candidate.has_disk)?;
        // Each busy node adds samples, and the driver needs one core.
        let free_cores = thread::available_parallelism().map_or(1, |cores| cores.get() - 1).max(1);
        let time_limit = settings.time_limit * settings.node_count().min(free_cores).try_into().unwrap_or(1);
        let recording =
            Recording::start(launcher.thread_id(), &candidate.program.logs, time_limit, observer)?;
        Ok(Self { candidate, picture, recording, launcher, loads: Vec::new() })
    }

    /// Starts a process of a node.
    pub(super) fn spawn(&self, node: usize) -> io::Result<Running> {
        self.launcher.spawn(node)
    }

    /// Runs a load. The picture has only the samples of these calls.
    pub(super) fn record<T>(&mut self, load: impl FnOnce() -> T) -> T {
        let start = perf::now();
        let result = load();
        self.loads.push(start..perf::now());
        result
    }

    /// Stops perf, writes the picture and its stacks, and deletes perf's data.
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
            return Ok(Flamegraph { notes, ..Flamegraph::default() });
        }

        notes.extend(stacks.notes());
        let folded = picture::fold(&stacks)?;
        Ok(Flamegraph {
            file: write(self.picture, &picture::draw(&self.candidate.name, &folded)?)?,
            folded_file: write(&self.picture.with_extension("folded"), folded.as_bytes())?,
            samples,
            notes,
            owners: stacks.owners,
            hottest: functions::hottest(&folded),
            ..Flamegraph::default()
        })
    }

    fn read_stacks(&self, inlined: Inlined, timeout: Duration) -> io::Result<Stacks> {
        let loads = &self.loads;
        self.recording.read(inlined, timeout, |script| Stacks::read(script, loads))
    }
}

/// Draws how the flamegraph of the first program differs from that of each other program. All files are in `folder`.
pub(super) fn draw_differences(programs: &mut [ProgramFigures], folder: &Path) -> io::Result<()> {
    let read = |program: &ProgramFigures| {
        let file = program.flamegraph.as_ref().and_then(|flamegraph| flamegraph.folded_file.as_ref());
        let path = file.map(|file| folder.join(file));
        path.map(|path| fs::read_to_string(&path).map_err(with_path(&path))).transpose()
    };

    let Some((first, others)) = programs.split_first_mut() else { return Ok(()) };
    for (number, other) in (1..).zip(others) {
        let Some((before, after)) = read(other)?.zip(read(first)?) else { continue };
        #[expect(clippy::cast_precision_loss, reason = "counts are below 2^53")]
        let scale = first.responses() as f64 / other.responses() as f64;
        let title = format!("{} compared with {}", first.program, other.program);
        let changes = Changes::new(&before, scale, &after);
        let has_changed = |stack: &str| changes.samples.contains_key(functions::innermost(stack));
        let picture = picture::draw(&title, &picture::difference(&before, scale, &after, has_changed)?)?;
        if let Some(flamegraph) = &mut other.flamegraph {
            flamegraph.changed = changes.largest();
            flamegraph.differential_file =
                write(&folder.join(format!("flamegraph-diff-{number}.svg")), &picture)?;
        }
    }
    Ok(())
}

/// Writes a file, and returns its name.
fn write(path: &Path, bytes: &[u8]) -> io::Result<Option<String>> {
    fs::write(path, bytes).map_err(with_path(path))?;
    Ok(path.file_name().map(|name| name.to_string_lossy().into_owned()))
}
