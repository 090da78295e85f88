//! Functions that all subcommands use: command line, output and exit status.

use std::ffi::{OsStr, OsString};
use std::fmt::Display;
use std::io::{self, ErrorKind, IsTerminal as _, Write};
use std::path::Path;
use std::process::ExitCode;

pub use crate::args::{millis, seconds, size};
use crate::workbench::checker::Verdict;
use crate::workbench::workload;
use anstyle::{AnsiColor, Style};
use clap::{Args, FromArgMatches};
use log::{LevelFilter, info};

/// Exit status for invalid arguments, as in Jepsen.
pub const INVALID_ARGUMENTS: u8 = 254;

/// Exit status if there is no verdict, for instance because the test could not finish.
pub const NOT_ENDED: u8 = 255;

pub const fn status(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::Valid => 0,
        Verdict::Invalid => 1,
        Verdict::Unknown => 2,
    }
}

/// Writes machine-readable output to stdout.
pub fn print(bytes: &[u8]) -> io::Result<()> {
    let mut stdout = io::stdout();
    unless_closed(stdout.write_all(bytes).and_then(|()| stdout.flush()))
}

/// Writes text for people to stdout, with colours only on a terminal and without `NO_COLOR`.
pub fn show(text: &str) -> io::Result<()> {
    let mut stdout = anstream::stdout();
    unless_closed(stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()))
}

/// Ignores a closed pipe, so this error does not change the exit status.
pub fn unless_closed(written: io::Result<()>) -> io::Result<()> {
    written.or_else(|error| if error.kind() == ErrorKind::BrokenPipe { Ok(()) } else { Err(error) })
}

pub fn invalid(text: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, text.into())
}

#[derive(Args)]
pub struct LogArgs {
    /// What to log to stderr: off, error, warn, info, debug or trace
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    pub log_level: LevelFilter,
}

/// Returns a word in the colour of a verdict, for [`show`].
pub fn coloured(verdict: Verdict, word: &str) -> String {
    let colour = match verdict {
        Verdict::Valid => AnsiColor::Green,
        Verdict::Invalid => AnsiColor::Red,
        Verdict::Unknown => AnsiColor::Yellow,
    };
    let style = colour.on_default().bold();
    format!("{style}{word}{style:#}")
}

/// Writes an error to stderr, after the name of this program.
pub fn complain(text: &dyn Display) {
    write_stderr(AnsiColor::Red.on_default().bold(), &program_name(), text);
}

pub fn note(text: &dyn Display) {
    write_stderr(Style::new().bold(), "note", text);
}

fn write_stderr(style: Style, label: &str, text: &dyn Display) {
    // If stderr cannot be written, this error cannot be reported, so it is ignored.
    let _ = writeln!(anstream::stderr(), "{style}{label}{style:#}: {text}");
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

/// Logs that the node waits for messages, if stdin is a terminal.
pub fn greet() {
    if io::stdin().is_terminal() {
        let name = program_name();
        info!(
            "this node waits for messages on stdin; `{name} test -w echo` tests it, `{name} --help` lists its options"
        );
    }
}

/// Returns the exit status of a subcommand, and prints its error.
pub fn end(outcome: io::Result<ExitCode>) -> ExitCode {
    outcome.unwrap_or_else(|error| {
        let status = match error.kind() {
            ErrorKind::BrokenPipe => return ExitCode::SUCCESS,
            ErrorKind::InvalidInput => INVALID_ARGUMENTS,
            _ => NOT_ENDED,
        };
        complain(&error);
        ExitCode::from(status)
    })
}

/// Returns the exit status of a node, and prints its error.
pub fn end_node(outcome: io::Result<()>) -> ExitCode {
    match unless_closed(outcome) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            complain(&error);
            ExitCode::FAILURE
        }
    }
}

/// The path under which this program was called.
pub fn called() -> OsString {
    std::env::args_os().next().unwrap_or_else(|| "node".into())
}

pub fn program_name() -> String {
    let program = called();
    quoted(Path::new(&program).file_name().unwrap_or(&program))
}

/// Quotes a word for a shell. The word can have any bytes.
pub fn quoted(word: &OsStr) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./=:,@%+".contains(c);
    match word.to_str() {
        Some(word) if !word.is_empty() && word.chars().all(is_plain) => word.to_owned(),
        Some(word) if !word.contains(char::is_control) => format!("'{}'", word.replace('\'', r"'\''")),
        _ => format!("$'{}'", word.as_encoded_bytes().escape_ascii()),
    }
}

/// Quotes a program and its arguments for a shell.
pub fn quoted_command(program: &Path, args: &[OsString]) -> String {
    let words = [program.as_os_str()].into_iter().chain(args.iter().map(OsString::as_os_str));
    words.map(quoted).collect::<Vec<_>>().join(" ")
}

/// Replaces the control characters in a node's text, because they would change the terminal.
pub fn harmless(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}
