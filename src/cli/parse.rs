//! `messenger parse`: sender, receiver and type of each message.

use std::io::{self, Read, Write};

use crate::json::parser::Parser;
use crate::reactor;
use crate::wire::envelope::{SchemaError, UncheckedEnvelope};
use crate::wire::lines::{Line, LineBuffer, NextLine};
use crate::workbench::text::format::printable;
use clap::Args;
use log::warn;

use super::args::LogArgs;
use crate::args::size;

#[derive(Args)]
pub struct ParseArgs {
    /// Skip lines longer than this (bytes, or with KiB, MiB, GiB)
    #[arg(long, value_name = "SIZE", default_value = "64MiB", value_parser = size)]
    max_line: usize,
    #[command(flatten)]
    log: LogArgs,
}

/// Prints a line for each message, and logs the lines that are not messages.
pub fn run(args: &ParseArgs) -> io::Result<()> {
    reactor::log_to_stderr(args.log.log_level);
    let mut stdout = io::BufWriter::new(io::stdout().lock());
    let mut parser = Parser::new();
    each_line(io::stdin().lock(), args.max_line, |line| match line {
        None => stdout.flush(),
        Some((number, NextLine::TooLong(length))) => {
            warn!("line {number}: skipped: {length} bytes exceed --max-line");
            Ok(())
        }
        Some((number, NextLine::Line(line))) => match describe(&mut parser, line) {
            Ok(text) => writeln!(stdout, "{text}"),
            Err(error) => {
                warn!("line {number}: {error}");
                Ok(())
            }
        },
    })
}

/// Calls `take` with each line and its number, and with `None` before it waits for more input and at the end.
pub fn each_line(
    mut input: impl Read,
    max: usize,
    mut take: impl FnMut(Option<(u64, NextLine<'_>)>) -> io::Result<()>,
) -> io::Result<()> {
    let (mut lines, mut number) = (LineBuffer::new(max), 0);
    loop {
        let count = input.read(lines.space())?;
        lines.filled(count);
        for line in lines.lines() {
            number += 1;
            take(Some((number, line)))?;
        }
        if count == 0 {
            if let Some(line) = lines.last_line() {
                take(Some((number + 1, line)))?;
            }
            return take(None);
        }
        take(None)?;
    }
}

fn describe(parser: &mut Parser, line: Line<'_>) -> Result<String, String> {
    let message = UncheckedEnvelope::parse(parser, line).map_err(|error| format!("not JSON: {error}"))?;
    let describe = || -> Result<String, SchemaError> {
        let (src, dest, _) = (message.src()?, message.dest()?, message.body()?);
        let kind = if message.has_kind() { message.kind()? } else { "unknown".into() };
        // Names may have control characters, which would break the line or the terminal.
        Ok(printable(&format!("PARSED: {src}|{dest}|{kind}")).into_owned())
    };
    describe().map_err(|error| format!("not a message: {error}"))
}
