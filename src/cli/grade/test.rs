//! The test of a task: its job, as `messenger test` resolves it, and its seeds.

use std::ffi::OsString;
use std::io;
use std::path::{self, PathBuf};
use std::time::Duration;

use super::args::{GradeArgs, SEEDS_MAX};
use crate::cli::job::command_line::CommandLine;
use crate::cli::job::flags::Flags;
use crate::cli::job::task::{self, FIRST_SEED, SUITE};
use crate::cli::job::test::Job;
use crate::cli::job::test_args::TestArgs;
use crate::cli::job::{flag_warnings, plan_folder, plans};
use crate::cli::print::terminal::invalid;
use crate::workbench::grade::Task;
use crate::workbench::grade::pointer::ResultsShape;
use crate::workbench::report::outcome::TaskTests;
use crate::workbench::text::flag::{
    BIN, HOSTS, ISOLATE, JOBS, NODES_FILE, PLAN, POSITIONAL, RULES, SEED, SIM, TASK, TEST_COUNT, WORKLOAD,
};
use crate::workbench::verdict::gap::{Gap, Gaps};
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::workload::Workload;
use crate::workbench::world::World;

/// By default, a test can take this real time plus [`TIMEOUT_FACTOR`] times its time limit and its `--init-timeout`.
const TIMEOUT_BASE: Duration = Duration::from_secs(600);
const TIMEOUT_FACTOR: u32 = 30;

pub(super) struct Test {
    /// The flags of `messenger test`, without the program, the store and the seed.
    pub(super) flags: Flags,
    pub(super) workload: &'static dyn Workload,
    pub(super) seeds: Vec<u64>,
    /// All tests of the task, also if `--seeds` selects others.
    pub(super) whole: TaskTests,
    /// Whether the only test runs the seeds that its plan needs.
    pub(super) has_seeds_of_plan: bool,
    /// Whether each node has an address of its own.
    pub(super) has_hosts: bool,
    /// The gaps that the settings and the seeds show.
    pub(super) gaps: Gaps,
    /// The probable mistakes in the flags of the task.
    pub(super) flag_warnings: Vec<String>,
    /// Maximum real time for one seed.
    pub(super) timeout: Duration,
}

impl Test {
    /// Returns the seeds of each process of `messenger test`, and the flags that select them.
    ///
    /// In real time, one process has all tests of an exercise, because it runs them side by side.
    pub(super) fn batches(&self, args: &GradeArgs) -> Vec<(&[u64], Flags)> {
        let from = |seed: u64| self.flags.with(SEED, seed.to_string());
        if self.flags.has(TASK) && !self.flags.has(SIM) && self.seeds.len() > 1 {
            let (first, count) = (self.seeds[0], self.seeds.len() as u64);
            let is_whole = first == FIRST_SEED && count == self.whole.count;
            let flags =
                if is_whole { self.flags.clone() } else { from(first).with(TEST_COUNT, count.to_string()) };
            return vec![(&self.seeds, if args.jobs == Some(1) { flags.with(JOBS, "1") } else { flags })];
        }
        let flags = |seed| if self.has_seeds_of_plan { self.flags.clone() } else { from(seed) };
        self.seeds.chunks(1).map(|seeds| (seeds, flags(seeds[0]))).collect()
    }

