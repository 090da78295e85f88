//! The task of a job: `--task` for an exercise of Gossip Glomers, and `--rules` for a task of another suite.
//!
//! Each command takes the seeds of a task from here: they are consecutive, from [`FIRST_SEED`] on.

use std::io;
use std::sync::LazyLock;

use super::command_line::CommandLine;
use super::flags::{Flags, GivenFlag};
use super::nodes::names_nodes;
use super::options::{JobArgs, is_setting};
use super::test_args::TestArgs;
use crate::cli::print::terminal::invalid;
use crate::time::Duration;
use crate::workbench::grade::{GOSSIP_GLOMERS, Suite, Task};
use crate::workbench::report::outcome::TaskTests;
use crate::workbench::text::flag::{Flag, HOSTS, ISOLATE, PLAN, RULES, SEED, TASK, TEST_COUNT};
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::world::plan::Plan;

/// The suite of `test --task` and `explore --task`.
pub(in crate::cli) const SUITE: &str = GOSSIP_GLOMERS;

/// The flags that name a task.
pub(super) const TASK_FLAGS: [Flag; 2] = [TASK, RULES];

/// The flags that select seeds.
const SEED_FLAGS: [Flag; 2] = [SEED, TEST_COUNT];

/// The first seed of a task, unless an option sets it.
pub(in crate::cli) const FIRST_SEED: u64 = 1;

/// Number of tests, unless the task or an option sets it.
const DEFAULT_SEEDS: u64 = 3;

static EXERCISES: LazyLock<Suite> = LazyLock::new(|| Suite::built_in(SUITE).expect("the suite is built in"));

/// A task, and how a job differs from it.
pub(in crate::cli) struct Exercise {
    pub(in crate::cli) task: Task,
    /// Whether it is a task of the course, and not of another suite.
    pub(in crate::cli) is_of_course: bool,
    /// The flags that make each test another one than the task's.
    pub(in crate::cli) changes: Flags,
    /// The flags that leave out tests of the task.
    pub(in crate::cli) omissions: Flags,
}

impl Exercise {
    /// Adds the requirements of a task to a plan, and compares `count` tests from its seed on with those of the task.
    pub(super) fn new(
        task: Task,
        flags: &Flags,
        plan: &mut Plan,
        count: u64,
        line: &CommandLine<'_>,
    ) -> io::Result<Self> {
        let workload = plan.workload.name();
        if let Some(other) = task.workload().filter(|other| other != workload) {
            return Err(invalid(format!(
                "--task {}: the plan is a test of {workload}, expected {other}",
                task.name
            )));
        }
        task.requirements.check_workload(workload).map_err(invalid)?;
        plan.settings.search.is_of_task = true;
        if !task.requirements.is_empty() {
            plan.settings.search.requirements = task.requirements;
        }

        let is_complete = plan.settings.seed == FIRST_SEED && count >= test_count(&task);
        let omissions = if is_complete { Flags::default() } else { flags.only(&SEED_FLAGS) };
        let changes = changes(&task, flags, line)?;
        Ok(Self { task, is_of_course: flags.has(TASK), changes, omissions })
    }

    /// Returns why passed tests do not verify the task.
    pub(in crate::cli) fn gap(&self) -> Option<Gap> {
        gap(&self.changes.chain(&self.omissions))
    }

    /// The name of the task, with the flags that change its tests.
    pub(in crate::cli) fn label(&self) -> String {
        let Self { task, changes, .. } = self;
        if changes.is_empty() { task.name.clone() } else { format!("{} (changed by {changes})", task.name) }
    }
}

/// Returns why a pass with these changes does not verify its task.
pub(super) fn gap(changes: &Flags) -> Option<Gap> {
    (!changes.is_empty()).then(|| Gap::new(GapKind::ChangedTask, changes))
}

/// Returns the tasks of [`SUITE`] that the values of `--task` name.
pub(in crate::cli) fn select(values: &[String]) -> io::Result<Vec<&'static Task>> {
    if values.is_empty() {
        return Ok(Vec::new());
    }
    EXERCISES.select(values).map_err(|name| {
        let numbers: Vec<_> = EXERCISES.tasks.iter().map(Task::number).collect();
        invalid(format!("--task {name}: no such task; expected {}", numbers.join(", ")))
    })
}

/// Returns the first exercise with this word in its name, if its workload has another name: task 4 for `counter`.
pub(super) fn called(word: &str) -> Option<&'static Task> {
    let task =
        EXERCISES.tasks.iter().find(|task| task.name.split_once('-').is_some_and(|(_, name)| name == word));
    task.filter(|task| task.workload().as_deref() != Some(word))
}

