//! Examines the descriptors of a node without running one of its threads.

use std::os::fd::OwnedFd;

use nix::unistd::Pid;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, Mode, OFlags, Stat, fcntl_getfl, fstat, makedev, open, stat};
use rustix::io::Errno;
use rustix::process::{PidfdFlags, PidfdGetfdFlags, Resource, getrlimit, pidfd_getfd, pidfd_open};
use rustix::time::{Itimerspec, TimerfdTimerFlags, timerfd_settime};
use smallvec::SmallVec;

use crate::workbench::tracer::ptrace::procfs::{file_name, is_nonblocking};
use crate::workbench::tracer::sockets::listing::Listing;

/// Descriptors that the tracer may need for each node, with a margin for tests that run side by side.
const PER_NODE: u64 = 32;

/// Maximum descriptors that the tracer polls in place of a thread.
pub(crate) const WATCHED_MAX: usize = 4;

/// The major and minor numbers of `/dev/random` and `/dev/urandom`.
const RANDOM_DEVICES: [(u32, u32); 2] = [(1, 8), (1, 9)];

/// The major number of `/dev/null`, `/dev/zero` and other devices that never block.
pub(crate) const MEMORY_DEVICES: u32 = 1;

/// See the [module](self). It uses copies of the descriptors if the system allows it, because `/proc` is slower.
pub(crate) struct Descriptors {
    stdin_inode: u64,
    /// The process whose descriptor was copied last.
    pidfd: Option<(Pid, OwnedFd)>,
    /// `false` if the system refuses copies, or the limit of open files is low.
    may_copy: bool,
    /// Whether the node has a `signalfd`, whose state depends on the thread that polls.
    pub(crate) has_signalfd: bool,
}

/// What a descriptor refers to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum File {
    Stdin {
        is_nonblocking: bool,
    },
    /// Another pipe, a socket, or an object such as an `eventfd`.
    Stream {
        is_nonblocking: bool,
    },
    /// A terminal, or another device that can block.
    Terminal,
    MadeUp(MadeUp),
    /// The file `stat` or `status` of a process or thread in `/proc`.
    Status,
    /// A regular file.
    Regular,
    /// Another file that never blocks, or a descriptor that is not open.
    Other,
}

/// A file whose contents the tracer makes up.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MadeUp {
    /// A device with random bytes.
    Random,
    /// The file in `/proc` that has another UUID at each read.
    Uuid,
    /// The file in `/proc` that has another UUID after each boot.
    BootId,
    /// `/proc/uptime`.
    Uptime,
    Sockets(Listing),
}

/// What can end the wait of a blocked call. It saves repetitions of the call that could not succeed.
#[derive(Default)]
pub(crate) enum Watch {
    #[default]
    Anything,
    /// A signal, also the one for the exit of a child.
    Signal,
    /// One of these events. The descriptors are copies.
    Events(SmallVec<[(OwnedFd, PollFlags); WATCHED_MAX]>),
}

impl Watch {
    /// Whether the call may succeed without a signal, which wakes its thread in any case. This check consumes no event.
    pub(crate) fn may_succeed(&self) -> bool {
        match self {
            Self::Anything => true,
            Self::Signal => false,
            Self::Events(_) => self.poll().is_none_or(|events| events.iter().any(|event| !event.is_empty())),
        }
    }

    /// Returns the present events of each watched descriptor, if they are known.
    pub(crate) fn poll(&self) -> Option<SmallVec<[PollFlags; WATCHED_MAX]>> {
        let Self::Events(events) = self else { return None };
        let mut fds: SmallVec<[_; WATCHED_MAX]> =
            events.iter().map(|(fd, flags)| PollFd::new(fd, *flags)).collect();
        poll(&mut fds, Some(&Timespec::default())).ok()?;
        Some(fds.iter().map(PollFd::revents).collect())
    }
}

impl Descriptors {
    pub(crate) fn new(stdin_inode: u64, node_number: u64) -> Self {
        let may_copy = getrlimit(Resource::Nofile).current.is_none_or(|limit| node_number < limit / PER_NODE);
        Self { stdin_inode, pidfd: None, may_copy, has_signalfd: false }
    }

