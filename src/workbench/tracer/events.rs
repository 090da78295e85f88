//! The tracer's reaction to stops of threads, except system calls.

use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::unistd::Pid;

use super::arch::{Call, after_rdtsc, to_arg};
use super::clock::MONOTONIC_START;
use super::futex::ALL_BITS;
use super::memory::{self, MILLISECOND};
use super::node::{Node, OUT_MAX, ignore_killed};
use super::procfs::{is_blocked, processor_time, state_letter};
use super::stop::{Stop, new_child, wait};
use super::thread::{Interrupted, NEVER, State, Thread, Wait};
use super::vdso::ClockPage;

/// Maximum processor time of a thread without a stop, in nanoseconds. Then other threads run and time advances.
///
/// The limit halves after each input that makes a thread of the node reach it.
const BUSY_MAX: u64 = 500_000_000;

/// The limit of a node that has reached [`BUSY_MAX`] since its last input.
const BUSY_AGAIN_MAX: u64 = 500_000;

/// Time for which a thread in a busy loop is held, in nanoseconds. It doubles after every four turns, three times.
const BUSY_DELAY: u64 = 10 * MILLISECOND;

impl Node {
    pub(super) fn handle_stop(&mut self, tid: Pid, stop: Stop) -> io::Result<()> {
        let Some(index) = self.find(tid) else {
            if !matches!(stop, Stop::Ended(_)) {
                self.early.push(tid);
            }
            return Ok(());
        };

        self.has_output = true;
        self.idle_until = None;
        self.threads[index].busy_since = None;

        ignore_killed(match stop {
            Stop::Call => self.handle_call(index),
            Stop::CallEdge => self.handle_result(index),
            Stop::Child { is_vfork } => self.handle_child(index, is_vfork),
            Stop::VforkDone => {
                self.make_ready(index, None);
                Ok(())
            }
            Stop::Exec => {
                // The other threads of the process are gone. The remaining thread has the id of the first thread.
                self.threads.retain(|thread| thread.process != tid || thread.tid == tid);
                self.await_vfork(tid)?;
                self.begin_program(tid)?;
                ptrace::cont(tid, None).map_err(io::Error::from)
            }
            Stop::Interrupted => self.handle_interrupted(index),
            Stop::Signal(signal) => self.handle_signal(index, signal),
            Stop::Ended(status) => self.handle_end(index, status),
        })
    }

    /// Handles a thread that has started a thread or process.
    fn handle_child(&mut self, index: usize, is_vfork: bool) -> io::Result<()> {
        let Thread { tid, process, parent, is_piped, is_go, .. } = self.threads[index];
        let child = new_child(tid)?;
        let args = CloneArgs::read(tid)?;
        self.await_first_stop(child)?;

        let mut thread = if args.has(libc::CLONE_THREAD) {
            Thread::new(child, process, parent, State::Running)
        } else {
            if let Some(&page) = self.pages.iter().find(|page| page.process == process) {
                self.pages.push(ClockPage { process: child, ..page });
            }
            Thread::new(child, child, process, State::Running)
        };
        if args.has(libc::CLONE_CHILD_CLEARTID) {
            thread.exit_futex = args.child_tid;
        }
        thread.is_piped = is_piped;
        thread.is_go = is_go;
        self.threads.push(thread);
        self.make_ready(self.threads.len() - 1, None);

        if is_vfork {
            self.threads[index].state = State::Vfork(child);
        }
        Ok(ptrace::cont(tid, None)?)
    }

    /// Waits until a new thread stops, unless it has already stopped.
    fn await_first_stop(&mut self, child: Pid) -> io::Result<()> {
        if let Some(index) = self.early.iter().position(|&early| early == child) {
            self.early.remove(index);
        } else {
            wait(Some(child))?;
        }
        Ok(())
    }

    /// Handles the stop of a parent whose `vfork` child has started a program or exited. This stop follows at once.
    fn await_vfork(&mut self, child: Pid) -> io::Result<()> {
        let is_parent = |thread: &&Thread| matches!(thread.state, State::Vfork(awaited) if awaited == child);
        let Some(&Thread { tid: parent, .. }) = self.threads.iter().find(is_parent) else { return Ok(()) };
        let (_, stop) = wait(Some(parent))?;
        self.handle_stop(parent, stop)
    }

    /// Handles a thread that is about to exit, alone or with its whole process.
    pub(super) fn begin_exit(&mut self, index: usize, is_process: bool) -> io::Result<()> {
        let Thread { tid, process, .. } = self.threads[index];
        let mut others =
            self.threads.iter_mut().filter(|thread| thread.process == process && thread.tid != tid);
        if is_process {
            for thread in others {
                thread.state = State::Running;
            }
        } else if tid == process && others.next().is_some() {
            return self.become_zombie(index);
        }
        Ok(ptrace::cont(tid, None)?)
    }

