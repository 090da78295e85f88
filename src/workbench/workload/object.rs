//! The report of `bank`, `queue` and `counter`.

use std::collections::BTreeSet;

use super::contract::{Detail, Finding, Headline, UnknownCause};
use crate::workbench::checker::Verdict;
use crate::workbench::checker::object::{Fit, ObjectResults};
use crate::workbench::checker::question::{Mark, Missed, Question};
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

    fn suspects(&self) -> Vec<usize> {
        let suspects = self.wrong.listed.first().map_or(&[][..], |wrong| &wrong.suspects);
        suspects.iter().map(|suspect| suspect.operation).collect()
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        let Some(wrong) = self.wrong.listed.first() else { return Vec::new() };
        let questions = wrong.suspects.iter().filter_map(|suspect| {
            let (write, read) = (suspect.operation, wrong.operation);
            let [from, to, amount] =
                ["from", "to", "amount"].map(|name| history[write].operation.value.get(name));
            let (name, mark) =
                (format!("the transfer of {} from {} to {}", amount?, from?, to?), Mark::of(to?, amount?));
            Some(match suspect.fit? {
                Fit::Doubled => Question::Doubled { write, what: (name, mark), read },
                Fit::Denied => Question::Denied { write, mark, read },
                Fit::Lost => {
                    Question::Missed(Missed { is_unique: false, ..Missed::new(write, name, mark, read) })
                }
            })
        });
        questions.collect()
    }

    fn details(&self) -> Vec<Detail> {
        vec![Detail::new("checked", "", self.checked), Detail::new("wrong", "wrong", self.wrong.total)]
    }
}
