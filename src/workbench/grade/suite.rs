//! A suite with its tasks, limits and conversations.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io;
use std::process::Command;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};
use thiserror::Error;

use super::pattern::check_placeholders;
use super::points::Points;
use super::session::{Mismatch, Session, Step};
use crate::time::{self, parse_time_or_number};
use crate::workbench::checker::requirement::Requirements;
use crate::workbench::report::Report;
use crate::workbench::report::outcome::Outcome;
use crate::workbench::text::file_error::toml_error;
use crate::workbench::text::flag::{Role, WORKLOAD};
use crate::workbench::verdict::limits::Excess;

pub(crate) const GOSSIP_GLOMERS: &str = "gossip-glomers";

/// The built-in suites by name.
pub const BUILT_IN: [(&str, &str); 2] = [
    (GOSSIP_GLOMERS, include_str!("suites/gossip-glomers.toml")),
    ("the-messenger", include_str!("suites/the-messenger.toml")),
];

/// A suite of tasks.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Suite {
    /// Description of the suite.
    pub about: String,
    /// The tasks in the order of the grade.
    #[serde(rename = "task")]
    pub tasks: Vec<Task>,
}

/// A task, one line of the grade.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Task {
    /// Name, for `--task` and `{name}`.
    pub name: String,
    /// What the program has to do.
    pub about: String,
    /// Advice for a program that misses a limit, or fails the conversation.
    #[serde(default)]
    pub hint: String,
    /// Options of `messenger test`, quoted as for a shell, without `--bin`, `--store`, `--json` and `--test-count`.
    pub test: Option<String>,
    /// Limits on values in the results of the test.
    #[serde(default, rename = "limit")]
    pub limits: Vec<Limit>,
    /// Conversations, each with a new process.
    #[serde(default, rename = "conversation")]
    pub conversations: Vec<Conversation>,
    /// Requirements on the history of the test.
    #[serde(default, rename = "require")]
    pub(crate) requirements: Requirements,
    /// Number of tests, each with the next seed.
    pub(crate) seeds: Option<u64>,
    /// The time limit in seconds of all but two of these tests.
    #[serde(default, rename = "short-time-limit", deserialize_with = "seconds")]
    pub(crate) short_time_limit: Option<f64>,
    pub(crate) points: Option<Points>,
    /// Whether the nodes of a submission get TCP and UDP.
    #[serde(default)]
    pub(crate) sockets: bool,
    /// Whether the faults can miss a correct solution, such as a counter that uses only a service.
    #[serde(skip)]
    pub(crate) allows_idle_faults: bool,
}

/// A limit on a value.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Limit {
    /// Name of the value in messages to the user.
    pub what: String,
    /// JSON pointer to the value in `results.json`.
    pub value: String,
    /// Maximum.
    pub max: Option<f64>,
    /// Minimum.
    pub min: Option<f64>,
}

/// Input lines and expected output lines.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Conversation {
    /// Name of the conversation, which its errors contain.
    #[serde(default)]
    pub name: String,
    /// Arguments for the program, before the arguments of the command line.
    #[serde(default)]
    pub args: Vec<String>,
    /// The steps: see [`guide::grade`](crate::guide::grade).
    pub script: Script,
}

/// The steps of a conversation.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Script {
    steps: Vec<Step>,
    text: String,
}

/// An error in the text of a suite.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum SuiteError {
    /// The text is not TOML, or has wrong fields.
    #[error("{}", toml_error(.0))]
    Toml(#[from] toml::de::Error),
    /// A task has neither a test nor a conversation.
    #[error("task {0:?}: expected a test or a conversation, found neither")]
    Empty(String),
    /// Two tasks have the same name.
    #[error("task {0:?}: two tasks have this name")]
    Twice(String),
    /// A test has options that `messenger grade` sets itself.
    #[error(
        "task {task:?}: expected flags of one test, without --json, --test-count, --bin, --store and --, found {found}"
    )]
    Flags {
        /// The task's name.
        task: String,
        /// The wrong option.
        found: String,
    },
    /// A limit has neither a maximum nor a minimum, or belongs to no test.
    #[error("task {0:?}: expected a max or a min for each limit, and a test to which the limits apply")]
    NoLimit(String),
    /// The suite has no task.
    #[error("the suite is empty: expected at least one [[task]]")]
    NoTask,
    /// A conversation has no step, so every program would pass.
    #[error("task {0:?}: the script of a conversation is empty: expected at least one line")]
    EmptyScript(String),
}

