//! The input of a report.

use crate::workbench::checker::Verdict;
use crate::workbench::events::calls::Calls;
use crate::workbench::events::metrics::NodeMetrics;
use crate::workbench::events::states::States;
use crate::workbench::text::format::list;
use crate::workbench::verdict::Results;
use crate::workbench::verdict::line::{Kind, Lines};
use crate::workbench::verdict::main_finding::MainFinding;
use crate::workbench::world::World;

/// A finished test with its results.
#[derive(Clone, Copy, Debug)]
pub struct Report<'a> {
    /// The world after the test.
    pub world: &'a World,
    /// The verdict and its evidence.
    pub results: &'a Results,
    /// Name of the tested program.
    pub program: &'a str,
    /// Why the test ended early, if it did. A test that ended early has no verdict.
    pub cut_short: Option<&'a str>,
    /// Possible reasons why the node failed.
    pub hints: &'a [String],
    /// The last lines that the failed node wrote to stderr.
    pub last_words: &'a [String],
    /// The last metrics of the nodes that printed them.
    pub metrics: &'a [NodeMetrics],
    /// The command that runs this test again.
    pub command: Option<&'a str>,
}

impl<'a> Report<'a> {
    /// Creates the report of a complete test, without hints, stderr, metrics and command.
    pub const fn new(world: &'a World, results: &'a Results, program: &'a str) -> Self {
        Self {
            world,
            results,
            program,
            cut_short: None,
            hints: &[],
            last_words: &[],
            metrics: &[],
            command: None,
        }
    }

    /// The verdict's reasons and notes, the most severe first.
    pub fn explain(&self) -> Vec<String> {
        self.reasons(None).into_sentences()
    }

    /// The finding with which the summary begins. A valid test has none, and neither has one that ended without a finding.
    pub(super) fn main_finding(&self) -> Option<MainFinding<'a>> {
        let Self { world, results, .. } = *self;
        let is_certain = world.is_abandoned() && results.verdict == Verdict::Invalid;
        (self.cut_short.is_none() || is_certain).then(|| results.main_finding(world))?
    }

    /// Returns the reasons and notes: see [`Results::lines`].
    pub(super) fn reasons(&self, main: Option<&MainFinding<'_>>) -> Lines {
        let mut lines = Lines::default();
        if let Some(reason) = self.cut_short {
            lines.add(Kind::Note, [format!("the test ended early and has no verdict: {reason}")]);
            if self.world.is_abandoned() {
                lines.0.extend(self.results.lines_so_far(main).0);
            }
            return lines;
        }

        lines.add(Kind::Mistake, self.explain_starvation());
        lines.0.extend(self.results.lines(main).0);
        lines.add(Kind::Note, self.hints);
        lines
    }

    /// Names the nodes that lacked CPU time, because their timeouts can be the cause of all other reasons.
    fn explain_starvation(&self) -> Option<String> {
        const LISTED_MAX: usize = 5;

        if self.results.verdict == Verdict::Valid || self.results.failure.is_some() {
            return None;
        }
        let starved = self.world.starved_nodes();
        if starved.is_empty() {
            return None;
        }

        let mut nodes: Vec<_> = starved.iter().take(LISTED_MAX).map(|node| format!("n{node}")).collect();
        if starved.len() > LISTED_MAX {
            nodes.push(format!("{} more", starved.len() - LISTED_MAX));
        }
        Some(format!(
            "{} lacked CPU time, and requests timed out: try fewer nodes, a lower --rate, or --sim",
            list(nodes)
        ))
    }

    /// The states of the nodes at the moment at which the test went wrong.
    pub(crate) fn states(&self) -> States {
        let mut states = States::of(self.world, self.results);
        if self.cut_short.is_some() {
            return states.only_notes();
        }
        states.lines.extend(states.hidden_nodes().map(|line| line + ": see `logs --at`"));
        states
    }

    /// The messages of the wrong operations.
    pub(super) fn calls(&self) -> Vec<Calls> {
        let is_flooded = self.world.is_abandoned() && self.results.endless.is_some();
        if self.cut_short.is_none() || is_flooded {
            Calls::of_failure(self.world, self.results)
        } else {
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Instant;
    use crate::workbench::checker::Interval;
    use crate::workbench::history::data::Data;
    use crate::workbench::history::{Invocation, Operation, Outcome};
    use crate::workbench::verdict::Judgement;
    use crate::workbench::workload::lin_kv::LinKv;

    #[test]
    fn a_lack_of_cpu_time_is_the_first_reason_if_requests_timed_out() {
        let timeout = |node| Invocation {
            process: node,
            node,
            ..Invocation::new(
                Operation::new("write", Data::Ints(vec![0, 1])),
                Interval { invoked: Instant::START, completed: Instant::from_micros(1) },
                Outcome::Silence { is_indefinite: true },
            )
        };
        let first_reason = |starved: &[usize]| {
            let mut world = World::recorded(&LinKv, (0..3).map(timeout).collect()).unwrap();
            for &node in starved {
                world.note_starved(node);
            }
            let judgement =
                Judgement::of(world.history(), &LinKv, world.settings(), std::sync::Arc::default());
            Report::new(&world, &Results::from_judgement(&world, judgement), "").explain().remove(0)
        };

        assert!(first_reason(&[0, 2, 3]).starts_with("n0 and n2 lacked CPU time"));
        assert!(!first_reason(&[3]).contains("CPU time"));
    }
}
