//! The report of `bank`, `queue` and `counter`.

use super::contract::{Detail, Finding, UnknownCause};
use crate::workbench::checker::Verdict;
use crate::workbench::checker::object::ObjectResults;
use crate::workbench::history::Invocation;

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

    fn anomalies(&self) -> Vec<String> {
        let mut names: Vec<String> = self.wrong.listed.iter().map(|wrong| wrong.anomaly.to_owned()).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    fn offending(&self, _: &[Invocation]) -> Vec<usize> {
        self.wrong.listed.iter().map(|wrong| wrong.operation).collect()
    }

    fn details(&self) -> Vec<Detail> {
        vec![
            Detail::new("checked", "checked operations", self.checked),
            Detail::new("wrong", "wrong", self.wrong.total),
        ]
    }
}
