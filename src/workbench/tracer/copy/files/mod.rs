//! The open files of an original. Each copy gets files of its own, in the same state and with the same descriptors.

mod open;
mod read;

use crate::workbench::tracer::ptrace::procfs::Interest;
use std::path::PathBuf;

/// What the descriptors of a process refer to. A copy shares the devices and inherited files, which are not listed.
pub(super) struct OpenFiles {
    /// Stdin, stdout and stderr are the first three.
    pipes: Vec<Pipe>,
    socket_pairs: Vec<SocketPair>,
    counters: Vec<Counter>,
    stored: Vec<Stored>,
    epolls: Vec<Epoll>,
    /// The working directory, if it is the data folder. Each test has a new folder at that path.
    folder: Option<PathBuf>,
}

/// An open file: the descriptors that share its position and flags.
struct Open {
    descriptors: Vec<Descriptor>,
    /// The flags of `open`, such as `O_WRONLY` and `O_NONBLOCK`.
    flags: i32,
}

#[derive(Clone, Copy)]
struct Descriptor {
    fd: u64,
    is_closed_on_exec: bool,
}

#[derive(Default)]
struct Pipe {
    /// Its real inode, or 0 if it has no end in the process.
    inode: u64,
    ends: Vec<Open>,
    /// Bytes of its buffer, or 0.
    capacity: u64,
    unread: Vec<u8>,
}

/// The empty sockets of a `socketpair`.
struct SocketPair {
    ends: [Open; 2],
    /// Such as `SOCK_STREAM`.
    kind: u64,
}

/// An `eventfd`.
struct Counter {
    open: Open,
    count: u32,
    is_semaphore: bool,
}

/// A file or folder that is open for reading.
struct Stored {
    open: Open,
    position: u64,
}

struct Epoll {
    open: Open,
    interests: Vec<Interest>,
    /// Whether it has no event to report.
    is_quiet: bool,
}

impl Open {
    fn fd(&self) -> u64 {
        self.descriptors[0].fd
    }
}
