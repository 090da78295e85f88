//! Writes to stderr without blocking the node.

use std::io::{self, Write as _};
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicU64, Ordering};

use rustix::fs::{FileType, OFlags, fstat};
use rustix::io::Errno;

use super::fd::open_again;

/// Stderr. A pipe is opened again, to get a private, non-blocking description.
pub(super) struct Stderr {
    pipe: Option<OwnedFd>,
    /// Number of records dropped since the last notice.
    dropped: AtomicU64,
}

impl Stderr {
    pub(super) fn open() -> Self {
        let stderr = rustix::stdio::stderr();
        let is_pipe = fstat(stderr).is_ok_and(|stat| FileType::from_raw_mode(stat.st_mode) == FileType::Fifo);
        let pipe = if is_pipe { open_again(stderr, OFlags::WRONLY) } else { None };
        Self { pipe, dropped: AtomicU64::new(0) }
    }

    /// Writes `count` records, or drops them if the pipe is full. `text` has at most [`PIPE_BUF`](super::fd::PIPE_BUF) bytes.
    pub(super) fn write(&self, text: &str, count: u64) {
        let Some(pipe) = &self.pipe else {
            // The reader may have exited.
            let _ = io::stderr().write_all(text.as_bytes());
            return;
        };

        let dropped = self.dropped.swap(0, Ordering::Relaxed);
        if dropped > 0 {
            let notice = format!("messenger: warn: {dropped} log lines lost: stderr was full\n");
            if rustix::io::write(pipe, notice.as_bytes()).is_err() {
                self.dropped.fetch_add(dropped, Ordering::Relaxed);
            }
        }
        if let Err(Errno::AGAIN) = rustix::io::write(pipe, text.as_bytes()) {
            self.dropped.fetch_add(count, Ordering::Relaxed);
        }
    }
}
