//! The tracer's reaction to stops of threads, except system calls.

use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::unistd::Pid;

use super::arch::{Call, after_rdtsc};
use super::memory;
use super::node::{Node, OUT_MAX, unless_gone};
use super::procfs::{is_blocked, processor_time, state_letter};
use super::stop::{Stop, wait};
use super::thread::{Interrupted, MONOTONIC_START, State, Thread, Wait};

/// Maximum processor time of a thread without a stop, in nanoseconds. Then other threads run and time advances.
///
/// The limit halves after each input that makes a thread of the node reach it.
const BUSY_MAX: u64 = 500_000_000;

/// The limit of a node that has reached [`BUSY_MAX`] since its last input.
const BUSY_AGAIN_MAX: u64 = 500_000;

impl Node {
    pub(super) fn handle_stop(&mut self, tid: Pid, stop: Stop) -> io::Result<()> {
        let Some(at) = self.find(tid) else {
            if !matches!(stop, Stop::Ended(_)) {
                self.early.push(tid);
            }
            return Ok(());
        };
        (self.has_output, self.idle_until) = (true, None);
        self.threads[at].busy_since = None;
        unless_gone(match stop {
            Stop::Call => self.handle_call(at),
            Stop::CallEdge => self.handle_exit(at),
            Stop::Child { is_vfork } => self.handle_child(at, is_vfork),
            Stop::VforkDone => {
                self.make_ready(at, None);
                Ok(())
            }
            Stop::Exec => {
                // The other threads of the process are gone. The remaining thread has the id of the first thread.
                self.threads.retain(|thread| thread.process != tid || thread.tid == tid);
                self.await_vfork(tid)?;
                self.begin_program(tid)?;
                ptrace::cont(tid, None).map_err(io::Error::from)
            }
            Stop::Interrupted => self.handle_interrupted(at),
            Stop::Signal(signal) => self.handle_signal(at, signal),
            Stop::Ended(status) => self.handle_end(at, status),
        })
    }

    fn handle_child(&mut self, at: usize, is_vfork: bool) -> io::Result<()> {
        let Thread { tid: parent, process, .. } = self.threads[at];
        let child = i32::try_from(ptrace::getevent(parent)?).map_or(parent, Pid::from_raw);
        let call = Call::read(parent)?;
        let (flags, clears) = match call.number() {
            libc::SYS_clone => (call.arg(0), call.arg(3)),
            libc::SYS_clone3 => {
                let [flags, _, child_tid] = memory::read_words(parent, call.arg(0));
                (flags, child_tid)
            }
            _ => (0, 0),
        };
        let has = |flag: i32| flags & u64::from(flag.cast_unsigned()) != 0;
        match self.early.iter().position(|&early| early == child) {
            Some(place) => drop(self.early.remove(place)),
            None => drop(wait(Some(child))?),
        }
        let (of, from) =
            if has(libc::CLONE_THREAD) { (process, self.threads[at].parent) } else { (child, process) };
        if of == child
            && let Some(&(_, page, shown)) = self.pages.iter().find(|(of, ..)| *of == process)
        {
            self.pages.push((child, page, shown));
        }
        let mut thread = Thread::new(child, of, from, State::Running);
        thread.clears = if has(libc::CLONE_CHILD_CLEARTID) { clears } else { 0 };
        thread.is_piped = self.threads[at].is_piped;
        thread.is_go = self.threads[at].is_go;
        self.threads.push(thread);
        self.make_ready(self.threads.len() - 1, None);
        if is_vfork {
            self.threads[at].state = State::Vfork(child);
        }
        Ok(ptrace::cont(parent, None)?)
    }

    /// Handles the stop of a parent whose `vfork` child has started a program or exited. This stop follows at once.
    fn await_vfork(&mut self, child: Pid) -> io::Result<()> {
        let parent =
            self.threads.iter().find(|thread| matches!(thread.state, State::Vfork(of) if of == child));
        let Some(parent) = parent.map(|thread| thread.tid) else { return Ok(()) };
        let (_, stop) = wait(Some(parent))?;
        self.handle_stop(parent, stop)
    }

