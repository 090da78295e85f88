//! Injects faults at system calls: stalls, disk errors, and crashes between two writes.

use std::path::PathBuf;

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{self, Call, int};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::procfs::{file_name, mapped_file, open_flags};
use crate::workbench::tracer::thread::{NEVER, Resume, Wait};

/// The chance that a fault stalls a thread at a call. After a wake-up it is higher, because a system often runs the
/// woken thread first.
const STALL_CHANCE: f64 = 0.1;
const WAKE_STALL_CHANCE: f64 = 0.3;

/// A call that changes the data folder, or makes it durable.
enum FileCall {
    /// It writes to this file. If it is synchronous, the file is durable afterwards.
    Write {
        path: PathBuf,
        is_synchronous: bool,
    },
    Sync(PathBuf),
    SyncAll,
    /// It renames, removes or truncates a file.
    Other,
}

impl Node {
    /// Draws whether a thread stalls before its call.
    pub(super) fn stall_before(&mut self, call: &Call) -> Option<Action> {
        if !may_stall(call) {
            return None;
        }
        Some(stall(self.clock + self.faults.draw_stall(STALL_CHANCE)?, Resume::Dispatch))
    }

    /// Returns from a write. The thread may stall first, when other nodes can already see its output.
    pub(super) fn stall_after(&mut self, action: Action) -> Action {
        if let Action::Return(result) = action
            && let Some(nanos) = self.faults.draw_stall(STALL_CHANCE)
        {
            return stall(self.clock + nanos, Resume::Return(result));
        }
        action
    }

    /// Returns from a call that has woken threads. If the thread stalls, they overtake it.
    pub(super) fn stall_after_wake(&mut self, woken: i64) -> Action {
        match self.faults.draw_stall(WAKE_STALL_CHANCE) {
            Some(nanos) => stall(self.clock + nanos, Resume::Return(woken)),
            None => Action::Return(woken),
        }
    }

    /// Returns the action for a call that a fault of the disk changes.
    pub(super) fn inject_disk_fault(&mut self, index: usize, call: &Call) -> Option<Action> {
        if !self.faults.watches_files() {
            return None;
        }
        // Only one thread runs, so the previous call has returned.
        self.finish_synced_write();

        let file_call = self.file_call(self.threads[index].tid, call)?;
        if self.faults.crashes_at_write() {
            self.is_paused = true;
            return Some(stall(NEVER, Resume::Dispatch));
        }

        match file_call {
            FileCall::Other => {}
            FileCall::Write { .. } if self.faults.fails_call() => return Some(Action::error(libc::ENOSPC)),
            FileCall::Write { path, is_synchronous } => {
                self.faults.synced_write = is_synchronous.then_some(path);
            }
            FileCall::Sync(_) if self.faults.fails_call() => return Some(Action::error(libc::EIO)),
            FileCall::Sync(path) => self.faults.disk.as_mut()?.sync(&path),
            FileCall::SyncAll => self.faults.disk.as_mut()?.sync_all(),
        }
        None
    }

    /// Makes the latest synchronous write durable, because the node's output may acknowledge it.
    pub(in crate::workbench::tracer) fn finish_synced_write(&mut self) {
        if let (Some(path), Some(disk)) = (self.faults.synced_write.take(), &mut self.faults.disk) {
            disk.sync(&path);
        }
    }

    fn file_call(&self, tid: Pid, call: &Call) -> Option<FileCall> {
        let [fd, .., write_flags] = call.args();
        let open_file = || {
            // The link also leads to a file that has been renamed or removed.
            let link = PathBuf::from(format!("/proc/{tid}/fd/{}", int(fd)));
            self.faults.is_in_folder(&file_name(tid, int(fd))).then_some(link)
        };

        Some(match call.number() {
            libc::SYS_write
            | libc::SYS_writev
            | libc::SYS_pwrite64
            | libc::SYS_pwritev
            | libc::SYS_pwritev2 => {
                let path = open_file()?;
                let has_flag = call.number() == libc::SYS_pwritev2
                    && int(write_flags) & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0;
                let is_synchronous = has_flag || open_flags(tid, int(fd)) & libc::O_DSYNC != 0;
                // The descriptor may be closed before the next stop.
                FileCall::Write { path: path.read_link().ok()?, is_synchronous }
            }
            libc::SYS_fsync | libc::SYS_fdatasync => FileCall::Sync(open_file()?),
            libc::SYS_msync => {
                let [addr, _length, flags, ..] = call.args();
                let path = mapped_file(tid, addr).filter(|_| int(flags) & libc::MS_SYNC != 0)?;
                FileCall::Sync(self.faults.is_in_folder(&path).then_some(path)?)
            }
            libc::SYS_sync | libc::SYS_syncfs => FileCall::SyncAll,
            libc::SYS_ftruncate => open_file().map(|_| FileCall::Other)?,
            arch::SYS_RENAME
            | arch::SYS_RENAMEAT
            | libc::SYS_renameat2
            | arch::SYS_UNLINK
            | libc::SYS_unlinkat => FileCall::Other,
            _ => return None,
        })
    }
}

/// Whether a stall at this call can change the order of threads. Runtimes make the other calls for their own purposes.
const fn may_stall(call: &Call) -> bool {
    !matches!(
        call.number(),
        libc::SYS_nanosleep
            | libc::SYS_clock_nanosleep
            | libc::SYS_clock_gettime
            | libc::SYS_gettimeofday
            | libc::SYS_sched_yield
            | libc::SYS_exit
    )
}

const fn stall(deadline: u64, expiry: Resume) -> Action {
    Action::Hold { wait: Wait::Stall, deadline, expiry }
}
