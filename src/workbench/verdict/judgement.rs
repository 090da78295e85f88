//! The verdict on a history alone.

use std::sync::Arc;

use super::counts::count_operations;
use super::decision::Decision;
use super::evidence;
use super::gap::Gap;
use super::note::{Note, Topics};
use super::observed::Observations;
use crate::workbench::checker::{Verdict, stats};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{Invocation, Names};
use crate::workbench::workload::{CompletedTest, Finding, Workload, properties};
use crate::workbench::world::World;

/// The results of checking a history without its messages.
#[derive(Debug)]
#[non_exhaustive]
pub struct Judgement {
    /// The verdict.
    pub verdict: Verdict,
    /// The result of the workload's checker.
    pub finding: Box<dyn Finding>,
    /// Counts of operations by kind. The verdict does not depend on whether enough of them succeeded.
    pub stats: stats::Stats,
    /// What the history does not show, and deviations from the protocol that do not make it invalid.
    pub notes: Vec<String>,
    /// The workload's name.
    pub workload: &'static str,
    pub(super) topics: Topics,
    pub(super) names: Arc<Names>,
    pub(super) wrong_refusal: Option<Gap>,
}

impl Judgement {
    /// Checks a history whose faults are unknown. The explanations use these names.
    pub fn of(
        history: &[Invocation],
        workload: &dyn Workload,
        settings: &Settings,
        names: Arc<Names>,
    ) -> Self {
        let finding = workload.check_with_names(history, settings, &names);
        Self::from_finding(finding, history, workload, settings, None, names)
    }

    /// Checks a test that has ended.
    pub(super) fn of_world(world: &World) -> Self {
        let names = Arc::new(Names::of_clients(world.clients().clone()));
        let (history, settings, faults) = (world.history(), world.settings(), world.faults());
        let test = CompletedTest {
            history,
            settings,
            names: &names,
            journal: world.journal(),
            faults,
            clients: world.clients(),
        };
        let finding = world.workload().check_test(&test);
        Self::from_finding(finding, history, world.workload(), settings, Some(world), names)
    }

    /// Adds to the result of the workload's checker whether the history has enough evidence.
    fn from_finding(
        finding: Box<dyn Finding>,
        history: &[Invocation],
        workload: &dyn Workload,
        settings: &Settings,
        test: Option<&World>,
        names: Arc<Names>,
    ) -> Self {
        let mut verdict = finding.verdict();
        let mut notes = Vec::<Note>::new();
        // Only a recorded history has unknown faults. For a test, `Results` judges the evidence.
        if verdict == Verdict::Valid && test.is_none() {
            let mut missing = evidence::missing_order(workload, settings, &names);
            // The rules of evidence depend on what each kind of operation does.
            let has_known_kinds = !properties(workload).has_unknown_kinds;
            if missing.is_none() && has_known_kinds {
                missing = evidence::missing(history, workload);
            }
            if let Some(reason) = missing {
                verdict = Verdict::Unknown;
                notes.push(reason.into());
            } else if has_known_kinds {
                let kinds = evidence::results_by_kind(history, workload).into_iter();
                notes.extend(kinds.filter(|(_, is_ok)| !is_ok).map(|(kind, _)| Note::without_success(kind)));
            }
        }
        let refusal = if verdict == Verdict::Valid {
            notes.extend(Observations::of(history, workload).notes);
            Gap::of_refusals(history, workload, settings, &names)
        } else {
            None
        };
        notes.extend(workload.notes(history).into_iter().map(Note::from));
        let mut topics = Topics::default();

        let stats = count_operations(history, workload, settings, test);
        Self {
            verdict,
            finding,
            stats,
            notes: notes.into_iter().map(|note| topics.keep(note)).collect(),
            topics,
            workload: workload.name(),
            names,
            wrong_refusal: refusal,
        }
    }

    /// The outcome of the check, which a wrong refusal keeps from a pass.
    pub(crate) fn decision(&self) -> Decision {
        Decision::of(self.verdict, &self.wrong_refusal)
    }

    /// The reasons for the verdict, the most important first.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = self.finding.explain();
        if self.verdict == Verdict::Valid {
            sentences.extend(self.wrong_refusal.iter().map(Gap::line));
        }
        sentences.extend(self.notes.iter().cloned());
        sentences
    }

    /// The results as JSON.
    pub fn json(&self) -> serde_json::Value {
        let mut details = self.finding.json();
        self.names.restore(&mut details);

        let mut json = serde_json::json!({
            "valid": self.decision().verdict().json(),
            "workload": self.workload,
            "anomalies": self.finding.anomalies(),
            "not": self.finding.refuted(),
            "explanations": self.explain(),
            "details": details,
            "messenger_version": env!("CARGO_PKG_VERSION"),
        });
        if let Some(gap) = &self.wrong_refusal {
            json["gaps"] = serde_json::json!([gap.to_string()]);
            json["gap_kinds"] = serde_json::json!([gap.kind()]);
        }
        json
    }
}
