//! Calls that change a file or folder. Afterwards, its [times](crate::workbench::tracer::files::times) are the node's.

use std::fs::{self, Metadata};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use nix::libc::{self, AT_FDCWD};

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{self, Call, int};
use crate::workbench::tracer::files::descriptors::File;
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::files::times::Phase;
use crate::workbench::tracer::node::{Node, Reach};
use crate::workbench::tracer::ptrace::procfs::file_name;

/// Stdout and stderr. A short write to them does not stop the thread, even if a shell has redirected it to a file.
pub(super) const OUTPUTS: [i32; 2] = [libc::STDOUT_FILENO, libc::STDERR_FILENO];

/// The flags by which `open` can change a file.
pub(super) const CHANGING_FLAGS: [i32; 3] = [libc::O_CREAT, libc::O_TRUNC, libc::O_TMPFILE];

const READS: [libc::c_long; 5] =
    [libc::SYS_read, libc::SYS_readv, libc::SYS_pread64, libc::SYS_preadv, libc::SYS_preadv2];

/// What a call changes, by the indices of its arguments.
#[derive(Clone, Copy)]
pub(super) enum Changed {
    Descriptor(usize),
    /// A path, and the folder that contains it.
    Path(usize),
    /// The same for the descriptor of a folder, which a path follows.
    PathAt(usize),
}

/// Whether a call of `open` or `openat` has one of these flags.
fn has_any(call: &Call, any: &[i32]) -> bool {
    let ((libc::SYS_openat, [_, _, flags, ..]) | (_, [_, flags, ..])) = (call.number(), call.args());
    any.iter().any(|&flag| int(flags) & flag == flag)
}

/// Whether a call of `open` or `openat` can create or truncate a file.
fn may_change(call: &Call) -> bool {
    has_any(call, &CHANGING_FLAGS)
}

/// Whether a change of this file has no effect on other tests, apart from the time that an import takes.
fn is_harmless(path: &Path) -> bool {
    path == Path::new("/dev/null") || path.iter().any(|name| name == "__pycache__")
}

/// Resolves only the folder of a path, because a link has a name of its own.
fn full_name(path: &Path) -> Option<PathBuf> {
    let (folder, name) = path.parent().zip(path.file_name())?;
    Some(folder.canonicalize().ok()?.join(name))
}

impl Node {
    /// Examines the files that a call is about to open or rename. After a change, their age is lost.
    pub(super) fn note_leftovers(&mut self, index: usize, call: &Call) {
        const REPLACED: i32 = libc::O_CREAT | libc::O_TRUNC;
        const MOVED: i32 = libc::O_CREAT;

        let tid = self.threads[index].tid;
        let paths: &[_] = match (call.number(), call.args()) {
            (arch::SYS_CREAT, [path, ..]) => &[(AT_FDCWD, path, REPLACED)],
            (arch::SYS_OPEN, [path, flags, ..]) => &[(AT_FDCWD, path, int(flags))],
            (libc::SYS_openat, [folder, path, flags, ..]) => &[(int(folder), path, int(flags))],
            (arch::SYS_RENAME, [old, new, ..]) => &[(AT_FDCWD, old, MOVED), (AT_FDCWD, new, REPLACED)],
            (arch::SYS_RENAMEAT | libc::SYS_renameat2, [old_folder, old, new_folder, new, ..]) => {
                &[(int(old_folder), old, MOVED), (int(new_folder), new, REPLACED)]
            }
            (libc::SYS_pread64 | libc::SYS_preadv | libc::SYS_preadv2, _) => {
                return self.note_read(index, call);
            }
            (libc::SYS_pwrite64 | libc::SYS_ftruncate, _) => return self.note_write(index, call),
            _ => &[],
        };
        for &(folder, path, flags) in paths {
            let path = paths::resolve(tid, folder, path);
            self.threads[index].progress.missing_path = match fs::metadata(&path) {
                Ok(file) => {
                    self.note_access(&path, &file, flags);
                    None
                }
                Err(error) => (error.kind() == ErrorKind::NotFound).then_some(path),
            };
        }
    }

