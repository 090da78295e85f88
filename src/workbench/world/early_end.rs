//! Lowers the time limit of a test that has already failed. Its recovery and its final reads still follow.

use super::{EarlyEnd, World};
use crate::time::Duration;

/// The times of the checks, from the first operation on. The last one follows the first timeouts of clients.
/// Each check runs at the first message, request or timeout after its time.
const CHECKS: [Duration; 3] =
    [Duration::from_millis(250), Duration::from_millis(1_250), Duration::from_secs(6)];

impl World {
    /// Ends the operations at the first check at which the test `has_failed`.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn end_early_if(&mut self, has_failed: fn(&Self) -> bool) {
        self.early_end = Some(EarlyEnd::Possible(0, has_failed));
    }

    pub(crate) const fn is_shortened(&self) -> bool {
        matches!(self.early_end, Some(EarlyEnd::Reached(_)))
    }

    pub(super) fn check_early_end(&mut self) {
        let Some(EarlyEnd::Possible(checks, has_failed)) = self.early_end else { return };
        let is_due = CHECKS.get(checks).is_some_and(|&check| self.now() >= self.started() + check);
        if !is_due || !self.clients.are_running() {
            return;
        }
        if has_failed(self) {
            self.early_end = Some(EarlyEnd::Reached(self.settings().time_limit));
            self.clients.lower_time_limit(&mut self.cluster);
        } else {
            self.early_end = Some(EarlyEnd::Possible(checks + 1, has_failed));
        }
    }

    pub(super) fn describe_early_end(&self) -> Option<String> {
        let Some(EarlyEnd::Reached(whole)) = self.early_end else { return None };
        let [part, whole] = [self.settings().time_limit, whole].map(Duration::as_secs_f64);
        Some(format!(
            "the operations ended after {part:.3} s of {whole} s, because the test had already failed"
        ))
    }
}
