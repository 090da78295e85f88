//! The input of a report.

use crate::workbench::verdict::Results;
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
        if let Some(reason) = self.cut_short {
            return vec![format!("the test ended early and has no verdict: {reason}")];
        }

        let mut sentences = self.results.explain();
        sentences.extend_from_slice(self.hints);
        sentences
    }

    /// Returns `valid`, `invalid`, `unknown` or `incomplete`.
    pub fn verdict(&self) -> &'static str {
        if self.cut_short.is_some() { "incomplete" } else { self.results.verdict.name() }
    }
}
