//! Finds the reasons for the verdict among the results of a test.

use super::excuses::{thread_delay, wait_since};
use super::incomplete::discard_provisional_anomalies;
use super::logged::{Deadlines, Logged, ignored_options};
use super::note::Note;
use super::reason::{self, Purpose, Reason};
use super::why::find_causes;
use super::{Results, bypass, effects, faults};
use crate::time::Instant;
use crate::workbench::checker::Verdict;
use crate::workbench::history::Invocation;
use crate::workbench::text::format::counted;
use crate::workbench::workload::{lin_kv, reads_after_probes};
use crate::workbench::world::World;

impl Results {
    /// Sets the reasons, the verdict, and the explanations that only some verdicts have.
    ///
    /// `checked` is the verdict on the history alone.
    pub(super) fn judge(&mut self, world: &World, mut checked: Verdict) {
        let purpose = self.purpose;
        if checked == Verdict::Invalid && world.lacks_final_reads() {
            checked = discard_provisional_anomalies(&mut self.finding, world);
        }
        let are_values_late = self.excuse_by_machine(world);

        let mut reasons = self.reasons_of_nodes();
        if self.failure.is_none() {
            reasons.extend(Reason::of_checker(checked, &*self.finding).filter(|_| !are_values_late));
            reasons.extend(self.reasons_of_counts());
            self.put_hung_writes_first(world, &mut reasons);
            // Any other failure says more, and can be the cause of the refusals.
            if reason::verdict(&reasons, purpose) != Verdict::Invalid {
                self.judge_last_writes(world, &mut reasons);
            }
            reasons.extend(self.reasons_of_machine(world));
        }
        if reason::verdict(&reasons, purpose) == Verdict::Valid {
            let unmet = self.unmet(world, world.settings().search.requirements, true);
            reasons.extend(unmet.map(|(requirement, violation)| Reason::Unmet(requirement, violation)));
            if reads_after_probes(world.workload(), world.settings()) {
                reasons.extend(lin_kv::unread_keys(world.history()).map(Reason::UnreadKeys));
            }
        }
        self.set_reasons(reasons);

        if purpose == Purpose::Regression && self.verdict < reason::verdict(&self.reasons, Purpose::Find) {
            self.accept_short_plan(world);
        }
        if self.failure.is_none() {
            self.add_failed_requests(world);
        }
        self.add_evidence(world);
    }

    /// Adds what explains the verdict: the errors on stderr, the causes, and the notes of a test that is not invalid.
    pub(super) fn add_evidence(&mut self, world: &World) {
        if self.verdict == Verdict::Valid {
            self.logged.ignored = ignored_options(world).into_iter().collect();
        } else {
            self.find_endless_operation(world);
            self.logged = Logged::of(world, self.deadlines(world), &self.names);
        }
        if self.verdict == Verdict::Invalid {
            let until = self.deadlines(world).map_or(Instant::END, |deadlines| deadlines.bug);
            self.losses = faults::losses(world, until);
            self.why = find_causes(world, self, &self.finding.questions(world.history()));
        } else {
            if self.failed_request(world).is_some() {
                self.why = find_causes(world, self, &[]);
            }
            let bypassed: Vec<_> = bypass::gaps(world).filter(|_| self.verdict == Verdict::Valid).collect();
            if bypassed.is_empty() {
                self.add_notes(faults::empty_data_folders(world));
                self.add_notes(effects::unreached_traffic(world));
            }
            self.gaps.extend(bypassed);
        }
    }

    /// Makes a kind of write the finding if each one has timed out. Missing values are then a consequence.
    fn put_hung_writes_first(&self, world: &World, reasons: &mut [Reason]) {
        let has_only_timeouts = |kind: &str| {
            let mut operations = world.history().iter().filter(|invocation| invocation.operation.f == kind);
            !world.workload().is_idempotent(kind) && operations.all(Invocation::has_timed_out)
        };
        let anomaly = reasons.iter().position(|reason| *reason == Reason::Anomaly);
        let hung = reasons
            .iter()
            .position(|reason| matches!(reason, Reason::NoSuccess(kind) if has_only_timeouts(kind)));
        if let (Some(anomaly), Some(hung)) = (anomaly, hung)
            && self.finding.is_mere_lack()
        {
            reasons[anomaly..=hung].rotate_right(1);
        }
    }

