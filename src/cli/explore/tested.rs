//! Runs plans with the tested nodes, reduces plans that fail, and writes the report.

use std::path::Path;
use std::sync::Mutex;
use std::{fs, io, thread};

use indicatif::ProgressBar;

use super::args::ExploreArgs;
use crate::cli::outcome::{create_folder, publish, summary};
use crate::cli::own_node::OwnNode;
use crate::cli::shell::quoted;
use crate::cli::slow_start::{Starts, Stopwatch};
use crate::cli::terminal::print_note;
use crate::cli::text::Text;
use crate::time::Duration;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::shrink::{Shrunk, shrink};
use crate::workbench::explore::{explained, run_plan, signature};
use crate::workbench::processes::{self, Ending, Program};
use crate::workbench::report::Report;
use crate::workbench::text::format::with_path;
use crate::workbench::traced;
use crate::workbench::verdict::Results;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// The nodes to test: the program of `--bin`, or this program's own nodes.
pub(super) struct Tested<'a> {
    pub(super) args: &'a ExploreArgs,
    pub(super) own: OwnNode<'a>,
    /// Whether tests run in virtual time. Then a plan always gives the same test.
    pub(super) is_virtual: bool,
    /// Why the search stopped early: a signal, or a program that cannot be started.
    pub(super) stopped: Mutex<Option<io::Error>>,
    pub(super) starts: Mutex<Starts>,
    /// The progress of the search.
    pub(super) progress: ProgressBar,
}

/// Maximum recovery phase while a test in real time is reduced. The test for the report has the full phase.
const RECOVERY_MAX: Duration = Duration::from_secs(1);

/// Maximum number of seeds to try for each plan while a test in virtual time is reduced.
const SEEDS_MAX: u64 = 100;

impl Tested<'_> {
    pub(super) fn run(&self, world: &mut World) {
        match &self.args.bin {
            None => self.own.simulate(world, self.args.planted),
            Some(path) => {
                if let Err(error) = self.run_program(path, world) {
                    self.stop(error);
                }
            }
        }
    }

    fn run_program(&self, path: &Path, world: &mut World) -> io::Result<()> {
        let name = format!("explore-{}-{:?}", std::process::id(), thread::current().id());
        let logs = self.args.store.join(name);
        fs::create_dir_all(&logs).map_err(with_path(&logs))?;
        let program = Program {
            path: path.to_owned(),
            args: self.args.args.clone(),
            data: logs.join("data"),
            logs: logs.clone(),
            shows_stderr: false,
        };

        let ending = if self.is_virtual {
            self.run_traced(&program, world)
        } else {
            processes::run(world, &program, |_, _| {})
        };
        let _ = fs::remove_dir_all(&logs);

        match ending?.cut_short {
            Some(reason) => Err(io::Error::other(reason)),
            None => Ok(()),
        }
    }

    fn run_traced(&self, program: &Program, world: &mut World) -> io::Result<Ending> {
        let mut stopwatch = Stopwatch::start();
        let ending = traced::run(world, program, |world, _| stopwatch.update(world));
        if let Some(hint) = self.starts.lock().expect("no thread panicked").add(&stopwatch, program) {
            self.progress.suspend(|| print_note(&hint));
        }
        ending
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

    /// Whether a plan fails with the signature `expected`. In real time, two of three runs must fail.
    fn fails(&self, plan: &Plan, expected: &str) -> bool {
        let try_once = || self.reproduce(plan, expected, 1).is_some();
        if self.is_virtual {
            return try_once();
        }

        // Run two tests in parallel, because a test in real time mostly waits.
        let (first, second) = thread::scope(|scope| {
            let second = scope.spawn(try_once);
            let first = try_once();
            (first, second.join().expect("a test does not panic"))
        });
        if first == second { first } else { try_once() }
    }

    /// Reduces a plan that fails with the signature `expected`.
    pub(super) fn reduce(&self, plan: Plan, expected: &str, has_time: impl Fn() -> bool) -> Shrunk {
        let fails = |plan: &Plan| self.fails(plan, expected);
        let should_continue = || has_time() && !self.is_stopped();

        if self.is_virtual {
            let explained = self.explained_plans(&plan).into_iter().find(&fails);
            // Try only one seed for a program: programs start slowly, and a plan from the explanation is already small.
            let seeds = if self.args.bin.is_some() && explained.is_some() { 1 } else { SEEDS_MAX };
            return shrink(explained.unwrap_or(plan), seeds, fails, should_continue);
        }

        let recovery = plan.settings.recovery;
        let mut short = plan.clone();
        short.settings.recovery = recovery.min(RECOVERY_MAX);
        if fails(&short) {
            let mut shrunk = shrink(short, 1, fails, should_continue);
            shrunk.plan.settings.recovery = recovery;
            // With the full recovery phase, the reduced plan may not fail.
            if fails(&shrunk.plan) {
                return shrunk;
            }
        }
        shrink(plan, 1, fails, should_continue)
    }

    /// Returns plans with only the operations and faults that the explanation of the failure names.
    fn explained_plans(&self, plan: &Plan) -> Vec<Plan> {
        // The explanation needs a journal.
        let mut with_journal = plan.clone();
        with_journal.settings.journal_size = Settings::default().journal_size;
        let (world, results) = run_plan(with_journal, |world| self.run(world));

        let mut candidates = explained(&world, &results);
        for candidate in &mut candidates {
            candidate.settings.journal_size = plan.settings.journal_size;
        }
        candidates
    }

    /// Runs the plan until it fails with the signature `expected`, at most `attempts` times.
    pub(super) fn reproduce(&self, plan: &Plan, expected: &str, attempts: usize) -> Option<(World, Results)> {
        for _ in 0..attempts {
            let (world, results) = run_plan(plan.clone(), |world| self.run(world));
            if signature(&results).as_deref() == Some(expected) {
                return Some((world, results));
            }
        }
        None
    }

    /// Writes the report of a failed test. Returns its summary.
    pub(super) fn report(&self, world: &World, results: &Results) -> io::Result<Text> {
        let ExploreArgs { bin, args, store, load, planted, .. } = self.args;
        let folder = create_folder(store, load.workload)?;
        let command = self.repeat_command(&folder.join("plan.json"));
        let tested = self.own.describe(bin.as_deref(), args, load.workload.name(), *planted, self.is_virtual);

        let report = Report { command: Some(&command), ..Report::new(world, results, &tested) };
        report.write(&folder)?;
        publish(store, load.workload, &folder);

        let mut text = summary(&report, true);
        text.push(format_args!("  report: {}", folder.join("index.html").display()));
        Ok(text)
    }

    /// Returns the command that runs a plan with the tested nodes, quoted for a shell.
    fn repeat_command(&self, plan: &Path) -> String {
        let mut words = vec![self.own.command(), format!("test --plan {}", quoted(plan.as_os_str()))];
        if self.is_virtual {
            words.push("--sim".to_owned());
        }
        if self.args.planted {
            words.push("--planted".to_owned());
        }
        if let Some(node) = self.args.node {
            words.push(format!("--node {}", node.name));
        }
        if let Some(path) = &self.args.bin {
            words.push(format!("--bin {}", quoted(path.as_os_str())));
        }
        if !self.args.args.is_empty() {
            words.push("--".to_owned());
            words.extend(self.args.args.iter().map(|word| quoted(word)));
        }
        words.join(" ")
    }
}
