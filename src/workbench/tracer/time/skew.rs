//! Applies the faults of a node's clocks. All times are in nanoseconds.

use super::vdso::ClockPage;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::threads::thread::{NO_SOCKET_TIMEOUT, State, Wait};

impl Node {
    /// Lets the date jump to the offset of the active faults. Waits keep their deadlines.
    pub(crate) fn jump_clock(&mut self) {
        let jump = self.faults.offset - self.faults.applied_offset;
        if jump != 0 {
            self.faults.applied_offset = self.faults.offset;
            self.epochs.realtime = self.epochs.realtime.saturating_add_signed(jump);
            self.pages.iter_mut().for_each(ClockPage::invalidate);
            for (process, fd) in self.timers.cancel_on_jump() {
                self.expire_timerfd(process, fd);
            }
        }
    }

    /// Returns when a fast clock reaches a deadline. A slow clock needs no correction: its deadlines move ahead.
    #[allow(clippy::cast_precision_loss, clippy::cast_sign_loss, reason = "the span is positive and short")]
    pub(super) fn undrifted(&self, deadline: u64) -> u64 {
        if self.faults.drift <= 0.0 || deadline <= self.clock {
            return deadline;
        }
        self.clock + ((deadline - self.clock) as f64 / (1.0 + self.faults.drift)) as u64
    }

    /// Lets the clocks gain or lose their drift for the time until `now`. Deadlines move by the same amount.
    #[allow(clippy::cast_precision_loss, reason = "a step is far below 2^52 nanoseconds")]
    pub(super) fn drift_clock(&mut self, now: u64) {
        let gain = (now.saturating_sub(self.clock) as f64 * self.faults.drift) as i64;
        if gain == 0 {
            return;
        }
        self.epochs.realtime = self.epochs.realtime.saturating_add_signed(gain);
        self.epochs.monotonic += gain;
        self.faults.boot.add_drift(gain);

        // A stall is a fault, whose length does not depend on the node's clocks.
        let waiting =
            self.threads.iter_mut().filter(|thread| !matches!(thread.state, State::Held(Wait::Stall)));
        for deadline in waiting.map(|thread| &mut thread.deadline).chain(self.timers.deadlines()) {
            if *deadline < NO_SOCKET_TIMEOUT {
                *deadline = deadline.saturating_add_signed(-gain);
            }
        }
        self.idle_until = None;
    }
}
