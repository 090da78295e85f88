//! The file of a trace. A thread writes it, because a slow disk or a full pipe must not block the node.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::mem;
use std::os::unix::fs::{FileTypeExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use ::log::error;
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};

use super::fd::PIPE_BUF;

/// Maximum bytes that wait for the file. Further lines are dropped and counted.
const WAITING_MAX: usize = 4 * 1024 * 1024;

/// Maximum time that the process waits at its end until the last lines are written.
const CLOSE_WITHIN: Duration = Duration::from_secs(1);

/// The placeholder of the node's id in the file's name.
const NODE: &str = "{node}";

#[derive(Debug)]
pub(super) enum TraceFile {
    Off,
    /// The file's name depends on the node's id, which is not known yet.
    Unnamed(PathBuf),
    Open(Arc<Shared>),
    /// The file could not be opened.
    Failed,
}

/// The queue between the reactor and the thread that writes the file.
#[derive(Debug, Default)]
pub(super) struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    waiting: Vec<u8>,
    is_writing: bool,
    /// Number of lines dropped since the last call of [`TraceFile::write`].
    dropped: u64,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the lines that fit into the queue. Returns the number of lines dropped since the last call.
    fn push(&self, lines: &mut Vec<u8>) -> u64 {
        let mut state = self.lock();
        let room = WAITING_MAX.saturating_sub(state.waiting.len());
        state.dropped += drop_beyond(lines, room);
        if !lines.is_empty() {
            state.waiting.append(lines);
            self.changed.notify_all();
        }
        mem::take(&mut state.dropped)
    }

    /// Waits until the queue is written, up to [`CLOSE_WITHIN`]. Returns the number of dropped lines.
    fn flush(&self) -> u64 {
        let is_busy = |state: &mut State| state.is_writing || !state.waiting.is_empty();
        let waited = self.changed.wait_timeout_while(self.lock(), CLOSE_WITHIN, is_busy);
        let (mut state, timeout) = waited.unwrap_or_else(PoisonError::into_inner);
        if timeout.timed_out() {
            error!("the last lines of the trace were dropped: its file took longer than 1 s");
        }
        state.dropped + drop_beyond(&mut state.waiting, 0)
    }
}

impl TraceFile {
    /// Opens the file, unless its name depends on the node's id.
    ///
    /// # Errors
    /// If the file cannot be opened.
    pub(super) fn new(path: Option<PathBuf>) -> io::Result<Self> {
        Ok(match path {
            None => Self::Off,
            Some(path) if path.to_string_lossy().contains(NODE) => Self::Unnamed(path),
            Some(path) => Self::Open(create(&path)?),
        })
    }

    pub(super) const fn is_on(&self) -> bool {
        !matches!(self, Self::Off)
    }

    /// Queues lines. Returns the number of lines dropped since the last call. If the file's name needs the node's id, opens
    /// the file when the id is known. If that fails, the node runs without a trace.
    pub(super) fn write(&mut self, lines: &mut Vec<u8>, node: Option<&str>) -> u64 {
        if let (Self::Unnamed(path), Some(node)) = (&*self, node) {
            let path = path.to_string_lossy().replace(NODE, &file_name(node));
            *self = match create(Path::new(&path)) {
                Ok(shared) => Self::Open(shared),
                Err(error) => {
                    error!("{error}: the node runs without a trace");
                    Self::Failed
                }
            };
        }

        match self {
            Self::Off => 0,
            Self::Unnamed(_) => drop_beyond(lines, WAITING_MAX),
            Self::Failed => drop_beyond(lines, 0),
            Self::Open(shared) => shared.push(lines),
        }
    }

    /// Waits until the last lines are written, up to 1 s. Returns the number of dropped lines.
    pub(super) fn close(mut self, lines: &mut Vec<u8>) -> u64 {
        // A node without `init` has `no-init` in the name of its file.
        let mut dropped = self.write(lines, Some("no-init"));
        if let Self::Open(shared) = &self {
            dropped += shared.flush();
        }
        dropped
    }
}

/// Opens a file for appending, and starts the thread that writes it. A restarted node continues the file, and several nodes
/// can share a file.
fn create(path: &Path) -> io::Result<Arc<Shared>> {
    let name = path.display().to_string();
    let file =
        open(path).map_err(|error| io::Error::new(error.kind(), format!("trace file {name:?}: {error}")))?;

    let shared = Arc::new(Shared::default());
    let writer = Arc::clone(&shared);
    thread::Builder::new().name("trace".into()).spawn(move || write_queue(&writer, file, &name))?;
    Ok(shared)
}

