//! The `messenger` command.

use std::process::ExitCode;

#[cfg(unix)]
fn main() -> ExitCode {
    messenger::cli::main()
}

#[cfg(not(unix))]
fn main() -> ExitCode {
    eprintln!("the messenger command needs Unix; elsewhere, use the library to test nodes in virtual time");
    ExitCode::FAILURE
}
