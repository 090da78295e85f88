//! Reads the files of a report. Each error names its file and line.

use std::fs::File;
use std::io::{self, ErrorKind, Read as _};
use std::path::Path;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::log::Message;
use super::record::{self, Record};
use crate::workbench::text::file_error::{json_error, newer_format};
use crate::workbench::text::format::{thousands, with_path};
use crate::workbench::text::lines::{Event, read_lines};

pub(crate) const JOURNAL: &str = "journal.jsonl";

/// The newest version of each file that this program reads.
pub(crate) const VERSION: u64 = 1;

/// Maximum bytes of a file. A test writes less than half as many.
const BYTES_MAX: u64 = 1 << 30;

/// Maximum bytes of a line, which is the limit of a whole history.
const LINE_MAX: usize = 128 << 20;

/// Maximum lines of a file. Their events take about a gigabyte of memory.
const LINES_MAX: usize = 4_000_000;

/// An entry of `faults` in `results.json`.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Fault {
    #[serde(rename = "fault")]
    pub(crate) name: String,
    pub(crate) target: String,
    pub(crate) from_us: u64,
    pub(crate) to_us: Option<u64>,
    #[serde(default)]
    pub(crate) effect: u64,
}

#[derive(Default, Deserialize)]
pub(crate) struct Version {
    pub(crate) version: Option<u64>,
}

impl Version {
    /// Returns the error for a file of a newer format, whose other fields may have other meanings.
    pub(crate) fn error(self) -> Option<String> {
        self.version.filter(|&found| found > VERSION).map(|found| newer_format(found, VERSION))
    }
}

pub(crate) fn read_journal(folder: &Path) -> io::Result<Vec<Message>> {
    read_json_lines(&folder.join(JOURNAL))
}

/// Reads `events.jsonl`, and checks that the journal has its messages.
pub(crate) fn read_events(folder: &Path, message_count: usize) -> io::Result<Vec<Record>> {
    let path = folder.join(record::FILE);
    let records: Vec<Record> = read_json_lines(&path)?;
    for (number, record) in (1..).zip(&records) {
        if let Some(id) = record.message.filter(|&id| id >= message_count) {
            return Err(with_path(&path)(bad_line(number, &format!("{JOURNAL} has no message {id}"))));
        }
    }
    Ok(records)
}

pub(crate) fn read_json_lines<T: DeserializeOwned>(path: &Path) -> io::Result<Vec<T>> {
    let mut items = Vec::new();
    for_each_line(path, |number, line| {
        if number == 1
            && let Some(error) = serde_json::from_slice(line).ok().and_then(Version::error)
        {
            return Err(bad_line(number, &error));
        }

        items.push(serde_json::from_slice(line).map_err(|error| bad_json(number, &error))?);
        Ok(())
    })?;
    Ok(items)
}

/// Calls `on_line` with the number and the bytes of each line.
pub(crate) fn for_each_line(
    path: &Path,
    mut on_line: impl FnMut(u64, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let file = open(path).map_err(with_path(path))?;
    let result = read_lines(file, LINE_MAX, |event| match event {
        Event::Line { number, .. } if number > LINES_MAX as u64 => {
            Err(bad_line(number, &format!("too many lines: the maximum is {}", thousands(LINES_MAX))))
        }
        Event::Line { number, line } => on_line(number, line.bytes()),
        // The reader also skips a line for which it gets no memory.
        Event::TooLong { number, length } if length <= LINE_MAX as u64 => {
            Err(bad_line(number, &format!("out of memory: the line has {length} bytes")))
        }
        Event::TooLong { number, length } => {
            Err(bad_line(number, &format!("too long: {length} bytes, the maximum is {LINE_MAX}")))
        }
        Event::Drained => Ok(()),
    });
    result.map_err(with_path(path))
}

pub(crate) fn open(path: &Path) -> io::Result<io::Take<File>> {
    // Opening a FIFO would block.
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::new(ErrorKind::InvalidData, "not a regular file"));
    }
    if metadata.len() > BYTES_MAX {
        let text = format!("too large: {} bytes, the maximum is {BYTES_MAX}", metadata.len());
        return Err(io::Error::new(ErrorKind::InvalidData, text));
    }
    Ok(File::open(path)?.take(BYTES_MAX))
}

fn bad_json(number: u64, error: &serde_json::Error) -> io::Error {
    // The parser has seen only this line, so its own line number is always 1.
    let text = json_error(error);
    bad_line(number, text.rsplit_once(" at line ").map_or(&text, |(cause, _)| cause))
}

fn bad_line(number: u64, cause: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("line {number}: {cause}"))
}
