//! Writes to stderr without blocking the node.

use std::io::{self, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::sync::atomic::{AtomicU64, Ordering};

use rustix::fs::{FileType, OFlags, fstat};

use super::fd::open_again;
use super::polled;

pub(super) struct Stderr {
    is_pipe: bool,
    /// A private, non-blocking description of the pipe, if the system gives one.
    private: Option<OwnedFd>,
    /// Number of lines dropped since the last notice.
    dropped: AtomicU64,
}

impl Stderr {
    pub(super) fn open() -> Self {
        let stderr = rustix::stdio::stderr();
        let is_pipe = fstat(stderr).is_ok_and(|stat| FileType::from_raw_mode(stat.st_mode) == FileType::Fifo);
        let private = if is_pipe { open_again(stderr, OFlags::WRONLY) } else { None };
        Self { is_pipe, private, dropped: AtomicU64::new(0) }
    }

    /// Writes lines, or drops them if the pipe is full. They have at most [`PIPE_BUF`](super::fd::PIPE_BUF) bytes.
    pub(super) fn write(&self, lines: &str) {
        if !self.is_pipe {
            // The reader may have exited.
            let _ = io::stderr().write_all(lines.as_bytes());
            return;
        }

        let dropped = self.dropped.swap(0, Ordering::Relaxed);
        if dropped > 0 {
            let notice = format!("messenger: warn: {dropped} log lines lost: stderr was full\n");
            if self.write_to_pipe(notice.as_bytes()) > 0 {
                self.dropped.fetch_add(dropped, Ordering::Relaxed);
            }
        }
        if let lost @ 1.. = self.write_to_pipe(lines.as_bytes()) {
            self.dropped.fetch_add(lost, Ordering::Relaxed);
        }
    }

    /// Returns the number of lines for which the pipe had no room.
    fn write_to_pipe(&self, lines: &[u8]) -> u64 {
        let result = match &self.private {
            Some(private) => rustix::io::write(private, lines),
            // On macOS, a long line needs several calls. The lock keeps other threads out of it.
            None => polled::write(io::stderr().lock().as_fd(), lines),
        };
        let rest = &lines[result.unwrap_or(0)..];
        if rest.is_empty() { 0 } else { memchr::memchr_iter(b'\n', rest).count() as u64 }
    }
}
