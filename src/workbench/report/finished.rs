//! The input of a report.

use crate::workbench::checker::Verdict;
use crate::workbench::events::states::States;
use crate::workbench::text::format::list;
use crate::workbench::verdict::Results;
use crate::workbench::verdict::diagnostic::Diagnostic;
use crate::workbench::verdict::why::Why;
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
    /// The command that runs this test again.
    pub command: Option<&'a str>,
}

impl<'a> Report<'a> {
    /// Creates the report of a complete test, without hints, stderr and command.
    pub const fn new(world: &'a World, results: &'a Results, program: &'a str) -> Self {
        Self { world, results, program, cut_short: None, hints: &[], last_words: &[], command: None }
    }

    /// The verdict's reasons and notes, the most severe first.
    pub fn explain(&self) -> Vec<String> {
        self.explain_with(&self.results.why)
    }

    /// Like [`explain`](Self::explain), with only these causes.
    pub(super) fn explain_with(&self, causes: &[Why]) -> Vec<String> {
        if let Some(reason) = self.cut_short {
            let mut sentences = vec![format!("the test ended early and has no verdict: {reason}")];
            if self.world.is_abandoned() {
                sentences.extend(self.results.explain_so_far(causes));
            }
            return sentences;
        }

        let mut sentences = Vec::from_iter(self.explain_starvation());
        sentences.extend(self.results.explain_with(causes));
        sentences.extend_from_slice(self.hints);
        sentences
    }

    /// The most important finding, its cause and the next step. Returns `None` for a valid test.
    pub(crate) fn diagnostic(&self) -> Option<Diagnostic> {
        let Self { world, results, .. } = *self;
        if self.cut_short.is_none() {
            let mut diagnostic = results.diagnostic(world)?;
            diagnostic.causes.splice(..0, self.explain_starvation());
            diagnostic.notes.splice(..0, self.hints.iter().cloned());
            return Some(diagnostic);
        }

        let ended_early = Diagnostic::from_sentences(self.explain_with(&[]));
        let has_finding = world.is_abandoned() && results.verdict == Verdict::Invalid;
        Some(match results.diagnostic(world).filter(|_| has_finding) {
            Some(so_far) => Diagnostic { notes: vec![ended_early.finding], ..so_far },
            None => ended_early,
        })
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

    /// The options of `messenger logs` that show where the test went wrong, quoted for a shell.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn logs_arguments(&self) -> Option<String> {
        let Self { world, results, cut_short, .. } = *self;
        let is_anomaly =
            results.verdict == Verdict::Invalid && results.failure.is_none() && cut_short.is_none();
        (is_anomaly && !results.offending(world.history()).is_empty()).then(|| "--moment".to_owned())
    }

    /// Returns `valid`, `invalid`, `unknown` or `incomplete`.
    pub fn verdict(&self) -> &'static str {
        if self.cut_short.is_some() { "incomplete" } else { self.results.verdict.name() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Instant;
    use crate::workbench::checker::Interval;
    use crate::workbench::history::data::Data;
    use crate::workbench::history::{Invocation, Operation, Outcome};
    use crate::workbench::workload::lin_kv::LinKv;

    #[test]
    fn a_lack_of_cpu_time_is_the_first_reason_if_requests_timed_out() {
        let timeout = |node| Invocation {
            process: node,
            node,
            operation: Operation::new("write", Data::Ints(vec![0, 1])),
            interval: Interval { invoked: Instant::START, completed: Instant::from_micros(1) },
            outcome: Outcome::Silence { is_indefinite: true },
            is_final: false,
            is_probe: false,
            error: None,
        };
        let first_reason = |starved: &[usize]| {
            let mut world = World::recorded(&LinKv, (0..3).map(timeout).collect()).unwrap();
            for &node in starved {
                world.note_starved(node);
            }
            Report::new(&world, &Results::of(&world), "").explain().remove(0)
        };

        assert!(first_reason(&[0, 2, 3]).starts_with("n0 and n2 lacked CPU time"));
        assert!(!first_reason(&[3]).contains("CPU time"));
    }
}
