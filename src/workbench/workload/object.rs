//! The report of `bank`, `queue` and `counter`.

use std::collections::BTreeSet;

use super::contract::{Detail, Finding, Headline, UnknownCause};
use crate::workbench::checker::Verdict;
use crate::workbench::checker::object::ObjectResults;
use crate::workbench::history::Invocation;
use crate::workbench::text::format::counted;

impl Finding for ObjectResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn unknown_cause(&self) -> UnknownCause {
        UnknownCause::undecided_if(self.checked > 0)
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn headline(&self) -> Option<Headline> {
        let sentence = format!(
            "the history has {}: {}",
            counted(self.wrong.total, "wrong result"),
            self.anomalies().join(", ")
        );
        let name = self.wrong.listed.first()?.anomaly;
        Some(Headline {
            repeated: self.anomalies().pop().filter(|last| last == name),
            ..Headline::new(name, sentence)
        })
    }

    fn anomalies(&self) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let names = self.wrong.listed.iter().map(|wrong| wrong.anomaly);
        names.filter(|name| seen.insert(*name)).map(str::to_owned).collect()
    }

    fn keep_certain_anomalies(&mut self) -> bool {
        // Lost elements come last, so all other anomalies are listed before the first one.
        if let Some(count) = self.wrong.listed.iter().position(|wrong| wrong.anomaly == "lost-element") {
            self.wrong.listed.truncate(count);
            self.wrong.total = count;
            self.notes.clear();
            self.verdict = if count == 0 { Verdict::Unknown } else { Verdict::Invalid };
        }
        true
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        let enqueue =
            |rank| (0..history.len()).filter(|&index| history[index].operation.f == "enqueue").nth(rank);
        let all = self
            .wrong
            .listed
            .iter()
            .flat_map(|wrong| [Some(wrong.operation), wrong.enqueue.and_then(enqueue)]);
        let mut seen = BTreeSet::new();
        all.flatten().filter(|&index| seen.insert(index)).collect()
    }

    fn details(&self) -> Vec<Detail> {
        vec![Detail::new("checked", "", self.checked), Detail::new("wrong", "wrong", self.wrong.total)]
    }
}
