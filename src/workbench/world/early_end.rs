//! Ends a test that has already failed.
//!
//! A lower time limit leaves its recovery and its final reads, which cost little in virtual time. A `Stop` omits them.

use super::state::{EarlyEnd, Stop, World};
use crate::time::Duration;
use crate::workbench::text::format::rounded;

/// The times of the checks, from the first operation on. The last one follows the first timeouts of clients.
/// Each check runs at the first message, request or timeout after its time.
const CHECKS: [Duration; 3] =
    [Duration::from_millis(250), Duration::from_millis(1_250), Duration::from_secs(6)];

/// Minimum time between two checks of a `Stop`.
const STOP_INTERVAL: Duration = Duration::from_millis(100);

/// From this number of client messages on, a check waits for a quarter more. It reads the whole history, and delays the nodes.
const SHORT_HISTORY: u64 = 1_000;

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
            self.shorten();
        } else {
            self.early_end = Some(EarlyEnd::Possible(checks + 1, has_failed));
        }
    }

    fn shorten(&mut self) {
        self.early_end = Some(EarlyEnd::Reached(self.settings().time_limit));
        self.clients.lower_time_limit(&mut self.cluster);
    }

    pub(super) fn describe_early_end(&self) -> Option<String> {
        let Some(EarlyEnd::Reached(whole)) = self.early_end else { return None };
        let [part, whole] = [self.settings().time_limit, whole].map(Duration::as_secs_f64);
        Some(format!(
            "the operations ended after {part:.3} s of {} s, because the test had already failed",
            rounded(whole)
        ))
    }

    /// Ends the test as soon as it `has_failed`. No recovery may be able to undo such a failure.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn stop_if(&mut self, has_failed: fn(&Self) -> bool) {
        self.stop = Some(Stop {
            has_failed,
            checked_at: crate::time::Instant::START,
            messages_min: 1,
            is_reached: false,
        });
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stop.as_ref().is_some_and(|stop| stop.is_reached)
    }

    pub(super) fn check_stop(&mut self) {
        let (now, messages) = (self.now(), self.journal().clients.sent);
        let Some(Stop { has_failed, checked_at, messages_min, is_reached: false }) = self.stop else {
            return;
        };
        let is_due = messages >= messages_min || !self.breaches().is_empty();
        if !is_due || now < checked_at.max(self.started()) + STOP_INTERVAL || !self.clients.are_running() {
            return;
        }

        let is_reached = has_failed(self);
        let messages_min = messages + if messages < SHORT_HISTORY { 1 } else { messages / 4 };
        self.stop = Some(Stop { has_failed, checked_at: now, messages_min, is_reached });
        if is_reached && !self.is_shortened() {
            self.shorten();
        }
    }
}