impl Suite {
    /// Reads a suite.
    ///
    /// # Errors
    /// The first error in the text.
    pub fn parse(text: &str) -> Result<Self, SuiteError> {
        let suite: Self = toml::from_str(text)?;
        if suite.tasks.is_empty() {
            return Err(SuiteError::NoTask);
        }

        let mut names = BTreeSet::new();
        for task in &suite.tasks {
            task.validate()?;
            if !names.insert(&task.name) {
                return Err(SuiteError::Twice(task.name.clone()));
            }
        }
        Ok(suite)
    }

    /// The built-in suite of this name.
    ///
    /// # Panics
    /// Never: a test reads all built-in suites.
    pub(crate) fn built_in(name: &str) -> Option<Self> {
        let (_, text) = BUILT_IN.into_iter().find(|(known, _)| *known == name)?;
        let mut suite = Self::parse(text).expect("a test reads all built-in suites");
        for task in &mut suite.tasks {
            task.allows_idle_faults = name == GOSSIP_GLOMERS;
        }
        Some(suite)
    }

    /// Returns the tasks that the values of `--task` name, in the order of the suite. The error is a name without a task.
    pub(crate) fn select<'a>(&self, values: &'a [String]) -> Result<Vec<&Task>, &'a str> {
        let mut names = BTreeSet::new();
        for value in values {
            // The name of a task can have a comma.
            let is_list = self.named(value).is_empty();
            for name in value.split(|c| is_list && c == ',') {
                let tasks = self.named(name);
                if tasks.is_empty() {
                    return Err(if name.is_empty() { value } else { name });
                }
                names.extend(tasks.into_iter().map(|task| &task.name));
            }
        }
        Ok(self.tasks.iter().filter(|task| names.contains(&task.name)).collect())
    }

    /// Finds tasks by a name such as `3c-broadcast`, or else by a number such as `3c`, or else by a group such as `3`.
    fn named(&self, name: &str) -> Vec<&Task> {
        let keys: [fn(&Task) -> Option<&str>; 3] =
            [|task| Some(&task.name), |task| Some(task.number()), Task::group];
        let with = |key: fn(&Task) -> Option<&str>| -> Vec<&Task> {
            self.tasks.iter().filter(|task| key(task) == Some(name)).collect()
        };
        keys.into_iter().map(with).find(|tasks| !tasks.is_empty()).unwrap_or_default()
    }
}

/// Returns the first option that a suite must not set, such as `--json`.
fn wrong_flag(flags: &str) -> Option<String> {
    let Some(words) = shlex::split(flags) else { return Some(format!("an open quote in {flags}")) };
    words.into_iter().find(|word| {
        let name = word.split_once('=').map_or(word.as_str(), |(name, _)| name);
        Role::Reserved.includes(name)
    })
}

impl Task {
    fn validate(&self) -> Result<(), SuiteError> {
        let Self { name, test, limits, conversations, .. } = self;
        if test.is_none() && conversations.is_empty() {
            return Err(SuiteError::Empty(name.clone()));
        }
        if conversations.iter().any(|conversation| conversation.script.steps.is_empty()) {
            return Err(SuiteError::EmptyScript(name.clone()));
        }
        if let Some(found) = test.as_deref().and_then(wrong_flag) {
            return Err(SuiteError::Flags { task: name.clone(), found });
        }

        let lacks_bound = limits.iter().any(|limit| limit.max.is_none() && limit.min.is_none());
        let lacks_test = test.is_none() && !limits.is_empty();
        if lacks_bound || lacks_test {
            return Err(SuiteError::NoLimit(name.clone()));
        }
        Ok(())
    }

    /// The part of the name before the first hyphen, such as `3c`.
    pub(crate) fn number(&self) -> &str {
        self.name.split('-').next().unwrap_or_default()
    }