    /// Checks the options, the limits and the requirements of a task.
    pub(super) fn new(task: &Task, args: &GradeArgs, line: &CommandLine<'_>) -> io::Result<Self> {
        let (mut own, warnings) = flags_and_warnings(task, line)?;
        let skipped = select_plan(&mut own);
        if own.has(TASK) || own.has(RULES) {
            return Err(invalid("--task: expected the options of one test, such as -w broadcast"));
        }
        let mut flags = own.clone();
        if let Some(program) = own.workload_program() {
            flags = flags.with(WORKLOAD, path::absolute(args.suite.with_file_name("").join(program))?);
        }
        // The test of a submission runs in its folder, so the suite's files need absolute paths.
        for name in [PLAN, NODES_FILE] {
            if let Some(file) = own.value(name).filter(|_| args.submissions.is_some()) {
                flags = flags.with(name, path::absolute(file)?);
            }
        }

        let job = Job::new(flags.clone(), line)?;
        // Each test finds out whether its program has a race detector.
        let mut gaps = Gaps::of_plan(&job.plan, || None);
        gaps.extend(skipped);
        let has_seeds_of_plan = job.plan.seed_counts.is_some() && !own.has(SEED) && task.seeds.is_none();
        let world = World::of_plan(job.plan).map_err(|error| invalid(error.to_string()))?;
        check_limits(task, &world)?;
        task.requirements.check_workload(world.workload().name()).map_err(invalid)?;

        if args.suite_name() == SUITE {
            flags = Flags::default().with(TASK, task.number());
        } else if !task.limits.is_empty() || !task.requirements.is_empty() || task.short_time_limit.is_some()
        {
            flags = flags.with(RULES, task.rules());
        }
        let flags =
            flags.without(&[SEED]).with_switch(SIM, args.sim).chain(&line.flags.only(&[HOSTS, ISOLATE]));

        if let Some(count) = task.seeds.filter(|count| !(1..=SEEDS_MAX).contains(count)) {
            return Err(invalid(format!("seeds: expected 1 to {SEEDS_MAX}, found {count}")));
        }
        if task::short_time_limit(task)?.is_some() && (own.has(SEED) || own.has(PLAN)) {
            return Err(invalid("short-time-limit: expected a test without --seed and --plan"));
        }
        // A task with `--seed` or `--plan` describes one test, so only its own `seeds` adds more.
        let settings = world.settings();
        let (first, default, count) = if own.has(SEED) || own.has(PLAN) {
            (settings.seed, task.seeds.unwrap_or(1), None)
        } else {
            (args.seed, task::test_count(task), args.seeds)
        };
        if count.is_some_and(|count| count < default) {
            gaps.add(GapKind::MissingSeeds);
        }

        let planned = settings.time_limit + settings.search.init_timeout.unwrap_or_default();
        let default_timeout = TIMEOUT_BASE + Duration::from(planned) * TIMEOUT_FACTOR;
        Ok(Self {
            flags,
            workload: world.workload(),
            seeds: (0..count.unwrap_or(default)).map(|index| first.wrapping_add(index)).collect(),
            whole: TaskTests {
                rules: task.rules(),
                first_seed: if count.is_some() { FIRST_SEED } else { first },
                count: default,
            },
            has_seeds_of_plan,
            has_hosts: settings.search.separation.has_hosts(),
            gaps,
            flag_warnings: warnings,
            timeout: args.test_timeout.map_or(default_timeout, Duration::from),
        })
    }

    /// Checks that the test can run with the nodes and the kind of time that the command line selects.
    pub(super) fn check_nodes(&self, line: &CommandLine<'_>) -> io::Result<()> {
        if let Some(word) = self.flags.value(POSITIONAL).filter(|_| !line.flags.has(BIN)) {
            return Err(invalid(format!(
                "{} is an argument for the nodes, which needs --bin",
                word.display()
            )));
        }
        Job::new(self.flags.chain(&line.flags.only(&[BIN])), line)?.check(line)
    }
}

/// Returns the flags of a task's test, and the probable mistakes in them.
fn flags_and_warnings(task: &Task, line: &CommandLine<'_>) -> io::Result<(Flags, Vec<String>)> {
    let words: Vec<OsString> = task.flags().into_iter().map(OsString::from).collect();
    let (TestArgs { job, .. }, flags) = line.parse(&words)?;
    flag_warnings::check_second_plan(&flags)?;
    flag_warnings::check_workload_of_plan(&flags)?;
    let warnings = flag_warnings::find(&job, &flags, &words);

    Ok((flags, warnings))
}

/// Selects one plan of a folder, because a task has one test. Returns the gap if the folder has further plans.
fn select_plan(flags: &mut Flags) -> Option<Gap> {
    let folder = PathBuf::from(flags.value(PLAN)?);
    let mut others = plan_folder::unused_beside(&folder);
    others.retain(|path| plan_folder::has_plan(path));
    let gap = plan_folder::skipped(PLAN, &folder, &others)?;
    *flags = flags.with(PLAN, plans::plan_file(&folder));
    Some(gap)
}

fn check_limits(task: &Task, world: &World) -> io::Result<()> {
    let shape = ResultsShape::new(world);
    task.limits.iter().try_for_each(|limit| {
        let checked = limit.check_bounds().and_then(|()| shape.check(&limit.value));
        checked.map_err(|error| invalid(format!("limit on {}: {error}", limit.value)))
    })
}
