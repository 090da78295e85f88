//! Output on stdout and stderr, and exit statuses.

use std::fmt::Display;
use std::io::{self, ErrorKind, IsTerminal as _, Write};
use std::process::ExitCode;

use anstyle::{AnsiColor, Style};
use log::info;

use crate::cli::print::shell::program_name;
use crate::cli::print::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::text::flag::Flag;
use crate::workbench::text::format::printable;
use crate::workbench::verdict::decision::Decision;
use crate::workbench::verdict::gap::NOT_VERIFIED;
use crate::workbench::workload::mistake::Mistake;

/// Exit status for invalid arguments, as in Jepsen.
pub(in crate::cli) const INVALID_ARGUMENTS: u8 = 254;

/// Exit status if there is no verdict, for instance because the test could not finish.
pub(in crate::cli) const NO_VERDICT: u8 = 255;

/// The label of a line of progress on stderr.
pub(in crate::cli) const PROGRESS: &str = "progress";

/// The label of a line about something that is no error.
pub(in crate::cli) const NOTE: &str = "note";

pub(in crate::cli) const fn verdict_status(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::Valid => 0,
        Verdict::Invalid => 1,
        Verdict::Unknown => 2,
    }
}

/// Returns the exit status of a command. If `--strict` raises it, prints that reason.
pub(in crate::cli) fn exit_status(decision: Decision, is_strict: bool) -> ExitCode {
    if decision == Decision::Warned && is_strict {
        print_error(&format_args!("the pass is {NOT_VERIFIED}, so --strict gives exit status 2"));
        return verdict_status(Verdict::Unknown).into();
    }
    verdict_status(decision.verdict()).into()
}

/// Writes machine-readable output to stdout.
pub(in crate::cli) fn print(bytes: &[u8]) -> io::Result<()> {
    let mut stdout = io::stdout();
    ignore_broken_pipe(stdout.write_all(bytes).and_then(|()| stdout.flush()))
}

/// Writes text for people to stdout, with colours only on a terminal and without `NO_COLOR`.
pub(in crate::cli) fn print_styled(text: &Text) -> io::Result<()> {
    let mut stdout = anstream::stdout();
    ignore_broken_pipe(stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()))
}

/// Ignores a closed pipe, so this error does not change the exit status.
pub(in crate::cli) fn ignore_broken_pipe(written: io::Result<()>) -> io::Result<()> {
    match written {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// Returns an error whose exit status is [`INVALID_ARGUMENTS`].
pub(in crate::cli) fn invalid(text: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, text.into())
}

/// Returns a function that puts a flag before an error that starts with the flag's value.
pub(in crate::cli) fn with_flag(flag: Flag) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{flag} {error}"))
}

/// Writes an error to stderr, after the name of this program.
pub(in crate::cli) fn print_error(text: &dyn Display) {
    write_stderr(AnsiColor::Red.on_default().bold(), &program_name(), text);
}

pub(in crate::cli) fn print_note(text: &dyn Display) {
    write_stderr(Style::new().bold(), NOTE, text);
}

pub(in crate::cli) fn print_progress(text: &dyn Display) {
    write_stderr(Style::new(), PROGRESS, text);
}

fn write_stderr(style: Style, label: &str, text: &dyn Display) {
    let text = text.to_string();
    // If stderr cannot be written, this error cannot be reported, so it is ignored.
    let _ = writeln!(anstream::stderr(), "{style}{label}{style:#}: {}", printable(&text));
}

/// Logs that the node waits for messages, if stdin is a terminal.
pub(in crate::cli) fn log_usage_hint() {
    if io::stdin().is_terminal() {
        let name = program_name();
        info!(
            "this node waits for messages on stdin; `{name} test -w echo` tests it, `{name} --help` lists its options"
        );
    }
}

/// Returns the exit status of a subcommand, and prints its error.
pub(in crate::cli) fn exit_code(outcome: io::Result<ExitCode>) -> ExitCode {
    let error = match outcome {
        Ok(code) => return code,
        Err(error) if error.kind() == ErrorKind::BrokenPipe => return ExitCode::SUCCESS,
        Err(error) => error,
    };

    print_error(&error);
    for line in Mistake::of(&error).iter().flat_map(|mistake| &mistake.evidence) {
        let _ = writeln!(anstream::stderr(), "  {}", printable(line));
    }
    match error.kind() {
        ErrorKind::InvalidInput => INVALID_ARGUMENTS.into(),
        _ => NO_VERDICT.into(),
    }
}

/// Returns the exit status of a node, and prints its error.
pub(in crate::cli) fn node_exit_code(outcome: io::Result<()>) -> ExitCode {
    match ignore_broken_pipe(outcome) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            print_error(&error);
            ExitCode::FAILURE
        }
    }
}
