//! The stderr of a node. It goes to the node's log and the test's events, and is searched for assertions and the last lines.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use super::last_lines::LastLines;
use super::program::Program;
use super::storage::{Storage, WriteError};
use crate::assertions::{Told, parse_value};
use crate::time::Instant;
use crate::workbench::events::state;
use crate::workbench::text::format::printable;
use crate::workbench::text::race_report::RaceReader;
use crate::workbench::world::World;

/// Maximum bytes of a line. Longer lines are cut.
const LINE_MAX: usize = 64 * 1024;

/// Maximum bytes of a node's log in a test. If the output is longer, the log ends with a note.
const LOG_MAX: u64 = 64 * 1024 * 1024;

/// The stderr of a node, over all its starts.
pub(crate) struct Stderr {
    node: usize,
    is_shown: bool,
    partial: PartialLine,
    log: Log,
    last_lines: LastLines,
    races: RaceReader,
    /// The last error of a write that a line reported.
    write_error: Option<WriteError>,
}

impl Stderr {
    /// Opens the log of a node in a test. The test's events show its lines, with their times.
    pub(super) fn new(program: &Program, node: usize) -> io::Result<Self> {
        Ok(Self { is_shown: false, ..Self::with_limit(program, node, LOG_MAX)? })
    }

    /// Opens a log that ends after `limit` bytes.
    pub(crate) fn with_limit(program: &Program, node: usize, limit: u64) -> io::Result<Self> {
        let log = Log::open(program.logs.join(format!("n{node}.log")), limit)?;
        let is_shown = program.shows_stderr;
        Ok(Self {
            node,
            is_shown,
            partial: PartialLine::default(),
            log,
            last_lines: LastLines::default(),
            races: RaceReader::default(),
            write_error: None,
        })
    }

    /// Appends output to the log and to the events, and reads assertions and data races from it.
    pub(super) fn handle_output(&mut self, now: Instant, bytes: &[u8], world: &mut World) -> io::Result<()> {
        let node = self.node;
        let mut races = std::mem::take(&mut self.races);
        let appended = self.append(bytes, |line| {
            world.event_log().stderr(now, node, &line.text);
            read_assertion(line, node, world);
            if let Some(race) = races.read(&line.text) {
                world.fail_for_race(node, race);
            }
        });
        self.races = races;
        appended
    }

    /// Ends the unfinished line of a process that has ended, so that it is not joined with a line of the next process.
    pub(super) fn end_line(&mut self, now: Instant, world: &mut World) {
        if let Some(race) = self.races.finish() {
            world.fail_for_race(self.node, race);
        }
        if let Some(text) = self.partial.take_unfinished() {
            // The value of an unfinished line can be cut, and the line can be listed after the restart.
            let prefix = if state::fields(&text).is_some() { "(unfinished) " } else { "" };
            world.event_log().stderr(now, self.node, &[prefix, &text].concat());
            self.write_error = WriteError::find(&text).or(self.write_error);
            self.last_lines.push(text);
        }
    }

    /// Appends output to the log, and passes each line that it completes to `on_line`.
    pub(crate) fn append(&mut self, bytes: &[u8], mut on_line: impl FnMut(&Line)) -> io::Result<()> {
        self.log.append(bytes)?;

        for part in bytes.split_inclusive(|&byte| byte == b'\n') {
            let ended = part.strip_suffix(b"\n");
            self.partial.extend(ended.unwrap_or(part));
            if ended.is_none() {
                continue;
            }

            let line = self.partial.end();
            on_line(&line);
            self.write_error = WriteError::find(&line.text).or(self.write_error);
            if self.is_shown {
                // The reader may have closed the pipe.
                let _ = writeln!(io::stderr(), "n{}: {}", self.node, printable(&line.text));
            }
            self.last_lines.push(line.text);
        }
        Ok(())
    }

    /// Describes the limit of the test's storage that explains the end of the node, if there is one.
    pub(super) fn reached_limit(&self, program: &Program, status: Option<ExitStatus>) -> Option<String> {
        Storage::measure(&program.data).reached_limit(status, self.write_error)
    }

    /// Takes the last lines, including a line without a newline.
    pub(crate) fn last_lines(&mut self) -> Vec<String> {
        if let Some(text) = self.partial.take_unfinished() {
            self.last_lines.push(text);
        }
        self.last_lines.take()
    }
}

fn read_assertion(line: &Line, node: usize, world: &mut World) {
    match Told::parse(&line.text) {
        Some(Told::Broken(text)) => world.fail_assertion(node, text),
        Some(Told::Sometimes(text, occurred)) if !line.is_cut => world.note_sometimes(text, occurred),
        None if !line.is_cut => {
            if let Some((key, value)) = parse_value(&line.text) {
                world.note_value(world.now(), node, key, value);
            }
        }
        _ => {}
    }
}

/// A line without its newline, at most [`LINE_MAX`] bytes long.
pub(crate) struct Line {
    text: String,
    is_cut: bool,
}

/// The beginning of a line that has not ended, and the number of its bytes so far.
#[derive(Default)]
struct PartialLine {
    beginning: Vec<u8>,
    length: u64,
}

impl PartialLine {
    fn extend(&mut self, part: &[u8]) {
        let room = LINE_MAX - self.beginning.len();
        self.beginning.extend_from_slice(&part[..part.len().min(room)]);
        self.length += part.len() as u64;
    }

    /// Ends the line, unless it is empty.
    fn take_unfinished(&mut self) -> Option<String> {
        (self.length > 0).then(|| self.end().text)
    }

    /// Ends the line and begins the next one.
    fn end(&mut self) -> Line {
        let Self { beginning, length } = self;
        let is_cut = *length > beginning.len() as u64;
        let mut text = String::from_utf8_lossy(beginning).into_owned();
        if is_cut {
            text = format!("{text}… (cut: the line has {length} bytes)");
        }

        beginning.clear();
        *length = 0;
        Line { text, is_cut }
    }
}

struct Log {
    file: File,
    path: PathBuf,
    length: u64,
    limit: u64,
}

impl Log {
    fn open(path: PathBuf, limit: u64) -> io::Result<Self> {
        let file = File::options()
            .create(true)
            .append(true)
            .open(&path)
            .map_err(|error| with_path(&path, &error))?;
        let length = file.metadata().map_err(|error| with_path(&path, &error))?.len();
        Ok(Self { file, path, length, limit })
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        // A log that is longer than its limit already ends with the note.
        let Some(room) = self.limit.checked_sub(self.length) else { return Ok(()) };
        let count = bytes.len().min(usize::try_from(room).unwrap_or(usize::MAX));
        self.write(&bytes[..count]).map_err(|error| with_path(&self.path, &error))?;

        if count < bytes.len() {
            let note = format!("\n(the log ends here: it would be longer than {} bytes)\n", self.limit);
            self.write(note.as_bytes())?;
        }
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)?;
        self.length += bytes.len() as u64;
        Ok(())
    }
}

fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
