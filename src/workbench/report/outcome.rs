//! The outcome of a test, which is the file `results.json`.

use std::io::{self, BufReader, ErrorKind};
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::finished::Report;
use super::summary;
use crate::time::Instant;
use crate::workbench::checker::stats::{Counts, Stats};
use crate::workbench::checker::{Quantiles, Verdict};
use crate::workbench::environment::journal::Traffic;
use crate::workbench::environment::nemesis::Window;
use crate::workbench::events::calls::Calls;
use crate::workbench::events::files::{self, Fault, VERSION};
use crate::workbench::events::moment::Moment;
use crate::workbench::history::count_successes;
use crate::workbench::text::format::{millis, with_path};
use crate::workbench::verdict::decision::Decision;
use crate::workbench::verdict::effects::{self, KindEffect};
use crate::workbench::verdict::gap::{Gap, Gaps};
use crate::workbench::verdict::line::Lines;
use crate::workbench::verdict::tally::Tally;
use crate::workbench::workload::mistake::Mistake;
use crate::workbench::world::Failure;

pub(crate) const RESULTS: &str = "results.json";

/// All that a command prints about a test. The report of an earlier version, or of a benchmark, lacks some fields.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct Outcome {
    version: Option<u64>,
    /// What has written the report, unless it is a test.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) kind: Option<String>,
    /// The verdict of the checks. The file has `unknown` in place of `valid` if a gap blocks the pass.
    pub(crate) verdict: Status,
    pub(crate) cut_short: Option<String>,
    pub(crate) workload: Checked,
    pub(crate) failure: Option<Ended>,
    /// The mistake of the workload program that has kept the test from a verdict. Only `--json` prints it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) program_error: Option<Mistake>,
    /// Why a valid test fails a limit or a requirement of its task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) task_failure: Option<String>,
    /// Whether that failure is an unmet requirement, and not a limit.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) fails_requirement: bool,

    /// The name of the finding, for `messenger help`.
    pub(crate) finding: Option<String>,
    pub(crate) lines: Lines,
    pub(crate) explanations: Vec<String>,
    pub(crate) stderr_cause: Option<String>,
    pub(crate) causes: Vec<String>,
    /// The note that localhost has led to another node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) crossing: Option<String>,
    pub(crate) wrong_operations: Vec<usize>,
    pub(crate) moment: Option<Moment>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) calls: Vec<Calls>,
    pub(crate) faults: Vec<Fault>,

    /// Names the nodes, and says how they ran.
    pub(crate) program: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) subject: Option<Subject>,
    /// The programs of a benchmark that has ended without a failure.
    #[serde(skip_serializing)]
    programs: Vec<Measured>,
    /// The programs of a comparison in which one has failed.
    #[serde(skip_serializing)]
    compared: Vec<String>,
    /// The name of the submission, if the grade of a class has run the test.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) submission: Option<String>,
    /// The shell command that repeats the test.
    pub(crate) command: Option<String>,
    /// The flags of `messenger test` that describe the whole test, without its program. The test of a search has none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) flags: Vec<String>,
    /// The name of the task, with the flags that have changed it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) task: Option<String>,
    /// Whether the test ended after it had already failed: with a lowered time limit, or at another limit.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) is_shortened: bool,
    /// Whether a search has generated the operations of a test that ended early. `--last` generates them again, to their end.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) is_generated: bool,
    /// Whether the test is not valid, and no operation of some kind has succeeded, although the nodes have started.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) lacks_success: bool,
    /// Whether `--last` has run the test.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) is_repetition: bool,
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) reduced: bool,
    /// The name of the report of the same seed before its reduction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) original: Option<String>,
    /// The saved plan of a failure that needs chance. It can fail more often than the plan of this report.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) saved: Option<String>,
    /// What the seeds of a passed plan show, if it needs several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) seeds: Option<String>,
    /// The form of `command` that a summary prints in a project.
    #[serde(skip)]
    pub(crate) short_command: Option<String>,
    /// The path of the page. Only `--json` prints it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) report: Option<String>,
    /// An earlier run of the test, beside other tests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) first_run: Option<FirstRun>,
    /// The reasons why a valid test shows little, or does not pass.
    #[serde(flatten, skip_serializing_if = "<[Gap]>::is_empty")]
    pub(crate) gaps: Gaps,
    /// The tests of the task, if this failure is one of several, and its suite is not that of `test --task`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) task_tests: Option<TaskTests>,
    /// The exercise of the search that has found this test. `--last` goes on with its tests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) searched_task: Option<String>,
    /// The sentence of the gap that a repetition without these tests has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) gap_of_last: Option<String>,
    /// For a grade, which adds up the tests of a task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) shown: Option<Tally>,

    pub(crate) seed: Option<u64>,
    pub(crate) nodes: usize,
    pub(crate) concurrency: usize,
    pub(crate) rate: Option<f64>,
    pub(crate) time_limit_ms: f64,
    pub(crate) latency_ms: f64,
    pub(crate) nemesis: Vec<String>,
    /// The fields that only scripts and the limits of tasks read.
    #[serde(flatten, skip_deserializing)]
    figures: Map<String, Value>,
}

