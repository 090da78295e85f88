//! Injects the faults of the disk: errors, and crashes between two writes. Passes all other changes to its model.

use std::ops::Range;

use nix::libc;
use nix::unistd::Pid;

use super::disk_call::{Decoder, DiskCall};
use super::stall::stall;
use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::disk::{Change, Unfinished};
use crate::workbench::tracer::faults::Space;
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::threads::thread::{NEVER, Resume};

impl Node {
    /// Notes a call that is about to change the data folder. Returns the action if a fault changes the call.
    pub(super) fn begin_disk_call(&mut self, index: usize, call: &Call) -> Option<Action> {
        if !self.faults.watches_files() {
            return None;
        }
        let disk_call = self.decoder(index).decode(call)?;
        // A call that waits for its input comes here at each attempt.
        let is_new = !self.threads[index].progress.is_repeated;
        let is_counted = is_new
            && !matches!(disk_call, DiskCall::Open(_) | DiskCall::OpenElsewhere | DiskCall::SyncElsewhere(_));
        if is_counted && self.faults.crashes_at_write() {
            self.is_paused = true;
            return Some(stall(NEVER, Resume::Dispatch));
        }

        match disk_call {
            DiskCall::Write { change, short } if is_new => {
                return self.begin_write(index, call, change, short);
            }
            DiskCall::Write { change, .. } | DiskCall::Open(change) | DiskCall::Change(change) => {
                self.begin_change(index, change);
            }
            DiskCall::OpenElsewhere => self.threads[index].progress.disk_call = Some(Unfinished::Open),
            DiskCall::SyncElsewhere(files) => {
                for path in &files {
                    self.faults.note_stray_sync(path);
                    self.faults.disk.as_mut()?.assume_durable(path);
                }
            }
            DiskCall::Sync(files) if self.faults.fails_call() => {
                if let Some(disk) = &mut self.faults.disk {
                    for (path, bytes) in &files {
                        disk.fail_sync(path, bytes);
                    }
                }
                return Some(Action::error(libc::EIO));
            }
            DiskCall::Sync(files) => {
                for (path, bytes) in &files {
                    self.faults.disk.as_mut()?.sync(path, bytes);
                }
            }
            DiskCall::SyncAll { can_fail: true } if self.faults.fails_call() => {
                if let Some(disk) = &mut self.faults.disk {
                    disk.fail_sync_all();
                }
                return Some(Action::error(libc::EIO));
            }
            DiskCall::SyncAll { .. } => self.faults.disk.as_mut()?.sync_all(),
        }
        None
    }

    /// Passes the result of a call to the model of the disk.
    pub(super) fn finish_disk_call(&mut self, index: usize, result: i64) {
        let thread = &mut self.threads[index];
        let Some((unfinished, disk)) = thread.progress.disk_call.take().zip(self.faults.disk.as_mut()) else {
            return;
        };
        match (unfinished, i32::try_from(result)) {
            (Unfinished::Change(begun), _) => disk.finish(&begun, result),
            (Unfinished::Open, Ok(fd @ 0..)) => disk.add_file(&paths::of_descriptor(thread.tid, fd)),
            (Unfinished::Open, _) => {}
        }
    }

    /// Whether a fault of the disk has to handle a call.
    pub(crate) fn is_disk_call(&self, index: usize, call: &Call) -> bool {
        self.faults.watches_files() && self.decoder(index).decode(call).is_some()
    }

    pub(super) fn decoder(&self, index: usize) -> Decoder<'_> {
        Decoder { tid: self.threads[index].tid, faults: &self.faults }
    }

    fn begin_change(&mut self, index: usize, change: Change) {
        let begun = self.faults.disk.as_mut().map(|disk| Box::new(disk.begin(change)));
        self.threads[index].progress.disk_call = begun.map(Unfinished::Change);
    }

    /// Begins a call that needs space. Returns the action if the disk is full.
    fn begin_write(
        &mut self,
        index: usize,
        call: &Call,
        change: Change,
        short: Range<u64>,
    ) -> Option<Action> {
        let action = match self.faults.draw_space(short) {
            Space::Enough => None,
            Space::Only(count) => {
                Some(self.write_file(index, &with_count(self.threads[index].tid, call, count)))
            }
            Space::None => return Some(Action::error(libc::ENOSPC)),
        };
        self.begin_change(index, change);
        action
    }
}

/// Returns a write for at most `count` of its bytes.
fn with_count(tid: Pid, call: &Call, count: u64) -> Call {
    let mut args = call.args();
    match call.number() {
        libc::SYS_write | libc::SYS_pwrite64 => args[2] = count,
        libc::SYS_sendfile => args[3] = count,
        libc::SYS_copy_file_range => args[4] = count,
        // The others have a vector of buffers.
        _ => {
            let [_fd, vector, buffers, ..] = args;
            let buffers = memory::read_buffers(tid, vector, buffers);
            if let Some(first) = buffers.iter().find(|buffer| buffer.length > 0) {
                memory::write_words(tid, call.scratch(), [first.addr, first.length.min(count)]);
                args[1..3].copy_from_slice(&[call.scratch(), 1]);
            }
        }
    }
    call.with_args(&args)
}

/// `msync`. With `MS_ASYNC`, the kernel checks the arguments and writes nothing.
pub(super) fn msync(call: &Call) -> Action {
    let [addr, length, flags, ..] = call.args();
    if int(flags) & (libc::MS_SYNC | libc::MS_ASYNC) != libc::MS_SYNC {
        return Action::Make;
    }
    let flags = flags ^ u64::from((libc::MS_SYNC | libc::MS_ASYNC).cast_unsigned());
    Action::Observe(call.with_args(&[addr, length, flags]))
}
