//! Non-blocking access to file descriptors that other processes share.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};

use mio::unix::SourceFd;
use mio::{Interest, Poll, Token};
use rustix::fs::{FileType, Mode, OFlags, fcntl_getfl, fcntl_setfl, fstat, open};

/// Maximum bytes of an atomic write to a pipe: see pipe(7).
pub(super) const PIPE_BUF: usize = 4096;

/// Stdin or stdout, without blocking reads and writes.
///
/// `O_NONBLOCK` is a flag of the open file description, which the user's shell and other processes can share. The flag
/// would break their reads and writes, even after this process has ended. So pipes and terminals are opened again, to get a
/// private description. If that fails, and for sockets, the flag is set on the shared description and restored on drop.
/// Files never block, and need no flag.
#[derive(Debug)]
pub(super) struct Descriptor {
    shared: BorrowedFd<'static>,
    private: Option<OwnedFd>,
    /// The original flags of `shared`, if they were changed.
    restore: Option<OFlags>,
    kind: FileType,
}

impl Descriptor {
    pub(super) fn stdin() -> io::Result<Self> {
        Self::new(rustix::stdio::stdin(), OFlags::RDONLY)
    }

    pub(super) fn stdout() -> io::Result<Self> {
        Self::new(rustix::stdio::stdout(), OFlags::WRONLY)
    }

    fn new(shared: BorrowedFd<'static>, access: OFlags) -> io::Result<Self> {
        let kind = FileType::from_raw_mode(fstat(shared)?.st_mode);
        let mut descriptor = Self { shared, private: None, restore: None, kind };
        if descriptor.is_file() {
            return Ok(descriptor);
        }

        if matches!(kind, FileType::Fifo | FileType::CharacterDevice) {
            descriptor.private = open_again(shared, access);
        }
        #[cfg(target_os = "linux")]
        if kind == FileType::Fifo {
            widen(shared);
        }

        if descriptor.private.is_none() {
            let flags = fcntl_getfl(shared)?;
            if !flags.contains(OFlags::NONBLOCK) {
                fcntl_setfl(shared, flags | OFlags::NONBLOCK)?;
                descriptor.restore = Some(flags);
            }
        }
        Ok(descriptor)
    }

    /// Whether this is a pipe. After a short read, a pipe is empty. A terminal or a socket can have more data: a terminal
    /// returns one line per read, and a socket can return one packet.
    pub(super) fn is_pipe(&self) -> bool {
        self.kind == FileType::Fifo
    }

    /// Whether this is a file, whose reads and writes never block.
    pub(super) fn is_file(&self) -> bool {
        matches!(self.kind, FileType::RegularFile | FileType::Directory | FileType::BlockDevice)
    }

    /// Registers the descriptor with the poll. Returns `false` if it is always ready.
    ///
    /// Files are always ready: epoll refuses them, and kqueue reports no event at the end of a file. Devices such as
    /// `/dev/null` are also always ready: epoll refuses them with `EPERM`, and kqueue with `EINVAL` or `ENODEV`.
    pub(super) fn watch(&self, poll: &Poll, token: Token, interest: Interest) -> io::Result<bool> {
        if self.is_file() {
            return Ok(false);
        }

        let raw = self.as_fd().as_raw_fd();
        match poll.registry().register(&mut SourceFd(&raw), token, interest) {
            Ok(()) => Ok(true),
            Err(_) if self.kind == FileType::CharacterDevice => Ok(false),
            Err(error) => Err(error),
        }
    }

    pub(super) fn unwatch(&self, poll: &Poll) -> io::Result<()> {
        poll.registry().deregister(&mut SourceFd(&self.as_fd().as_raw_fd()))
    }
}

/// Enlarges a pipe to the size of four reads, if allowed. Linux's default of 64 KiB is only one read, so the writer and the
/// reader would often wait for each other. A larger size would use up the limit that all pipes of a user share.
#[cfg(target_os = "linux")]
fn widen(pipe: BorrowedFd<'_>) {
    const SIZE: usize = 4 * crate::wire::lines::READ_SIZE;
    if rustix::pipe::fcntl_getpipe_size(pipe).is_ok_and(|size| size < SIZE) {
        let _ = rustix::pipe::fcntl_setpipe_size(pipe, SIZE);
    }
}

/// Opens the file of a descriptor again, to get a non-blocking description that no other process shares.
///
/// Returns `None` if this fails, for instance without `/proc`, and on systems other than Linux. There, opening the path
/// would only duplicate the descriptor, and the description would stay shared.
pub(super) fn open_again(fd: BorrowedFd<'_>, access: OFlags) -> Option<OwnedFd> {
    if !cfg!(target_os = "linux") {
        return None;
    }
    let path = format!("/proc/self/fd/{}", fd.as_raw_fd());
    open(path, access | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC, Mode::empty()).ok()
}

impl AsFd for Descriptor {
    #[inline]
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.private.as_ref().map_or(self.shared, AsFd::as_fd)
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        if let Some(flags) = self.restore {
            // This fails only for a closed descriptor.
            let _ = fcntl_setfl(self.shared, flags);
        }
    }
}