    /// The number without its last letters, such as `3`.
    fn group(&self) -> Option<&str> {
        Some(self.number().trim_end_matches(char::is_alphabetic)).filter(|group| !group.is_empty())
    }

    /// Returns the name, the limits, the requirements and the short tests as the JSON of a task.
    pub(crate) fn rules(&self) -> String {
        // JSON has no infinity.
        let finite = |bound: Option<f64>| bound.map(|bound| bound.clamp(f64::MIN, f64::MAX));
        let limit = |Limit { what, value, max, min }: &Limit| json!({"what": what, "value": value, "max": finite(*max), "min": finite(*min)});
        let limits: Value = self.limits.iter().map(limit).collect();
        let mut rules =
            json!({"name": self.name, "about": "", "limit": limits, "require": self.requirements});
        if let Some(seconds) = self.short_time_limit {
            (rules["seeds"], rules["short-time-limit"]) = (json!(self.seeds), json!(seconds));
        }
        rules.to_string()
    }

    /// Adds to the outcome of a valid test why it fails a limit or a requirement.
    pub(crate) fn check_rules(&self, report: &Report<'_>, outcome: &mut Outcome) {
        let results = outcome.json();
        let missed: Vec<_> = self.limits.iter().filter_map(|limit| limit.judge(&results)).collect();
        if !missed.is_empty() {
            outcome.task_failure = Some(missed.join("; "));
        } else if let Some((_, violation)) = report.results.unmet(report.world, self.requirements, false) {
            outcome.task_failure =
                Some(format!("{}. The test is valid, but the task requires more", violation.sentence));
            outcome.fails_requirement = true;
        }
    }

    /// Whether each limit that a valid test misses is about a latency.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn misses_only_latencies(&self, report: &Report<'_>) -> bool {
        let results = report.json();
        self.limits.iter().all(|limit| limit.value.contains("latencies") || limit.judge(&results).is_none())
    }

    /// Explains the figures of a valid test that are above their limits.
    pub(crate) fn excess(&self, report: &Report<'_>) -> Excess {
        if self.limits.is_empty() {
            return Excess::default();
        }
        let results = report.json();
        let figures: Vec<_> = self
            .limits
            .iter()
            .filter_map(|Limit { value, max, .. }| {
                let found = results.pointer(value)?.as_f64()?;
                (found > (*max)?).then_some((&**value, found))
            })
            .collect();
        Excess::of(report.world, &figures)
    }

    /// Returns the hint if a test has missed a limit, and does not show why. It is no advice for other failures, which have several causes.
    pub(crate) fn hint_for(&self, test: &Outcome) -> Option<&str> {
        let has_missed_limit = test.task_failure.is_some() && !test.fails_requirement;
        Some(&*self.hint)
            .filter(|hint| has_missed_limit && test.lines.of_limits().next().is_none() && !hint.is_empty())
    }

    /// The points for a program that passes.
    pub(crate) fn points_max(&self) -> Points {
        self.points.unwrap_or(Points::ONE)
    }

    /// The options of the test.
    pub fn flags(&self) -> Vec<String> {
        self.test.as_deref().and_then(shlex::split).unwrap_or_default()
    }

    /// The workload of the test.
    pub fn workload(&self) -> Option<String> {
        let mut flags = self.flags().into_iter();
        while let Some(flag) = flags.next() {
            let Some(rest) = flag.strip_prefix(WORKLOAD.long).or_else(|| flag.strip_prefix(WORKLOAD.name))
            else {
                continue;
            };
            let value = rest.trim_start_matches('=');
            return if value.is_empty() { flags.next() } else { Some(value.to_owned()) };
        }
        None
    }
}

impl Limit {
    /// Checks that some value is within the limit, and some value is not.
    pub(crate) fn check_bounds(&self) -> Result<(), String> {
        match (self.min, self.max) {
            (Some(min), Some(max)) if min > max => Err(format!("min {min} is above max {max}")),
            (min, max) if min.into_iter().chain(max).any(f64::is_nan) => {
                Err("expected a number, found nan".to_owned())
            }
            _ => Ok(()),
        }
    }

