//! Adds the starts and ends of faults to the events of a test.

use crate::workbench::environment::journal::{EventKind, EventLog};
use crate::workbench::environment::nemesis::Window;

/// The last recorded event of each fault.
#[derive(Debug, Default)]
pub(super) struct FaultEvents(Vec<Recorded>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Recorded {
    Nothing,
    Start,
    End,
}

impl FaultEvents {
    /// Records what has changed since the last call. A crash that waits for writes has not started.
    pub(super) fn update(&mut self, faults: &[Window], log: &mut EventLog) {
        self.0.resize(faults.len(), Recorded::Nothing);
        for (fault, (window, recorded)) in faults.iter().zip(&mut self.0).enumerate() {
            if *recorded == Recorded::Nothing && !window.is_armed {
                log.push(window.from, EventKind::FaultStart { fault });
                *recorded = Recorded::Start;
            }
            if *recorded == Recorded::Start
                && let Some(to) = window.to
            {
                log.push(to, EventKind::FaultEnd { fault });
                *recorded = Recorded::End;
            }
        }
    }
}