/// Returns the only task that flags name.
pub(super) fn of(flags: &Flags) -> io::Result<Option<Task>> {
    if let Some(rules) = flags.value(RULES) {
        let task: Option<Task> = serde_json::from_slice(rules.as_encoded_bytes())
            .map_err(|error| invalid(format!("--rules: {error}")))?;
        // The rules can come from a report, whose flags could select a program.
        return Ok(task.map(|task| Task { test: None, ..task }));
    }
    let Some(name) = flags.value(TASK).map(|name| name.to_string_lossy().into_owned()) else {
        return Ok(None);
    };
    match select(std::slice::from_ref(&name))?[..] {
        [task] => Ok(Some(task.clone())),
        ref tasks => {
            let numbers = tasks.iter().map(|task| task.number()).collect::<Vec<_>>().join(", ");
            Err(invalid(format!("--task {name}: a search has one task; expected one of {numbers}")))
        }
    }
}

/// Returns the number of tests of a task, unless an option sets it.
pub(in crate::cli) fn test_count(task: &Task) -> u64 {
    task.seeds.unwrap_or(DEFAULT_SEEDS)
}

/// Returns the time limit of a task's short tests, if it has any.
pub(in crate::cli) fn short_time_limit(task: &Task) -> io::Result<Option<Duration>> {
    let convert = |seconds: f64| match std::time::Duration::try_from_secs_f64(seconds) {
        Ok(limit) if limit.as_millis() > 0 => Ok(limit.into()),
        _ => Err(invalid(format!("short-time-limit: expected at least 0.001 seconds, found {seconds}"))),
    };
    task.short_time_limit.map(convert).transpose()
}

/// Whether the test of a seed is short. Of any consecutive seeds of a task, two are whole.
///
/// From [`FIRST_SEED`] on, these are the first and the last one, which has the long partition.
pub(super) fn is_short(task: &Task, seed: u64) -> bool {
    seed.checked_rem(test_count(task)).is_some_and(|rest| rest > FIRST_SEED)
}

/// Whether flags replace the seeds of a task or a plan.
pub(in crate::cli) fn selects_seeds(flags: &Flags) -> bool {
    !flags.only(&SEED_FLAGS).is_empty()
}

/// Returns the flags of all tests of a task, from those of one test. A task of another suite needs `others`.
pub(super) fn all_tests(one: &Flags, others: Option<&TaskTests>) -> Option<Flags> {
    if one.has(TASK) {
        return Some(one.without(&[SEED, PLAN]));
    }
    let TaskTests { rules, first_seed, count } = others?;
    Some(one.with(RULES, rules).with(SEED, first_seed.to_string()).with(TEST_COUNT, count.to_string()))
}

/// Returns the flags of a task's test.
pub(in crate::cli) fn flags(task: &Task, line: &CommandLine<'_>) -> io::Result<Flags> {
    line.parse::<TestArgs>(task.flags()).map(|(_, flags)| flags)
}

/// Replaces `--task` with the flags of its test. A plan has its own settings.
pub(super) fn expand(task: &Task, given: &Flags, line: &CommandLine<'_>) -> io::Result<Flags> {
    let rules = if given.has(PLAN) { Flags::default() } else { flags(task, line)? };
    Ok(under(&rules, given))
}

/// Returns the given flags without `--task`, after those of a task that they do not replace.
pub(super) fn under(rules: &Flags, given: &Flags) -> Flags {
    let kept = rules.filter(|rule| !given.iter().any(|flag| replaces(flag, rule)));
    kept.chain(&given.without(&[TASK]))
}

/// Returns the given flags that make a test another one than that of `--task`.
pub(super) fn changes(task: &Task, given: &Flags, line: &CommandLine<'_>) -> io::Result<Flags> {
    Ok(changes_to(&flags(task, line)?, given, |flags| {
        line.parse::<TestArgs>(flags.words()).ok().map(|(args, _)| args.job)
    }))
}

/// Returns the given flags that make a job another one than that of `rules`, if they have `--task`.
pub(super) fn changes_to(rules: &Flags, given: &Flags, job_of: impl Fn(&Flags) -> Option<JobArgs>) -> Flags {
    if !given.has(TASK) {
        return Flags::default();
    }
    let test = |flags: &Flags| job_of(&under(rules, flags));
    let unchanged = test(&Flags::default());
    // Separate hosts keep a test from other programs, and make it no easier.
    let settings =
        given.filter(|flag| (is_setting(flag) && !flag.is_any(&[HOSTS, ISOLATE])) || flag.is(PLAN));
    settings.filter(|flag| test(&Flags::from_iter([flag.clone()])) != unchanged)
}

fn replaces(flag: &GivenFlag, rule: &GivenFlag) -> bool {
    flag.name == rule.name || (names_nodes(flag) && names_nodes(rule))
}
