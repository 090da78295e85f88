//! Delivers signals to the threads of a node.

pub(super) mod jobs;
mod realtime;

use std::io;

use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::arch::after_rdtsc;
use super::files::descriptors::Watch;
use super::node::Node;
use super::ptrace::procfs::{self, state_letter};
use super::threads::thread::{PendingSignal, Resume, State, Wait};

/// The threads that may receive a signal.
#[derive(Clone, Copy)]
pub(super) enum Receiver {
    Thread(Pid),
    Process(Pid),
    /// Any process of the node.
    Any,
}

impl Node {
    /// Sends SIGUSR1 to each process that handles signals as this library does. Returns whether there is one.
    ///
    /// Go and Ruby also handle SIGUSR2. Node.js does not handle SIGBUS, as Rust's runtime does.
    pub(crate) fn request_metrics(&mut self) -> bool {
        let is_of_library = |process: &Pid| {
            let signals = procfs::signals(*process);
            !signals.has_handler(libc::SIGUSR2)
                && [libc::SIGBUS, libc::SIGTERM, libc::SIGUSR1]
                    .into_iter()
                    .all(|signal| signals.has_handler(signal))
        };
        let leaders =
            self.threads.iter().filter(|thread| thread.tid == thread.process).map(|thread| thread.tid);
        let processes: Vec<_> = leaders.filter(is_of_library).collect();
        for &process in &processes {
            let _ = kill(process, Signal::SIGUSR1);
            self.note_signal(Receiver::Process(process));
        }
        !processes.is_empty()
    }

    /// Notes that a signal has been sent.
    pub(super) fn note_signal(&mut self, receiver: Receiver) {
        self.note_change();
        self.wake_continued();
        for thread in &mut self.threads {
            let is_receiver = match receiver {
                Receiver::Thread(tid) => thread.tid == tid,
                Receiver::Process(process) => thread.process == process,
                Receiver::Any => true,
            };
            if is_receiver {
                thread.signal = PendingSignal::Unchecked;
                if matches!(thread.progress.watch, Watch::Signal) {
                    thread.progress.watch = Watch::Anything;
                }
            }
        }
    }

    /// Interrupts the wait of the thread that gets a pending signal. Returns whether a thread has become ready.
    ///
    /// As in Linux, the signal of a process goes to its first thread that does not block it.
    pub(super) fn wake_receiver(&mut self) -> bool {
        for index in 0..self.threads.len() {
            let thread = &mut self.threads[index];
            if thread.signal != PendingSignal::Unchecked
                || matches!(thread.state, State::Stopped | State::Zombie | State::Held(Wait::Stall))
            {
                continue;
            }

            let signals = procfs::signals(thread.tid);
            if signals.pending == 0 {
                thread.signal = PendingSignal::None;
            } else if !signals.has_deliverable() {
                thread.signal = PendingSignal::Blocked;
            } else if matches!(thread.state, State::Held(Wait::Turn)) {
                // The sender of a real-time signal usually waits for the handler. Other signals wait for the next turn:
                // they can be periodic, and each turn of a busy thread costs CPU time.
                if signals.has_realtime() {
                    self.end_wait(index);
                    return true;
                }
                thread.signal = PendingSignal::Blocked;
            } else if thread.is_held() {
                self.make_ready(index, Resume::Repeat);
                return true;
            } else if !matches!(thread.state, State::Vfork(_)) {
                // This thread gets the signal when it continues, so no later thread is woken for it.
                return false;
            }
        }
        false
    }

    /// Notes that a signal has killed threads. They exit without being resumed.
    pub(super) fn note_killed(&mut self) {
        for thread in &mut self.threads {
            // `SIGKILL` ends the stop of a traced thread, whose state is `t`.
            if matches!(thread.state, State::Ready(_) | State::Held(_) | State::Stopped)
                && state_letter(thread.tid) != b't'
            {
                thread.state = State::Running;
            }
        }
    }

    /// Handles a thread that is about to receive a signal.
    pub(super) fn handle_signal(&mut self, index: usize, number: i32) -> io::Result<()> {
        let thread = &mut self.threads[index];
        let tid = thread.tid;
        // A read of the processor's clock is trapped and raises `SIGSEGV`. The tracer emulates the instruction.
        if number == libc::SIGSEGV
            && let Some(registers) = after_rdtsc(tid, self.epochs.monotonic_at(self.clock))
        {
            registers.write(tid)?;
            return self.handle_rdtsc(index);
        }

        // A handler ends the call that the thread was about to repeat. Without a handler, the call keeps its deadline.
        if thread.progress.is_repeated && procfs::signals(tid).has_handler(number) {
            thread.progress.is_repeated = false;
            thread.progress.fifo.close();
            // As in Linux, a call that has transferred some bytes returns their number instead of `EINTR`.
            if thread.progress.transferred > 0 {
                thread.call().returned(thread.progress.transferred.cast_signed()).write(tid)?;
            }
        }

        // The kernel has notified the parent if the process has continued.
        if number == libc::SIGCONT {
            let parent = thread.parent;
            self.note_signal(Receiver::Process(parent));
        }

        match Signal::try_from(number) {
            Ok(signal) => self.deliver(index, signal),
            Err(_) => self.handle_realtime_signal(index, number),
        }
    }
}
