//! A failure in virtual time whose cause can be a file that an earlier test has left.

use super::gap::Gap;
use super::gap_kind::GapKind;
use super::{Reason, Results};
use crate::workbench::checker::Verdict;
use crate::workbench::world::World;

impl Results {
    /// Makes an invalid test unknown if its nodes have read such a file. The gap keeps a search from passing.
    pub(super) fn excuse_earlier_file(&mut self, world: &World) {
        let Some(files) = world.waits().read_leftovers.as_ref().filter(|_| self.verdict == Verdict::Invalid)
        else {
            return;
        };
        let first = self.explain().into_iter().next().unwrap_or_default();
        let sentence = format!(
            "nodes read {files} from before this test, which can be the cause of the failure: {first}"
        );
        self.gaps =
            vec![Gap::new(GapKind::FailedRun, format!("in seed {}, {sentence}", world.settings().seed))];
        if let Some(failure) = &mut self.failure {
            failure.verdict = Verdict::Unknown;
        }
        self.why.clear();
        self.set_reasons(vec![Reason::EarlierFile(sentence)]);
    }
}
