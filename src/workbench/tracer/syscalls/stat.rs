//! Calls that return the status of a file. The tracer replaces the inode number of a pipe.

use std::mem::offset_of;
use std::path::PathBuf;

use nix::libc;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{self, Call, int};
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{file_name, pipe_inode};

/// The offset of `stx_ino` in a `struct statx`.
const STATX_INODE: u64 = 32;

/// Maximum bytes of a path that leads to a pipe, such as `/proc/self/fd/0`.
const PIPE_PATH_MAX: usize = 128;

/// The arguments of such a call.
struct Stat {
    fd: i32,
    /// The address of the path, or 0.
    path: u64,
    /// Whether the call examines `fd` itself if the path is empty.
    may_lack_path: bool,
    /// The address of the inode number in the result.
    inode: u64,
}

impl Stat {
    /// Returns `None` for another call.
    fn of(call: &Call) -> Option<Self> {
        const INODE: u64 = offset_of!(libc::stat, st_ino) as u64;

        let (fd, path, flags, status, offset) = match (call.number(), call.args()) {
            (libc::SYS_fstat, [fd, status, ..]) => (int(fd), 0, libc::AT_EMPTY_PATH, status, INODE),
            (arch::SYS_STAT, [path, status, ..]) => (libc::AT_FDCWD, path, 0, status, INODE),
            (libc::SYS_newfstatat, [fd, path, status, flags, ..]) => {
                (int(fd), path, int(flags), status, INODE)
            }
            (libc::SYS_statx, [fd, path, flags, _, status, _]) => {
                (int(fd), path, int(flags), status, STATX_INODE)
            }
            _ => return None,
        };
        Some(Self {
            fd,
            path,
            may_lack_path: flags & libc::AT_EMPTY_PATH != 0,
            inode: status.wrapping_add(offset),
        })
    }
}

impl Node {
    /// Whether a call has a path that may contain a virtual id. The other stops of these calls are only for pipes.
    pub(super) fn is_lookup(&mut self, index: usize, call: &Call) -> bool {
        self.lookups.contains(self.threads[index].process)
            && Stat::of(call).is_some_and(|stat| !stat.may_lack_path)
    }

    /// For a lookup that takes its path in the argument with index `PATH`.
    pub(super) fn stat<const PATH: usize>(&mut self, index: usize, call: &Call) -> Action {
        match self.look_up::<PATH>(index, call) {
            Action::Make if self.examined_pipe(index, call).is_some() => Action::Observe(*call),
            action => action,
        }
    }

    pub(super) fn finish_stat(&mut self, index: usize, call: &Call, result: i64) -> Action {
        if let Some(real) = self.examined_pipe(index, call) {
            self.show_pipe_inode(index, call, real);
        }
        Action::Return(result)
    }

    /// Returns the real inode of a pipe, if this is a call for its status.
    fn examined_pipe(&self, index: usize, call: &Call) -> Option<u64> {
        pipe_inode(&self.examined_name(index, call)?)
    }

    /// Returns the name of an open file, if this is a call for its status.
    pub(crate) fn examined_name(&self, index: usize, call: &Call) -> Option<PathBuf> {
        let (tid, stat) = (self.threads[index].tid, Stat::of(call)?);
        let path = if stat.path == 0 { Vec::new() } else { paths::read::<PIPE_PATH_MAX>(tid, stat.path)? };
        match str::from_utf8(&path).ok()? {
            "" if stat.may_lack_path => Some(file_name(tid, stat.fd)),
            "/dev/stdin" => Some(file_name(tid, libc::STDIN_FILENO)),
            path if path.starts_with("/dev/") || path.starts_with("/proc/") => {
                let real = paths::replace_ids(path, |id| self.real_id(id));
                std::fs::read_link(paths::of_thread(tid, stat.fd, real.as_ref())).ok()
            }
            _ => None,
        }
    }

    /// Replaces the real inode of a pipe in the result of a call. The status of a link to the pipe stays.
    pub(crate) fn show_pipe_inode(&mut self, index: usize, call: &Call, real: u64) {
        let tid = self.threads[index].tid;
        if let Some(Stat { inode, .. }) = Stat::of(call)
            && memory::peek(tid, inode) == real
        {
            let process = self.ids.visible(self.main.as_raw()).cast_unsigned();
            memory::write_words(tid, inode, [self.pipe_inodes.visible(real, process)]);
        }
    }
}
