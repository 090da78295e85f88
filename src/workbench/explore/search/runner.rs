//! Runs the plans of a search, and keeps the stderr of their nodes for a report.

use std::cell::{Cell, RefCell};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, SystemTime};
use std::{fs, io};

use super::starts::{REACHES_MACHINE, Sharing};
use crate::workbench::driver::processes::{Ending, has_files, interrupted};
use crate::workbench::driver::subject::{Driver, Subject};
use crate::workbench::driver::traced::Originals;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::run_plan;
use crate::workbench::report::{Report, temporary};
use crate::workbench::text::format::with_path;
use crate::workbench::verdict::Results;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;
use crate::workbench::{interrupt, program};

/// Real time after which a test of processes is long, and between two reports of its progress.
const LONG_TEST: Duration = Duration::from_secs(2);

/// Gets a long test at intervals, and `None` at its end.
type OnLongTest<'a> = Box<dyn Fn(Option<&World>) + Sync + 'a>;

thread_local! {
    /// Only the thread that traces a process can copy it.
    static KEPT: RefCell<Option<Kept>> = const { RefCell::new(None) };
}

/// The started nodes that a thread copies.
struct Kept {
    originals: Originals,
    /// It has the data folders of the running test, at the path that the originals know.
    folder: Scratch,
}

/// Runs tests on any thread. The first error of a test stops the search.
pub(crate) struct Runner<'a> {
    subject: &'a Subject<'a>,
    /// The folder in which each test of processes has a temporary folder.
    store: &'a Path,
    /// Why the search stopped early, unless a signal is the reason: a program cannot be started, for example.
    stopped: Mutex<Option<io::Error>>,
    pub(super) sharing: Sharing,
    pub(crate) on_long_test: OnLongTest<'a>,
    /// Gets each seed, and each test before the seeds, that a signal has ended.
    pub(crate) on_interrupted: Box<dyn Fn(&Run) + Sync + 'a>,
}

/// How the processes of a test begin.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Start {
    /// As copies of started nodes.
    Copied,
    New,
}

/// A completed test.
pub(crate) struct Run {
    pub(crate) world: World,
    pub(crate) results: Results,
    /// Simulated nodes have no output.
    output: Option<ProcessOutput>,
    /// The signal that has ended the test, as a clause.
    interruption: Option<String>,
}

/// What the processes of a test have left.
pub(super) struct ProcessOutput {
    ending: Ending,
    folder: Scratch,
    start: Start,
}

/// A folder that is deleted when this value is dropped.
struct Scratch {
    path: PathBuf,
    /// Keeps `messenger clean` from removing the folder.
    _lock: fs::File,
}

impl<'a> Runner<'a> {
    pub(crate) fn new(subject: &'a Subject<'a>, store: &'a Path) -> Self {
        Self {
            subject,
            store,
            stopped: Mutex::new(None),
            sharing: Sharing::default(),
            on_long_test: Box::new(|_| {}),
            on_interrupted: Box::new(|_| {}),
        }
    }

    pub(crate) const fn driver(&self) -> Driver {
        self.subject.driver()
    }

    /// Runs the nodes until the test is over, and discards their output.
    pub(super) fn drive(&self, world: &mut World, start: Start) {
        self.run_nodes(world, start, &|| true);
    }

    /// Runs new nodes, and discards their output. Processes end as soon as the test `is_done`.
    pub(super) fn run_until(&self, world: &mut World, is_done: &dyn Fn(&World) -> bool) -> io::Result<()> {
        if self.driver().has_processes() {
            self.run_processes(world, Start::New, &|world| !is_done(world))?.complete()?;
        } else {
            self.drive(world, Start::New);
        }
        Ok(())
    }

    /// Runs a test, with copies if its plan and the program allow that.
    pub(super) fn run(&self, plan: Plan) -> Run {
        self.run_prepared(plan, Start::Copied, |_| {}, &|| true)
    }

    pub(super) fn run_anew(&self, plan: Plan) -> Run {
        self.run_anew_while(plan, &|| true)
    }

    /// Like [`run_anew`](Self::run_anew), but abandons the test unless it still `is_needed`.
    pub(super) fn run_anew_while(&self, plan: Plan, is_needed: &dyn Fn() -> bool) -> Run {
        self.run_prepared(plan, Start::New, |_| {}, is_needed)
    }

    /// Like [`run`](Self::run), but ends the processes and returns `None` as soon as `has_time` is `false`.
    pub(super) fn run_while(&self, plan: Plan, has_time: &dyn Fn() -> bool) -> Option<Run> {
        Some(self.run_prepared(plan, Start::Copied, |_| {}, has_time)).filter(|run| !run.world.is_abandoned())
    }