    /// Notes the read of a file. An `open` shows nothing, because a log is often open for reading too.
    pub(super) fn note_read(&self, index: usize, call: &Call) {
        let (tid, fd) = (self.threads[index].tid, int(call.args()[0]));
        if let Ok(file) = fs::metadata(paths::of_descriptor(tid, fd)) {
            self.leftovers.note_read(&file);
            if self.shared_files.is_watching() {
                self.shared_files.note_read(self.number, &file, || file_name(tid, fd));
            }
        }
    }

    /// Notes a change of an open file. The tracer does not see an `open` that can neither create nor truncate.
    fn note_write(&self, index: usize, call: &Call) {
        let (tid, fd) = (self.threads[index].tid, int(call.args()[0]));
        let path = paths::of_descriptor(tid, fd);
        if let Ok(file) = fs::metadata(&path) {
            self.note_if_left(&path, &file);
            // A runtime fills its caches before the node reads its stdin.
            if self.shared_files.is_watching() && self.effort.has_started && !is_harmless(&file_name(tid, fd))
            {
                self.shared_files.note_write(self.number, &file);
            }
        }
    }

    /// `flags` are those of `open`.
    fn note_access(&self, path: &Path, file: &Metadata, flags: i32) {
        if flags & (libc::O_CREAT | libc::O_TRUNC) != 0 {
            self.note_if_left(path, file);
        }
        if flags & libc::O_TRUNC != 0 {
            self.leftovers.discard_contents(file);
        }
    }

    fn note_if_left(&self, path: &Path, file: &Metadata) {
        if self.leftovers.is_old(file)
            && let Ok(path) = path.canonicalize()
            && !self.faults.is_in_folder(&path)
            && !is_harmless(&path)
            && (self.effort.has_started || !self.file_times.is_built(&path, file))
        {
            self.leftovers.insert(path, file);
        }
    }

    /// Notes a read, a listing or a write outside the data folder, in a test with power losses.
    pub(crate) fn note_stray_file(&mut self, index: usize, call: &Call) {
        let is_write = match call.number() {
            libc::SYS_write
            | libc::SYS_writev
            | libc::SYS_pwrite64
            | libc::SYS_pwritev
            | libc::SYS_pwritev2 => true,
            libc::SYS_mmap | libc::SYS_getdents64 => false,
            number if READS.contains(&number) => false,
            _ => return,
        };
        let can_matter =
            if is_write { self.effort.has_started } else { self.faults.stray_files.has_survivors() };
        let fd_index = if call.number() == libc::SYS_mmap { 4 } else { 0 };
        let (tid, fd) = (self.threads[index].tid, int(call.args()[fd_index]));
        if self.faults.disk.is_none() || !can_matter || fd <= libc::STDERR_FILENO {
            return;
        }

        let path = file_name(tid, fd);
        if !path.is_absolute()
            || self.faults.is_in_folder(&path)
            || is_harmless(&path)
            || path.starts_with("/proc")
        {
            return;
        }
        match fs::metadata(paths::of_descriptor(tid, fd)) {
            Ok(file) if file.is_file() && is_write => self.faults.stray_files.note_write(&file),
            Ok(file) if file.is_dir() => self.faults.stray_files.note_listing(path),
            Ok(file) => self.faults.stray_files.note_read(&file, path),
            Err(_) => {}
        }
    }

    /// `open` and `openat`. Few calls block, such as those for a FIFO, so the first attempt is left to a tick.
    pub(super) fn open<const PATH: usize>(&mut self, index: usize, call: &Call) -> Action {
        let thread = &self.threads[index];
        match self.with_real_path(thread.tid, call, PATH) {
            real if thread.progress.is_repeated => Action::block(&real.unwrap_or(*call)),
            Some(real) => Action::Observe(real),
            None if may_change(call) => Action::Observe(*call),
            None => Action::Make,
        }
    }