/// A program of a benchmark.
#[derive(Debug, Deserialize)]
struct Measured {
    program: String,
}

/// The run of a test that other tests can have disturbed.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct FirstRun {
    pub(crate) verdict: Status,
    /// Why it has not passed.
    pub(crate) reason: String,
    /// The path of its page, if its nodes have started.
    pub(crate) report: Option<String>,
}

/// What a test needs apart from its own flags to run its whole task.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct TaskTests {
    /// The value of `--rules`.
    pub(crate) rules: String,
    pub(crate) first_seed: u64,
    pub(crate) count: u64,
}

/// The verdict of a test, if it has one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Status {
    Valid,
    Invalid,
    Unknown,
    #[default]
    #[serde(other)]
    Incomplete,
}

/// The result of the workload's checker.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Checked {
    pub(crate) name: String,
    #[serde(skip_deserializing)]
    valid: Value,
    #[serde(skip_deserializing)]
    details: Value,
}

/// Why a node has ended the test.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Ended {
    node: String,
    at_us: u64,
    reason: String,
    line: Option<String>,
    hints: Vec<String>,
    pub(crate) last_words: Vec<String>,
}

/// The tested nodes.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Subject {
    /// The command of the program, or a text such as `messenger's own node for echo`.
    pub(crate) name: String,
    /// Whether the nodes are those of `messenger`, and not a user's.
    pub(crate) is_built_in: bool,
    pub(crate) is_virtual: bool,
    /// Whether the system has refused to fix the memory addresses of a program in virtual time.
    #[serde(default, skip_serializing_if = "is_false")]
    pub(crate) has_random_addresses: bool,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_false(value: &bool) -> bool {
    !*value
}

impl Status {
    /// The verdict, which is unknown if the test is incomplete.
    pub(crate) const fn verdict(self) -> Verdict {
        match self {
            Self::Valid => Verdict::Valid,
            Self::Invalid => Verdict::Invalid,
            Self::Unknown | Self::Incomplete => Verdict::Unknown,
        }
    }

    pub(crate) const fn name(self) -> &'static str {
        if matches!(self, Self::Incomplete) { "incomplete" } else { self.verdict().name() }
    }
}

impl Outcome {
    pub(crate) fn of(report: &Report<'_>) -> Self {
        let Report { world, results, cut_short, .. } = *report;
        let settings = world.settings();
        let main = report.main_finding();
        let verdict = match results.verdict {
            _ if cut_short.is_some() => Status::Incomplete,
            Verdict::Valid => Status::Valid,
            Verdict::Invalid => Status::Invalid,
            Verdict::Unknown => Status::Unknown,
        };
        let lacks_success = matches!(verdict, Status::Invalid | Status::Unknown)
            && !results.failure.as_ref().is_some_and(|failure| world.awaits_init(failure.node))
            && count_successes(world.history()).into_values().min().unwrap_or(0) == 0;
        let calls = report.calls();
        let mut gaps = Gaps::default();
        if verdict == Status::Valid {
            gaps.extend(results.gaps.iter().cloned());
        }

        Self {
            lacks_success,
            version: Some(VERSION),
            gaps,
            verdict,
            cut_short: cut_short.map(str::to_owned),
            workload: Checked {
                name: world.workload().name().to_owned(),
                valid: results.finding.verdict().json(),
                details: results.finding.json(),
            },
            failure: results.failure.as_ref().map(|failure| ended(report, failure)),
            finding: main.as_ref().map(|main| main.name.to_owned()),
            lines: summary::lines(report, main.as_ref(), &calls),
            calls,
            explanations: report.explain(),
            stderr_cause: results.logged.cause.as_ref().map(|cause| cause.sentence.clone()),
            causes: results.why.iter().map(|why| why.sentence.clone()).collect(),
            crossing: world.waits().crossing.clone(),
            wrong_operations: wrong_operations(report),
            moment: if cut_short.is_some() { None } else { Moment::of(world, results) },
            faults: world.faults().iter().map(fault).collect(),
            program: report.program.to_owned(),
            command: report.command.map(str::to_owned),
            is_shortened: world.is_shortened() || results.is_from_before_limit(world),
            seed: Some(settings.seed),
            nodes: settings.nodes,
            concurrency: settings.workers,
            rate: settings.rate,
            time_limit_ms: millis(settings.time_limit),
            latency_ms: millis(settings.latency.mean),
            nemesis: settings.faults.iter().map(|fault| fault.name().to_owned()).collect(),
            figures: figures(report, verdict),
            ..Self::default()
        }
    }