    /// Lets a main thread exit before the other threads of its process. The kernel reports this exit only after theirs.
    fn become_zombie(&mut self, index: usize) -> io::Result<()> {
        let thread = &mut self.threads[index];
        thread.state = State::Zombie;
        ptrace::cont(thread.tid, None)?;
        while !matches!(state_letter(thread.tid), b'Z' | b'X') {
            std::thread::yield_now();
        }
        Ok(())
    }

    /// Handles a thread that has exited.
    fn handle_end(&mut self, index: usize, status: ExitStatus) -> io::Result<()> {
        let Thread { tid, process, parent, exit_futex, .. } = self.threads[index];
        self.await_vfork(tid)?;
        self.threads.remove(index);

        if exit_futex != 0 {
            self.wake(process, exit_futex, u32::MAX, ALL_BITS);
        }
        if tid == process {
            self.handle_process_end(process, parent, status);
        }

        // A fatal signal ends all threads of the process. A zombie ends when it is the last thread.
        let mut others = self.threads.iter_mut().filter(|thread| thread.process == process);
        if status.signal().is_some() {
            for thread in others {
                thread.state = State::Running;
            }
        } else if let (Some(last), None) = (others.next(), others.next())
            && matches!(last.state, State::Zombie)
        {
            last.state = State::Running;
        }

        self.note_change();
        Ok(())
    }

    fn handle_process_end(&mut self, process: Pid, parent: Pid, status: ExitStatus) {
        self.pages.retain(|page| page.process != process);
        if process == self.main() {
            self.status = Some(status);
        }
        if status.signal() == Some(libc::SIGSYS) {
            self.unsupported = Some("a 32-bit program".to_owned());
        }
        self.interrupt(parent, None);
    }

    fn handle_signal(&mut self, index: usize, number: i32) -> io::Result<()> {
        let thread = &mut self.threads[index];
        let tid = thread.tid;
        if number == libc::SIGSEGV
            && let Some(registers) = after_rdtsc(tid, self.clock + MONOTONIC_START)
        {
            return self.handle_rdtsc(index, registers);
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
        for thread in self.threads.iter_mut().filter(|thread| thread.is_running()) {
            let used = processor_time(thread.tid);
            let busy_since = *thread.busy_since.get_or_insert(used);
            if thread.interrupted.is_some() {
                continue;
            }

            if used - busy_since > limit {
                thread.interrupted = Some(Interrupted::Busy);
            } else if is_blocked(thread.tid) {
                thread.interrupted = Some(Interrupted::Blocked);
            } else {
                continue;
            }
            ignore_killed(ptrace::interrupt(thread.tid).map_err(io::Error::from))?;
        }
        Ok(())
    }

    fn handle_interrupted(&mut self, index: usize) -> io::Result<()> {
        let thread = &mut self.threads[index];
        let reason = thread.interrupted.take().filter(|_| thread.is_running());
        let call = Call::read(thread.tid)?;
        match reason {
            // The thread was blocked in a call that is not traced, such as a write to a full pipe.
            Some(_) if call.is_interrupted() => {
                thread.call = Some(call);
                thread.deadline = NEVER;
                thread.is_at_epoll = false;
                thread.state = State::Held(Wait::Change { is_stale: false });
            }
            // Time advances even if other threads are ready, because they may be in busy loops, too.
            Some(Interrupted::Busy) => {
                thread.call = None;
                thread.deadline = self.clock + (BUSY_DELAY << (self.busy_turns / 4).min(3));
                thread.state = State::Held(Wait::Turn);
                if self.busy_turns == 0 {
                    self.busy_inputs += 1;
                }
                self.busy_turns += 1;
            }
            Some(Interrupted::Blocked) | None => ptrace::cont(thread.tid, None)?,
        }
        Ok(())
    }
}

/// The arguments of `clone` or `clone3` that the tracer uses. For `fork` and `vfork`, they are 0.
#[derive(Default)]
struct CloneArgs {
    flags: u64,
    /// The address for `CLONE_CHILD_CLEARTID`.
    child_tid: u64,
}

impl CloneArgs {
    fn read(tid: Pid) -> io::Result<Self> {
        let call = Call::read(tid)?;
        Ok(match call.number() {
            libc::SYS_clone => {
                let [flags, _stack, _parent_tid, child_tid, ..] = call.args();
                Self { flags, child_tid }
            }
            libc::SYS_clone3 => {
                let [args, ..] = call.args();
                let [flags, _pidfd, child_tid] = memory::read_words(tid, args);
                Self { flags, child_tid }
            }
            _ => Self::default(),
        })
    }

    const fn has(&self, flag: i32) -> bool {
        self.flags & to_arg(flag) != 0
    }
}
