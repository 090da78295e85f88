//! The grades of several programs in one table.

use std::path::PathBuf;
use std::time::Duration;

use super::points::Points;
use super::{Mismatch, Task};
use crate::workbench::checker::Verdict;
use crate::workbench::report::junit::CaseOutcome;
use crate::workbench::report::outcome::{Outcome, Status};
use crate::workbench::verdict::decision::Decision;
use crate::workbench::verdict::gap::{Gap, Gaps};
use crate::workbench::verdict::line::{Kind, Line, Lines};
use crate::workbench::verdict::tally::Tally;

/// A row for each program, and a column for each task.
pub(crate) struct Table<'a> {
    pub(crate) about: &'a str,
    pub(crate) tasks: Vec<&'a Task>,
    pub(crate) rows: Vec<Row<'a>>,
}

/// The grade of one program.
pub(crate) struct Row<'a> {
    pub(crate) name: String,
    pub(crate) tasks: Vec<Graded<'a>>,
}

/// The result of one program in one task.
pub(crate) struct Graded<'a> {
    pub(crate) task: &'a Task,
    pub(crate) program: String,
    pub(crate) took: Duration,
    pub(crate) outcome: CaseOutcome,
    /// The details of the outcome, if a conversation has failed.
    pub(crate) mismatch: Option<Mismatch>,
    /// The seeds of the tests that ran. Only the last one can have failed.
    pub(crate) seeds: Vec<u64>,
    /// The page of the last test.
    pub(crate) report: Option<PathBuf>,
    /// The shell command that repeats the last test.
    pub(crate) command: Option<String>,
    /// The outcome of the last test.
    pub(crate) test: Option<Outcome>,
    /// The gaps that each test of a passed task has.
    pub(crate) gaps: Gaps,
}

impl Table<'_> {
    /// Adds up all tasks. Only the passed ones have gaps.
    pub(crate) fn tally(&self) -> Tally {
        let mut tally = Tally::default();
        for graded in self.rows.iter().flat_map(|row| &row.tasks) {
            tally.add(graded.verdict(), graded.gaps.clone());
        }
        tally
    }

    pub(crate) fn is_passed(&self) -> bool {
        self.tally().decide().is_pass()
    }

    pub(crate) fn points_max(&self) -> Points {
        self.tasks.iter().map(|task| task.points_max()).sum()
    }
}

impl Row<'_> {
    pub(crate) fn points(&self) -> Points {
        self.tasks.iter().map(Graded::points).sum()
    }

    pub(crate) fn passed(&self) -> usize {
        self.tasks.iter().filter(|graded| graded.is_passed()).count()
    }

    /// The names of the tasks that the program failed.
    pub(crate) fn failures(&self) -> Vec<&str> {
        self.names(|outcome| matches!(outcome, CaseOutcome::Failed(_)))
    }

    /// The names of the tasks that have no verdict.
    pub(crate) fn errors(&self) -> Vec<&str> {
        self.names(|outcome| matches!(outcome, CaseOutcome::Error(_)))
    }

    fn names(&self, is_wanted: fn(&CaseOutcome) -> bool) -> Vec<&str> {
        self.tasks
            .iter()
            .filter(|graded| is_wanted(&graded.outcome))
            .map(|graded| &*graded.task.name)
            .collect()
    }
}