    /// Returns the outcome of a test that a mistake of its workload program has ended.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn of_mistake(mistake: &Mistake) -> Self {
        Self {
            version: Some(VERSION),
            cut_short: Some(mistake.problem.clone()),
            program_error: Some(mistake.clone()),
            figures: Map::from_iter([("valid".to_owned(), Verdict::Unknown.json())]),
            ..Self::default()
        }
    }

    /// Reads the outcome of a report.
    ///
    /// The kind of the error is `Unsupported` for a file of a newer format.
    pub(crate) fn read(folder: &Path) -> io::Result<Self> {
        let path = folder.join(RESULTS);
        let reader = || files::open(&path).map(BufReader::new);
        let read = || {
            let outcome = serde_json::from_reader::<_, Self>(reader()?);
            let version = match &outcome {
                Ok(outcome) => files::Version { version: outcome.version },
                // The fields of a newer format can have other types. Read only the version, so that such
                // a file is not reported as damaged.
                Err(_) => serde_json::from_reader(reader()?).unwrap_or_default(),
            };
            match version.error() {
                Some(error) => Err(io::Error::new(ErrorKind::Unsupported, error)),
                None => outcome.map_err(damaged),
            }
        };
        read().map_err(with_path(&path))
    }

    /// Returns all fields, in the order of their names.
    pub(crate) fn json(&self) -> Value {
        let mut json = json!(self);
        json["passed"] = self.is_passed().into();
        if let Some(gap) = self.blocking_gap() {
            json["verdict"] = self.status().name().into();
            json["valid"] = self.status().verdict().json();
            json["explanations"] = [gap.line()].iter().chain(&self.explanations).cloned().collect();
        }
        json
    }

    /// Returns the name of the tested program, or those of all programs of a comparison.
    pub(super) fn program_names(&self) -> Vec<&String> {
        let names: Vec<_> =
            self.programs.iter().map(|measured| &measured.program).chain(&self.compared).collect();
        if names.is_empty() {
            vec![self.subject.as_ref().map_or(&self.program, |subject| &subject.name)]
        } else {
            names
        }
    }

    /// The verdict of the checks and of the rules of the task, without the gaps.
    pub(crate) fn checked_verdict(&self) -> Verdict {
        if self.task_failure.is_some() { Verdict::Invalid } else { self.verdict.verdict() }
    }

    pub(crate) fn decision(&self) -> Decision {
        Decision::of(self.checked_verdict(), self.gaps.iter())
    }

    pub(crate) fn is_passed(&self) -> bool {
        self.decision().is_pass()
    }

    /// Whether this is a comparison that has ended because `program` failed. That can be any of its programs.
    pub(crate) const fn has_failed_program(&self) -> bool {
        !self.compared.is_empty()
    }

    /// The gap that is the only reason why the test does not pass.
    pub(crate) fn blocking_gap(&self) -> Option<&Gap> {
        self.gaps.first_blocking().filter(|_| self.checked_verdict() == Verdict::Valid)
    }

    /// The verdict that a command prints for the test, apart from the rules of its task.
    pub(crate) fn status(&self) -> Status {
        if self.blocking_gap().is_some() { Status::Unknown } else { self.verdict }
    }

    /// Returns the first reason why the test does not pass.
    pub(crate) fn reason(&self) -> Option<String> {
        let explanation = || self.explanations.first().filter(|_| self.verdict != Status::Valid).cloned();
        self.task_failure.clone().or_else(|| self.blocking_gap().map(Gap::line)).or_else(explanation)
    }
}