    /// Like [`run_anew`](Self::run_anew), but slower: stderr has its exact place among the messages.
    ///
    /// The test is abandoned as soon as `has_time` is `false`.
    pub(super) fn run_for_report(&self, plan: Plan, has_time: &dyn Fn() -> bool) -> Run {
        self.run_prepared(plan, Start::New, |world| world.event_log().is_exact = true, has_time)
    }

    /// Runs a test of simulated nodes to its end, also after a signal. Returns `None` for processes.
    pub(crate) fn simulate_for_report(&self, mut plan: Plan) -> Option<Run> {
        let Subject::Simulated(simulate) = self.subject else { return None };
        plan.settings.journal_size = Settings::default().journal_size;
        let (world, results) = run_plan(plan, simulate);
        Some(Run::new(world, results, None))
    }

    fn run_prepared(
        &self,
        plan: Plan,
        start: Start,
        prepare: fn(&mut World),
        has_time: &dyn Fn() -> bool,
    ) -> Run {
        let output = Cell::new(None);
        let (world, results) = run_plan(plan, |world| {
            prepare(world);
            output.set(self.run_nodes(world, start, has_time));
        });
        Run::new(world, results, output.take())
    }

    /// Passes a test to [`on_interrupted`](Self::on_interrupted) if a signal has ended it after its start.
    pub(super) fn report_if_interrupted(&self, run: &Run) {
        if run.interruption.is_some() && run.world.journal().clients.sent > 0 {
            (self.on_interrupted)(run);
        }
    }

    /// Starts the processes anew if they cannot be copied.
    fn run_nodes(
        &self,
        world: &mut World,
        start: Start,
        has_time: &dyn Fn() -> bool,
    ) -> Option<ProcessOutput> {
        if let Subject::Simulated(simulate) = self.subject {
            interrupt::run(world, simulate);
            return None;
        }

        let goes_on = &|_: &World| has_time();
        let may_copy = start == Start::Copied && self.can_copy(world.settings());
        let copied = may_copy.then(|| self.run_processes(world, Start::Copied, goes_on));
        // A copy fails before the test begins, so the world is unchanged.
        let copied =
            copied.and_then(|copied| copied.map_err(|error| self.end_copies(&error.to_string())).ok());
        let output = copied.map_or_else(|| self.run_processes(world, Start::New, goes_on), Ok);
        if interrupt::signal().is_some() {
            // The report of an interrupted seed needs the stderr of its nodes.
            return output.ok();
        }
        output.and_then(ProcessOutput::complete).map_err(|error| self.stop(error)).ok()
    }

    pub(super) fn can_copy(&self, settings: &Settings) -> bool {
        settings.search.start_seed.is_some() && self.sharing.has_copies()
    }

    /// Starts all further nodes anew. The reason is a clause such as `it has a child process`.
    pub(super) fn end_copies(&self, reason: &str) {
        self.sharing.end_copies();
        self.subject.note_obstacle(reason);
        KEPT.take();
    }

    /// Runs the nodes in a temporary folder. Abandons the test unless it `goes_on`.
    ///
    /// # Errors
    /// If a node cannot be started or copied at the beginning.
    pub(super) fn run_processes(
        &self,
        world: &mut World,
        start: Start,
        goes_on: &dyn Fn(&World) -> bool,
    ) -> io::Result<ProcessOutput> {
        let folder = Scratch::create(self.store)?;
        let started = SystemTime::now();
        let mut shown = started;
        let mut run = |data: &Path, originals: Option<&mut Originals>| {
            self.subject.run(world, data, &folder.path, originals, |world, _| {
                // Another test can already fail because of this one.
                self.note_reach(world);
                if shown.elapsed().is_ok_and(|elapsed| elapsed >= LONG_TEST) {
                    shown = SystemTime::now();
                    (self.on_long_test)(Some(world));
                }
                if !goes_on(world) {
                    world.abandon();
                }
            })
        };
        let ending = match start {
            Start::New => run(&folder.data(), None)?,
            Start::Copied => {
                let new =
                    || Ok(Kept { originals: Originals::default(), folder: Scratch::create(self.store)? });
                let mut kept = KEPT.take().map_or_else(new, io::Result::Ok)?;
                let ending = run(&kept.folder.data(), Some(&mut kept.originals))?;
                // The next test needs empty folders. If these cannot be moved, it starts with new originals.
                if fs::rename(kept.folder.data(), folder.data()).is_ok() || !kept.folder.data().exists() {
                    KEPT.set(Some(kept));
                }
                ending
            }
        };
        self.note_reach(world);
        if shown != started {
            (self.on_long_test)(None);
        }
        for path in &world.waits().files_named_by_ids {
            move_aside(path, started, &folder);
        }
        Ok(ProcessOutput { ending, folder, start })
    }

