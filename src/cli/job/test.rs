//! A job: the tests of `messenger test` for one task or one plan.

use std::cmp::Ordering;
use std::io;
use std::path::Path;

use super::command_line::CommandLine;
use super::driver::check_driver;
use super::flags::Flags;
use super::further_tests::with_all_seeds;
use super::options::describes_test;
use super::plans;
use super::program::Program;
use super::recorded::{RecordedTest, flags_of_test};
use super::task::{self, Exercise, FIRST_SEED, TASK_FLAGS};
use super::test_args::TestArgs;
use crate::cli::print::terminal::invalid;
use crate::time::Duration;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::fault::{Action, PlannedFault};
use crate::workbench::environment::settings::Settings;
use crate::workbench::grade::Task;
use crate::workbench::report::outcome::TaskTests;
use crate::workbench::text::flag::{
    BIN, FAULT, Flag, JOBS, NO_SIM, NODE_ARGS, PLAN, POSITIONAL, Role, SEED, SIM, TASK, TIME_LIMIT,
};
use crate::workbench::verdict::gap::{Gap, Gaps};
use crate::workbench::verdict::{effects, purpose};
use crate::workbench::workload;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// Tests that differ only in their seeds.
pub(in crate::cli) struct Job<'a> {
    pub(in crate::cli) program: Program<'a>,
    /// The test of the first seed.
    pub(in crate::cli) plan: Plan,
    source: TestSource,
    pub(in crate::cli) seeds: TestSeeds<'a>,
    pub(in crate::cli) task: Option<Exercise>,
    /// The time limit of the task's short tests, unless a flag or a plan has replaced it.
    short_time_limit: Option<Duration>,
    /// The seed of the last failure, if the job has it. That test runs first.
    pub(in crate::cli) repeated_seed: Option<u64>,
    /// Whether the job repeats a failure in real time, so that it can pass although the node is unchanged.
    pub(in crate::cli) may_pass_by_chance: bool,
    /// Whether the plan is a saved failure without a report.
    pub(super) is_saved: bool,
    /// Whether a grade runs this job.
    is_graded: bool,
    /// See [`TestArgs::task_tests`]. A repetition keeps it.
    pub(in crate::cli) task_tests: Option<TaskTests>,
    /// See [`TestArgs::gap_of_last`]. A repetition keeps it.
    pub(in crate::cli) gap_of_last: Option<String>,
    /// The flags that resolve to this job.
    pub(super) flags: Flags,
}

/// Where the settings of a job come from. `--last` resolves to one of these.
enum TestSource {
    Flags,
    /// A task of the course.
    Exercise,
    /// With the test that wrote the plan, if the plan is in a report.
    Plan {
        report: Option<Box<RecordedTest>>,
    },
}

pub(in crate::cli) enum TestSeeds<'a> {
    /// One test for each seed. `has_given_first` is whether a flag has chosen the first one.
    Fixed { count: u64, has_given_first: bool },
    /// One test that stands for all seeds that its plan needs.
    ///
    /// With `--last`, the seeds of the `saved` plan run if the own seed of the reduced plan passes.
    OfPlan { saved: Option<Box<Job<'a>>> },
}

impl TestSource {
    fn of(flags: &Flags) -> Self {
        match flags.value(PLAN) {
            Some(plan) => Self::Plan { report: RecordedTest::read(Path::new(plan)).map(Box::new) },
            None if flags.has(TASK) => Self::Exercise,
            None => Self::Flags,
        }
    }

    fn set_seed(&self, given: Option<u64>, plan: &mut Plan) {
        match (given, self) {
            (Some(seed), _) => plan.settings.set_seed(seed),
            (None, Self::Exercise) => plan.settings.set_seed(FIRST_SEED),
            (None, Self::Flags) => plan.settings.seed = fastrand::u64(..1 << 32),
            (None, Self::Plan { .. }) => {}
        }
    }
}

