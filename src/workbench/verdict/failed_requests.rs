//! Adds the failed requests and the exceptions of a test to its results.

use super::exceptions::Exceptions;
use super::excuses::{Cause, Failed, failed_requests};
use super::failures::{Rules, describe, describe_unexplained, gap_of_stopped};
use super::gap::Gap;
use super::gap_kind::GapKind;
use super::handling::Handling;
use super::{Reason, Results};
use crate::workbench::checker::Verdict;
use crate::workbench::history::Invocation;
use crate::workbench::world::{EndedRequest, RequestEnd, World, is_served};

const LOCK: &str = "the request that hung first can wait for a lock that an earlier one has not released, for example after an \
                    error, or for a call without a timeout";
const DOUBT: &str =
    "a busy machine can explain that, or a call that the journal lacks, such as one over a socket";

impl Results {
    /// Adds the gaps, the request that hung first, and a note about other hung requests. The test has its reasons.
    pub(super) fn add_failed_requests(&mut self, world: &World) {
        let index = || self.call_index(world);
        let (table, exceptions) = (failed_requests(world, &index), Exceptions::of(world, &index));
        let has_trace = |request: &EndedRequest| exceptions.confirm(request);
        let rules = Rules::new(world, &table, &has_trace);

        self.add_hung_requests(world, rules);
        // An unknown test can be replaced or outvoted, so it keeps its evidence.
        if self.verdict != Verdict::Invalid {
            let gaps = self.gaps_of(world, rules, &exceptions);
            if !gaps.iter().any(Gap::blocks_pass) {
                self.handling = Handling::of(world, rules);
            }
            self.gaps.extend(gaps);
        }
    }

    /// Returns the gap of the failed requests, and that of an exception which the first one does not quote.
    fn gaps_of(&self, world: &World, rules: Rules<'_>, exceptions: &Exceptions) -> Vec<Gap> {
        let (stopped, unexplained) = (rules.stopped(), rules.unexplained());
        let of_unexplained = || Some(Gap::new(GapKind::FailedRequest, describe_unexplained(&unexplained)?));
        let gap = gap_of_stopped(world, &stopped).or_else(of_unexplained);
        if let Some(gap) = &gap
            && let Some(trace) = exceptions.describe_during(&[stopped, unexplained].concat(), &self.names)
        {
            return vec![Gap { kind: gap.kind, sentence: format!("{gap}; {trace}") }];
        }

        let gap = gap.or_else(|| {
            let rules = Rules { needs_proof: true, ..rules };
            let requests = describe(&[rules.stopped(), rules.unexplained()].concat(), true)?;
            Some(Gap::new(GapKind::UnclearFailure, format!("{requests}; {DOUBT}")))
        });
        let exception = exceptions.describe_unexplained(&self.names);
        gap.into_iter().chain(exception.map(|text| Gap::new(GapKind::Exception, text))).collect()
    }

    fn add_hung_requests(&mut self, world: &World, rules: Rules<'_>) {
        let (history, stopped) = (world.history(), rules.stopped());
        let is_hung = |row: &&Failed| {
            let is_excused = matches!(row.cause, Cause::Fault | Cause::Election | Cause::Machine);
            row.request.end == RequestEnd::Timeout && (row.is_last || !is_excused)
        };
        let first = |is_wanted: &dyn Fn(&EndedRequest) -> bool| {
            let mut hung = rules.table.iter().filter(is_hung).map(|row| &row.request);
            hung.find(|request| is_wanted(request)).map(|request| request.operation)
        };
        let first_stopped = || {
            let hung = stopped.iter().find(|request| request.end == RequestEnd::Timeout)?;
            first(&|request| request.kind == hung.kind)
        };
        // A few timeouts do not explain many errors.
        let first_if_usual = |is_wanted: &dyn Fn(&Invocation) -> bool| {
            let failed = history.iter().filter(|one| is_wanted(one) && !one.is_local && !is_served(one));
            let timeouts = failed.clone().filter(|one| one.has_timed_out()).count();
            first(&|request| is_wanted(&history[request.operation]))
                .filter(|_| 2 * timeouts >= failed.count())
        };

        let note = match self.main_reason() {
            None => first_stopped().map(|_| LOCK.to_owned()),
            Some(Reason::Anomaly) => gap_of_stopped(world, &stopped).map(|gap| format!("also, {gap}")),
            Some(_) => None,
        };
        self.first_hung = match self.main_reason() {
            None | Some(Reason::Anomaly) => first_stopped(),
            Some(Reason::NoSuccess(kind) | Reason::NotObserved(kind)) => {
                first_if_usual(&|one| one.operation.f == kind)
            }
            Some(Reason::NothingChecked | Reason::Unavailable) => first_if_usual(&|_| true),
            Some(Reason::Unresponsive | Reason::NoRecovery | Reason::Unread(_)) => first(&|_| true),
            Some(_) => None,
        };
        self.other_findings.extend(note);
    }
}
