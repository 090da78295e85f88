//! Calls that read from or write to any kind of file.

use nix::libc;

use super::status::read_status;
use super::table::is_short_output;
use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::files::descriptors::File;
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{OpenFile, timerfd_clock};
use crate::workbench::tracer::threads::thread::{NEVER, Resume, Wait};
use crate::workbench::tracer::time::timers::{OnJump, TimerId};

impl Node {
    /// Returns what a descriptor of a thread refers to.
    pub(super) fn file(&mut self, index: usize, fd: u64) -> File {
        let thread = &self.threads[index];
        self.descriptors.file(thread.process, thread.tid, int(fd))
    }

    pub(super) fn read(&mut self, index: usize, call: &Call) -> Action {
        if self.reads_signals(self.threads[index].tid, call) {
            Action::block(call)
        } else {
            self.readv(index, call)
        }
    }

    /// `readv`, and `read` of any file but a `signalfd`.
    pub(super) fn readv(&mut self, index: usize, call: &Call) -> Action {
        let [fd, _buffer, count, ..] = call.args();
        let process = self.threads[index].process;
        match self.file(index, fd) {
            File::Stdin { .. } if count == 0 => Action::Make,
            File::Stdin { is_nonblocking } => self.read_stdin(index, is_nonblocking),
            File::MadeUp(file) => self.read_made_up(index, call, file),
            File::Status if call.number() == libc::SYS_read => read_status(call),
            File::Stream { is_nonblocking: true }
                if self.timers.find(process, TimerId::File(int(fd))).is_none() =>
            {
                Action::Make
            }
            File::Stream { .. } | File::Terminal => Action::block(call),
            File::Regular => {
                self.note_read(index, call);
                Action::Make
            }
            File::Status | File::Other => Action::Make,
        }
    }

    fn read_stdin(&mut self, index: usize, is_nonblocking: bool) -> Action {
        self.effort.has_started = true;
        self.has_input = self.has_input && self.pipes.unread() > 0;
        if self.has_input {
            return Action::Make;
        }

        if is_nonblocking {
            return self
                .spin(index)
                .map_or(Action::Make, |deadline| Action::delay(deadline, Resume::Continue));
        }
        self.note_reader();
        Action::Hold { wait: Wait::Stdin, deadline: NEVER, expiry: Resume::Continue }
    }

    /// Replaces what the kernel has put into the buffer of a `read`, if it depends on real time or chance.
    pub(super) fn finish_read(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [fd, buffer, ..] = call.args();
        let tid = self.threads[index].tid;
        let process = self.threads[index].process;
        if self.reads_signals(tid, call) {
            return self.finish_read_signals(tid, call, result);
        }
        if self.threads[index].progress.made_up.is_some() {
            return self.finish_made_up(index, call, result);
        }
        let Ok(length @ 1..) = usize::try_from(result) else { return Action::Return(result) };

        if let Some(timer) = self.timers.find(process, TimerId::File(int(fd)))
            && (timer.expiries > 0 || timer.on_jump == OnJump::Cancelled)
            && timerfd_clock(tid, int(fd)).is_some()
        {
            let expiries = std::mem::take(&mut timer.expiries);
            if timer.on_jump == OnJump::Cancelled {
                timer.on_jump = OnJump::Cancel;
                return Action::error(libc::ECANCELED);
            }
            memory::write_words(tid, buffer, [expiries]);
            return Action::Return(result);
        }
        if self.file(index, fd) == File::Status {
            return self.finish_read_status(tid, call, length);
        }
        Action::Return(result)
    }

    /// `write` and `writev`.
    pub(super) fn write(&mut self, index: usize, call: &Call) -> Action {
        let [fd, ..] = call.args();
        let (process, tid) = (self.threads[index].process, self.threads[index].tid);
        match self.file(index, fd) {
            File::Stream { is_nonblocking: false } if self.needs_no_result(index, call) => Action::Make,
            File::Stream { is_nonblocking: false } => self.transfer(index, call),
            // A terminal looks for signals before it writes, so a call that is only tried never succeeds.
            File::Terminal if self.descriptors.is_full(process, tid, int(fd)) => Action::block(call),
            File::Regular => self.write_file(index, call),
            _ => Action::Make,
        }
    }

    /// Whether a write to a stream has only stopped for a stall, and is not followed by one.
    ///
    /// If the pipe is full, a tick finds the blocked call, as in a test without stalls.
    fn needs_no_result(&mut self, index: usize, call: &Call) -> bool {
        let progress = &self.threads[index].progress;
        is_short_output(call)
            && !progress.is_repeated
            && progress.untraced.is_none()
            && self.skips_stall_after()
    }

    /// `fsync`, `fdatasync` and `syncfs`. They succeed without the kernel, unless the descriptor is unsuitable.
    pub(super) fn fsync(&mut self, index: usize, call: &Call) -> Action {
        let [fd, ..] = call.args();
        let tid = self.threads[index].tid;
        let is_stored = std::fs::metadata(paths::of_descriptor(tid, int(fd)))
            .is_ok_and(|file| file.is_file() || file.is_dir());
        let is_open = int(fd) >= 0 && !OpenFile::read(tid, int(fd)).has(libc::O_PATH);
        if is_stored && is_open { Action::Return(0) } else { Action::Make }
    }

    /// Whether a thread is in a call that may write to stdout or stderr.
    pub(crate) fn is_writing(&self, index: usize) -> bool {
        matches!(self.threads[index].call().number(), libc::SYS_write | libc::SYS_writev)
    }
}