impl TestSeeds<'_> {
    fn new(count: u64, plan: &Plan, program: &Program<'_>, flags: &Flags) -> Self {
        // A plan can state how many seeds its failure needs. Real time is too slow to run them all.
        if plan.seed_counts.is_some() && program.is_virtual && !task::selects_seeds(flags) {
            Self::OfPlan { saved: None }
        } else {
            Self::Fixed { count, has_given_first: flags.has(SEED) }
        }
    }
}

impl<'a> Job<'a> {
    /// Resolves flags of `messenger test` that have at most one task and one plan.
    pub(in crate::cli) fn new(flags: Flags, line: &CommandLine<'a>) -> io::Result<Self> {
        let flags = normalised(flags);
        let source = TestSource::of(&flags);
        let planned = read_plan(&flags, line)?;
        let origin = flags_of_failed_task(planned.as_ref(), &flags, line)?;
        let flags = flags.chain(&origin.clone().unwrap_or_default().only(&TASK_FLAGS));

        let task = task::of(&flags)?;
        let expanded =
            task.as_ref().map_or_else(|| Ok(flags.clone()), |task| task::expand(task, &flags, line))?;
        let (args, _) = line.parse::<TestArgs>(expanded.words())?;
        let mut plan = planned.map_or_else(|| args.plan(), Ok)?;
        source.set_seed(args.seed, &mut plan);
        let count = match (&source, &task) {
            (TestSource::Exercise, Some(task)) if !task::selects_seeds(&flags) => task::test_count(task),
            _ => args.test_count,
        };

        let mut task = task.map(|task| Exercise::new(task, &flags, &mut plan, count, line)).transpose()?;
        // `--plan` would count as a change of the task. So compare the task with the flags that produced the plan.
        if let (Some(exercise), Some(origin)) = (&mut task, origin) {
            exercise.changes = task::changes(&exercise.task, &origin, line)?;
        }
        let program = Program::new(&args.job, args.job.sim, &plan, line)?;
        if let (TestSource::Exercise, Some(exercise)) = (&source, &task) {
            follow_maelstrom(&mut plan, &exercise.task, &program);
            overlap_handlers(&mut plan, &program);
        }

        let has_own_limit = flags.has(PLAN) || (flags.has(TASK) && flags.has(TIME_LIMIT));
        // In real time, a test is short only beside the whole tests of its task. A grade runs those of its own suite one by one.
        let has_short_tests = program.is_virtual
            || if flags.has(TASK) { !task::selects_seeds(&flags) } else { args.graded.is_some() };
        let short_time_limit = match &task {
            Some(exercise) if has_short_tests && !has_own_limit => task::short_time_limit(&exercise.task)?,
            _ => None,
        };
        // The printed commands name the program that runs.
        let own_program = line.programs().of(plan.workload.name());
        let flags = own_program.map_or_else(|| flags.clone(), |path| flags.with(BIN, path));

        let is_saved = matches!(source, TestSource::Plan { report: None })
            && flags.value(PLAN).is_some_and(|file| plans::is_saved_failure(Path::new(file), &plan));
        Ok(Self {
            short_time_limit: short_time_limit.filter(|&limit| limit < plan.settings.time_limit),
            repeated_seed: None,
            may_pass_by_chance: match &source {
                TestSource::Plan { report: Some(report) } => report.has_failed_in_real_time(),
                TestSource::Plan { report: None } => {
                    !program.is_virtual && (is_saved || plan.origin.is_from_search())
                }
                TestSource::Flags | TestSource::Exercise => false,
            },
            is_saved,
            seeds: TestSeeds::new(count, &plan, &program, &flags),
            program,
            plan,
            source,
            task,
            is_graded: args.graded.is_some(),
            task_tests: args.task_tests,
            gap_of_last: args.gap_of_last,
            flags,
        })
    }

    /// The number of tests.
    pub(in crate::cli) const fn count(&self) -> u64 {
        match self.seeds {
            TestSeeds::Fixed { count, .. } => count,
            TestSeeds::OfPlan { .. } => 1,
        }
    }

