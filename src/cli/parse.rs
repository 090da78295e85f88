//! `messenger parse`: sender, receiver and type of each message.

use std::io::{self, Write};

use clap::Args;
use log::warn;

use crate::args::size;
use crate::cli::job::options::LogArgs;
use crate::json::parser::Parser;
use crate::reactor;
use crate::wire::envelope::{SchemaError, UncheckedEnvelope};
use crate::wire::lines::Line;
use crate::workbench::text::format::printable;
use crate::workbench::text::lines::{Event, read_lines};

#[derive(Args)]
pub(super) struct ParseArgs {
    /// Skip lines longer than this (bytes, or with KiB, MiB, GiB)
    #[arg(long, value_name = "SIZE", default_value = "64MiB", value_parser = size)]
    max_line: usize,
    #[command(flatten)]
    log: LogArgs,
}

/// Prints a line for each message, and logs the lines that are not messages.
pub(super) fn run(args: &ParseArgs) -> io::Result<()> {
    reactor::log_to_stderr(args.log.log_level);

    let mut stdout = io::BufWriter::new(io::stdout().lock());
    let mut parser = Parser::new();
    read_lines(io::stdin().lock(), args.max_line, |event| {
        match event {
            Event::Line { number, line } => match describe(&mut parser, line) {
                Ok(text) => writeln!(stdout, "{text}")?,
                Err(error) => warn!("line {number}: {error}"),
            },
            Event::TooLong { number, length } => {
                warn!("line {number}: skipped: {length} bytes exceed --max-line");
            }
            Event::Drained => stdout.flush()?,
        }
        Ok(())
    })
}

fn describe(parser: &mut Parser, line: Line<'_>) -> Result<String, String> {
    let message = UncheckedEnvelope::parse(parser, line).map_err(|error| format!("not JSON: {error}"))?;
    describe_message(&message).map_err(|error| format!("not a message: {error}"))
}

fn describe_message(message: &UncheckedEnvelope<'_>) -> Result<String, SchemaError> {
    let src = message.src()?;
    let dest = message.dest()?;
    // The body is required, but its type is not.
    message.body()?;
    let kind = if message.has_kind() { message.kind()? } else { "unknown".into() };

    // Names may have control characters, which would break the line or the terminal.
    Ok(printable(&format!("PARSED: {src}|{dest}|{kind}")).into_owned())
}
