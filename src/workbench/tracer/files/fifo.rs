//! Calls that open a FIFO, and wait until its other end is opened.
//!
//! A held thread is not in its call, so the two ends would never meet. The tracer keeps the thread's end open for it.

use std::ffi::{CStr, OsStr};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::libc;
use nix::unistd::Pid;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, Mode, OFlags, open, stat};

use crate::workbench::tracer::arch::{self, Call, int};
use crate::workbench::tracer::ptrace::memory;

/// The ends of a FIFO that the tracer keeps open while a thread waits in `open`.
#[derive(Default)]
pub(crate) struct FifoEnds {
    reader: Option<OwnedFd>,
    writer: Option<OwnedFd>,
}

impl FifoEnds {
    /// Handles a call that would block. Returns whether it opens a FIFO, and succeeds if it is repeated at once.
    pub(crate) fn stand_in(&mut self, tid: Pid, call: &Call) -> bool {
        let Some((path, flags)) = opened_fifo(tid, call) else { return false };
        let open_end = |access| open(&path, access | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).ok();

        match (&self.reader, &self.writer) {
            (None, None) if flags & libc::O_ACCMODE == libc::O_RDONLY => {
                self.reader = open_end(OFlags::RDONLY);
            }
            (None, None) => {
                // Without a reader, a writer cannot open a FIFO without waiting.
                let _reader = open_end(OFlags::RDONLY);
                self.writer = open_end(OFlags::WRONLY);
            }
            // The writer may have closed its end. With a writer of the tracer, the repeated call still succeeds.
            (Some(reader), None) if has_had_writer(reader) => {
                self.writer = open_end(OFlags::WRONLY);
                return self.writer.is_some();
            }
            _ => {}
        }
        false
    }

    pub(crate) fn close(&mut self) {
        *self = Self::default();
    }
}

/// Whether a writer has left bytes or closed its end. `poll` reports the latter as `POLLHUP`, even if not requested.
fn has_had_writer(reader: &OwnedFd) -> bool {
    poll(&mut [PollFd::new(reader, PollFlags::IN)], Some(&Timespec::default())) == Ok(1)
}

/// If a call opens a FIFO, returns a path for the tracer and the flags of the call.
fn opened_fifo(tid: Pid, call: &Call) -> Option<(PathBuf, i32)> {
    let (folder_fd, addr, flags) = match (call.number(), call.args()) {
        (arch::SYS_OPEN, [path, flags, ..]) => (libc::AT_FDCWD, path, flags),
        (libc::SYS_openat, [folder_fd, path, flags, ..]) => (int(folder_fd), path, flags),
        _ => return None,
    };
    let folder = match folder_fd {
        libc::AT_FDCWD => format!("/proc/{tid}/cwd"),
        fd => format!("/proc/{tid}/fd/{fd}"),
    };

    let mut bytes = [0; libc::PATH_MAX as usize];
    memory::read(tid, addr, &mut bytes);
    let name = Path::new(OsStr::from_bytes(CStr::from_bytes_until_nul(&bytes).ok()?.to_bytes()));
    let path = match name.strip_prefix("/dev/fd").or_else(|_| name.strip_prefix("/proc/self/fd")) {
        Ok(fd) => Path::new(&format!("/proc/{tid}/fd")).join(fd),
        Err(_) => Path::new(&folder).join(name),
    };
    (FileType::from_raw_mode(stat(&path).ok()?.st_mode) == FileType::Fifo).then_some((path, int(flags)))
}
