//! The faults that `--nemesis` names, and the tests that can have them.

use std::io;

use clap::builder::PossibleValue;

use super::command_line::CommandLine;
use crate::cli::print::terminal::invalid;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::fault::{Fault, Kind, Needs};
use crate::workbench::environment::settings::Settings;

/// A value of `--nemesis`.
#[derive(Clone, Copy, PartialEq)]
pub(in crate::cli) enum Nemesis {
    Kind(Fault),
    /// Removes a kind from those of `All`.
    Without(Fault),
    All,
    None,
}

impl Nemesis {
    /// All values, by group.
    pub(in crate::cli) fn all() -> impl Iterator<Item = Self> {
        let mut faults = Fault::EVERY.to_vec();
        faults.sort_by_key(|fault| (fault.kind().group.needs(), fault.kind().group));
        let exclusions = faults.clone().into_iter().map(Self::Without);
        faults.into_iter().map(Self::Kind).chain([Self::All, Self::None]).chain(exclusions)
    }

    /// The name and the text for `--help`.
    pub(in crate::cli) fn value(self) -> PossibleValue {
        match self {
            Self::Kind(fault) => {
                let Kind { name, help, group, .. } = fault.kind();
                let needs = if group.needs() == Needs::Nothing { "" } else { " (virtual time)" };
                PossibleValue::new(name).help(format!("{help}{needs}"))
            }
            Self::Without(fault) => PossibleValue::new(format!("no-{}", fault.name())).hide(true),
            Self::All => {
                PossibleValue::new("all").help("Every kind that the test can inject; all,no-clock omits one")
            }
            Self::None => PossibleValue::new("none").help("No random faults"),
        }
    }
}

/// Returns the kinds that values of `--nemesis` name. `is_possible` selects those of `all`.
pub(in crate::cli) fn kinds(
    nemeses: &[Nemesis],
    is_possible: impl Fn(Fault) -> bool,
) -> io::Result<Vec<Fault>> {
    let (mut kinds, mut excluded) = (Vec::new(), Vec::new());
    for nemesis in nemeses {
        match *nemesis {
            Nemesis::Kind(fault) => kinds.push(fault),
            Nemesis::Without(fault) => excluded.push(fault),
            Nemesis::All => kinds.extend(Fault::EVERY.iter().filter(|&&fault| is_possible(fault))),
            Nemesis::None => {}
        }
    }

    kinds.retain(|kind| !excluded.contains(kind));
    if let (true, Some(fault)) = (kinds.is_empty(), excluded.first()) {
        let name = fault.name();
        return Err(invalid(format!("--nemesis no-{name} leaves no fault: expected all,no-{name}")));
    }
    Ok(kinds)
}

/// Refuses the settings that a driver cannot apply: isolation, and some faults.
pub(in crate::cli) fn check_driver(
    settings: &Settings,
    driver: Driver,
    line: &CommandLine<'_>,
) -> io::Result<()> {
    match driver {
        Driver::RealTime if settings.search.separation.has_hosts() => Err(invalid(format!(
            "--hosts or --isolate, also in a plan, needs virtual time, but this test is in real time: {}",
            line.way_to_virtual_time()
        ))),
        Driver::Simulated if settings.search.separation.has_hosts() => Err(invalid(
            "--hosts or --isolate, also in a plan, changes sockets, and simulated nodes have none: test a program with \
             --bin",
        )),
        _ => check_faults(settings, driver, line),
    }
}

fn check_faults(settings: &Settings, driver: Driver, line: &CommandLine<'_>) -> io::Result<()> {
    let is_armed =
        driver == Driver::RealTime && settings.planned_faults.iter().any(|fault| fault.action.is_armed());
    let fault = match settings.find_fault(|kind| !driver.can_inject(kind)) {
        Some(fault) => format!("the fault {}", fault.name()),
        None if is_armed => "a kill between two writes".to_owned(),
        None => return Ok(()),
    };

    Err(invalid(if driver == Driver::RealTime {
        format!(
            "{fault} needs virtual time, because it acts inside the nodes: {}",
            line.way_to_virtual_time()
        )
    } else {
        format!("{fault} changes system calls, and simulated nodes make none: test a program with --bin")
    }))
}
