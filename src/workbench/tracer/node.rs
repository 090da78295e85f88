//! The processes and threads of a node. One thread runs at a time; all others are stopped.

use std::collections::VecDeque;
use std::io::{self, Write as _};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, ExitStatus};

use fastrand::Rng;
use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rustix::buffer::spare_capacity;

use super::arch::Call;
use super::descriptors::Descriptors;
use super::launch::launch;
use super::memory;
use super::procfs::{file_name, state_letter};
use super::stop::{Stop, wait};
use super::thread::{State, Thread, Timer, Turn, Wait};
use super::vdso::map_clock_page;

/// Bytes of the pipes to and from a node, if the system allows it.
const PIPE_BYTES: usize = 256 * 1024;

/// Bytes of the pipe for stderr. A node that fills this pipe stops until the next tick, and logs can be long.
const STDERR_BYTES: usize = 1024 * 1024;

/// Maximum bytes of a node's output that are read before it has to wait.
pub(super) const OUT_MAX: usize = 16 * 1024 * 1024;

/// Maximum turns of threads at one instant. Then time advances, because the threads may wake each other for ever.
pub(super) const TURNS_MAX: u32 = 20_000;

/// See the [module](self).
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Node {
    pub(super) place: u64,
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
    /// Clock pages: their process, address, and the time that they show.
    pub(super) pages: Vec<(Pid, u64, u64)>,
    /// Nanoseconds since the start of the test.
    pub(super) clock: u64,
    pub(super) rng: Rng,
    seed: u64,
    /// How often a thread reached [`BUSY_MAX`] since the last input.
    pub(super) busy_turns: u32,
    /// Number of inputs after which a thread reached [`BUSY_MAX`].
    pub(super) busy_inputs: u32,
}

impl Node {
    /// Starts a program.
    ///
    /// # Errors
    /// If the program cannot be started or traced.
    pub(super) fn start(command: &Command, place: u64, seed: u64, now: u64) -> io::Result<Self> {
        let (mut child, tid) = launch(command)?;
        let pipes = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let (Some(stdin), Some(stdout), Some(stderr)) = pipes else {
            unreachable!("it is started with pipes")
        };
        let _ = rustix::pipe::fcntl_setpipe_size(&stdin, PIPE_BYTES);
        let _ = rustix::pipe::fcntl_setpipe_size(&stdout, PIPE_BYTES);
        let _ = rustix::pipe::fcntl_setpipe_size(&stderr, STDERR_BYTES);
        rustix::io::ioctl_fionbio(&stdin, true)?;
        rustix::io::ioctl_fionbio(&stdout, true)?;
        rustix::io::ioctl_fionbio(&stderr, true)?;
        let mut node = Self {
            place,
            child,
            descriptors: Descriptors::new(rustix::fs::fstat(&stdin)?.st_ino, place),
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

    pub(super) fn main(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }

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
            (self.busy_turns, self.idle_until) = (0, None);
            self.has_input = false;
            for at in 0..self.threads.len() {
                match self.threads[at].state {
                    // The first thread that waits for stdin reads it. The other threads check for input again.
                    State::Held(Wait::Stdin) if !self.has_input => {
                        self.has_input = true;
                        self.threads[at].spins = 0;
                        self.make_ready(at, None);
                    }
                    State::Held(Wait::Stdin) => self.repeat(at),
                    State::Held(Wait::Turn) => self.end_wait(at),
                    _ => {}
                }
            }
            // The thread that reads stdin usually takes all input, so no other thread has to poll again.
            if !self.has_input {
                self.note_change();
            }
        }
        written
    }

    /// Number of unread bytes in the node's stdin.
    pub(crate) fn unread(&self) -> u64 {
        rustix::io::ioctl_fionread(&self.stdin).unwrap_or(0)
    }

    pub(super) fn is_stdin(&self, name: &std::path::Path) -> bool {
        self.stdin_name == name
    }