    fn handle_end(&mut self, at: usize, status: ExitStatus) -> io::Result<()> {
        let Thread { tid, process, parent, clears, .. } = self.threads[at];
        self.await_vfork(tid)?;
        self.threads.remove(at);
        if clears != 0 {
            self.wake(process, clears, u32::MAX, u32::MAX);
        }
        if tid == process {
            self.pages.retain(|(of, ..)| *of != process);
            if tid == self.main() {
                self.status = Some(status);
            }
            if status.signal() == Some(libc::SIGSYS) {
                self.unsupported = Some("a 32-bit program".to_owned());
            }
            self.interrupt(parent, None);
        }
        let mut others = self.threads.iter_mut().filter(|thread| thread.process == process);
        if status.signal().is_some() {
            others.for_each(|thread| thread.state = State::Running);
        } else if let (Some(last), None) = (others.next(), others.next())
            && matches!(last.state, State::Zombie)
        {
            last.state = State::Running;
        }
        self.note_change();
        Ok(())
    }

    /// Handles a thread that is about to exit, alone or with its whole process.
    pub(super) fn begin_end(&mut self, at: usize, is_process: bool) -> io::Result<()> {
        let Thread { tid, process, .. } = self.threads[at];
        let mut others =
            self.threads.iter_mut().filter(|thread| thread.process == process && thread.tid != tid);
        if is_process {
            others.for_each(|thread| thread.state = State::Running);
        } else if tid == process && others.next().is_some() {
            self.threads[at].state = State::Zombie;
            ptrace::cont(tid, None)?;
            while !matches!(state_letter(tid), b'Z' | b'X') {
                std::thread::yield_now();
            }
            return Ok(());
        }
        Ok(ptrace::cont(tid, None)?)
    }

    fn handle_signal(&mut self, at: usize, number: i32) -> io::Result<()> {
        let thread = &mut self.threads[at];
        let tid = thread.tid;
        if number == libc::SIGSEGV
            && let Some(registers) = after_rdtsc(tid, self.clock + MONOTONIC_START)
        {
            return self.read_ticks(at, registers);
        }
        // The thread was held in a call and has not repeated it: the signal interrupts the call.
        if thread.is_repeated
            && let Some(call) = thread.call
        {
            call.interrupted().write(tid)?;
        }
        if let Ok(signal) = Signal::try_from(number) {
            ptrace::cont(tid, signal)?;
        } else {
            thread.state = State::Held(Wait::Sleep);
            self.unsupported = Some(format!("the real-time signal {number}"));
        }
        Ok(())
    }

    /// Handles a tick of real time: a thread has run or waited in the kernel for long without a stop.
    pub(super) fn handle_tick(&mut self) -> io::Result<()> {
        if self.drain() > 0 && self.out.len() < OUT_MAX {
            return Ok(());
        }
        let is_busy = self.busy_turns > 0 || self.out.len() >= OUT_MAX;
        let limit = if is_busy { BUSY_AGAIN_MAX } else { BUSY_MAX >> self.busy_inputs.min(8) };
        for thread in self.threads.iter_mut().filter(|thread| matches!(thread.state, State::Running)) {
            let used = processor_time(thread.tid);
            let is_over = used - *thread.busy_since.get_or_insert(used) > limit;
            if thread.interrupted.is_none() && (is_over || is_blocked(thread.tid)) {
                thread.interrupted = Some(if is_over { Interrupted::Busy } else { Interrupted::Blocked });
                unless_gone(ptrace::interrupt(thread.tid).map_err(io::Error::from))?;
            }
        }
        Ok(())
    }

    fn handle_interrupted(&mut self, at: usize) -> io::Result<()> {
        let thread = &mut self.threads[at];
        let tid = thread.tid;
        let interrupted = thread.interrupted.take().filter(|_| matches!(thread.state, State::Running));
        let call = Call::read(tid)?;
        if interrupted.is_some() && call.is_interrupted() {
            // The thread was blocked in a call that is not traced, such as a write to a full pipe.
            (thread.call, thread.deadline, thread.is_at_epoll) = (Some(call), u64::MAX, false);
            thread.state = State::Held(Wait::Change { is_stale: false });
        } else if interrupted != Some(Interrupted::Busy) {
            ptrace::cont(tid, None)?;
        } else {
            // A busy loop. Time advances even if other threads are ready, because they may be in busy loops, too.
            thread.call = None;
            thread.deadline = self.clock + (10_000_000 << (self.busy_turns / 4).min(3));
            thread.state = State::Held(Wait::Turn);
            self.busy_inputs += u32::from(self.busy_turns == 0);
            self.busy_turns += 1;
        }
        Ok(())
    }
}
