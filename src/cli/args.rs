//! Parses the command line, and suggests corrections for common mistakes.

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::{Args, FromArgMatches};
use log::LevelFilter;

use super::shell::program_name;
use super::terminal::{INVALID_ARGUMENTS, complain, end};
use crate::workbench::workload;

#[derive(Args)]
pub struct LogArgs {
    /// What to log to stderr: off, error, warn, info, debug or trace
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    pub log_level: LevelFilter,
}

/// Parses the command line. If the process must exit, for instance after `--help`, returns the exit status as the error.
pub fn parsed<C: FromArgMatches>(command: &clap::Command) -> Result<C, ExitCode> {
    let given: Vec<String> =
        std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    let suggest = |words: &str| format!("Did you mean `{} {words}`?", program_name());
    // Check this before clap parses the arguments: clap reads `-nemesis` as `-n emesis`.
    if let Some(words) = with_two_hyphens(command, &given) {
        complain(&format_args!("a long option needs two hyphens. {}", suggest(&words)));
        return Err(ExitCode::from(INVALID_ARGUMENTS));
    }
    let matches = command.clone().try_get_matches();
    matches.and_then(|matches| C::from_arg_matches(&matches)).map_err(|error| {
        let printed = error.print();
        if error.exit_code() == 0 {
            return end(printed.map(|()| ExitCode::SUCCESS));
        }
        if let Some(words) = as_test(command, &given) {
            let _ = writeln!(io::stderr(), "\n{}", suggest(&words));
        }
        ExitCode::from(INVALID_ARGUMENTS)
    })
}

fn has_option(command: &clap::Command, word: &str) -> bool {
    let name = word.trim_start_matches('-').split('=').next();
    command.get_arguments().any(|arg| arg.get_long().is_some() && arg.get_long() == name)
}

/// Returns the corrected arguments if a long option has only one hyphen, such as `-bin`.
fn with_two_hyphens(command: &clap::Command, given: &[String]) -> Option<String> {
    let command = command.find_subcommand(given.first()?)?;
    let of_command = given.iter().position(|word| word == "--").unwrap_or(given.len());
    let is_wrong = |word: &String| {
        word.len() > 2 && word.starts_with('-') && !word.starts_with("--") && has_option(command, word)
    };
    let place = given[..of_command].iter().position(is_wrong)?;
    let mut words = given.to_vec();
    words[place].insert(0, '-');
    Some(words.join(" "))
}

/// Returns the corrected arguments if `test` or `test -w` is missing, as in `messenger -w echo` or `messenger echo`.
fn as_test(command: &clap::Command, given: &[String]) -> Option<String> {
    let (first, rest) = given.split_first()?;
    let test = command.find_subcommand("test")?;
    if workload::by_name(first).is_some() {
        return Some(format!("test -w {first} {}", rest.join(" ")).trim_end().to_owned());
    }
    let is_option = first == "-w" || first.starts_with("--") && has_option(test, first);
    is_option.then(|| format!("test {}", given.join(" ")))
}
