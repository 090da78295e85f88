//! Runs plans with the tested nodes, and writes their reports.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{fs, io};

use indicatif::ProgressBar;

use super::args::ExploreArgs;
use crate::cli::outcome::{create_folder, publish, references, summary};
use crate::cli::terminal::print_note;
use crate::cli::text::Text;
use crate::workbench::driver::subject::Subject;
use crate::workbench::explore::{run_plan, signature};
use crate::workbench::processes::Ending;
use crate::workbench::report::Report;
use crate::workbench::text::format::with_path;
use crate::workbench::verdict::Results;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// The nodes to test: the program of `--bin`, or this program's own nodes.
pub(super) struct Tested<'a> {
    pub(super) args: &'a ExploreArgs,
    pub(super) nodes: crate::cli::tested::Tested<'a>,
    pub(super) subject: Subject<'a>,
    /// Whether tests run in virtual time. Then a plan always gives the same test.
    pub(super) is_virtual: bool,
    /// Why the search stopped early: a signal, or a program that cannot be started.
    pub(super) stopped: Mutex<Option<io::Error>>,
    /// The progress of the search.
    pub(super) progress: ProgressBar,
}

/// A completed test, with the stderr of its nodes.
pub(super) struct Run {
    pub(super) world: World,
    pub(super) results: Results,
    /// Only a program has output.
    output: Option<Output>,
}

/// What the processes of a test have left.
struct Output {
    ending: Ending,
    logs: Scratch,
}

/// A folder that is deleted when this value is dropped.
struct Scratch(PathBuf);

impl Scratch {
    fn create(store: &Path) -> io::Result<Self> {
        static COUNT: AtomicU64 = AtomicU64::new(0);

        // The names have a fixed length, because the length of a path can change a program's allocations.
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let path = store.join(format!("explore-{}-{number:010}", std::process::id()));
        fs::create_dir_all(&path).map_err(with_path(&path))?;
        Ok(Self(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

impl Tested<'_> {
    pub(super) fn run(&self, world: &mut World) {
        self.run_nodes(world);
    }

    /// Runs a plan, and keeps the stderr of its nodes for a report.
    pub(super) fn run_with_logs(&self, plan: Plan) -> Run {
        self.run_prepared(plan, |_| {})
    }

    /// Like [`run_with_logs`](Self::run_with_logs), but slower: stderr has its exact place among the messages.
    pub(super) fn run_for_report(&self, plan: Plan) -> Run {
        self.run_prepared(plan, |world| world.event_log().is_exact = true)
    }

    fn run_prepared(&self, plan: Plan, prepare: fn(&mut World)) -> Run {
        let output = Cell::new(None);
        let (world, results) = run_plan(plan, |world| {
            prepare(world);
            output.set(self.run_nodes(world));
        });
        Run { world, results, output: output.take() }
    }

    fn run_nodes(&self, world: &mut World) -> Option<Output> {
        if let Subject::Simulated(simulate) = &self.subject {
            simulate(world);
            return None;
        }
        self.run_processes(world).map_err(|error| self.stop(error)).ok()
    }

    fn run_processes(&self, world: &mut World) -> io::Result<Output> {
        let logs = Scratch::create(&self.args.store)?;
        let ending = self.subject.run(world, &logs.0.join("data"), &logs.0, |_, _| {})?;
        if let Some(hint) = self.subject.take_start_hint() {
            self.progress.suspend(|| print_note(&hint));
        }
        match ending.cut_short {
            Some(reason) => Err(io::Error::other(reason)),
            None => Ok(Output { ending, logs }),
        }
    }

    /// Stops the search with this error, unless an earlier error has stopped it.
    pub(super) fn stop(&self, error: io::Error) {
        self.stopped.lock().expect("no thread panicked").get_or_insert(error);
    }

    /// Takes the error that has stopped the search, if there is one.
    pub(super) fn check_stopped(&self) -> io::Result<()> {
        match self.stopped.lock().expect("no thread panicked").take() {
            Some(error) => Err(error),
            None => Ok(()),
        }
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stopped.lock().expect("no thread panicked").is_some()
    }

    /// Runs the plan until it fails with the signature `expected`, at most `attempts` times.
    pub(super) fn reproduce(&self, plan: &Plan, expected: &str, attempts: usize) -> Option<Run> {
        let mut runs = (0..attempts).map(|_| self.run_for_report(plan.clone()));
        runs.find(|run| signature(&run.results).as_deref() == Some(expected))
    }

    /// Writes the report of a test, with the stderr of its nodes. Returns its summary.
    pub(super) fn report(&self, run: &Run) -> io::Result<Text> {
        let Run { world, results, output } = run;
        let ExploreArgs { store, load, .. } = self.args;
        let folder = create_folder(store, load.workload)?;
        let command = self.nodes.command_for(&folder.join("plan.json"));
        let tested = self.nodes.describe();

        let mut report = Report { command: Some(&command), ..Report::new(world, results, &tested) };
        if let Some(Output { ending, logs }) = output {
            report.hints = &ending.hints;
            report.last_words = &ending.last_words;
            for name in world.settings().node_numbers().map(|node| format!("n{node}.log")) {
                let log = folder.join("node-logs").join(&name);
                fs::copy(logs.0.join(name), &log).map_err(with_path(&log))?;
            }
        }
        report.write(&folder)?;
        publish(store, load.workload, &folder);

        let mut text = summary(&report, true);
        for line in references(&report, &folder, &self.nodes.own.command()) {
            text.push(line);
        }
        Ok(text)
    }
}
