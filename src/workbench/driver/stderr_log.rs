//! Writes the stderr of a node to a file, cuts it into lines, and keeps the last ones.

use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;

use super::last_lines::LastLines;
use super::program::Program;
use crate::workbench::text::format::{printable, with_path};

/// Maximum bytes of a line. Longer lines are cut.
const LINE_MAX: usize = 64 * 1024;

/// The log of a node, over all its starts.
pub(crate) struct StderrLog {
    node: usize,
    is_shown: bool,
    partial: PartialLine,
    file: LogFile,
    last_lines: LastLines,
}

impl StderrLog {
    /// Opens a log that ends after `limit` bytes.
    pub(crate) fn open(program: &Program, node: usize, limit: u64) -> io::Result<Self> {
        Ok(Self {
            node,
            is_shown: program.shows_stderr,
            partial: PartialLine::default(),
            file: LogFile::open(program.logs.join(format!("n{node}.log")), limit)?,
            last_lines: LastLines::default(),
        })
    }

    /// Overrides [`Program::shows_stderr`].
    pub(super) fn without_showing(self) -> Self {
        Self { is_shown: false, ..self }
    }

    /// Appends output to the log, and passes each line that it completes to `on_line`.
    pub(crate) fn append(&mut self, bytes: &[u8], mut on_line: impl FnMut(&Line)) -> io::Result<()> {
        self.file.append(bytes)?;

        for part in bytes.split_inclusive(|&byte| byte == b'\n') {
            let ended = part.strip_suffix(b"\n");
            self.partial.extend(ended.unwrap_or(part));
            if ended.is_none() {
                continue;
            }

            let line = self.partial.end();
            on_line(&line);
            if self.is_shown {
                // The reader may have closed the pipe.
                let _ = writeln!(io::stderr(), "n{}: {}", self.node, printable(&line.text));
            }
            self.last_lines.push(line.text);
        }
        Ok(())
    }

    /// Writes a note as a line of its own. The log takes at most `room` more bytes.
    pub(super) fn begin_last_part(&mut self, note: &str, room: u64) -> io::Result<()> {
        self.end_line();
        let file = &mut self.file;
        file.limit = file.limit.min(file.length + room);
        let newline = if file.is_within_line { "\n" } else { "" };
        file.append(format!("{newline}({note})\n").as_bytes())
    }

    /// Ends a line without a newline, and returns it.
    pub(super) fn end_line(&mut self) -> Option<String> {
        self.partial.take_unfinished().inspect(|text| self.last_lines.push(text.clone()))
    }

    /// Takes the last lines, including a line without a newline.
    pub(crate) fn last_lines(&mut self) -> Vec<String> {
        self.end_line();
        self.last_lines.take()
    }
}

/// A line without its newline and its colours, at most [`LINE_MAX`] bytes long.
pub(crate) struct Line {
    pub(crate) text: String,
    pub(super) is_cut: bool,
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
        if text.contains('\x1b') {
            text = anstream::adapter::strip_str(&text).to_string();
        }
        if is_cut {
            text = format!("{text}… (cut: the line has {length} bytes)");
        }

        beginning.clear();
        *length = 0;
        Line { text, is_cut }
    }
}

struct LogFile {
    file: File,
    path: PathBuf,
    length: u64,
    limit: u64,
    /// Whether the last write has left a line without its newline.
    is_within_line: bool,
}

impl LogFile {
    fn open(path: PathBuf, limit: u64) -> io::Result<Self> {
        let file = File::options().create(true).append(true).open(&path).map_err(with_path(&path))?;
        let length = file.metadata().map_err(with_path(&path))?.len();
        Ok(Self { file, path, length, limit, is_within_line: false })
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        // A log that is longer than its limit already ends with the note.
        let Some(room) = self.limit.checked_sub(self.length) else { return Ok(()) };
        let count = bytes.len().min(usize::try_from(room).unwrap_or(usize::MAX));
        self.write(&bytes[..count]).map_err(with_path(&self.path))?;

        if count < bytes.len() {
            let note = format!("\n(the log ends here: it would be longer than {} bytes)\n", self.limit);
            self.write(note.as_bytes())?;
        }
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)?;
        self.length += bytes.len() as u64;
        self.is_within_line = !bytes.ends_with(b"\n");
        Ok(())
    }
}
