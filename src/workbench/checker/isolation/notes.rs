//! Collects the anomalies of a history.

use std::collections::BTreeMap;

use super::results::{EXAMPLES, Example, Finding, Member};
use crate::workbench::checker::models::Anomaly;

/// Counts the occurrences of each anomaly, and describes the first [`EXAMPLES`].
#[derive(Debug, Default)]
pub(crate) struct Notes {
    pub by_anomaly: BTreeMap<Anomaly, Finding>,
}

impl Notes {
    /// Notes an anomaly of no particular transactions.
    pub(crate) fn note(&mut self, anomaly: Anomaly, sentence: impl FnOnce() -> String) {
        self.note_witnessed(anomaly, Vec::new, sentence);
    }

    /// Notes an anomaly with the transactions that show it.
    pub(crate) fn note_witnessed(
        &mut self,
        anomaly: Anomaly,
        witnesses: impl FnOnce() -> Vec<Member>,
        sentence: impl FnOnce() -> String,
    ) {
        self.note_example(anomaly, || Example {
            sentences: vec![sentence()],
            cycle: None,
            orders: None,
            witnesses: witnesses(),
        });
    }

    pub(crate) fn note_example(&mut self, anomaly: Anomaly, example: impl FnOnce() -> Example) {
        let empty = Finding { anomaly, is_forbidden: false, total: 0, examples: Vec::new() };
        let finding = self.by_anomaly.entry(anomaly).or_insert(empty);
        finding.total += 1;
        if finding.examples.len() < EXAMPLES {
            finding.examples.push(example());
        }
    }
}
