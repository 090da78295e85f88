//! The test of a task: its options, checked as `messenger test` checks them, and its seeds.

use std::ffi::OsString;
use std::io;
use std::path::{self, PathBuf};
use std::time::Duration;

use clap::{ArgMatches, Args, Command, FromArgMatches};

use super::args::{GradeArgs, SEEDS_MAX};
use crate::cli::job::command_line::one_line;
use crate::cli::job::exercise::DEFAULT_SEEDS;
use crate::cli::job::faults::check_driver;
use crate::cli::job::nodes::{NodesArgs, check_fault_nodes};
use crate::cli::job::options::{LoadArgs, WorkloadArgs, read_plan, workloads};
use crate::cli::job::own_node::OwnNode;
use crate::cli::print::terminal::invalid;
use crate::cli::test::TestArgs;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::settings::Settings;
use crate::workbench::grade::Task;
use crate::workbench::grade::pointer::ResultsShape;
use crate::workbench::workload::Workload;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// By default, a test can take this real time plus [`TIMEOUT_FACTOR`] times its time limit and its `--init-timeout`.
const TIMEOUT_BASE: Duration = Duration::from_secs(600);
const TIMEOUT_FACTOR: u32 = 30;

pub(super) struct Test {
    /// The options of `messenger test`, without the program, the store and a seed that the task does not set.
    flags: Vec<OsString>,
    pub(super) workload: &'static dyn Workload,
    pub(super) is_virtual: bool,
    pub(super) seeds: Vec<u64>,
    /// Maximum real time for one seed.
    pub(super) timeout: Duration,
    settings: Settings,
    matches: ArgMatches,
}

impl Test {
    /// Checks the options, the limits and the requirements of a task.
    pub(super) fn new(task: &Task, args: &GradeArgs, known: &[&'static dyn Workload]) -> io::Result<Self> {
        let mut flags: Vec<OsString> = task.flags().into_iter().map(OsString::from).collect();
        flags.extend(args.sim.then(|| "--sim".into()));
        let matches = parse(&flags, known)?;
        if matches.contains_id("task") {
            return Err(invalid("--task: expected the options of one test, such as -w broadcast"));
        }

        let world = World::of_plan(plan(&matches, known)?).map_err(|error| invalid(error.to_string()))?;
        check_limits(task, &world)?;
        task.requirements.check_workload(world.workload().name()).map_err(invalid)?;

        // The test of a submission runs in its folder, so the suite's files need absolute paths.
        for (id, flag) in [("plan", "--plan"), ("nodes_file", "--nodes-file")] {
            if let Some(file) = matches.get_one::<PathBuf>(id).filter(|_| args.submissions.is_some()) {
                flags.extend([flag.into(), path::absolute(file)?.into()]);
            }
        }

        let settings = world.settings().clone();
        let planned = settings.time_limit + settings.search.init_timeout.unwrap_or_default();
        let default_timeout = TIMEOUT_BASE + Duration::from(planned) * TIMEOUT_FACTOR;
        Ok(Self {
            flags,
            workload: world.workload(),
            is_virtual: matches.get_flag("sim"),
            seeds: seeds(task, args, &matches, &settings)?,
            timeout: args.test_timeout.map_or(default_timeout, Duration::from),
            settings,
            matches,
        })
    }

    /// Checks that the test can run with the nodes and the kind of time that the command line selects.
    pub(super) fn check_nodes(&self, args: &GradeArgs, own: OwnNode<'_>) -> io::Result<()> {
        let driver = Driver::new(self.is_virtual, args.bin.is_some());
        check_driver(&self.settings, driver)?;
        options::<LoadArgs>(&self.matches)?.settings(driver)?;

        let nodes: NodesArgs = options(&self.matches)?;
        let choice = nodes.choice(args.bin.is_some(), self.matches.get_flag("planted"))?;
        if args.bin.is_some() {
            return Ok(());
        }
        if let Some(word) = self.matches.get_one::<OsString>("positional") {
            return Err(invalid(format!(
                "{} is an argument for the nodes, which needs --bin",
                word.display()
            )));
        }
        OwnNode { choice, ..own }.check(self.workload.name())
    }

    /// Returns the options for one seed.
    pub(super) fn flags(&self, seed: u64) -> impl Iterator<Item = OsString> {
        self.flags.iter().cloned().chain(["--seed".into(), seed.to_string().into()])
    }
}

fn parse(flags: &[OsString], known: &[&'static dyn Workload]) -> io::Result<ArgMatches> {
    let command = TestArgs::augment_args(Command::new("test")).no_binary_name(true).disable_help_flag(true);
    let command = command.mut_arg("workload", |arg| arg.value_parser(workloads(known)));
    command.try_get_matches_from(flags).map_err(|error| invalid(one_line(&error)))
}

fn options<T: FromArgMatches>(matches: &ArgMatches) -> io::Result<T> {
    T::from_arg_matches(matches).map_err(|error| invalid(one_line(&error)))
}

/// Returns the plan of `--plan`, or a plan from the other options.
fn plan(matches: &ArgMatches, known: &[&'static dyn Workload]) -> io::Result<Plan> {
    let load: LoadArgs = options(matches)?;
    if let Some(path) = matches.get_one::<PathBuf>("plan") {
        let mut plan = read_plan(path, known)?;
        load.apply_program_options(&mut plan.settings);
        return Ok(plan);
    }

    // `check_nodes` compares the options with the driver that runs the test.
    let mut settings = load.settings(Driver::RealTime)?;
    options::<WorkloadArgs>(matches)?.apply(&mut settings);
    options::<NodesArgs>(matches)?.apply(&load.fault, &mut settings)?;
    settings.workers =
        load.concurrency.map_or(settings.nodes, |concurrency| concurrency.clients(settings.nodes));
    check_fault_nodes(&settings)?;
    Ok(Plan { workload: load.workload, settings, operations: None })
}

fn check_limits(task: &Task, world: &World) -> io::Result<()> {
    let shape = ResultsShape::new(world);
    task.limits.iter().try_for_each(|limit| {
        let checked = limit.check_bounds().and_then(|()| shape.check(&limit.value));
        checked.map_err(|error| invalid(format!("limit on {}: {error}", limit.value)))
    })
}

/// Returns the seeds of a test. A task with `--seed` or `--plan` describes one test, so only its own `seeds` adds more.
fn seeds(task: &Task, args: &GradeArgs, matches: &ArgMatches, settings: &Settings) -> io::Result<Vec<u64>> {
    if let Some(count) = task.seeds.filter(|count| !(1..=SEEDS_MAX).contains(count)) {
        return Err(invalid(format!("seeds: expected 1 to {SEEDS_MAX}, found {count}")));
    }

    let planned = matches.contains_id("plan").then_some(settings.seed);
    let (first, count) = match matches.get_one("seed").copied().or(planned) {
        Some(seed) => (seed, task.seeds.unwrap_or(1)),
        None if matches.get_flag("sim") => (args.seed, args.seeds.or(task.seeds).unwrap_or(DEFAULT_SEEDS)),
        None => (args.seed, args.seeds.unwrap_or(1)),
    };
    Ok((0..count).map(|index| first.wrapping_add(index)).collect())
}
