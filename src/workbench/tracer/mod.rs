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
mod vdso;

use std::io;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

pub(crate) use self::node::Node;
use self::processor::Processor;
use self::stop::{Stop, try_wait, wait};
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
    pub(crate) fn start(&mut self, place: usize, command: &Command, seed: u64) -> io::Result<()> {
        self.nodes[place] = None;
        self.nodes[place] = Some(Node::start(command, place as u64, seed, nanos(self.now))?);
        Ok(())
    }

    /// Lets a node run until it waits.
    pub(crate) fn settle(&mut self, place: usize) -> io::Result<()> {
        let has_many = self.nodes.len() > FEW_NODES;
        while let Some(node) = &mut self.nodes[place]
            && let Some(running) = node.run_next()?
        {
            // A wait for any thread examines all threads of the test. Often the thread has already stopped again.
            let (tid, stop) = match has_many.then(|| try_wait(running)).flatten() {
                Some(stop) => (running, stop),
                None => wait(None)?,
            };
            self.ticker.stops.fetch_add(1, Ordering::Relaxed);
            if tid == self.ticker.tid {
                ptrace::cont(tid, None)?;
                node.handle_tick()?;
                self.ticker.is_fast.fetch_or(node.busy_inputs > 0, Ordering::Relaxed);
                continue;
            }
            // A thread of another node runs only if a signal from outside killed it.
            let is_elsewhere = |other: &Node| other.find(tid).is_some();
            let owner = if node.find(tid).is_some() {
                place
            } else {
                self.nodes.iter().position(|node| node.as_ref().is_some_and(is_elsewhere)).unwrap_or(place)
            };
            if let Some(node) = &mut self.nodes[owner] {
                node.handle_stop(tid, stop)?;
            }
        }
        if let Some(node) = self.nodes[place].as_mut().filter(|node| node.has_output) {
            node.drain();
        }
        Ok(())
    }

    /// The time of the next event of any node.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        let due = self.nodes.iter().flatten().filter_map(Node::next_due).min()?;
        // The time is later than the deadline, because some programs loop until the time is greater.
        Some(Instant::from_micros(due / 1_000 + 1).max(self.now))
    }

    pub(crate) fn advance(&mut self, now: Instant) {
        self.now = now;
        self.nodes.iter_mut().flatten().for_each(|node| node.handle_timeout(nanos(now)));
    }
}

const fn nanos(now: Instant) -> u64 {
    now.as_micros().saturating_mul(1_000)
}

/// Interrupts a wait for a stop after 10 ms of real time, or 1 ms in a test with busy loops. For this, it sends a
/// signal to an idle traced process, which then stops.
struct Ticker {
    child: Child,
    tid: Pid,
    /// Number of stops. While it grows, no tick is needed.
    stops: Arc<AtomicU64>,
    is_fast: Arc<AtomicBool>,
    thread: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Ticker {
    fn start() -> io::Result<Self> {
        let child = Command::new("/bin/sh").args(["-c", "read -r _"]).stdin(Stdio::piped()).spawn()?;
        let tid = Pid::from_raw(child.id().cast_signed());
        let mut ticker = Self { child, tid, stops: Arc::default(), is_fast: Arc::default(), thread: None };
        ptrace::seize(tid, ptrace::Options::PTRACE_O_EXITKILL)?;
        let (stops, is_fast) = (Arc::clone(&ticker.stops), Arc::clone(&ticker.is_fast));
        let interval = move || Duration::from_millis(if is_fast.load(Ordering::Relaxed) { 1 } else { 10 });
        let (end, ended) = channel();
        let mut before = 0;
        let tick = move || {
            while ended.recv_timeout(interval()) == Err(RecvTimeoutError::Timeout) {
                let stops = stops.load(Ordering::Relaxed);
                if stops == std::mem::replace(&mut before, stops) {
                    let _ = kill(tid, Signal::SIGWINCH);
                }
            }
        };
        ticker.thread = Some((end, std::thread::spawn(tick)));
        Ok(ticker)
    }
}

impl Drop for Ticker {
    fn drop(&mut self) {
        if let Some((end, thread)) = self.thread.take() {
            drop(end);
            let _ = thread.join();
        }
        let _ = self.child.kill();
        while !matches!(wait(Some(self.tid)), Ok((_, Stop::Ended(_))) | Err(_)) {
            let _ = ptrace::cont(self.tid, None);
        }
    }
}
