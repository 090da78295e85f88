//! The faults that `--nemesis` names, and the tests that can have them.

use std::io;

use super::terminal::invalid;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::settings::Settings;

/// A value of `--nemesis`.
#[derive(Clone, Copy)]
pub(super) enum Nemesis {
    Kind(Fault),
    All,
    None,
}

/// The values with their help.
pub(super) const NEMESES: [(Nemesis, &str); 15] = [
    (Nemesis::Kind(Fault::Partition), "Drop all messages between some nodes"),
    (Nemesis::Kind(Fault::Loss), "Drop some messages between nodes"),
    (Nemesis::Kind(Fault::Duplicate), "Deliver some messages between nodes twice"),
    (Nemesis::Kind(Fault::Slow), "Delay messages between nodes"),
    (Nemesis::Kind(Fault::Reorder), "Let messages between nodes overtake each other"),
    (Nemesis::Kind(Fault::Service), "Drop or delay some responses of services"),
    (Nemesis::Kind(Fault::Pause), "Stop nodes, and let them continue"),
    (
        Nemesis::Kind(Fault::Kill),
        "Kill nodes, and start them again with their data folders ($MESSENGER_DATA)",
    ),
    (Nemesis::Kind(Fault::PowerLoss), "Kill nodes, and lose or tear data that was not synced (virtual time)"),
    (Nemesis::Kind(Fault::StrictPowerLoss), "Also undo names whose folder was not synced (virtual time)"),
    (Nemesis::Kind(Fault::DiskError), "Fail some writes and syncs in the data folder (virtual time)"),
    (Nemesis::Kind(Fault::Clock), "Let clocks jump or drift (virtual time)"),
    (Nemesis::Kind(Fault::Stall), "Hold threads at some system calls (virtual time)"),
    (Nemesis::All, "Every kind that the test can inject"),
    (Nemesis::None, "No random faults"),
];

/// The faults of messages between nodes.
pub(super) const NETWORK_FAULTS: [Fault; 5] =
    [Fault::Partition, Fault::Loss, Fault::Duplicate, Fault::Slow, Fault::Reorder];

/// Whether a fault acts on the files in a data folder.
pub(super) const fn needs_files(fault: Fault) -> bool {
    matches!(fault, Fault::PowerLoss | Fault::StrictPowerLoss | Fault::DiskError)
}

impl Nemesis {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Kind(fault) => fault.name(),
            Self::All => "all",
            Self::None => "none",
        }
    }
}

/// How the nodes of a test run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Driver {
    RealTime,
    /// Nodes of this program, in virtual time.
    Simulated,
    /// Another program, in virtual time.
    Traced,
}

impl Driver {
    pub(super) const fn new(is_virtual: bool, has_program: bool) -> Self {
        match (is_virtual, has_program) {
            (false, _) => Self::RealTime,
            (true, false) => Self::Simulated,
            (true, true) => Self::Traced,
        }
    }

    pub(super) const fn can_inject(self, fault: Fault) -> bool {
        match fault {
            Fault::DiskError | Fault::Stall => matches!(self, Self::Traced),
            Fault::PowerLoss | Fault::StrictPowerLoss | Fault::Clock => !matches!(self, Self::RealTime),
            _ => true,
        }
    }

    /// Returns the kinds that values of `--nemesis` name.
    pub(super) fn kinds(self, nemeses: &[Nemesis]) -> Vec<Fault> {
        let mut kinds = Vec::new();
        for nemesis in nemeses {
            match *nemesis {
                Nemesis::Kind(fault) => kinds.push(fault),
                Nemesis::All => kinds.extend(Fault::EVERY.iter().filter(|&&fault| self.can_inject(fault))),
                Nemesis::None => {}
            }
        }
        kinds
    }

    /// Refuses faults that this driver cannot inject.
    pub(super) fn check(self, settings: &Settings) -> io::Result<()> {
        let is_refused =
            |&&kind: &&Fault| !self.can_inject(kind) && settings.has_fault(|fault| fault == kind);
        let is_armed =
            self == Self::RealTime && settings.planned_faults.iter().any(|fault| fault.action.is_armed());
        let fault = match Fault::EVERY.iter().find(is_refused) {
            Some(fault) => format!("the fault {}", fault.name()),
            None if is_armed => "a kill between two writes".to_owned(),
            None => return Ok(()),
        };

        Err(invalid(if self == Self::RealTime {
            format!("{fault} needs virtual time, because it changes system calls of the nodes: add --sim")
        } else {
            format!("{fault} changes system calls, and simulated nodes make none: test a program with --bin")
        }))
    }
}
