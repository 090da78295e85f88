//! Calls that change a file or folder. Afterwards, its [times](crate::workbench::tracer::files::times) are the node's.

use std::path::Path;

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{self, Call, int};
use crate::workbench::tracer::files::descriptors::File;
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::files::times::Phase;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::condition::Condition;
use crate::workbench::tracer::ptrace::procfs::file_name;

/// Stdout and stderr. A short write to them does not stop the thread, even if a shell has redirected it to a file.
const OUTPUTS: [i32; 2] = [libc::STDOUT_FILENO, libc::STDERR_FILENO];

/// The flags by which `open` can change a file.
const CHANGING_FLAGS: [i32; 3] = [libc::O_CREAT, libc::O_TRUNC, libc::O_TMPFILE];

/// What a call changes, by the indices of its arguments.
#[derive(Clone, Copy)]
enum Target {
    Descriptor(usize),
    /// A path, and the folder that contains it.
    Path(usize),
    /// The same for the descriptor of a folder, which a path follows.
    PathAt(usize),
}

/// The calls that change files, apart from `open` and `write`.
const CHANGES: &[(i64, &[Target])] = &[
    (libc::SYS_pwrite64, &[Target::Descriptor(0)]),
    (libc::SYS_pwritev, &[Target::Descriptor(0)]),
    (libc::SYS_pwritev2, &[Target::Descriptor(0)]),
    (libc::SYS_ftruncate, &[Target::Descriptor(0)]),
    (libc::SYS_fallocate, &[Target::Descriptor(0)]),
    (libc::SYS_sendfile, &[Target::Descriptor(0)]),
    (libc::SYS_copy_file_range, &[Target::Descriptor(2)]),
    (libc::SYS_truncate, &[Target::Path(0)]),
    (arch::SYS_CREAT, &[Target::Path(0)]),
    (arch::SYS_UTIME, &[Target::Path(0)]),
    (arch::SYS_UTIMES, &[Target::Path(0)]),
    (libc::SYS_utimensat, &[Target::PathAt(0)]),
    (arch::SYS_MKDIR, &[Target::Path(0)]),
    (libc::SYS_mkdirat, &[Target::PathAt(0)]),
    (arch::SYS_RMDIR, &[Target::Path(0)]),
    (arch::SYS_UNLINK, &[Target::Path(0)]),
    (libc::SYS_unlinkat, &[Target::PathAt(0)]),
    (arch::SYS_LINK, &[Target::Path(1)]),
    (libc::SYS_linkat, &[Target::PathAt(2)]),
    (arch::SYS_SYMLINK, &[Target::Path(1)]),
    (libc::SYS_symlinkat, &[Target::PathAt(1)]),
    (arch::SYS_RENAME, &[Target::Path(0), Target::Path(1)]),
    (arch::SYS_RENAMEAT, &[Target::PathAt(0), Target::PathAt(2)]),
    (libc::SYS_renameat2, &[Target::PathAt(0), Target::PathAt(2)]),
];

/// The calls that stop a thread only because of the times of files.
pub(in crate::workbench::tracer) fn traced() -> impl Iterator<Item = (i64, Condition)> {
    let replaces_output = Condition::OneOf { arg: 1, values: &OUTPUTS };
    let others = [
        (arch::SYS_OPEN, Condition::HasAny { arg: 1, flags: &CHANGING_FLAGS }),
        (libc::SYS_openat, Condition::HasAny { arg: 2, flags: &CHANGING_FLAGS }),
        (arch::SYS_DUP2, replaces_output),
        (libc::SYS_dup3, replaces_output),
    ];
    CHANGES.iter().map(|&(call, _)| (call, Condition::Always)).chain(others)
}

/// Whether [`Node::change_file`] handles a call.
pub(super) fn is_change(call: &Call) -> bool {
    !targets(call).is_empty()
}

fn targets(call: &Call) -> &'static [Target] {
    CHANGES.iter().find(|&&(number, _)| number == call.number()).map_or(&[], |&(_, targets)| targets)
}

/// Whether a call of `open` or `openat` can create or truncate a file.
fn may_change(call: &Call) -> bool {
    let ((libc::SYS_openat, [_, _, flags, ..]) | (_, [_, flags, ..])) = (call.number(), call.args());
    CHANGING_FLAGS.iter().any(|&flag| int(flags) & flag == flag)
}

impl Node {
    /// `open` and `openat`. Few calls block, such as those for a FIFO, so the first attempt is left to a tick.
    pub(super) fn open(&self, index: usize, call: &Call) -> Action {
        let thread = &self.threads[index];
        match self.with_real_path(thread.tid, call) {
            real if thread.progress.is_repeated => Action::block(&real.unwrap_or(*call)),
            Some(real) => Action::Observe(real),
            None if may_change(call) => Action::Observe(*call),
            None => Action::Make,
        }
    }

    pub(super) fn finish_open(&self, tid: Pid, call: &Call, result: i64) -> Action {
        if let Ok(fd @ 0..) = i32::try_from(result)
            && may_change(call)
            && self.correct_times(&paths::of_descriptor(tid, fd))
            && let Some(folder) = file_name(tid, fd).parent()
        {
            self.correct_times(folder);
        }
        Action::Return(result)
    }

    /// Handles the result of `write` and `writev`.
    pub(super) fn finish_write(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [fd, ..] = call.args();
        if !self.threads[index].progress.writes_file {
            return self.finish_transfer(index, call, result);
        }
        self.correct_times(&paths::of_descriptor(self.threads[index].tid, int(fd)));
        Action::Return(result)
    }

    /// `write` and `writev` for a regular file.
    pub(super) fn write_file(&mut self, index: usize, call: &Call) -> Action {
        self.threads[index].progress.writes_file = true;
        Action::Observe(*call)
    }

    pub(super) fn change_file(&mut self, index: usize, call: &Call) -> Action {
        let [fd, ..] = call.args();
        let may_block = matches!(call.number(), libc::SYS_sendfile | libc::SYS_pwritev2)
            && matches!(self.file(index, fd), File::Stream { .. });
        if may_block || self.threads[index].progress.is_repeated {
            Action::block(call)
        } else {
            Action::Observe(*call)
        }
    }

    pub(super) fn finish_change_file(&self, tid: Pid, call: &Call, result: i64) -> Action {
        if result < 0 {
            return Action::Return(result);
        }

        let args = call.args();
        for &target in targets(call) {
            let path = match target {
                Target::Descriptor(fd) => paths::of_descriptor(tid, int(args[fd])),
                Target::Path(path) => paths::resolve(tid, libc::AT_FDCWD, args[path]),
                Target::PathAt(folder) => paths::resolve(tid, int(args[folder]), args[folder + 1]),
            };
            self.correct_times(&path);
            if let (Target::Path(_) | Target::PathAt(_), Some(folder)) = (target, path.parent()) {
                self.correct_times(folder);
            }
        }
        Action::Return(result)
    }

    /// Sets the times of stdout and stderr before a thread replaces or closes them, and continues with `action`.
    pub(super) fn release_outputs(&self, tid: Pid, action: Action) -> Action {
        for fd in OUTPUTS {
            self.correct_times(&paths::of_descriptor(tid, fd));
        }
        action
    }

    fn correct_times(&self, path: &Path) -> bool {
        let phase = if self.effort.has_started { Phase::Run } else { Phase::Start };
        self.file_times.correct(path, self.epochs.realtime + self.clock, phase)
    }
}
