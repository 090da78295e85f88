//! `messenger trace`: prints and draws the messages of trace files.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use log::warn;

use crate::args::whole_number;
use crate::cli::job::options::LogArgs;
use crate::reactor;
use crate::workbench::text::format::with_path;
use crate::workbench::text::lines::{Event, read_lines};
use crate::workbench::text::text_file::{self, EncodingError};
use crate::workbench::trace::recording::{RecordError, Recording};
use crate::workbench::trace::svg::diagram;
use crate::workbench::trace::transfer::{Filter, Log, start};

/// Number of lines at the start of a file. If none of them is a record, the file is refused.
const PROBED_LINES: u64 = 10;

/// Maximum length of a line. By default, a node reads messages of up to 64 MiB, and a record is longer than its message.
const MAX_LINE: usize = 65 << 20;

/// Maximum number of records. They take about half a gigabyte of memory.
const MAX_RECORDS: usize = 500_000;

#[derive(Args)]
pub(super) struct TraceArgs {
    /// Trace files of nodes, or the journal.jsonl of a test; - for stdin
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Show only messages from or to this node; repeatable
    #[arg(long = "node", value_name = "NODE")]
    nodes: Vec<String>,
    /// Show only messages from or to this node, client or service; repeatable. With --node: only messages between the two
    #[arg(long = "peer", value_name = "PEER")]
    peers: Vec<String>,
    /// Show only messages of this type; repeatable
    #[arg(long = "type", value_name = "TYPE")]
    kinds: Vec<String>,
    /// Also write a sequence diagram to this file
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Maximum number of messages in the diagram
    #[arg(long, value_name = "COUNT", default_value_t = 500, value_parser = whole_number(0..=usize::MAX))]
    limit: usize,
    #[command(flatten)]
    log: LogArgs,
}

pub(super) fn run(args: TraceArgs) -> io::Result<()> {
    reactor::log_to_stderr(args.log.log_level);

    let mut recording = Recording::new(MAX_RECORDS);
    for path in &args.files {
        read(&mut recording, path).map_err(with_path(path))?;
    }
    if recording.forgotten() > 0 {
        warn!(
            "only the first {MAX_RECORDS} records are shown, {} later records are not",
            recording.forgotten()
        );
    }

    let mut transfers = recording.into_transfers();
    let start = start(&transfers);
    let filter = Filter { nodes: args.nodes, peers: args.peers, kinds: args.kinds };
    transfers.retain(|transfer| filter.matches(transfer));

    if let Some(path) = args.svg {
        fs::write(&path, diagram(&transfers, start, args.limit)).map_err(with_path(&path))?;
    }

    let mut stdout = io::BufWriter::new(io::stdout().lock());
    write!(stdout, "{}", Log { transfers: &transfers, start })?;
    stdout.flush()
}

/// Adds the records of a file. Logs a warning for each line that is not a record.
fn read(recording: &mut Recording, path: &Path) -> io::Result<()> {
    let file = text_file::open(path)?;
    let path = path.display();

    let mut records = 0;
    read_lines(file, MAX_LINE, |event| {
        match event {
            Event::Drained => {}
            Event::TooLong { number, length } => {
                warn!("{path}: line {number}: skipped: {length} bytes exceed the maximum of {MAX_LINE}");
            }
            Event::Line { number, line } if has_wrong_byte(line.bytes()) => {
                return Err(EncodingError { line: number }.into());
            }
            Event::Line { number, line } => match recording.add(line) {
                Ok(()) => records += 1,
                // Only the first line of a journal has the version, so the other lines must not be read.
                Err(error @ RecordError::Newer(_)) => {
                    return Err(io::Error::new(
                        io::ErrorKind::InvalidData,
                        format!("line {number}: {error}"),
                    ));
                }
                // For a file of another kind, return one error instead of a warning for each line.
                Err(error) if records == 0 && number >= PROBED_LINES => {
                    let text =
                        format!("none of the first {PROBED_LINES} lines is a record of a trace: {error}");
                    return Err(io::Error::new(io::ErrorKind::InvalidData, text));
                }
                Err(error) => warn!("{path}: line {number}: {error}"),
            },
        }
        Ok(())
    })
}

/// Whether a line is not UTF-8. Its last character can be incomplete, because a kill can cut a line anywhere.
fn has_wrong_byte(line: &[u8]) -> bool {
    str::from_utf8(line).is_err_and(|error| error.error_len().is_some())
}