    pub(super) fn finish_open(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let tid = self.threads[index].tid;
        if let Ok(fd @ 0..) = i32::try_from(result)
            && may_change(call)
        {
            let (name, open_file) = (file_name(tid, fd), paths::of_descriptor(tid, fd));
            if has_any(call, &[libc::O_CREAT | libc::O_EXCL, libc::O_TMPFILE]) {
                self.faults.shared_memory.note_file(&name, &open_file);
            } else if has_any(call, &[libc::O_CREAT])
                && let Some(path) = &self.threads[index].progress.missing_path
            {
                self.faults.shared_memory.note_file_if_new(&name, &open_file, path);
            }
            if self.correct_times(&open_file)
                && let Some(folder) = name.parent()
            {
                self.correct_times(folder);
            }
            if let Some(name) = full_name(&name) {
                self.note_name(&name);
            }
        }
        Action::Return(result)
    }

    /// Handles the result of `write` and `writev`.
    pub(super) fn finish_write(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [fd, ..] = call.args();
        let action = if self.threads[index].progress.writes_file {
            self.correct_times(&paths::of_descriptor(self.threads[index].tid, int(fd)));
            Action::Return(result)
        } else {
            self.finish_transfer(index, call, result)
        };
        self.stall_after(index, action)
    }

    /// `write` and `writev` for a regular file.
    pub(super) fn write_file(&mut self, index: usize, call: &Call) -> Action {
        self.note_write(index, call);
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

    pub(super) fn finish_change_file(
        &mut self,
        index: usize,
        call: &Call,
        result: i64,
        files: &[Changed],
    ) -> Action {
        if result < 0 {
            return Action::Return(result);
        }

        let (tid, args) = (self.threads[index].tid, call.args());
        for &file in files {
            let path = match file {
                Changed::Descriptor(fd) => paths::of_descriptor(tid, int(args[fd])),
                Changed::Path(path) => paths::resolve(tid, libc::AT_FDCWD, args[path]),
                Changed::PathAt(folder) => paths::resolve(tid, int(args[folder]), args[folder + 1]),
            };
            self.correct_times(&path);
            if let (Changed::Path(_) | Changed::PathAt(_), Some(folder)) = (file, path.parent()) {
                self.correct_times(folder);
                let Some(name) = full_name(&path) else { continue };
                self.note_name(&name);
                if matches!(call.number(), arch::SYS_LINK | libc::SYS_linkat) {
                    self.faults.shared_memory.note_link(&name);
                }
            }
        }
        Action::Return(result)
    }

    /// `dup2` and `dup3`, if they replace stdout or stderr.
    pub(super) fn replace_output(&mut self, index: usize, _: &Call) -> Action {
        self.correct_times_of_outputs(index);
        Action::Make
    }

    pub(super) fn exit_group(&mut self, index: usize, _: &Call) -> Action {
        self.correct_times_of_outputs(index);
        Action::Exit { is_process: true }
    }

    /// Sets the times of stdout and stderr, before a thread replaces or closes them.
    fn correct_times_of_outputs(&self, index: usize) {
        for fd in OUTPUTS {
            self.correct_times(&paths::of_descriptor(self.threads[index].tid, fd));
        }
    }

    /// Notes a changed file by its [full name](full_name). Outside the data folder, it may be named by a process id.
    fn note_name(&mut self, path: &Path) {
        if self.faults.is_in_folder(path) {
            self.reach = self.reach.max(Reach::DataFolder);
        } else if !is_harmless(path) {
            self.reach = Reach::Machine;
            if self.faults.disk.is_some() && self.effort.has_started {
                self.faults.stray_files.note_name(path);
            }
            if self.ids.is_published() {
                self.ids.note_file(path);
            }
        }
    }

    pub(super) fn correct_times(&self, path: &Path) -> bool {
        let phase = if self.effort.has_started { Phase::Run } else { Phase::Start };
        self.file_times.correct(path, self.epochs.realtime + self.clock, phase)
    }
}
