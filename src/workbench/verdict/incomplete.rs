//! The findings of a test that ended early: only those that the rest of the test could not have disproved.

use serde_json::Value as Json;

use super::logged::Logged;
use super::reason::Purpose;
use super::why::find_causes;
use super::{Reason, Results, unsupported};
use crate::workbench::checker::Verdict;
use crate::workbench::cluster::{Failure, FailureKind};
use crate::workbench::text::format::Seconds;
use crate::workbench::workload::Finding;
use crate::workbench::world::World;

/// Removes the anomalies that the final phase could have disproved, such as lost values that are still in transit.
///
/// Returns the verdict without them.
pub(super) fn discard_provisional_anomalies(finding: &mut Box<dyn Finding>, world: &World) -> Verdict {
    let can_change = finding.verdict() != Verdict::Valid && world.workload().final_phase().is_some();
    if can_change && !finding.keep_certain_anomalies() {
        *finding = Box::new(Discarded::new(&**finding));
    }
    finding.verdict()
}

impl Results {
    /// Makes a test that a limit has ended invalid, if it has an anomaly that no missing event can explain.
    ///
    /// The limit then becomes a note. Returns whether the test has its verdict.
    pub(super) fn judge_before_limit(&mut self, world: &World) -> bool {
        let Some(Failure { kind: FailureKind::Limit(_), node, at, reason, .. }) = world.failure() else {
            return false;
        };
        if self.finding.verdict() != Verdict::Invalid
            || discard_provisional_anomalies(&mut self.finding, world) != Verdict::Invalid
        {
            return false;
        }
        self.judge_incomplete(world);
        self.notes.push(format!("n{node} ended the test after {}: {reason}", Seconds(*at)));
        true
    }

    /// Whether the verdict rests on the part of the test before a limit.
    pub(crate) fn is_from_before_limit(&self, world: &World) -> bool {
        let has_reached_limit =
            world.failure().is_some_and(|failure| matches!(failure.kind, FailureKind::Limit(_)));
        has_reached_limit && self.failure.is_none() && self.verdict == Verdict::Invalid
    }

    /// Sets the reasons and the verdict of a test that has [stopped](World::stop_if) at a certain failure.
    pub(super) fn judge_stopped(&mut self, world: &World) {
        if discard_provisional_anomalies(&mut self.finding, world) != Verdict::Invalid {
            self.finding = Box::new(Discarded::new(&*self.finding));
        }

        // The open operations, and the kinds that had few requests, can still succeed.
        let ended = || world.history().iter().filter(|invocation| invocation.is_complete());
        self.unsupported = unsupported(&ended());
        self.stats.without_success.retain(|kind, _| self.unsupported.contains(&kind.as_str()));
        self.stats.is_available |= ended().all(|invocation| invocation.answer().is_some());
        self.stats.verdict = Verdict::from_flags(!self.stats.without_success.is_empty(), true);
        self.unasked.0.clear();
        self.notes.retain(|note| self.topics.of(note).is_none());

        self.set_reasons_of_unfinished_test();
        self.add_evidence(world);
    }

    /// Sets the reasons and the verdict of a test that ended early, which is never valid.
    pub(super) fn judge_incomplete(&mut self, world: &World) {
        // A scheduler sends its signal to the nodes too, so their exit proves nothing.
        self.failure = None;
        self.silent.clear();
        self.stuck.clear();
        self.unread.clear();
        self.notes.clear();
        self.unasked.0.clear();
        self.is_isolated = false;
        self.stats.without_success.clear();
        self.stats.verdict = Verdict::Unknown;

        discard_provisional_anomalies(&mut self.finding, world);
        self.set_reasons_of_unfinished_test();

        self.logged = Logged::of(world, None, &self.names);
        if self.verdict == Verdict::Invalid {
            self.why = find_causes(world, self, &self.finding.questions(world.history()));
        }
    }

    /// Sets the reasons that hold without the final phase.
    fn set_reasons_of_unfinished_test(&mut self) {
        let mut reasons = Vec::from_iter(self.breaches.first().map(|_| Reason::ProtocolError));
        reasons.extend(self.unsupported.first().map(|kind| Reason::Unsupported(kind)));
        reasons.extend((self.finding.verdict() == Verdict::Invalid).then_some(Reason::Anomaly));
        reasons.extend(self.stats.without_success.keys().cloned().map(Reason::NoSuccess));
        self.purpose = Purpose::Unfinished;
        self.set_reasons(reasons);
    }
}

/// Replaces a finding that the final phase could have disproved. It has no anomalies.
#[derive(Debug)]
struct Discarded {
    /// The figures of the checker, for `results.json` only.
    details: Json,
}

impl Discarded {
    fn new(finding: &dyn Finding) -> Self {
        let mut details = finding.json();
        // Without the final reads, a checker counts values in transit as lost.
        for field in ["lost", "lost_elements"] {
            if let Some(figure) = details.get_mut(field) {
                *figure = Json::Null;
            }
        }
        Self { details }
    }
}

impl Finding for Discarded {
    fn verdict(&self) -> Verdict {
        Verdict::Unknown
    }

    fn explain(&self) -> Vec<String> {
        Vec::new()
    }

    fn json(&self) -> Json {
        self.details.clone()
    }
}