impl Graded<'_> {
    /// The verdict without the gaps. A program that cannot run, or does not end, has failed.
    fn verdict(&self) -> Verdict {
        let has_verdict = self.test.as_ref().is_some_and(|test| test.verdict != Status::Incomplete);
        match self.outcome {
            CaseOutcome::Error(_) if has_verdict => Verdict::Unknown,
            CaseOutcome::Error(_) | CaseOutcome::Failed(_) => Verdict::Invalid,
            CaseOutcome::Passed | CaseOutcome::Unverified(_) | CaseOutcome::Noted(_) => Verdict::Valid,
        }
    }

    pub(crate) fn is_passed(&self) -> bool {
        Decision::of(self.verdict(), self.gaps.iter()).is_pass()
    }

    pub(crate) fn points(&self) -> Points {
        if self.is_passed() { self.task.points_max() } else { Points::default() }
    }

    /// Returns `pass`, `fail` or `error`.
    pub(crate) const fn word(&self) -> &'static str {
        match self.outcome {
            CaseOutcome::Passed | CaseOutcome::Unverified(_) | CaseOutcome::Noted(_) => "pass",
            CaseOutcome::Failed(_) => "fail",
            CaseOutcome::Error(_) => "error",
        }
    }

    /// The task's advice, after a missed limit or a failed conversation. A test that is not valid has its own next step.
    pub(crate) fn hint(&self) -> Option<&str> {
        let hint = match &self.test {
            Some(test) => self.task.hint_for(test),
            None => Some(&*self.task.hint).filter(|hint| !hint.is_empty()),
        };
        hint.filter(|_| matches!(self.outcome, CaseOutcome::Failed(_)))
    }

    /// What qualifies the pass of this program, unless the flags and the suite show it.
    pub(crate) fn note(&self) -> Option<String> {
        if !self.is_passed() {
            return None;
        }
        let crossing = self.test.as_ref().and_then(|test| test.crossing.clone());
        let gap = self.gaps.iter().find(|gap| gap.is_of_program());
        crossing.or_else(|| gap.map(Gap::to_string))
    }

    /// Returns the short summary of the last test if that has a finding, or else the reason and its explanation.
    pub(crate) fn lines(&self) -> Lines {
        match &self.test {
            Some(test) if test.lines.first(Kind::Finding).is_some() => {
                Lines(test.lines.0.iter().filter(|line| line.is_short()).cloned().collect())
            }
            test => {
                let reason = self.reason().map(|reason| Line::new(Kind::Finding, reason));
                Lines(
                    reason
                        .into_iter()
                        .chain(test.iter().flat_map(|test| test.lines.of_limits().cloned()))
                        .collect(),
                )
            }
        }
    }

    /// Returns the details, and then the [lines](Self::lines) that neither they nor the reason contain.
    pub(crate) fn lines_after_reason(&self) -> Vec<String> {
        let mut printed = self.details();
        for line in self.lines().0.iter().filter(|line| line.kind != Kind::Stderr) {
            let mut earlier = self.reason().into_iter().chain(printed.iter().map(String::as_str));
            // A retry repeats a line.
            if line.kind == Kind::Call || !earlier.any(|text| text.contains(line.short())) {
                printed.push(line.full());
            }
        }
        printed
    }

    /// Returns the sentences that belong to the reason of the last test.
    ///
    /// They are the consequence of an error on stderr, the first finding of an incomplete test, and the first cause.
    pub(crate) fn details(&self) -> Vec<String> {
        let Some(Outcome { explanations, stderr_cause, verdict, causes, .. }) = &self.test else {
            return Vec::new();
        };
        let consequence = explanations.get(1).filter(|_| explanations.first() == stderr_cause.as_ref());
        let so_far = explanations.get(1).filter(|_| *verdict == Status::Incomplete);
        let lines = [("then", consequence), ("so far", so_far), ("cause", causes.first())];
        lines.into_iter().filter_map(|(label, sentence)| Some(format!("{label}: {}", sentence?))).collect()
    }

    /// The last lines of a node that ended the last test.
    pub(crate) fn stderr(&self) -> &[String] {
        self.test.as_ref().and_then(|test| test.failure.as_ref()).map_or(&[], |failure| &failure.last_words)
    }

    /// Why the task is not passed.
    pub(crate) fn reason(&self) -> Option<&str> {
        match &self.outcome {
            CaseOutcome::Passed | CaseOutcome::Unverified(_) | CaseOutcome::Noted(_) => None,
            CaseOutcome::Failed(reason) | CaseOutcome::Error(reason) => Some(reason),
        }
    }
}
