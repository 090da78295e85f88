//! Copies a node that has started, so that the next test need not start its program again.
//!
//! An [`Original`] is a stopped fork of the node's process. A fork has the memory and the handlers of signals, but only
//! one thread, and it shares the open files. So each copy gets new [threads] and new [files].

mod caller;
mod files;
mod memory;
mod threads;

use std::io;

use nix::libc;
use nix::sched::{sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;

use self::caller::{Caller, Fork};
use self::files::OpenFiles;
use self::threads::SavedThread;
use super::arch::Call;
use super::files::inodes::PipeInodes;
use super::files::pipes::Output;
use super::ids::Numbering;
use super::node::{GoScheduler, Node, Reach, Start};
use super::threads::effort::Effort;
use super::time::timers::Timers;
use super::time::vdso::ClockPage;

/// A node at the end of its start. It belongs to the OS thread that traces the node.
pub(crate) struct Original {
    fork: Fork,
    /// Makes calls in the fork.
    caller: Caller,
    /// The main thread is the first.
    threads: Vec<SavedThread>,
    files: OpenFiles,
    state: State,
    /// Bytes of memory that only this process has.
    pub(crate) bytes: u64,
}

/// What the tracer has noted about a node during its start.
struct State {
    output: Output,
    pipe_inodes: PipeInodes,
    changes: u64,
    go: GoScheduler,
    effort: Effort,
    timers: Timers,
    page: Option<ClockPage>,
    clock: u64,
    processor_clock: u64,
    numbering: Numbering,
    has_lookups: bool,
}

impl Original {
    /// Keeps a node whose threads all wait. The node cannot run afterwards, also not after an error.
    ///
    /// # Errors
    /// If a copy would differ from the node. The text is a clause such as `it has a child process`.
    pub(super) fn take(node: &mut Node) -> io::Result<Self> {
        check(node)?;
        let state = State::of(node);

        let mut callers = node.threads.iter_mut().map(Caller::take_over).collect::<io::Result<Vec<_>>>()?;
        let bytes = memory::prepare(&callers[0])?;
        callers[0].map_scratch()?;
        let main = callers[0];
        let fork = main.fork(0)?;

        // The fork has the node's state, so the following calls may change the node.
        let files = OpenFiles::read(&main, node)?;
        threads::prepare_saving(&main)?;
        let threads = (node.threads.iter().zip(callers))
            .map(|(thread, caller)| SavedThread::save(thread, &caller.sharing(&main), &node.ids))
            .collect::<io::Result<_>>()?;
        Ok(Self { caller: main.in_thread(fork.id()), fork, threads, files, state, bytes })
    }

    /// Number of steps that the start took. Unlike its time, this is the same in each run.
    pub(crate) const fn steps(&self) -> u64 {
        self.state.changes
    }

    /// Returns a node in the state of the original. Some of its threads are ready to repeat their blocked calls.
    pub(super) fn copy(&self, start: Start<'_>) -> io::Result<Node> {
        // This fails if the process was killed from outside. Then its id may be reused.
        Call::read(self.fork.id())?;
        // The tests of a thread can run on different processors. The copy inherits that of this test.
        sched_setaffinity(self.fork.id(), &sched_getaffinity(Pid::from_raw(0))?)?;
        let fork = self.caller.fork(self.threads[0].id_address)?;
        let main = self.caller.in_thread(fork.id());
        main.call(libc::SYS_setpgid, &[0, 0])?;

        let (mut pipes, inodes) = self.files.open(&main)?;
        pipes.begin_with(&self.state.output);
        let mut node = Node::new(fork.id(), pipes, start)?;
        // The node kills its threads from here on.
        fork.release();
        self.state.restore(&mut node);
        node.pipe_inodes = self.state.pipe_inodes.renamed(&inodes);

        node.threads[0] = self.threads[0].thread(main.tid, main.tid);
        for saved in &self.threads[1..] {
            node.threads.push(saved.thread(saved.spawn(&main)?, main.tid));
        }
        // The other threads need the scratch memory, and the main thread removes it.
        for (index, saved) in self.threads.iter().enumerate().rev() {
            let caller = main.in_thread(node.threads[index].tid);
            node.ids.add_as(node.number, caller.tid, saved.id);
            saved.restore_context(&caller)?;
            if index == 0 {
                main.unmap_scratch()?;
            }
            saved.enter_call(caller.tid)?;
        }
        node.repeat_blocked_calls();
        Ok(node)
    }
}

/// Checks that the node has nothing that a copy would lack or share.
fn check(node: &Node) -> io::Result<()> {
    let obstacles = [
        (node.status.is_some() || node.unsupported.is_some(), "it ends during its start"),
        (node.threads.iter().any(|thread| thread.process != node.main), "it has a child process"),
        (node.reach == Reach::DataFolder, "it changes its data folder before it reads its input"),
        (node.reach == Reach::Machine, "its start uses a socket or IPC, or changes a file such as a log"),
        (node.uses_hardware_random, "it takes random numbers from the processor"),
    ];
    match obstacles.into_iter().find(|(applies, _)| *applies) {
        Some((_, reason)) => Err(io::Error::other(reason)),
        None => node.threads.iter().try_for_each(|thread| threads::check(thread, node.clock)),
    }
}

impl State {
    fn of(node: &Node) -> Self {
        Self {
            output: node.pipes.output(),
            pipe_inodes: node.pipe_inodes.clone(),
            changes: node.changes,
            go: node.go,
            effort: node.effort,
            timers: node.timers.copied(node.main),
            page: node.pages.first().copied(),
            clock: node.clock,
            processor_clock: node.processor_clock,
            numbering: node.ids.numbering(),
            has_lookups: node.lookups.contains(node.main),
        }
    }

    fn restore(&self, node: &mut Node) {
        node.changes = self.changes;
        node.go = self.go;
        node.effort = self.effort;
        node.timers = self.timers.copied(node.main);
        node.pages.extend(self.page.map(|page| page.inherited(node.main)));
        node.clock = self.clock;
        node.processor_clock = self.processor_clock;
        node.ids.continue_with(&self.numbering);
        if self.has_lookups {
            node.lookups.insert(node.main);
        }
    }
}
