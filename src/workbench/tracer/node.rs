//! The processes and threads of a node. One thread runs at a time; all others are stopped.

use std::collections::VecDeque;
use std::io;
use std::process::{Command, ExitStatus};

use fastrand::Rng;
use nix::libc;
use nix::unistd::Pid;

use super::faults::Faults;
use super::files::connections::Connections;
use super::files::descriptors::Descriptors;
use super::files::inodes::PipeInodes;
use super::files::leftovers::Leftovers;
use super::files::pipes::Pipes;
use super::files::shared::SharedFiles;
use super::files::times::FileTimes;
use super::ids::{Ids, Lookups};
use super::launch::{has_random_addresses, launch};
use super::sockets::Sockets;
use super::sockets::options::Early;
use super::threads::effort::Effort;
use super::threads::thread::{Resume, State, Thread};
use super::time::epoch::Epochs;
use super::time::timers::Timers;
use super::time::vdso::ClockPage;

/// See the [module](self).
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Node {
    pub(super) number: usize,
    /// The node's first process.
    pub(super) main: Pid,
    pub(crate) pipes: Pipes,
    pub(super) descriptors: Descriptors,
    pub(super) pipe_inodes: PipeInodes,
    pub(super) connections: Connections,
    pub(super) sockets: Sockets,
    /// Whether one of these sockets belongs to this node, or did.
    pub(super) has_sockets: bool,
    pub(super) early_options: Early,
    /// The exit status of the node's first process.
    pub(crate) status: Option<ExitStatus>,
    /// A feature that the node used, but the tracer does not support.
    pub(crate) unsupported: Option<String>,
    /// Whether a program of the node may take random numbers from the processor.
    pub(super) uses_hardware_random: bool,
    pub(crate) reach: Reach,
    pub(crate) is_paused: bool,
    /// The threads, in the order of their starts.
    pub(super) threads: Vec<Thread>,
    /// Whether the node has started a further process.
    pub(super) has_forked: bool,
    /// Threads that stopped before their parent reported them.
    pub(super) early: Vec<Pid>,
    pub(super) ready: VecDeque<Pid>,
    /// Number of [changes](super::threads::blocked) so far.
    pub(super) changes: u64,
    /// Whether stdin may have unread bytes.
    pub(super) has_input: bool,
    /// The node's earliest deadline, if all threads wait and nothing has changed since it was computed.
    pub(super) idle_until: Option<u64>,
    pub(super) go: GoScheduler,
    pub(super) effort: Effort,
    pub(super) timers: Timers,
    pub(super) pages: Vec<ClockPage>,
    /// The time of the test, in nanoseconds since its start.
    pub(super) now: u64,
    /// The time that the node sees. Each read of a clock moves it ahead of `now`.
    pub(super) clock: u64,
    /// The CPU time that the node sees: the time in which it is busy or reads a clock, in nanoseconds.
    pub(super) processor_clock: u64,
    pub(super) epochs: Epochs,
    pub(super) ids: Ids,
    pub(super) lookups: Lookups,
    pub(super) file_times: FileTimes,
    pub(super) leftovers: Leftovers,
    pub(super) shared_files: SharedFiles,
    pub(super) rng: Rng,
    pub(crate) faults: Faults,
}

/// The widest part of the machine that a node has changed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    Memory,
    DataFolder,
    /// Other files, or sockets with an address. Other tests can see these.
    Machine,
}

/// What a node has before its program runs.
pub(super) struct Start<'a> {
    pub(super) command: &'a Command,
    pub(super) number: usize,
    /// The seed of its random bytes.
    pub(super) seed: u64,
    pub(super) epochs: Epochs,
    pub(super) ids: Ids,
    pub(super) sockets: Sockets,
    pub(super) leftovers: Leftovers,
    pub(super) shared_files: SharedFiles,
    /// The time of the test, in nanoseconds.
    pub(super) now: u64,
}

