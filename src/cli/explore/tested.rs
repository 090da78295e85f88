//! Runs plans with the tested nodes, reduces plans that fail, and writes the report.

use std::path::Path;
use std::sync::Mutex;
use std::{fs, io, thread};

use super::args::ExploreArgs;
use crate::cli::outcome::{create_folder, publish, summary};
use crate::cli::own_node::OwnNode;
use crate::cli::shell::quoted;
use crate::time::Duration;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::shrink::{Shrunk, shrink};
use crate::workbench::explore::{explained, run_plan, signature};
use crate::workbench::processes::{self, Program};
use crate::workbench::report::Report;
use crate::workbench::text::format::with_path;
use crate::workbench::traced;
use crate::workbench::verdict::Results;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// The nodes to test: the program of `--bin`, or this program's own nodes.
pub struct Tested<'a> {
    pub args: &'a ExploreArgs,
    pub own: OwnNode<'a>,
    /// Whether tests run in virtual time. Then a plan always gives the same test.
    pub is_virtual: bool,
    /// Why the search stopped early: a signal, or a program that cannot be started.
    pub stopped: Mutex<Option<io::Error>>,
}

/// Maximum recovery phase while a test in real time is reduced. The test for the report has the full phase.
const RECOVERY_MAX: Duration = Duration::from_secs(1);

/// Maximum number of seeds to try for each plan while a test in virtual time is reduced.
const SEEDS_MAX: u64 = 100;

impl Tested<'_> {
    pub fn run(&self, world: &mut World) {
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
        let ended = if self.is_virtual {
            traced::run(world, &program, |_, _| {})
        } else {
            processes::run(world, &program, |_, _| {})
        };
        let _ = fs::remove_dir_all(&logs);
        ended?.cut_short.map_or(Ok(()), |reason| Err(io::Error::other(reason)))
    }

    /// Stops the search with this error, unless an earlier error has stopped it.
    pub fn stop(&self, error: io::Error) {
        self.stopped.lock().expect("no thread panicked").get_or_insert(error);
    }

    pub fn check_stopped(&self) -> io::Result<()> {
        self.stopped.lock().expect("no thread panicked").take().map_or(Ok(()), Err)
    }

    pub fn is_stopped(&self) -> bool {
        self.stopped.lock().expect("no thread panicked").is_some()
    }

    /// Whether a plan fails with the signature `wanted`. In real time, two of three runs must fail.
    fn fails(&self, plan: &Plan, wanted: &str) -> bool {
        let try_once = || self.failing(plan, wanted, 1).is_some();
        if self.is_virtual {
            return try_once();
        }
        // Run two tests in parallel, because a test in real time mostly waits.
        let (first, second) = thread::scope(|scope| {
            let second = scope.spawn(try_once);
            (try_once(), second.join().expect("a test does not panic"))
        });
        if first == second { first } else { try_once() }
    }

    /// Reduces a plan that fails with the signature `wanted`.
    pub fn cut_down(&self, plan: Plan, wanted: &str, may_go_on: impl Fn() -> bool) -> Shrunk {
        let fails = |plan: &Plan| self.fails(plan, wanted);
        let may_go_on = || may_go_on() && !self.is_stopped();
        if self.is_virtual {
            // First try only the operations and faults that the explanation names. The explanation needs a journal.
            let mut whole = plan.clone();
            whole.settings.journal_size = Settings::default().journal_size;
            let (world, results) = run_plan(whole, |world| self.run(world));
            let mut plans = explained(&world, &results);
            for named in &mut plans {
                named.settings.journal_size = plan.settings.journal_size;
            }
            let named = plans.into_iter().find(&fails);
            // Try only one seed for a program: programs start slowly, and a plan from the explanation is already small.
            let seeds = if self.args.bin.is_some() && named.is_some() { 1 } else { SEEDS_MAX };
            return shrink(named.unwrap_or(plan), seeds, fails, may_go_on);
        }
        let recovery = plan.settings.recovery;
        let mut short = plan.clone();
        short.settings.recovery = recovery.min(RECOVERY_MAX);
        if fails(&short) {
            let mut shrunk = shrink(short, 1, fails, may_go_on);
            shrunk.plan.settings.recovery = recovery;
            // With the full recovery phase, the reduced plan may not fail.
            if fails(&shrunk.plan) {
                return shrunk;
            }
        }
        shrink(plan, 1, fails, may_go_on)
    }

    /// Runs the plan until it fails with the signature `wanted`, at most `tries` times.
    pub fn failing(&self, plan: &Plan, wanted: &str, tries: usize) -> Option<(World, Results)> {
        let mut runs = (0..tries).map(|_| run_plan(plan.clone(), |world| self.run(world)));
        runs.find(|(_, results)| signature(results).as_deref() == Some(wanted))
    }

    /// Writes the report of a failed test. Returns its summary.
    pub fn report(&self, world: &World, results: &Results) -> io::Result<String> {
        let ExploreArgs { bin, args, store, load, planted, node, .. } = self.args;
        let folder = create_folder(store, load.workload)?;
        let plan = quoted(folder.join("plan.json").as_os_str());
        let mut command = vec![self.own.command(), "test --plan".to_owned(), plan];
        command.extend(self.is_virtual.then(|| "--sim".to_owned()));
        command.extend(planted.then(|| "--planted".to_owned()));
        command.extend(node.map(|node| format!("--node {}", node.name)));
        command.extend(bin.as_ref().map(|path| format!("--bin {}", quoted(path.as_os_str()))));
        command.extend((!args.is_empty()).then(|| "--".to_owned()));
        command.extend(args.iter().map(|word| quoted(word)));
        let command = command.join(" ");
        let tested = self.own.describe(bin.as_deref(), args, load.workload.name(), *planted, self.is_virtual);
        let report = Report { command: Some(&command), ..Report::new(world, results, &tested) };
        report.write(&folder)?;
        publish(store, load.workload, &folder);
        Ok(format!("{}  report: {}", summary(&report, true), folder.join("index.html").display()))
    }
}
