//! Observations about what a task or a plan has chosen. The user cannot act on them, so only a full summary has them.

use super::Results;
use super::effects::NO_MESSAGES_NOTE;
use super::gap::Gaps;
use super::line::{Kind, Lines};
use crate::workbench::checker::isolation::ALLOWED;

impl Lines {
    /// Hides the notes that the intended solution of a task gets.
    pub(crate) fn hide_choices_of_task(&mut self) {
        self.hide(|note| note == NO_MESSAGES_NOTE || note.starts_with(ALLOWED));
    }

    /// Hides the note about the nodes for which a plan has no operation.
    pub(crate) fn hide_choices_of_plan(&mut self, results: &Results) {
        if let Some(unused) = results.describe_unused_nodes() {
            self.hide(|note| note == unused);
        }
    }

    /// Hides the notes that a gap repeats.
    pub(crate) fn hide_gaps(&mut self, gaps: &Gaps) {
        self.hide(|note| gaps.iter().any(|gap| gap.to_string() == note));
    }

    fn hide(&mut self, is_chosen: impl Fn(&str) -> bool) {
        for line in self.0.iter_mut().filter(|line| line.kind == Kind::Note && is_chosen(&line.text)) {
            line.kind = Kind::Detail;
        }
    }
}
