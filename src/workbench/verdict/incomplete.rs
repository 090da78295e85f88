//! The findings of a test that was abandoned: only those that the rest of the test could not have disproved.

use super::logged::Logged;
use super::{Reason, Results};
use crate::workbench::checker::Verdict;
use crate::workbench::workload;
use crate::workbench::world::World;

/// The named anomalies that a later read can disprove.
const PROVISIONAL: [&str; 3] = ["lost-write", "unseen", "lost-element"];

impl Results {
    /// Sets the reasons and the verdict of an abandoned test, which is never valid.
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
        self.remove_provisional_anomalies(world);

        let has_anomaly = self.finding.verdict() == Verdict::Invalid;
        self.reasons.extend(self.breaches.first().map(|_| Reason::ProtocolError));
        self.reasons.extend(self.unsupported.first().map(|kind| Reason::Unsupported(kind)));
        self.reasons.extend(has_anomaly.then_some(Reason::Anomaly));

        let is_invalid = has_anomaly || !self.breaches.is_empty();
        self.verdict = if is_invalid { Verdict::Invalid } else { Verdict::Unknown };
        self.logged = Logged::of(world, None, &self.names);
        if is_invalid {
            self.why = self.find_causes(world);
        }
    }

    /// Discards a finding with anomalies that the final phase could have disproved. Notes its other anomalies.
    fn remove_provisional_anomalies(&mut self, world: &World) {
        if world.workload().final_phase().is_none() || self.finding.verdict() == Verdict::Valid {
            return;
        }

        // The meaning of an anomaly is known only for the workloads of this crate.
        let is_known = workload::by_name(self.workload).is_some();
        let is_certain = |name: &String| is_known && !PROVISIONAL.contains(&name.as_str());
        let (certain, provisional): (Vec<_>, Vec<_>) =
            self.finding.anomalies().into_iter().partition(is_certain);
        if !certain.is_empty() {
            if provisional.is_empty() {
                return;
            }
            if self.finding.first_anomaly().as_ref().is_some_and(is_certain) {
                self.notes.extend(self.finding.explain_without_maelstrom().into_iter().next());
            }
            self.notes.push(format!("anomalies so far: {}", certain.join(", ")));
        }
        self.finding = world.workload().check(&[], world.settings());
    }
}
