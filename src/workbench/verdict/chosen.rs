//! The notes that a short summary leaves out, because the user cannot act on them. A full summary has them.

use super::gap::Gaps;
use super::line::{Kind, Lines};
use super::note::Topic;

impl Lines {
    /// Hides the notes that the intended solution of a task gets.
    pub(crate) fn hide_choices_of_task(&mut self) {
        self.hide(|topic, _| matches!(topic, Topic::IdleNetwork | Topic::AllowedAnomalies));
    }

    /// Hides the note about the nodes for which a plan has no operation.
    pub(crate) fn hide_choices_of_plan(&mut self) {
        self.hide(|topic, _| *topic == Topic::UnusedNodes);
    }

    /// Hides the notes that a gap repeats.
    pub(crate) fn hide_gaps(&mut self, gaps: &Gaps) {
        self.hide(|_, text| gaps.iter().any(|gap| gap.sentence == text));
    }

    /// Hides the notes of a task's test about a lack, until the test that `is_last` shows that all tests had it.
    ///
    /// `common` has the topics of all earlier tests, or is `None` for the first test.
    pub(crate) fn hide_lacks_of_one_test(&mut self, common: &mut Option<Vec<Topic>>, is_last: bool) {
        let topics: Vec<_> = self.0.iter().filter_map(|line| line.topic.clone()).collect();
        let common = common.get_or_insert_with(|| topics.clone());
        common.retain(|topic| topics.contains(topic));
        self.hide(|topic, _| topic.is_lack() && !(is_last && common.contains(topic)));
    }

    fn hide(&mut self, is_hidden: impl Fn(&Topic, &str) -> bool) {
        for line in &mut self.0 {
            if line.kind == Kind::Note
                && line.topic.as_ref().is_some_and(|topic| is_hidden(topic, &line.text))
            {
                line.kind = Kind::Detail;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::verdict::line::Line;
    use crate::workbench::verdict::note::Note;

    #[test]
    fn only_the_last_test_prints_a_lack_and_only_if_all_tests_had_it() {
        let mut common = None;
        let mut printed = |effects: &[(&str, &str)], is_last| {
            let notes =
                effects.iter().map(|(effect, details)| Line::of_note(Note::unobserved(effect, details)));
            let mut lines = Lines(notes.collect());
            lines.0.iter_mut().for_each(|line| line.kind = Kind::Note);
            lines.hide_lacks_of_one_test(&mut common, is_last);
            lines.of_kind(Kind::Note).map(Line::full).collect::<Vec<_>>()
        };
        assert!(printed(&[("a", ""), ("b", "; 1 read")], false).is_empty());
        assert_eq!(printed(&[("b", "; 2 reads"), ("c", "")], true), ["never observed: b; 2 reads"]);
    }
}