    /// Returns what a descriptor of a thread refers to.
    pub(crate) fn file(&mut self, process: Pid, tid: Pid, fd: i32) -> File {
        let copy = self.copy(process, fd);
        let status = match &copy {
            Some(copy) => fstat(copy),
            None => stat(format!("/proc/{tid}/fd/{fd}")),
        };
        let Ok(status) = status else { return File::Other };

        let is_nonblocking = || match &copy {
            Some(copy) => fcntl_getfl(copy).is_ok_and(|flags| flags.contains(OFlags::NONBLOCK)),
            None => is_nonblocking(tid, fd),
        };
        match FileType::from_raw_mode(status.st_mode) {
            FileType::Fifo if status.st_ino == self.stdin_inode => {
                File::Stdin { is_nonblocking: is_nonblocking() }
            }
            FileType::CharacterDevice if is_random(&status) => File::MadeUp(MadeUp::Random),
            FileType::CharacterDevice if rustix::fs::major(status.st_rdev) == MEMORY_DEVICES => File::Other,
            FileType::CharacterDevice => File::Terminal,
            FileType::Directory | FileType::BlockDevice => File::Other,
            FileType::RegularFile if status.st_size > 0 => File::Regular,
            // The files of `/proc` are empty. Some kernels report an `eventfd` as an empty file, too.
            FileType::RegularFile => match file_name(tid, fd) {
                name if name.as_os_str() == "/proc/sys/kernel/random/uuid" => File::MadeUp(MadeUp::Uuid),
                name if name.as_os_str() == "/proc/sys/kernel/random/boot_id" => File::MadeUp(MadeUp::BootId),
                name if name.as_os_str() == "/proc/uptime" => File::MadeUp(MadeUp::Uptime),
                name if name.starts_with("/proc") && (name.ends_with("stat") || name.ends_with("status")) => {
                    File::Status
                }
                name if name.has_root() => {
                    Listing::of_file(&name).map_or(File::Regular, |file| File::MadeUp(MadeUp::Sockets(file)))
                }
                _ => File::Stream { is_nonblocking: is_nonblocking() },
            },
            _ => File::Stream { is_nonblocking: is_nonblocking() },
        }
    }

    /// Whether a terminal is known to have no room for output.
    pub(crate) fn is_full(&mut self, process: Pid, tid: Pid, fd: i32) -> bool {
        let flags = OFlags::WRONLY | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
        let reopen = || open(format!("/proc/{tid}/fd/{fd}"), flags, Mode::empty()).ok();
        self.copy(process, fd).or_else(reopen).is_some_and(|terminal| {
            poll(&mut [PollFd::new(&terminal, PollFlags::OUT)], Some(&Timespec::default())) == Ok(0)
        })
    }

    /// Returns a watch for events of descriptors of a process.
    pub(crate) fn watch(&mut self, process: Pid, events: &[(i32, PollFlags)]) -> Watch {
        if self.has_signalfd || events.len() > WATCHED_MAX {
            return Watch::Anything;
        }
        let copies = events.iter().map(|&(fd, flags)| Some((self.copy(process, fd)?, flags)));
        copies.collect::<Option<_>>().map_or(Watch::Anything, Watch::Events)
    }

    /// Makes a `timerfd` readable. Returns `false` if only its process can do that.
    pub(crate) fn expire_timerfd(&mut self, process: Pid, fd: i32) -> bool {
        // A copy also fails if the first thread of the process has exited.
        let Some(timer) = self.copy(process, fd) else { return false };

        // A value of 0 would stop the timer.
        let at_once =
            Itimerspec { it_interval: Timespec::default(), it_value: Timespec { tv_sec: 0, tv_nsec: 1 } };
        // The node may have closed the descriptor and reused its number for another file.
        if timerfd_settime(&timer, TimerfdTimerFlags::empty(), &at_once).is_ok() {
            while poll(&mut [PollFd::new(&timer, PollFlags::IN)], None) == Err(Errno::INTR) {}
        }
        true
    }

    /// Copies a descriptor of a process.
    fn copy(&mut self, process: Pid, fd: i32) -> Option<OwnedFd> {
        if !self.may_copy {
            return None;
        }
        let copy = self.try_copy(process, fd);
        // Docker refuses the call by default.
        self.may_copy = !matches!(copy, Err(Errno::PERM | Errno::NOSYS | Errno::MFILE));
        copy.ok()
    }

    fn try_copy(&mut self, process: Pid, fd: i32) -> Result<OwnedFd, Errno> {
        let pidfd = match self.pidfd.take() {
            Some((owner, pidfd)) if owner == process => pidfd,
            _ => {
                let id = rustix::process::Pid::from_raw(process.as_raw()).ok_or(Errno::SRCH)?;
                pidfd_open(id, PidfdFlags::empty())?
            }
        };
        let copy = pidfd_getfd(&pidfd, fd, PidfdGetfdFlags::empty());
        self.pidfd = Some((process, pidfd));
        copy
    }
}

fn is_random(device: &Stat) -> bool {
    RANDOM_DEVICES.iter().any(|&(major, minor)| device.st_rdev == makedev(major, minor))
}