/// What the tracer has seen of the scheduler of a Go program.
#[derive(Clone, Copy, Default)]
pub(super) struct GoScheduler {
    /// Whether the running thread has waited for an epoll instance before its turn.
    pub(super) follows_poll: bool,
    /// Whether the running thread has woken another thread in its turn.
    pub(super) has_woken: bool,
    /// Whether goroutines are known to run while a thread blocks in a read of stdin.
    pub(super) has_spare_processor: bool,
}

impl Node {
    /// Starts a program.
    ///
    /// # Errors
    /// If the program cannot be started or traced.
    pub(super) fn start(start: Start<'_>, filter: &[[u8; 8]]) -> io::Result<Self> {
        let (mut child, main) = launch(start.command, filter)?;
        let mut node = Self::new(main, Pipes::take(&mut child)?, start)?;
        node.ids.add(node.number, main);
        node.begin_program(main)?;
        node.make_ready(0, Resume::Continue);
        Ok(node)
    }

    /// Whether the system has refused to give the program the same addresses in each run.
    pub(crate) fn has_random_addresses(&self) -> bool {
        has_random_addresses(self.main)
    }

    /// Returns a node with one stopped thread.
    pub(super) fn new(main: Pid, pipes: Pipes, start: Start<'_>) -> io::Result<Self> {
        let Start { command, number, seed, epochs, ids, sockets, leftovers, shared_files, now } = start;
        Ok(Self {
            number,
            main,
            descriptors: Descriptors::new(pipes.stdin_inode()?, number as u64),
            pipe_inodes: PipeInodes::default(),
            connections: Connections::default(),
            sockets,
            has_sockets: false,
            early_options: Early::default(),
            pipes,
            status: None,
            unsupported: None,
            uses_hardware_random: false,
            reach: Reach::Memory,
            is_paused: false,
            threads: vec![Thread::new(main, main, main)],
            has_forked: false,
            early: Vec::new(),
            ready: VecDeque::new(),
            changes: 1,
            has_input: false,
            idle_until: None,
            go: GoScheduler::default(),
            effort: Effort::default(),
            timers: Timers::default(),
            pages: Vec::new(),
            now,
            clock: now,
            processor_clock: 0,
            epochs,
            ids,
            lookups: Lookups::default(),
            file_times: FileTimes::new(command),
            leftovers,
            shared_files,
            rng: Rng::with_seed(seed),
            faults: Faults::default(),
        })
    }

    /// Prepares a node for its test, after a start that other tests share. Its further random bytes have this seed.
    pub(crate) fn begin_test(&mut self, seed: u64) {
        self.effort.starts_ahead = false;
        self.rng = Rng::with_seed(seed);
        // These steps remove the differences between a copy and a new start.
        self.pages.iter_mut().for_each(ClockPage::invalidate);
        self.note_change();
    }

    /// Gives a node that has not run yet the faults of its earlier processes.
    pub(crate) fn inherit(&mut self, faults: Faults) {
        self.epochs = faults.boot.epochs(self.epochs);
        self.pages.iter_mut().for_each(ClockPage::invalidate);
        self.faults = faults;
    }

    /// Returns the index of a thread.
    pub(super) fn find(&self, tid: Pid) -> Option<usize> {
        self.threads.iter().position(|thread| thread.tid == tid)
    }

    /// Whether all threads wait, and all output is read.
    pub(crate) const fn is_idle(&self) -> bool {
        self.idle_until.is_some() && !self.pipes.has_output
    }

    /// Adds a thread to the end of the queue of threads that wait for their turn.
    pub(super) fn make_ready(&mut self, index: usize, resume: Resume) {
        self.threads[index].state = State::Ready(resume);
        self.ready.push_back(self.threads[index].tid);
    }

    /// Ends the wait of a held thread, as its deadline does.
    pub(super) fn end_wait(&mut self, index: usize) {
        self.make_ready(index, self.threads[index].expiry);
    }
}

/// Ignores the error for a killed thread: the exit of this thread is reported next.
pub(super) fn ignore_killed(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.raw_os_error() == Some(libc::ESRCH) => Ok(()),
        result => result,
    }
}