    /// The test whose plan the job repeats.
    pub(in crate::cli) fn earlier(&self) -> Option<&RecordedTest> {
        match &self.source {
            TestSource::Plan { report } => report.as_deref(),
            TestSource::Flags | TestSource::Exercise => None,
        }
    }

    /// Checks that the tests can run with their nodes and their kind of time.
    pub(in crate::cli) fn check(&self, line: &CommandLine<'_>) -> io::Result<()> {
        let Self { program, plan, source, .. } = self;
        if program.is_virtual && plan.settings.rate.is_none() && !matches!(source, TestSource::Plan { .. }) {
            return Err(invalid("--rate max needs real time: expected a number"));
        }
        check_driver(&plan.settings, program.driver(), line)?;
        plan.settings.check().map_err(|error| invalid(error.to_string()))?;
        program.check(line)?;
        line.project.time.note_fallback();
        Ok(())
    }

    /// Returns the gaps that each test has, apart from those that only its run shows.
    pub(in crate::cli) fn gaps(&self, line: &CommandLine<'_>) -> Gaps {
        let mut gaps = line.gaps(&self.flags);
        // A grade selects the seeds itself, and has its own gap for those that it leaves out.
        if !self.is_graded {
            gaps.extend(self.task.as_ref().and_then(Exercise::gap));
        }
        gaps.extend(Gaps::of_plan(&self.plan, || self.program.has_race_detector()));
        gaps.extend(self.gap_of_seeds(line));
        gaps
    }

    /// Returns the gap of tests that are too few for the failure that they repeat.
    fn gap_of_seeds(&self, line: &CommandLine<'_>) -> Option<Gap> {
        match self.seeds {
            TestSeeds::OfPlan { .. } => None,
            // The suite of a grade can choose the seeds of a plan.
            TestSeeds::Fixed { has_given_first: true, .. } if self.is_graded => None,
            TestSeeds::Fixed { count, .. } => {
                Gap::of_seeds(count, self.plan.needed_seeds(), || self.command_with_all_seeds(line))
            }
        }
    }

    /// Returns the command that runs all seeds that the plan needs.
    fn command_with_all_seeds(&self, line: &CommandLine<'_>) -> String {
        let flags = self.flags.without(&Role::OneRun.flags()).without(&[SEED, SIM, NO_SIM]);
        line.command("test", &with_all_seeds(flags, self.plan.needed_seeds(), &self.program))
    }

    /// Returns the gaps that the run of a passed test shows.
    pub(in crate::cli) fn gaps_of_run(&self, world: &World) -> Gaps {
        let mut gaps = Gaps::default();
        gaps.extend(purpose::gap_of_run(world, &self.plan));
        gaps.extend(Gap::of_late_response(world));
        let allows_idle_faults = self.task.as_ref().is_some_and(|exercise| exercise.task.allows_idle_faults);
        let is_planned = |fault: &Fault| {
            self.flags.has(FAULT)
                && self.plan.settings.planned_faults.iter().any(|planned| planned.action.fault() == *fault)
        };
        let is_graded =
            self.is_graded && !allows_idle_faults && self.short_limit_of(world.settings().seed).is_none();
        let idle = effects::idle_kinds(world).filter(|fault| is_graded || is_planned(fault));
        gaps.extend(idle.map(|fault| Gap::of_idle_fault(fault, self.plan.origin.is_from_search())));
        gaps
    }

    /// Whether these are tests of an exercise, without other settings.
    pub(in crate::cli) fn is_intended_task(&self) -> bool {
        self.task.as_ref().is_some_and(|exercise| exercise.is_of_course && exercise.changes.is_empty())
    }

    /// Whether a test ends as soon as it has failed.
    ///
    /// Only tests of a task or a grade do. The checker of a user's workload may need the whole history.
    pub(in crate::cli) fn can_end_early(&self) -> bool {
        (self.task.is_some() || self.is_graded)
            && self.plan.operations.is_none()
            && workload::by_name(self.plan.workload.name()).is_some()
    }

