//! What becomes of a test in real time that has not passed beside other tests. They share the CPU, ports and files.

use std::path::PathBuf;

use super::pending::Judged;
use crate::workbench::checker::Verdict;
use crate::workbench::grade::Task;
use crate::workbench::report::Report;
use crate::workbench::report::outcome::{FirstRun, Outcome, Status};
use crate::workbench::text::stack_trace::names_error;
use crate::workbench::verdict::Reason;
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::world::Closing;

/// The text of `EADDRINUSE`, which each runtime prints.
const PORT_IS_TAKEN: &str = "address already in use";

const SHARED_STATE: &str = "if your nodes share a file or a database between tests, pass --jobs 1";

/// A run whose test has to run again.
pub(super) struct Disturbed {
    pub(super) run: FirstRun,
    /// The folder of its report, if its nodes have started.
    pub(super) folder: Option<PathBuf>,
    /// Whether the run counts too. Otherwise the next one replaces it.
    pub(super) shows_fault: bool,
    /// Whether it is invalid, and its number of wrong operations. A clear failure is the most likely to repeat.
    pub(super) weight: (bool, usize),
}

impl Disturbed {
    /// Returns `None` if a run needs no second one. `warning` is its [`warning_of_load`], if that is new.
    pub(super) fn of(
        judged: &Judged,
        report: &Report<'_>,
        task: Option<&Task>,
        warning: Option<Gap>,
    ) -> Option<Self> {
        let Judged { world, results, ending, .. } = judged;
        if !world.waits().ran_beside_others {
            return None;
        }
        let mut outcome = Outcome::of(report);
        let task = task.filter(|_| outcome.verdict == Status::Valid);
        task.inspect(|task| task.check_rules(report, &mut outcome));
        let reason = outcome.reason().or_else(|| warning.map(|gap| gap.line()))?;

        let shows_fault = if lacked_port(judged, &outcome) || results.gave_up_on_service(world) {
            false
        } else if ending.cut_short.is_some() {
            results.verdict == Verdict::Invalid && world.is_abandoned()
        } else {
            // A lack of CPU time causes retries too.
            let is_slow =
                || world.was_machine_busy() || task.is_some_and(|task| task.misses_only_latencies(report));
            !results.shows_no_fault()
                || outcome.fails_requirement
                || (outcome.task_failure.is_some() && !is_slow())
        };
        let verdict = if outcome.task_failure.is_some() { Status::Invalid } else { outcome.status() };
        let weight = (verdict == Status::Invalid, outcome.wrong_operations.len());
        Some(Self { run: FirstRun { verdict, reason, report: None }, folder: None, shows_fault, weight })
    }

    /// Returns the run of nodes that could not start. The system can limit the number of processes.
    pub(super) const fn without_start(reason: String) -> Self {
        Self {
            run: FirstRun { verdict: Status::Incomplete, reason, report: None },
            folder: None,
            shows_fault: false,
            weight: (false, 0),
        }
    }

    pub(super) fn describe(&self, seed: u64) -> String {
        format!("seed {seed} was {} beside other tests: {}", self.run.verdict.name(), self.run.reason)
    }

    /// Returns the gap that the second run has if it is valid.
    pub(super) fn gap(&self, seed: u64) -> Option<Gap> {
        let report = self.run.report.as_ref().map(|page| format!("; report: {page}")).unwrap_or_default();
        let text = format!(
            "{}{report}; alone it was valid, so the bug can be rare; {SHARED_STATE}",
            self.describe(seed)
        );
        self.shows_fault.then(|| Gap::new(GapKind::FailedRun, text))
    }
}

/// Returns a warning that the load of other tests can have caused. Any other one would only repeat.
pub(super) fn warning_of_load(Judged { world, results, .. }: &Judged) -> Option<Gap> {
    let follows_timeout =
        world.response_to_closed_client().is_some_and(|late| matches!(late.after, Closing::Timeout));
    let unclear =
        results.gaps.iter().find(|gap| gap.kind() == GapKind::UnclearFailure && world.was_machine_busy());
    unclear.cloned().or_else(|| Gap::of_late_response(world).filter(|_| follows_timeout))
}

/// Whether a node has ended, or has written an exception, because another test had its port. That causes no wrong result.
fn lacked_port(Judged { world, results, ending, .. }: &Judged, outcome: &Outcome) -> bool {
    let names_port = |text: &String| text.to_lowercase().contains(PORT_IS_TAKEN);
    let is_wrong = |reason: &Reason| {
        *reason == Reason::ProtocolError || (*reason == Reason::Anomaly && !results.lacks_values(world))
    };
    // No runtime ends with a signal after this error.
    let has_exited = results.failure.as_ref().is_some_and(|failure| !failure.reason.contains("signal"));
    // A node can go on without its port, and then end with a mistake.
    let mut last_words = ending.last_words.iter().rev();
    let last_error = last_words.find(|line| names_port(line) || names_error(line));
    let is_cause = (has_exited && last_error.is_some_and(names_port))
        || (results.failure.is_none() && outcome.stderr_cause.iter().any(names_port))
        || (outcome.blocking_gap().is_some()
            && outcome.gaps.iter().all(|gap| !gap.blocks_pass() || names_port(&gap.to_string())));
    is_cause && !results.reasons.iter().any(is_wrong)
}
