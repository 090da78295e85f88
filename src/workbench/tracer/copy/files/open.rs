//! Replaces the files that a copy shares with its original.
//!
//! The copy has all descriptors of the original. So a new file gets another number, and is then moved to its place.

use std::io;
use std::os::fd::OwnedFd;

use nix::libc;
use rustix::fs::{Mode, OFlags, fstat};

use super::{Counter, Epoll, Open, OpenFiles, Pipe, SocketPair, Stored};
use crate::workbench::tracer::arch::to_arg;
use crate::workbench::tracer::copy::caller::Caller;
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::files::pipes::Pipes;
use crate::workbench::tracer::ptrace::memory;

impl OpenFiles {
    /// Opens the files in the process of the caller.
    ///
    /// Returns the tracer's ends of its stdin, stdout and stderr, and the old and the new inode of each pipe.
    pub(in crate::workbench::tracer::copy) fn open(
        &self,
        caller: &Caller,
    ) -> io::Result<(Pipes, Vec<(u64, u64)>)> {
        let mut inodes = Vec::new();
        let mut open = |pipe: &Pipe, mode| {
            let own_end = pipe.open(caller, mode)?;
            inodes.push((pipe.inode, fstat(&own_end)?.st_ino));
            io::Result::Ok(own_end)
        };
        let stdin = open(&self.pipes[0], OFlags::WRONLY)?;
        let stdout = open(&self.pipes[1], OFlags::RDONLY)?;
        let stderr = open(&self.pipes[2], OFlags::RDONLY)?;
        for pipe in &self.pipes[3..] {
            open(pipe, OFlags::RDONLY)?;
        }
        self.socket_pairs.iter().try_for_each(|pair| pair.open(caller))?;
        self.counters.iter().try_for_each(|counter| counter.open(caller))?;
        self.stored.iter().try_for_each(|stored| stored.open(caller))?;

        if let Some(folder) = &self.folder {
            caller.call(
                libc::SYS_chdir,
                &[caller.put(&[folder.as_os_str().as_encoded_bytes(), b"\0"].concat())],
            )?;
        }

        // An epoll instance can watch any of the new files, also another instance.
        for epoll in &self.epolls {
            epoll.open.move_from(caller, caller.call(libc::SYS_epoll_create1, &[0])?)?;
        }
        self.epolls.iter().try_for_each(|epoll| epoll.register(caller))?;
        Ok((Pipes::new(stdin.into(), stdout.into(), stderr.into())?, inodes))
    }
}

impl Open {
    /// Gives a new file these descriptors, and closes `new`.
    fn move_from(&self, caller: &Caller, new: u64) -> io::Result<()> {
        if self.flags & !libc::O_ACCMODE != 0 {
            caller.call(libc::SYS_fcntl, &[new, to_arg(libc::F_SETFL), to_arg(self.flags)])?;
        }
        for descriptor in &self.descriptors {
            let flags = if descriptor.is_closed_on_exec { libc::O_CLOEXEC } else { 0 };
            caller.call(libc::SYS_dup3, &[new, descriptor.fd, to_arg(flags)])?;
        }
        caller.call(libc::SYS_close, &[new]).map(drop)
    }

    /// Opens the file of a descriptor again, with these flags and descriptors.
    fn reopen(&self, caller: &Caller, fd: u64) -> io::Result<()> {
        let path = caller.put(format!("/proc/self/fd/{fd}\0").as_bytes());
        // The path is a link.
        let flags = to_arg(self.flags & !libc::O_NOFOLLOW);
        self.move_from(caller, caller.call(libc::SYS_openat, &[to_arg(libc::AT_FDCWD), path, flags])?)
    }
}

/// Reads the two descriptors that a call has written to the scratch memory.
fn new_pair(caller: &Caller) -> [u64; 2] {
    [0, 4].map(|offset| memory::read_u32(caller.tid, caller.scratch + offset).into())
}

impl Pipe {
    /// Returns an end of the pipe in this process, with this mode.
    fn open(&self, caller: &Caller, mode: OFlags) -> io::Result<OwnedFd> {
        caller.call(libc::SYS_pipe2, &[caller.scratch, 0])?;
        let [reader, writer] = new_pair(caller);
        let path = paths::of_descriptor(caller.tid, reader as i32);
        let own_end = rustix::fs::open(path, mode | OFlags::CLOEXEC, Mode::empty())?;

        if self.capacity > 0 {
            rustix::pipe::fcntl_setpipe_size(&own_end, self.capacity as usize)?;
        }
        if !self.unread.is_empty() {
            caller.call(libc::SYS_write, &[writer, caller.put(&self.unread), self.unread.len() as u64])?;
        }
        self.ends.iter().try_for_each(|end| end.reopen(caller, reader))?;
        caller.call(libc::SYS_close, &[reader])?;
        caller.call(libc::SYS_close, &[writer])?;
        Ok(own_end)
    }
}

impl SocketPair {
    fn open(&self, caller: &Caller) -> io::Result<()> {
        caller.call(libc::SYS_socketpair, &[to_arg(libc::AF_UNIX), self.kind, 0, caller.scratch])?;
        self.ends.iter().zip(new_pair(caller)).try_for_each(|(end, new)| end.move_from(caller, new))
    }
}

impl Counter {
    fn open(&self, caller: &Caller) -> io::Result<()> {
        let flags = if self.is_semaphore { libc::EFD_SEMAPHORE } else { 0 };
        self.open.move_from(caller, caller.call(libc::SYS_eventfd2, &[self.count.into(), to_arg(flags)])?)
    }
}

impl Stored {
    fn open(&self, caller: &Caller) -> io::Result<()> {
        self.open.reopen(caller, self.open.fd())?;
        caller.call(libc::SYS_lseek, &[self.open.fd(), self.position, to_arg(libc::SEEK_SET)]).map(drop)
    }
}

impl Epoll {
    fn register(&self, caller: &Caller) -> io::Result<()> {
        let (epoll, event) = (self.open.fd(), caller.scratch);
        for interest in &self.interests {
            caller.put(&interest.epoll_event());
            caller.call(libc::SYS_epoll_ctl, &[epoll, to_arg(libc::EPOLL_CTL_ADD), interest.fd, event])?;
        }

        // A ready file with `EPOLLET` has an event after its registration, which the original has already taken.
        if self.is_quiet && !self.interests.is_empty() {
            caller.call(libc::SYS_epoll_pwait, &[epoll, event, self.interests.len() as u64, 0, 0, 0])?;
        }
        Ok(())
    }
}