    /// Reads the node's stdout and stderr. Returns the number of new bytes.
    pub(super) fn drain(&mut self) -> usize {
        let before = self.out.len() + self.err.len();
        self.is_closed |= self.out.len() < OUT_MAX && read_pipe(&self.stdout, &mut self.out);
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
            if let Some(thread) = self.threads.iter().find(|thread| matches!(thread.state, State::Running)) {
                return Ok(Some(thread.tid));
            }
            if self.is_paused || self.unsupported.is_some() || self.turns >= TURNS_MAX {
                return Ok(None);
            }
            let is_stale =
                |thread: &Thread| matches!(thread.state, State::Held(Wait::Change { is_stale: true }));
            if let Some(tid) = self.ready.pop_front() {
                // A thread can end with its process while it waits for its turn.
                let Some(at) = self.find(tid) else { continue };
                let thread = &mut self.threads[at];
                let State::Ready(registers) = thread.state else { continue };
                thread.state = State::Running;
                self.turns += 1;
                let follows_poll = thread.call.is_some_and(|call| call.number() == libc::SYS_epoll_pwait);
                self.turn = Turn { follows_poll, has_woken: false };
                self.show_time(at);
                let resumed = registers.map_or(Ok(()), |registers| registers.write(tid));
                unless_gone(resumed.and_then(|()| Ok(ptrace::cont(tid, None)?)))?;
            } else if let Some(at) = self.threads.iter().position(is_stale) {
                self.check_again(at);
            } else if std::mem::take(&mut self.has_input) && self.unread() > 0 {
                self.note_change();
            } else {
                self.idle_until = Some(self.earliest());
                return Ok(None);
            }
        }
    }

    /// Checks whether the call of a thread with a stale wait can succeed.
    fn check_again(&mut self, at: usize) {
        let thread = &mut self.threads[at];
        let epoll = thread.call.filter(|_| thread.is_at_epoll).map(|call| call.int(0));
        match epoll.and_then(|epoll| self.descriptors.has_events(thread.process, epoll)) {
            // No other thread is ready, so this thread gets the events.
            Some(true) => self.make_ready(at, None),
            Some(false) => thread.state = State::Held(Wait::Change { is_stale: false }),
            None => self.repeat(at),
        }
    }

    /// Adds a thread to the end of the queue of threads that wait for their turn.
    pub(super) fn make_ready(&mut self, at: usize, registers: Option<Call>) {
        self.threads[at].state = State::Ready(registers);
        self.ready.push_back(self.threads[at].tid);
    }

    /// Ends the wait of a held thread.
    pub(super) fn end_wait(&mut self, at: usize) {
        let thread = &self.threads[at];
        let after = thread.call.map(|call| call.returned(thread.result));
        self.make_ready(at, after);
    }

    /// Lets a held thread make its call again, with the same deadline.
    pub(super) fn repeat(&mut self, at: usize) {
        let thread = &mut self.threads[at];
        thread.is_repeated = true;
        let again = thread.call.map(Call::again);
        if let Some(attempt) = &thread.attempt {
            attempt.restore(thread.tid);
        }
        self.make_ready(at, again);
    }

    /// Lets the held threads of a process, or `only` one thread, receive a signal. Process 0 stands for all processes.
    pub(super) fn interrupt(&mut self, process: Pid, only: Option<Pid>) {
        for at in 0..self.threads.len() {
            let Thread { tid, state, process: of, .. } = self.threads[at];
            let is_meant = (of == process || process.as_raw() <= 0) && only.is_none_or(|only| only == tid);
            match state {
                State::Held(Wait::Turn) => {}
                State::Held(_) if is_meant => self.repeat(at),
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

    /// Prepares a program that a process has loaded, before the program runs.
    pub(super) fn begin_program(&mut self, tid: Pid) -> io::Result<()> {
        let at = self.find(tid).expect("its first thread stays");
        self.threads[at] =
            Thread { parent: self.threads[at].parent, ..Thread::new(tid, tid, tid, State::Running) };
        self.threads[at].is_piped = file_name(tid, 1) != self.stdout_name;
        self.rng = Rng::with_seed(self.seed);
        self.pages.retain(|(process, ..)| *process != tid);
        // The stack has argc, argv, the environment and the auxiliary vector. A zero ends each list.
        let (mut addr, mut vdso) = (Call::read(tid)?.stack() + 8, None);
        for _ in 0..2 {
            while memory::read_words(tid, addr) != [0] {
                addr += 8;
            }
            addr += 8;
        }
        loop {
            let [kind, value] = memory::read_words(tid, addr);
            match kind {
                libc::AT_NULL => break,
                libc::AT_SYSINFO_EHDR => vdso = Some((addr, value)),
                libc::AT_PHDR => self.threads[at].is_go = is_go(tid, value),
                libc::AT_RANDOM => {
                    let random: [u8; 16] = std::array::from_fn(|_| self.rng.u8(..));
                    memory::write(tid, value, &random);
                }
                _ => {}
            }
            addr += 16;
        }
        if let Some((entry, vdso)) = vdso {
            match map_clock_page(tid, vdso) {
                // The page shows no time yet.
                Some(page) => self.pages.push((tid, page, u64::MAX)),
                // Without a vDSO, the program reads the time by system calls.
                None => memory::write(tid, entry, &libc::AT_IGNORE.to_ne_bytes()),
            }
        }
        self.show_time(at);
        Ok(())
    }

    /// Kills all processes of the node.
    pub(super) fn kill(&mut self) {
        // A process reports the exit of its first thread last.
        while let Some(Thread { tid, process, .. }) = self.threads.pop() {
            let _ = kill(process, Signal::SIGKILL);
            while let Ok((_, stop)) = wait(Some(tid)) {
                match stop {
                    Stop::Ended(_) => break,
                    Stop::Child { .. } => {
                        let child = ptrace::getevent(tid).ok().and_then(|child| i32::try_from(child).ok());
                        let thread = |child| Thread::new(child, child, process, State::Running);
                        self.threads.extend(child.map(Pid::from_raw).map(thread));
                    }
                    _ => {}
                }
                let _ = ptrace::cont(tid, None);
            }
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Whether the program with its ELF program headers at this address is written in Go.
fn is_go(tid: Pid, headers: u64) -> bool {
    /// Type and name of the note with Go's build id, which is in the first page of the program.
    const NOTE: &[u8] = b"\x04\0\0\0Go\0\0";
    let mut page = [0; 4096];
    memory::read(tid, headers, &mut page);
    memchr::memmem::find(&page, NOTE).is_some()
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
pub(super) fn unless_gone(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.raw_os_error() == Some(libc::ESRCH) => Ok(()),
        result => result,
    }
}