    /// Whether a pass of this seed gets a short report: in a task or a grade, in virtual time.
    ///
    /// A test that the user has singled out gets a full one: by its plan, its seed or `--last`.
    pub(in crate::cli) fn shortens_pass(&self, seed: u64) -> bool {
        let is_single = matches!(self.source, TestSource::Plan { .. })
            || matches!(self.seeds, TestSeeds::Fixed { count: 1, has_given_first: true })
            || self.repeated_seed == Some(seed);
        self.program.is_virtual && (self.is_graded || (self.task.is_some() && !is_single))
    }

    /// Whether a search has chosen the settings, so that notes on them are of no use.
    pub(in crate::cli) fn has_drawn_settings(&self) -> bool {
        self.plan.origin.is_from_search() || self.earlier().is_some_and(RecordedTest::is_reduced)
    }

    /// Returns the time limit of the test of a seed, if it is a short one.
    pub(in crate::cli) fn short_limit_of(&self, seed: u64) -> Option<Duration> {
        self.short_time_limit
            .filter(|_| self.task.as_ref().is_some_and(|exercise| task::is_short(&exercise.task, seed)))
    }

    /// Returns the plan of each test, in the order in which they run.
    pub(in crate::cli) fn plans(&self) -> impl Iterator<Item = Plan> {
        let first = self.repeated_seed.map_or(0, |seed| self.offset_of(seed));
        let others = (0..self.count()).filter(move |&offset| offset != first);
        [first].into_iter().chain(others).map(|offset| self.plan_of(offset))
    }

    /// Returns the plans of [`plans`](Self::plans), but the short ones last.
    pub(in crate::cli) fn whole_plans_first(&self) -> impl Iterator<Item = Plan> {
        let is_short = |plan: &Plan| self.short_limit_of(plan.settings.seed).is_some();
        self.plans().filter(move |plan| !is_short(plan)).chain(self.plans().filter(is_short))
    }

    /// Returns the position of a seed in the order of [`plans`](Self::plans), from 1.
    pub(in crate::cli) fn number_of(&self, seed: u64) -> u64 {
        let offset = self.offset_of(seed).min(self.count() - 1);
        match self.repeated_seed.map(|first| offset.cmp(&self.offset_of(first))) {
            Some(Ordering::Equal) => 1,
            Some(Ordering::Less) => offset + 2,
            Some(Ordering::Greater) | None => offset + 1,
        }
    }

    pub(in crate::cli) const fn offset_of(&self, seed: u64) -> u64 {
        seed.wrapping_sub(self.plan.settings.seed)
    }

    pub(super) fn plan_of(&self, offset: u64) -> Plan {
        let mut plan = self.plan.with_later_seed(offset);
        if let Some(limit) = self.short_limit_of(plan.settings.seed) {
            // A short test has as many faults as a whole one, so that one of them is as likely to hit its last operations.
            let Settings { time_limit, fault_interval, .. } = &mut plan.settings;
            let micros =
                fault_interval.as_micros().saturating_mul(limit.as_micros()) / time_limit.as_micros();
            (*time_limit, *fault_interval) =
                (limit, Duration::from_micros(micros).max(Duration::from_millis(1)));
        }
        plan
    }

    /// Returns the flags that resolve to the test of one seed.
    pub(in crate::cli) fn flags(&self, seed: u64) -> Flags {
        let flags = self.flags.without(&Role::OneRun.flags());
        match (&self.seeds, &self.source) {
            // After an edit of the node, only all seeds of the plan repeat its failure.
            (TestSeeds::OfPlan { .. }, _) => flags,
            (TestSeeds::Fixed { has_given_first: false, .. }, TestSource::Plan { .. })
                if seed == self.plan.settings.seed =>
            {
                flags
            }
            _ => flags.with(SEED, seed.to_string()),
        }
    }