    /// Returns why the results of a test (`results.json`) miss the limit. `None` if they are within it.
    pub fn judge(&self, results: &Value) -> Option<String> {
        let Self { what, value, max, min } = self;
        let Some(found) = results.pointer(value).and_then(Value::as_f64) else {
            return Some(format!("{what}: expected a number at {value} of the results, found none"));
        };

        match (*min, *max) {
            (_, Some(max)) if found > max => {
                Some(format!("{what}: expected at most {max}, found {found:.2}"))
            }
            (Some(min), _) if found < min => {
                Some(format!("{what}: expected at least {min}, found {found:.2}"))
            }
            _ => None,
        }
    }
}

impl From<Script> for String {
    fn from(script: Script) -> Self {
        script.text
    }
}

impl TryFrom<String> for Script {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let mut steps: Vec<Step> = Vec::new();
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let (sign, rest) = line.split_once(' ').unwrap_or((line, ""));
            let json = || serde_json::from_str(rest).map_err(|error| format!("{error} in {line}"));
            match sign {
                "->" => steps.push(Step::Send(rest.to_owned())),
                "<-" => steps.push(Step::Expect { any_order: false, patterns: vec![json()?] }),
                "<~" => match steps.last_mut() {
                    Some(Step::Expect { any_order: true, patterns }) => patterns.push(json()?),
                    _ => steps.push(Step::Expect { any_order: true, patterns: vec![json()?] }),
                },
                "==" => steps.push(Step::Text(rest.to_owned())),
                ".." => {
                    let silence = parse_time_or_number(rest, time::Duration::from_millis(1))
                        .ok_or_else(|| format!("expected milliseconds, or a time such as 1.5s, in {line}"))?;
                    steps.push(Step::Silence(silence.into()));
                }
                "eof" => steps.push(Step::Eof),
                "end" => steps.push(Step::End),
                _ => return Err(format!("expected ->, <-, <~, ==, .., eof or end, found {line}")),
            }
        }
        Ok(Self { steps, text })
    }
}

impl Script {
    /// Checks that a program can pass the script.
    pub(crate) fn check(&self) -> Result<(), String> {
        let mut after_eof = self.steps.iter().skip_while(|step| !matches!(step, Step::Eof));
        if after_eof.any(|step| matches!(step, Step::Send(_))) {
            return Err("a line is sent after eof".to_owned());
        }

        check_placeholders(self.steps.iter().flat_map(|step| match step {
            Step::Expect { patterns, .. } => &patterns[..],
            _ => &[],
        }))
    }
}

impl Conversation {
    /// Whether the script has a step that a wrong output fails.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn checks_output(&self) -> bool {
        self.script.steps.iter().any(|step| !matches!(step, Step::Send(_) | Step::Eof))
    }

    /// Runs the conversation with a new process. `timeout` is the time limit for each line. `is_stopped` ends all waits.
    ///
    /// `command` has no arguments yet. Returns the first mismatch.
    ///
    /// # Errors
    /// If the program cannot be started.
    pub fn run(
        &self,
        mut command: Command,
        args: &[OsString],
        timeout: Duration,
        is_stopped: &AtomicBool,
    ) -> io::Result<Option<Mismatch>> {
        command.args(&self.args).args(args);
        let mut session = Session::start(command, timeout, is_stopped)?;
        let Err(mut mismatch) = self.script.steps.iter().try_for_each(|step| session.run(step)) else {
            return Ok(None);
        };

        if !self.name.is_empty() {
            mismatch.context = format!("{}: {}", self.name, mismatch.context);
        }
        mismatch.stderr = session.kill_and_read_stderr();
        Ok(Some(mismatch))
    }
}

/// Reads a number of seconds, or a time such as `"500ms"`.
fn seconds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<f64>, D::Error> {
    let value = Value::deserialize(deserializer)?;
    let parsed = value.as_str().and_then(|text| parse_time_or_number(text, time::Duration::from_secs(1)));
    let seconds = parsed.map(time::Duration::as_secs_f64).or(value.as_f64());
    seconds.map(Some).ok_or_else(|| {
        D::Error::custom(format!(r#"expected a number of seconds, or a time such as "500ms"; found {value}"#))
    })
}
