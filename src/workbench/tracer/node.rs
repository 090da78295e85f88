//! The processes and threads of a node. One thread runs at a time; all others are stopped.

use std::collections::VecDeque;
use std::io::{self, Write as _};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, ExitStatus};

use fastrand::Rng;
use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rustix::buffer::spare_capacity;

use super::arch::{Call, int};
use super::descriptors::Descriptors;
use super::launch::launch;
use super::procfs::{file_name, state_letter};
use super::stop::{Stop, new_child, wait};
use super::thread::{State, Thread, Timer, Turn, Wait};
use super::vdso::ClockPage;

/// Bytes of the pipes to and from a node, if the system allows it.
const PIPE_BYTES: usize = 256 * 1024;

/// Bytes of the pipe for stderr. A node that fills this pipe stops until the next tick, and logs can be long.
const STDERR_BYTES: usize = 1024 * 1024;

/// Maximum bytes of a node's output that are read before it has to wait.
pub(super) const OUT_MAX: usize = 16 * 1024 * 1024;

/// Maximum turns of threads at one instant. Then time advances, because the threads may wake each other for ever.
pub(super) const TURNS_MAX: u32 = 20_000;

/// Process id that a node sees for its first process: this number plus the node's number. All real ids are lower.
const FIRST_VIRTUAL_PID: u64 = 5_000_000;

/// See the [module](self).
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Node {
    pub(super) number: u64,
    child: Child,
    stdin: ChildStdin,
    pub(super) descriptors: Descriptors,
    /// Names of the pipes in `/proc`.
    stdin_name: PathBuf,
    stdout_name: PathBuf,
    stdout: ChildStdout,
    stderr: ChildStderr,
    /// The node's output to stdout and stderr that the driver has not taken.
    pub(crate) out: Vec<u8>,
    pub(crate) err: Vec<u8>,
    /// Whether the pipes may have more output.
    pub(super) has_output: bool,
    /// Whether the node's stdout is closed.
    pub(crate) is_closed: bool,
    /// The exit status of the node's first process.
    pub(crate) status: Option<ExitStatus>,
    /// A feature that the node used, but the tracer does not support.
    pub(crate) unsupported: Option<String>,
    pub(crate) is_paused: bool,
    /// The threads, in the order of their starts.
    pub(super) threads: Vec<Thread>,
    /// Threads that stopped before their parent reported them.
    pub(super) early: Vec<Pid>,
    ready: VecDeque<Pid>,
    /// Whether a thread that reads stdin got input that other threads may poll for.
    pub(super) has_input: bool,
    /// The node's earliest deadline, if all threads wait and nothing has changed since it was computed.
    pub(super) idle_until: Option<u64>,
    pub(super) turn: Turn,
    /// Whether a Go program is known to run goroutines while a thread blocks in a read of stdin.
    pub(super) has_spare_processor: bool,
    /// Number of turns of threads since time last advanced.
    pub(super) turns: u32,
    pub(super) timers: Vec<Timer>,
    pub(super) pages: Vec<ClockPage>,
    /// Nanoseconds since the start of the test.
    pub(super) clock: u64,
    pub(super) rng: Rng,
    pub(super) seed: u64,
    /// How often a thread reached its limit of processor time since the last input.
    pub(super) busy_turns: u32,
    /// Number of inputs after which a thread reached its limit of processor time.
    pub(super) busy_inputs: u32,
}

impl Node {
    /// Starts a program.
    ///
    /// # Errors
    /// If the program cannot be started or traced.
    pub(super) fn start(command: &Command, number: u64, seed: u64, now: u64) -> io::Result<Self> {
        let (mut child, tid) = launch(command)?;
        let stdin = prepare_pipe(child.stdin.take(), PIPE_BYTES)?;
        let stdout = prepare_pipe(child.stdout.take(), PIPE_BYTES)?;
        let stderr = prepare_pipe(child.stderr.take(), STDERR_BYTES)?;

        let mut node = Self {
            number,
            child,
            descriptors: Descriptors::new(rustix::fs::fstat(&stdin)?.st_ino, number),
            stdin,
            stdin_name: file_name(tid, 0),
            stdout_name: file_name(tid, 1),
            stdout,
            stderr,
            out: Vec::new(),
            err: Vec::new(),
            has_output: true,
            is_closed: false,
            status: None,
            unsupported: None,
            is_paused: false,
            threads: vec![Thread::new(tid, tid, tid, State::Running)],
            early: Vec::new(),
            ready: VecDeque::new(),
            has_input: false,
            idle_until: None,
            turn: Turn::default(),
            has_spare_processor: false,
            turns: 0,
            timers: Vec::new(),
            pages: Vec::new(),
            clock: 0,
            rng: Rng::with_seed(seed),
            seed,
            busy_turns: 0,
            busy_inputs: 0,
        };

        node.set_time(now);
        node.begin_program(tid)?;
        node.make_ready(0, None);
        Ok(node)
    }

