//! The faults that `--nemesis` names, and the tests that can have them.

use std::io;

use super::terminal::invalid;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::fault::{Fault, Kind, Needs};
use crate::workbench::environment::settings::Settings;

/// A value of `--nemesis`.
#[derive(Clone, Copy)]
pub(super) enum Nemesis {
    Kind(Fault),
    All,
    None,
}

impl Nemesis {
    /// All values, by group.
    pub(super) fn all() -> impl Iterator<Item = Self> {
        let mut faults = Fault::EVERY.to_vec();
        faults.sort_by_key(|fault| (fault.kind().group.needs(), fault.kind().group));
        faults.into_iter().map(Self::Kind).chain([Self::All, Self::None])
    }

    pub(super) fn help(self) -> String {
        match self {
            Self::Kind(fault) => {
                let Kind { help, group, .. } = fault.kind();
                if group.needs() == Needs::Nothing {
                    help.to_owned()
                } else {
                    format!("{help} (virtual time)")
                }
            }
            Self::All => "Every kind that the test can inject".to_owned(),
            Self::None => "No random faults".to_owned(),
        }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Kind(fault) => fault.name(),
            Self::All => "all",
            Self::None => "none",
        }
    }
}

/// Returns the kinds that values of `--nemesis` name.
pub(super) fn kinds(nemeses: &[Nemesis], driver: Driver) -> Vec<Fault> {
    let mut kinds = Vec::new();
    for nemesis in nemeses {
        match *nemesis {
            Nemesis::Kind(fault) => kinds.push(fault),
            Nemesis::All => kinds.extend(Fault::EVERY.iter().filter(|&&fault| driver.can_inject(fault))),
            Nemesis::None => {}
        }
    }
    kinds
}

/// Refuses faults that the driver cannot inject.
pub(super) fn check_faults(settings: &Settings, driver: Driver) -> io::Result<()> {
    let is_refused = |&&kind: &&Fault| !driver.can_inject(kind) && settings.has_fault(|fault| fault == kind);
    let is_armed =
        driver == Driver::RealTime && settings.planned_faults.iter().any(|fault| fault.action.is_armed());
    let fault = match Fault::EVERY.iter().find(is_refused) {
        Some(fault) => format!("the fault {}", fault.name()),
        None if is_armed => "a kill between two writes".to_owned(),
        None => return Ok(()),
    };

    Err(invalid(if driver == Driver::RealTime {
        format!("{fault} needs virtual time, because it acts inside the nodes: add --sim")
    } else {
        format!("{fault} changes system calls, and simulated nodes make none: test a program with --bin")
    }))
}