fn damaged(error: serde_json::Error) -> io::Error {
    if error.is_io() {
        return error.into();
    }
    let text = format!(
        "line {}: the file is damaged: run the test again, or delete this file to list the events without `--moment` \
         and `wrong`",
        error.line()
    );
    io::Error::new(ErrorKind::InvalidData, text)
}

fn figures(report: &Report<'_>, status: Status) -> Map<String, Value> {
    let Report { world, results, .. } = report;
    let settings = world.settings();
    let figures = json!({
        "messenger_version": env!("CARGO_PKG_VERSION"),
        "valid": status.verdict().json(),
        "experiment": results.experiment,
        "protocol_errors": results.breaches.iter().map(protocol_error_json).collect::<Vec<_>>(),
        "stats": stats_json(&results.stats),
        "availability": {"valid": results.stats.is_available, "ok_fraction": results.stats.required.ok_fraction()},
        "messages": {
            "clients": traffic_json(results.clients),
            "servers": traffic_json(results.servers),
            "servers_per_operation": results.messages_per_operation,
        },
        "operations_per_second": results.operations_per_second,
        "late_answers": results.late_answers.count,
        "repeated_answers": results.repeated_answers.count,
        "stray_answers": results.stray_answers.count,
        "ended_at_bound": results.cut_short.as_ref().map(|(bound, _)| bound),
        "effects": effects::by_kind(world).map(effect_json).collect::<Map<_, _>>(),
        "latency_dist": settings.latency.spread.name(),
        "nemesis_interval_ms": millis(settings.fault_interval),
        "topology": settings.topology.to_string(),
    });
    let Value::Object(figures) = figures else { unreachable!("the figures are an object") };
    figures
}

/// Returns the operations that the verdict is about, as indices into the history.
fn wrong_operations(report: &Report<'_>) -> Vec<usize> {
    const LISTED_MAX: usize = 100;

    if report.results.verdict == Verdict::Valid {
        return Vec::new();
    }
    report.results.offending(report.world.history()).into_iter().take(LISTED_MAX).collect()
}

fn ended(report: &Report<'_>, failure: &Failure) -> Ended {
    Ended {
        node: format!("n{}", failure.node),
        at_us: failure.at.as_micros(),
        reason: failure.reason.clone(),
        line: failure.line.clone(),
        hints: report.hints.to_vec(),
        last_words: report.last_words.to_vec(),
    }
}

fn protocol_error_json(error: &Failure) -> Value {
    json!({
        "node": format!("n{}", error.node),
        "at_us": error.at.as_micros(),
        "reason": error.reason,
        "line": error.line,
        "count": error.count,
        "maelstrom_would_not_have_noticed": error.unnoticed,
    })
}

fn stats_json(stats: &Stats) -> Value {
    let by_kind: Map<_, _> =
        stats.kinds.iter().map(|(kind, counts)| (kind.clone(), counts_json(counts))).collect();
    json!({"valid": stats.verdict.json(), "all": counts_json(&stats.all), "by_kind": by_kind})
}

fn counts_json(counts: &Counts) -> Value {
    json!({
        "ok": counts.ok,
        "fail": counts.fail,
        "info": counts.info,
        "rate": counts.rate,
        "latencies_ms": counts.latencies.as_ref().map(Quantiles::json),
    })
}

fn traffic_json(traffic: Traffic) -> Value {
    json!({"sent": traffic.sent, "received": traffic.received})
}

fn effect_json(KindEffect { fault, count, effect, .. }: KindEffect) -> (String, Value) {
    (fault.name().to_owned(), json!({"count": count, "effect": effect}))
}

fn fault(window: &Window) -> Fault {
    Fault {
        name: window.fault.name().to_owned(),
        target: window.target.clone(),
        from_us: window.from.as_micros(),
        to_us: window.to.map(Instant::as_micros),
        effect: window.effect,
    }
}