    /// Ends the sharing of starts if a test has changed what other tests can see.
    fn note_reach(&self, world: &World) {
        if world.waits().reaches_machine {
            self.subject.note_obstacle(REACHES_MACHINE);
            self.sharing.note_reach(world.settings().seed);
        }
    }

    /// Stops the search with this error, unless an earlier error has stopped it.
    pub(super) fn stop(&self, error: io::Error) {
        self.stopped.lock().expect("no thread panicked").get_or_insert(error);
    }

    /// Takes the error that has stopped the search, if there is one. A signal is no error: the findings so far count.
    pub(crate) fn check_stopped(&self) -> io::Result<()> {
        let stopped =
            self.stopped.lock().expect("no thread panicked").take().or_else(|| program::check().err());
        stopped.filter(|_| interrupt::signal().is_none()).map_or(Ok(()), Err)
    }

    pub(super) fn is_stopped(&self) -> bool {
        interrupt::signal().is_some()
            || program::check().is_err()
            || self.stopped.lock().expect("no thread panicked").is_some()
    }
}

impl Drop for Runner<'_> {
    /// Ends the originals of this thread. The other threads of the search have ended, with theirs.
    fn drop(&mut self) {
        KEPT.take();
    }
}

/// Whether a node that this thread keeps had a long start.
pub(super) fn has_long_start() -> bool {
    KEPT.with_borrow(|kept| kept.as_ref().is_some_and(|kept| kept.originals.has_long_start()))
}

/// Appends the name of a test's folder to the name of a file or folder that the test has created.
///
/// A later test of the seed has the same process ids, and must not find this one's data. An older file keeps its name.
fn move_aside(path: &Path, started: SystemTime, test: &Scratch) {
    /// The clock of files advances in steps of up to this length.
    const STEP: Duration = Duration::from_millis(10);

    let created = fs::symlink_metadata(path).and_then(|metadata| metadata.created());
    if created.is_ok_and(|created| created + STEP >= started) {
        let mut renamed = path.as_os_str().to_owned();
        renamed.extend([".".as_ref(), test.path.file_name().unwrap_or_default()]);
        // If this fails, the next test finds the file, as a second `messenger test` does.
        let _ = fs::rename(path, renamed);
    }
}

impl Run {
    pub(super) fn new(world: World, results: Results, output: Option<ProcessOutput>) -> Self {
        let interruption = if world.is_abandoned() { interrupt::signal().map(interrupted) } else { None };
        Self { world, results, output, interruption }
    }

    pub(super) fn has_copies(&self) -> bool {
        self.output.as_ref().is_some_and(|output| output.start == Start::Copied)
    }

    /// Returns the report of this test. `program` describes its nodes.
    pub(crate) fn report<'a>(&'a self, program: &'a str) -> Report<'a> {
        let cut_short = self.interruption.as_deref();
        let report = Report { cut_short, ..Report::new(&self.world, &self.results, program) };
        let Some(ProcessOutput { ending, .. }) = &self.output else { return report };
        Report { hints: &ending.hints, last_words: &ending.last_words, metrics: &ending.metrics, ..report }
    }

    /// Copies the stderr of each process into an existing folder.
    pub(crate) fn copy_logs(&self, to: &Path) -> io::Result<()> {
        let Some(ProcessOutput { folder, .. }) = &self.output else { return Ok(()) };
        for name in self.world.settings().node_numbers().map(|node| format!("n{node}.log")) {
            let (log, copy) = (folder.path.join(&name), to.join(&name));
            // A signal can end a test before all its nodes have started.
            if log.exists() {
                fs::copy(log, &copy).map_err(with_path(&copy))?;
            }
        }
        Ok(())
    }
}

impl ProcessOutput {
    /// Returns an error if the test was cut short.
    pub(super) fn complete(mut self) -> io::Result<Self> {
        self.ending.cut_short.take().map_or(Ok(self), |reason| Err(io::Error::other(reason)))
    }

    /// Whether the nodes have written to their data folders during the test.
    pub(super) fn has_files(&self) -> bool {
        self.ending.had_files.unwrap_or_else(|| has_files(&self.folder.data()))
    }
}

impl Scratch {
    fn create(store: &Path) -> io::Result<Self> {
        // The names have a fixed length, because the length of a path can change a program's allocations.
        let name = |number| store.join(format!("explore-{}-{number:010}", std::process::id()));
        let create = |path: &Path| {
            fs::create_dir_all(store)?;
            fs::create_dir(path)?;
            fs::File::open(path)
        };
        let (path, lock) = temporary::create_locked(name, create).map_err(with_path(store))?;
        let scratch = Self { path, _lock: lock };
        temporary::mark(&scratch.path).map_err(with_path(store))?;
        Ok(scratch)
    }

    fn data(&self) -> PathBuf {
        self.path.join("data")
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.path);
    }
}