fn open(path: &Path) -> io::Result<File> {
    // Without this flag, opening a pipe that has no reader would block the node. Later writes can block only the thread.
    let flags = OFlags::NONBLOCK.bits().cast_signed();
    let file = OpenOptions::new().append(true).create(true).custom_flags(flags).open(path)?;
    fcntl_setfl(&file, fcntl_getfl(&file)? - OFlags::NONBLOCK)?;

    // If another node is writing to the file, the last line can be incomplete. Then do not end this line.
    if !matches!(file.try_lock(), Err(TryLockError::WouldBlock)) {
        end_last_line(path, &file);
    }
    // This lock shows other nodes that the file is in use. Without the lock, they can add an empty line.
    let _ = file.try_lock_shared();
    Ok(file)
}

/// Ends the last line if it is incomplete, for example after a full disk. Then the next message starts on a new line.
fn end_last_line(path: &Path, mut file: &File) {
    let is_file = file.metadata().is_ok_and(|metadata| metadata.is_file());
    if is_file && last_byte(path).is_ok_and(|last| last != b'\n') {
        // If this write fails, the write of the first message fails as well, and that error is logged.
        let _ = file.write_all(b"\n");
    }
}

fn last_byte(path: &Path) -> io::Result<u8> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::End(-1))?;

    let mut last = [0];
    file.read_exact(&mut last)?;
    Ok(last[0])
}

/// Writes queued lines until the process ends. After an error, counts all further lines as dropped.
fn write_queue(shared: &Shared, mut file: File, name: &str) {
    let is_pipe = file.metadata().is_ok_and(|metadata| metadata.file_type().is_fifo());
    let mut lines = Vec::new();
    let mut has_failed = false;

    let mut state = shared.lock();
    loop {
        state = shared
            .changed
            .wait_while(state, |state| state.waiting.is_empty())
            .unwrap_or_else(PoisonError::into_inner);
        mem::swap(&mut state.waiting, &mut lines);
        state.is_writing = true;
        drop(state);

        let mut unwritten = &lines[..];
        if !has_failed && let Err(error) = write_lines(&mut file, is_pipe, &mut unwritten) {
            error!("trace file {name:?}: {error}: the trace ends here");
            has_failed = true;
        }

        state = shared.lock();
        // An incomplete line counts as dropped.
        state.dropped += memchr::memchr_iter(b'\n', unwritten).count() as u64;
        lines.clear();
        state.is_writing = false;
        shared.changed.notify_all();
    }
}

/// Writes `lines`, and advances the slice past the written bytes.
///
/// Each write has complete lines. Writes to a file that is open for appending are atomic: see open(2). Writes to a pipe are
/// atomic up to [`PIPE_BUF`] bytes.
fn write_lines(file: &mut File, is_pipe: bool, lines: &mut &[u8]) -> io::Result<()> {
    while !lines.is_empty() {
        let length = if is_pipe { complete_lines_within(lines, PIPE_BUF) } else { lines.len() };
        match file.write(&lines[..length]) {
            Ok(count) => *lines = &lines[count..],
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Length of the complete lines that fit into `room` bytes, or of the first line if it does not fit.
fn complete_lines_within(lines: &[u8], room: usize) -> usize {
    let last = memchr::memrchr(b'\n', &lines[..room.min(lines.len())]);
    last.or_else(|| memchr::memchr(b'\n', lines)).map_or(lines.len(), |newline| newline + 1)
}

/// Removes the lines that do not fit into `room` bytes. Returns the number of removed lines.
fn drop_beyond(lines: &mut Vec<u8>, room: usize) -> u64 {
    if lines.len() <= room {
        return 0;
    }

    let kept = memchr::memrchr(b'\n', &lines[..room]).map_or(0, |newline| newline + 1);
    let dropped = memchr::memchr_iter(b'\n', &lines[kept..]).count();
    lines.truncate(kept);
    dropped as u64
}

/// Replaces the characters of a node's id that are not safe in a file name.
fn file_name(node: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    node.chars().take(64).map(|c| if is_plain(c) { c } else { '_' }).collect()
}
