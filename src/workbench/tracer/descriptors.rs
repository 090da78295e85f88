//! Examines the descriptors of a node without running one of its threads.

use std::fs::File;
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileExt as _;

use nix::unistd::Pid;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{PidfdFlags, PidfdGetfdFlags, Resource, getrlimit, pidfd_getfd, pidfd_open};

use super::procfs::{field, is_nonblocking_in};

/// Descriptors that the tracer may need for each node, with a margin for tests that run side by side.
const PER_NODE: u64 = 16;

/// See the [module](self). Each method can fail, so its caller needs a slower alternative.
pub(super) struct Descriptors {
    /// The inode of the node's stdin, in decimal.
    stdin_inode: String,
    /// The descriptor that read stdin last.
    reader: Option<Reader>,
    /// The process whose descriptor was copied last.
    pidfd: Option<(Pid, OwnedFd)>,
    /// Whether the limit of open files allows `reader` and `pidfd`.
    has_room: bool,
    /// `false` if the system refuses copies, or the node has a `signalfd`, whose state depends on the thread that polls.
    pub(super) may_copy: bool,
}

struct Reader {
    process: Pid,
    fd: i32,
    /// The descriptor's file in `/proc/*/fdinfo`.
    info: File,
}

impl Descriptors {
    pub(super) fn new(stdin_inode: u64, node_number: u64) -> Self {
        let has_room = getrlimit(Resource::Nofile).current.is_none_or(|limit| node_number < limit / PER_NODE);
        Self { stdin_inode: stdin_inode.to_string(), reader: None, pidfd: None, has_room, may_copy: has_room }
    }

    /// Notes that a process reads the node's stdin by this descriptor.
    pub(super) fn note_stdin(&mut self, process: Pid, fd: i32) {
        if self.has_room {
            let info = File::open(format!("/proc/{process}/fdinfo/{fd}"));
            self.reader = info.ok().map(|info| Reader { process, fd, info });
        }
    }

    /// Whether the noted descriptor is non-blocking. `None` for other descriptors, and if it is not the node's stdin.
    pub(super) fn is_stdin_nonblocking(&self, process: Pid, fd: i32) -> Option<bool> {
        let reader = self.reader.as_ref()?;
        if reader.process != process || reader.fd != fd {
            return None;
        }

        let mut info = [0; 128];
        let length = reader.info.read_at(&mut info, 0).ok()?;
        let info = str::from_utf8(&info[..length]).ok()?;
        if field(info, "ino:")? != self.stdin_inode {
            return None;
        }
        Some(is_nonblocking_in(info))
    }

    /// Whether an epoll instance of a process has events. This check consumes no event.
    pub(super) fn has_events(&mut self, process: Pid, epoll: i32) -> Option<bool> {
        if !self.may_copy {
            return None;
        }

        if self.pidfd.as_ref().is_none_or(|(owner, _)| *owner != process) {
            let id = rustix::process::Pid::from_raw(process.as_raw())?;
            self.pidfd = Some((process, pidfd_open(id, PidfdFlags::empty()).ok()?));
        }
        let (_, pidfd) = self.pidfd.as_ref()?;

        // Docker refuses this call by default.
        let Ok(copy) = pidfd_getfd(pidfd, epoll, PidfdGetfdFlags::empty()) else {
            self.may_copy = false;
            return None;
        };
        let ready = poll(&mut [PollFd::new(&copy, PollFlags::IN)], Some(&Timespec::default())).ok()?;
        Some(ready > 0)
    }
}
