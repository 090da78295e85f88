//! Runs programs in virtual time on Linux, by ptrace and a seccomp filter.
//!
//! System calls that wait or read the time stop their thread. The tracer holds a waiting thread, and time advances only
//! when every thread of every node waits. At most one thread runs, so the same seed gives the same output.
#![allow(
    clippy::cast_possible_truncation,
    clippy::cast_possible_wrap,
    reason = "registers and words of memory are 64 bits wide, as `usize` is on x86-64"
)]

mod arch;
mod clock;
mod descriptors;
mod events;
mod exec;
mod filter;
mod futex;
mod launch;
mod memory;
mod monitor;
mod node;
mod processor;
mod procfs;
mod stop;
mod syscalls;
mod thread;
mod ticker;
mod vdso;

use std::io;
use std::process::Command;

use nix::sys::ptrace;
use nix::unistd::Pid;

pub(crate) use self::node::Node;
use self::processor::Processor;
use self::stop::{Stop, try_wait, wait};
use self::ticker::Ticker;
use crate::time::Instant;

/// Up to this number of nodes, a wait for any thread costs less than an additional system call.
const FEW_NODES: usize = 5;

/// The nodes of a test. The tracer belongs to the OS thread that created it.
pub(crate) struct Tracer {
    pub(crate) nodes: Vec<Option<Node>>,
    now: Instant,
    ticker: Ticker,
    _processor: Option<Processor>,
}

impl Tracer {
    pub(crate) fn new(nodes: usize) -> io::Result<Self> {
        let processor = Processor::take();
        let nodes = (0..nodes).map(|_| None).collect();
        Ok(Self { nodes, now: Instant::START, ticker: Ticker::start()?, _processor: processor })
    }

    /// Starts a program as a node, and kills the node's earlier processes.
    pub(crate) fn start(&mut self, number: usize, command: &Command, seed: u64) -> io::Result<()> {
        self.nodes[number] = None;
        self.nodes[number] = Some(Node::start(command, number as u64, seed, nanos(self.now))?);
        Ok(())
    }

    /// Lets a node run until it waits.
    pub(crate) fn settle(&mut self, number: usize) -> io::Result<()> {
        while let Some(node) = &mut self.nodes[number]
            && let Some(running) = node.run_next()?
        {
            let (tid, stop) = self.next_stop(running)?;
            self.ticker.note_stop();
            if tid == self.ticker.tid {
                self.handle_tick(number)?;
                continue;
            }

            let owner = self.owner(tid, number);
            if let Some(node) = &mut self.nodes[owner] {
                node.handle_stop(tid, stop)?;
            }
        }

        if let Some(node) = &mut self.nodes[number]
            && node.has_output
        {
            node.drain();
        }
        Ok(())
    }

    /// Waits until any thread stops. Usually, this is the `running` thread.
    fn next_stop(&self, running: Pid) -> io::Result<(Pid, Stop)> {
        // A wait for any thread examines all threads of the test. Often the thread has already stopped again.
        if self.nodes.len() > FEW_NODES
            && let Some(stop) = try_wait(running)
        {
            return Ok((running, stop));
        }
        wait(None)
    }

    fn handle_tick(&mut self, running_node: usize) -> io::Result<()> {
        ptrace::cont(self.ticker.tid, None)?;
        if let Some(node) = &mut self.nodes[running_node] {
            node.handle_tick()?;
            if node.busy_inputs > 0 {
                self.ticker.speed_up();
            }
        }
        Ok(())
    }

    /// Returns the number of a thread's node. An unknown thread is a new thread of the running node.
    fn owner(&self, tid: Pid, running_node: usize) -> usize {
        let has_thread = |node: &Option<Node>| node.as_ref().is_some_and(|node| node.find(tid).is_some());
        if has_thread(&self.nodes[running_node]) {
            return running_node;
        }
        // A thread of another node runs only if a signal from outside killed it.
        self.nodes.iter().position(has_thread).unwrap_or(running_node)
    }

    /// The time of the next event of any node.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        let due = self.nodes.iter().flatten().filter_map(Node::next_due).min()?;
        // The time is later than the deadline, because some programs loop until the time is greater.
        Some(Instant::from_micros(due / 1_000 + 1).max(self.now))
    }

    pub(crate) fn advance(&mut self, now: Instant) {
        self.now = now;
        for node in self.nodes.iter_mut().flatten() {
            node.handle_timeout(nanos(now));
        }
    }
}

const fn nanos(now: Instant) -> u64 {
    now.as_micros().saturating_mul(1_000)
}