    /// Adds the reason that no node has accepted a write, unless virtual time can be the cause.
    fn judge_last_writes(&mut self, world: &World, reasons: &mut Vec<Reason>) {
        let Some(first) = world.refused_writes().first() else { return };
        if let Some(excuse) = wait_since(world, first.interval.invoked).or_else(|| thread_delay(world)) {
            self.excuse.get_or_insert(excuse);
        } else {
            self.stuck.extend(faults::refused_writes(world, self.has_served));
            // No fault excuses the earlier failures of such nodes.
            self.stats.without_success.clear();
            reasons.retain(|reason| !matches!(reason, Reason::NotObserved(_)));
            reasons.insert(0, Reason::NoRecovery);
        }
    }

    /// Returns how late an error on stderr can be the cause of the main reason, if it can be at all.
    fn deadlines(&self, world: &World) -> Option<Deadlines> {
        let history = world.history();
        let until = |at| Some(Deadlines { bug: at, other: at });
        match self.main_reason()? {
            Reason::Anomaly => {
                let witnesses =
                    self.finding.first_witnesses(history).into_iter().filter_map(|index| history.get(index));
                until(witnesses.map(|witness| witness.interval.completed).max().unwrap_or(Instant::END))
            }
            // The timeouts that other nodes log from the first request without a response on are consequences.
            Reason::Unresponsive => {
                let interval = history[self.silent.first()?.first].interval;
                Some(Deadlines { bug: interval.completed, other: interval.invoked })
            }
            reason if reason.is_of_history() => until(Instant::END),
            _ => None,
        }
    }

    fn reasons_of_nodes(&self) -> Vec<Reason> {
        let mut reasons = Vec::from_iter(self.failure.as_ref().map(|failure| Reason::Ended(failure.verdict)));
        reasons.extend(self.breaches.first().map(|_| Reason::ProtocolError));
        reasons.extend(self.silent.first().map(|_| Reason::Unresponsive));
        reasons.extend(self.stuck.first().map(|_| Reason::NoRecovery));
        if self.failure.is_none() {
            reasons.extend(self.unsupported.first().map(|kind| Reason::Unsupported(kind)));
            reasons.extend(self.unread.first().map(|(_, kind)| Reason::Unread(kind)));
        }
        reasons
    }

    /// A recorded history needs no successes, because its faults are unknown.
    fn reasons_of_counts(&self) -> Vec<Reason> {
        if !self.is_test {
            return Vec::new();
        }

        // An excuse lowers the verdict of all counts, and not that of a kind.
        let is_to_blame = self.stats.verdict == Verdict::Invalid;
        let kinds = self.stats.without_success.iter().map(|(kind, verdict)| match verdict {
            Verdict::Invalid if is_to_blame => Reason::NoSuccess(kind.clone()),
            _ => Reason::NotObserved(kind.clone()),
        });
        kinds.chain((is_to_blame && !self.stats.is_available).then_some(Reason::Unavailable)).collect()
    }

    fn reasons_of_machine(&self, world: &World) -> impl Iterator<Item = Reason> + use<> {
        let has_missed_timeouts = !self.stats.is_available && !world.starved_nodes().is_empty();
        let has_waited = self.excuse.is_some() && world.waits().real_time.is_some();
        let has_stall = self.excuse.is_some() && !has_waited;
        let reasons = [
            (has_waited, Reason::RealTime),
            (has_stall || has_missed_timeouts || !world.slow_nodes().is_empty(), Reason::BusyMachine),
            (self.unapplied.is_some(), Reason::PowerLossNotApplied),
        ];
        reasons.into_iter().filter_map(|(applies, reason)| applies.then_some(reason))
    }

    /// Makes the counts valid, because a short plan need not have a success of each kind. Notes what it has not shown.
    fn accept_short_plan(&mut self, world: &World) {
        self.stats.verdict = Verdict::Valid;
        let unobserved = std::mem::take(&mut self.stats.without_success).into_keys();
        self.add_notes(unobserved.map(|kind| Note::without_success(&kind)));

        let operations =
            world.history().iter().filter(|invocation| !invocation.is_final && !invocation.is_probe);
        self.notes.push(format!(
            "no result is wrong, but a plan with {} tests little: search again with `explore`",
            counted(operations.count(), "operation")
        ));
    }
}
