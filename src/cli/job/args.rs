//! Parses the command line, and suggests corrections for common mistakes.

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{Args, FromArgMatches};
use log::LevelFilter;

use crate::cli::help::short::shorten;
use crate::cli::job::command_line;
use crate::cli::print::shell::program_name;
use crate::cli::print::terminal::{INVALID_ARGUMENTS, exit_code, print_error};
use crate::workbench::workload;

#[derive(Args)]
pub(in crate::cli) struct LogArgs {
    /// What to log to stderr: off, error, warn, info, debug or trace
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    pub(in crate::cli) log_level: LevelFilter,
}

/// Parses the command line. If the process must exit, for instance after `--help`, returns the exit status as the error.
pub(in crate::cli) fn parse_command_line<C: FromArgMatches>(command: &clap::Command) -> Result<C, ExitCode> {
    let given: Vec<String> =
        std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();

    // Check this before clap parses the arguments: clap reads `-nemesis` as `-n emesis`.
    if let Some(words) = with_two_hyphens(command, &given) {
        print_error(&format_args!("a long option needs two hyphens. {}", suggestion(&words)));
        return Err(INVALID_ARGUMENTS.into());
    }

    let mut matches = command.clone().try_get_matches_from(command_line::words());
    if matches.as_ref().is_err_and(|error| error.kind() == ErrorKind::DisplayHelp)
        && given.iter().find(|word| matches!(word.as_str(), "-h" | "--help")).is_some_and(|word| word == "-h")
    {
        matches = shorten(command.clone()).try_get_matches();
    }
    let error = match matches.and_then(|matches| C::from_arg_matches(&matches)) {
        Ok(args) => return Ok(args),
        Err(error) => error,
    };

    let printed = error.print();
    // clap also returns the help and the version as errors.
    if error.exit_code() == 0 {
        return Err(exit_code(printed.map(|()| ExitCode::SUCCESS)));
    }
    if let Some(words) = as_test(command, &given) {
        let _ = writeln!(io::stderr(), "\n{}", suggestion(&words));
    }
    Err(INVALID_ARGUMENTS.into())
}

fn suggestion(words: &str) -> String {
    format!("Did you mean `{} {words}`?", program_name())
}

fn has_option(command: &clap::Command, word: &str) -> bool {
    let word = word.trim_start_matches('-');
    let name = word.split_once('=').map_or(word, |(name, _)| name);
    command.get_arguments().any(|arg| arg.get_long() == Some(name))
}

/// Returns the corrected arguments if a long option has only one hyphen, such as `-bin`.
fn with_two_hyphens(command: &clap::Command, given: &[String]) -> Option<String> {
    let subcommand = command.find_subcommand(given.first()?)?;
    // The words after `--` are for the nodes.
    let index = given.iter().take_while(|word| *word != "--").position(|word| {
        let has_one_hyphen = word.starts_with('-') && !word.starts_with("--");
        has_one_hyphen && word.len() > 2 && has_option(subcommand, word)
    })?;

    let mut words = given.to_vec();
    words[index].insert(0, '-');
    Some(words.join(" "))
}

/// Returns the corrected arguments if `test` or `test -w` is missing, as in `messenger -w echo` or `messenger echo`.
fn as_test(command: &clap::Command, given: &[String]) -> Option<String> {
    let (first, rest) = given.split_first()?;
    let test = command.find_subcommand("test")?;

    if workload::by_name(first).is_some() {
        return Some(format!("test -w {first} {}", rest.join(" ")).trim_end().to_owned());
    }
    if first == "-w" || (first.starts_with("--") && has_option(test, first)) {
        return Some(format!("test {}", given.join(" ")));
    }
    None
}
