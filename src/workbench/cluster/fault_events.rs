//! Adds the starts and ends of faults to the events of a test.

use std::mem;

use crate::workbench::environment::journal::{EventKind, EventLog};
use crate::workbench::environment::nemesis::Window;

#[derive(Debug, Default)]
pub(super) struct FaultEvents {
    /// Number of faults at the last update.
    count: usize,
    /// The index of each fault whose end is not recorded, and whether its start is.
    open: Vec<(usize, bool)>,
}

impl FaultEvents {
    /// Records what has changed since the last call. A crash that waits for writes has not started.
    pub(super) fn update(&mut self, faults: &[Window], log: &mut EventLog) {
        self.open.extend((self.count..faults.len()).map(|fault| (fault, false)));
        self.count = faults.len();
        self.open.retain_mut(|&mut (fault, ref mut has_started)| {
            let window = &faults[fault];
            if window.is_armed {
                return true;
            }
            if !mem::replace(has_started, true) {
                log.push(window.from, EventKind::FaultStart { fault });
            }
            if let Some(to) = window.to {
                log.push(to, EventKind::FaultEnd { fault });
            }
            window.to.is_none()
        });
    }
}
