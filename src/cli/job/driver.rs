//! Checks that the driver of a test can apply its settings.

use std::io;

use super::command_line::CommandLine;
use crate::cli::print::terminal::invalid;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::settings::Settings;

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
