//! Holds threads at system calls, so that other threads overtake them.

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::threads::thread::{Resume, Wait};

/// The chance that a fault stalls a thread at a call. After a wake-up it is higher, because a system often runs the
/// woken thread first.
const STALL_CHANCE: f64 = 0.1;
const WAKE_STALL_CHANCE: f64 = 0.3;

impl Node {
    /// Draws whether a thread stalls before its call.
    pub(super) fn stall_before(&mut self, index: usize) -> Option<Action> {
        Some(stall(self.clock + self.draw_stall(index, STALL_CHANCE)?, Resume::Dispatch))
    }

    /// Returns from a write. The thread may stall first, when other nodes can already see its output.
    pub(super) fn stall_after(&mut self, index: usize, action: Action) -> Action {
        if let Action::Return(result) = action
            && let Some(nanos) = self.draw_stall(index, STALL_CHANCE)
        {
            return stall(self.clock + nanos, Resume::Return(result));
        }
        action
    }

    /// Draws ahead whether [`stall_after`](Self::stall_after) would let a thread return at once. Then it is not needed.
    pub(super) fn skips_stall_after(&mut self) -> bool {
        self.faults.skips_stall(STALL_CHANCE)
    }

    /// Returns from a call that has woken threads. If the thread stalls, they overtake it.
    pub(super) fn stall_after_wake(&mut self, index: usize, woken: i64) -> Action {
        match self.draw_stall(index, WAKE_STALL_CHANCE) {
            Some(nanos) => stall(self.clock + nanos, Resume::Return(woken)),
            None => Action::Return(woken),
        }
    }

    /// Draws whether a thread stalls, and for how many nanoseconds.
    fn draw_stall(&mut self, index: usize, chance: f64) -> Option<u64> {
        let nanos = self.faults.draw_stall(chance).filter(|_| !self.holds_world_semaphore(index))?;
        self.faults.count_stall();
        Some(nanos)
    }
}

pub(super) const fn stall(deadline: u64, expiry: Resume) -> Action {
    Action::Hold { wait: Wait::Stall, deadline, expiry }
}