    /// The node's first process.
    pub(super) fn main(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }

    /// The id that the node sees for its first process.
    pub(super) const fn virtual_pid(&self) -> u64 {
        FIRST_VIRTUAL_PID + self.number
    }

    /// Returns the index of a thread.
    pub(super) fn find(&self, tid: Pid) -> Option<usize> {
        self.threads.iter().position(|thread| thread.tid == tid)
    }

    /// Writes as many bytes to the node's stdin as fit. Returns the number of written bytes.
    pub(crate) fn feed(&mut self, bytes: &[u8]) -> usize {
        let written = match self.stdin.write(bytes) {
            Ok(count) => count,
            // The node has closed its stdin.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return bytes.len(),
            Err(_) => 0,
        };
        if written > 0 {
            self.note_input();
        }
        written
    }

    /// Ends the waits of threads that new input concerns.
    fn note_input(&mut self) {
        self.busy_turns = 0;
        self.idle_until = None;
        self.has_input = false;

        for index in 0..self.threads.len() {
            match self.threads[index].state {
                // The first thread that waits for stdin reads it. The other threads check for input again.
                State::Held(Wait::Stdin) if !self.has_input => {
                    self.has_input = true;
                    self.threads[index].spins = 0;
                    self.make_ready(index, None);
                }
                State::Held(Wait::Stdin) => self.repeat(index),
                State::Held(Wait::Turn) => self.end_wait(index),
                _ => {}
            }
        }

        // The thread that reads stdin usually takes all input, so no other thread has to poll again.
        if !self.has_input {
            self.note_change();
        }
    }

    /// Number of unread bytes in the node's stdin.
    pub(crate) fn unread(&self) -> u64 {
        rustix::io::ioctl_fionread(&self.stdin).unwrap_or(0)
    }

    pub(super) fn is_stdin(&self, name: &Path) -> bool {
        self.stdin_name == name
    }

    /// Whether the stdout of a thread is the node's stdout.
    pub(super) fn shares_stdout(&self, tid: Pid) -> bool {
        file_name(tid, 1) == self.stdout_name
    }

    /// Reads the node's stdout and stderr. Returns the number of new bytes.
    pub(super) fn drain(&mut self) -> usize {
        let before = self.out.len() + self.err.len();
        if self.out.len() < OUT_MAX {
            self.is_closed |= read_pipe(&self.stdout, &mut self.out);
        }
        read_pipe(&self.stderr, &mut self.err);

        self.has_output = self.out.len() >= OUT_MAX;
        self.out.len() + self.err.len() - before
    }

    /// Whether all threads wait, and all output is read.
    pub(crate) const fn is_idle(&self) -> bool {
        self.idle_until.is_some() && !self.has_output
    }

    /// Resumes the next thread if no thread runs. Returns the running thread, or `None` if all threads wait.
    pub(super) fn run_next(&mut self) -> io::Result<Option<Pid>> {
        loop {
            if let Some(thread) = self.threads.iter().find(|thread| thread.is_running()) {
                return Ok(Some(thread.tid));
            }
            if self.is_paused || self.unsupported.is_some() || self.turns >= TURNS_MAX {
                return Ok(None);
            }

            if let Some(tid) = self.ready.pop_front() {
                ignore_killed(self.begin_turn(tid))?;
            } else if let Some(index) = self.first_stale_wait() {
                self.check_again(index);
            } else if std::mem::take(&mut self.has_input) && self.unread() > 0 {
                self.note_change();
            } else {
                self.idle_until = Some(self.earliest_deadline());
                return Ok(None);
            }
        }
    }

    fn begin_turn(&mut self, tid: Pid) -> io::Result<()> {
        // A thread can end with its process while it waits for its turn.
        let Some(index) = self.find(tid) else { return Ok(()) };
        let thread = &mut self.threads[index];
        let State::Ready(registers) = thread.state else { return Ok(()) };

        thread.state = State::Running;
        let follows_poll = thread.call.is_some_and(|call| call.number() == libc::SYS_epoll_pwait);
        self.turn = Turn { follows_poll, has_woken: false };
        self.turns += 1;
        self.show_time(index);

        match registers {
            Some(registers) => registers.resume(tid),
            None => Ok(ptrace::cont(tid, None)?),
        }
    }