    /// Returns the flags of the command that repeats the test of a seed. In real time, a short test needs its whole task.
    pub(in crate::cli) fn flags_to_repeat(&self, seed: u64) -> Flags {
        let needs_task = !self.program.is_virtual && self.short_limit_of(seed).is_some();
        let flags = self.flags(seed);
        if needs_task { self.flags.only(&[JOBS]).chain(&flags.without(&[SEED])) } else { flags }
    }

    /// Returns the words that describe the test of a seed without its program, for `--last`.
    pub(in crate::cli) fn description(&self, seed: u64) -> Vec<String> {
        let words = self.flags(seed).filter(describes_test).words();
        words.iter().map(|word| word.to_string_lossy().into_owned()).collect()
    }
}

/// Gives the arguments of the nodes one name, and resolves links: each test points `store/latest` to its own report.
fn normalised(mut flags: Flags) -> Flags {
    for flag in flags.iter_mut() {
        match (Flag::named(&flag.name), &mut flag.value) {
            (Some(POSITIONAL), _) => NODE_ARGS.name.clone_into(&mut flag.name),
            (Some(PLAN), Some(path)) => *path = plans::without_links(Path::new(path)).into(),
            _ => {}
        }
    }
    flags
}

fn read_plan(flags: &Flags, line: &CommandLine<'_>) -> io::Result<Option<Plan>> {
    if !flags.has(PLAN) {
        return Ok(None);
    }
    let (args, _) = line.parse::<TestArgs>(flags.without(&[TASK]).words())?;
    args.job.read_plan(line.own.workloads)
}

/// Returns the flags with which a plan has failed a task, unless the given ones select a task.
///
/// Without the rules of that task, the plan would pass although the node is unchanged.
fn flags_of_failed_task(
    plan: Option<&Plan>,
    given: &Flags,
    line: &CommandLine<'_>,
) -> io::Result<Option<Flags>> {
    let failed = plan.and_then(|plan| plan.origin.failed_task.as_ref());
    failed
        .filter(|_| given.only(&TASK_FLAGS).is_empty())
        .map(|failed| flags_of_test(&failed.flags, line))
        .transpose()
}

/// Adds two conditions of Maelstrom to an exercise: spread node starts and a long partition.
fn follow_maelstrom(plan: &mut Plan, task: &Task, program: &Program<'_>) {
    /// Maelstrom starts 25 nodes within about this time.
    const START_SPREAD: Duration = Duration::from_secs(1);

    let search = &mut plan.settings.search;
    // Nodes that start together fire their timers together, which raises the latency. Only a task with limits
    // measures that. In real time, the starts are already spread.
    if !task.limits.is_empty() && program.is_virtual {
        search.start_spread = START_SPREAD;
    }
    // If the seed is a multiple of the step, the first partition can last nearly the whole test. The step is
    // the task's number of tests, so exactly one of its consecutive seeds is such a multiple.
    search.long_partition_step = Some(task::test_count(task));
}

/// Makes some messages reach a node together, so that their handlers overlap, as a race detector needs.
fn overlap_handlers(plan: &mut Plan, program: &Program<'_>) {
    /// A stall lasts for about two requests of these exercises.
    const STALL_MAX: Duration = Duration::from_millis(2);
    /// This time has about a hundred of the rarest requests, `list_committed_offsets`.
    const STALLS_END: Duration = Duration::from_secs(6);

    if program.driver() != Driver::Traced {
        return;
    }
    let settings = &mut plan.settings;
    settings.search.joins_messages = true;
    // A client commits right after the response to its poll, so `joins_messages` cannot join a commit with
    // another request. During a stall, it can arrive with one.
    if plan.workload.name() == "kafka" && program.has_race_detector() == Some(true) {
        let action = Action::Stall(STALL_MAX, settings.node_numbers().collect());
        settings.planned_faults.push(PlannedFault { action, at: Duration::ZERO, lasts: Some(STALLS_END) });
    }
}