    fn first_stale_wait(&self) -> Option<usize> {
        self.threads
            .iter()
            .position(|thread| matches!(thread.state, State::Held(Wait::Change { is_stale: true })))
    }

    /// Checks whether the call of a thread with a stale wait can succeed.
    fn check_again(&mut self, index: usize) {
        let thread = &mut self.threads[index];
        let has_events = match &thread.call {
            Some(call) if thread.is_at_epoll => {
                let [epoll, ..] = call.args();
                self.descriptors.has_events(thread.process, int(epoll))
            }
            _ => None,
        };

        match has_events {
            // No other thread is ready, so this thread gets the events.
            Some(true) => self.make_ready(index, None),
            Some(false) => thread.state = State::Held(Wait::Change { is_stale: false }),
            None => self.repeat(index),
        }
    }

    /// Adds a thread to the end of the queue of threads that wait for their turn.
    pub(super) fn make_ready(&mut self, index: usize, registers: Option<Call>) {
        self.threads[index].state = State::Ready(registers);
        self.ready.push_back(self.threads[index].tid);
    }

    /// Ends the wait of a held thread.
    pub(super) fn end_wait(&mut self, index: usize) {
        let thread = &self.threads[index];
        let after = thread.call.map(|call| call.returned(thread.result));
        self.make_ready(index, after);
    }

    /// Lets a held thread make its call again, with the same deadline.
    fn repeat(&mut self, index: usize) {
        let thread = &mut self.threads[index];
        thread.is_repeated = true;
        if let Some(attempt) = &thread.attempt {
            attempt.restore(thread.tid);
        }

        let again = thread.call.map(Call::again);
        self.make_ready(index, again);
    }

    /// Lets the held threads of a process, or `only` one thread, receive a signal. Process 0 stands for all processes.
    pub(super) fn interrupt(&mut self, process: Pid, only: Option<Pid>) {
        for index in 0..self.threads.len() {
            let thread = &self.threads[index];
            let is_in_process = thread.process == process || process.as_raw() <= 0;
            let is_receiver = is_in_process && only.is_none_or(|only| only == thread.tid);
            match thread.state {
                State::Held(Wait::Turn) => {}
                State::Held(_) if is_receiver => self.repeat(index),
                _ => {}
            }
        }
    }

    /// Notes a change in the node, after which the calls of held threads may succeed.
    pub(super) fn note_change(&mut self) {
        for thread in &mut self.threads {
            if let State::Held(Wait::Change { is_stale }) = &mut thread.state {
                *is_stale = true;
            }
        }
    }

    /// Notes that a signal has killed threads. They exit without being resumed.
    pub(super) fn note_killed(&mut self) {
        for thread in &mut self.threads {
            if !matches!(thread.state, State::Running | State::Vfork(_)) && state_letter(thread.tid) != b't' {
                thread.state = State::Running;
            }
        }
    }
}

impl Drop for Node {
    /// Kills all processes of the node.
    fn drop(&mut self) {
        // A process reports the exit of its first thread last.
        while let Some(Thread { tid, process, .. }) = self.threads.pop() {
            let _ = kill(process, Signal::SIGKILL);
            while let Ok((_, stop)) = wait(Some(tid)) {
                match stop {
                    Stop::Ended(_) => break,
                    Stop::Child { .. } => {
                        if let Ok(child) = new_child(tid) {
                            self.threads.push(Thread::new(child, child, process, State::Running));
                        }
                    }
                    _ => {}
                }
                let _ = ptrace::cont(tid, None);
            }
        }
    }
}

/// Enlarges a pipe of a new process, if the system allows it, and makes it non-blocking.
fn prepare_pipe<P: AsFd>(pipe: Option<P>, bytes: usize) -> io::Result<P> {
    let pipe = pipe.expect("the process is started with pipes");
    let _ = rustix::pipe::fcntl_setpipe_size(&pipe, bytes);
    rustix::io::ioctl_fionbio(&pipe, true)?;
    Ok(pipe)
}

/// Appends the contents of a pipe, up to about [`OUT_MAX`] bytes. Returns whether the pipe is closed.
fn read_pipe(pipe: impl AsFd, to: &mut Vec<u8>) -> bool {
    loop {
        to.reserve(16 * 1024);
        let read = rustix::io::read(&pipe, spare_capacity(to));
        // After a short read, a pipe is empty.
        if to.len() < to.capacity() || to.len() >= OUT_MAX {
            return read == Ok(0);
        }
    }
}

/// Ignores the error for a killed thread: the exit of this thread is reported next.
pub(super) fn ignore_killed(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.raw_os_error() == Some(libc::ESRCH) => Ok(()),
        result => result,
    }
}
