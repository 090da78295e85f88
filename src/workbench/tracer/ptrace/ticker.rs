//! Ticks of real time, which let the tracer examine a thread that does not stop.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use nix::sys::ptrace;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::Pid;

use super::procfs::state_letter;
use super::stop::{Stop, wait};
use crate::workbench::tracer::launch::{spawns, stub};

/// Processes ignore this signal by default.
const TICK: Signal = Signal::SIGWINCH;

const INTERVAL: Duration = Duration::from_millis(10);

/// The interval in a test with busy loops.
const FAST_INTERVAL: Duration = Duration::from_millis(1);

/// Interrupts a long wait for a stop. For this, it sends a signal to an idle traced process, which then stops.
pub(crate) struct Ticker {
    child: Child,
    /// The idle process. Each of its stops is a tick.
    pub(crate) tid: Pid,
    is_fast: Arc<AtomicBool>,
    /// The thread that sends the signals. It ends when the sender is dropped.
    thread: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Ticker {
    pub(crate) fn start() -> io::Result<Self> {
        // The process inherits the signal mask of this thread, and a blocked signal would not stop it.
        SigSet::from(TICK).thread_unblock()?;
        let spawning = spawns::SPAWNS.begin();
        // The stub waits for a byte that is never written.
        let child = stub::command()?.arg0("messenger").arg("ticker").stdin(Stdio::piped()).spawn()?;
        let tid = Pid::from_raw(child.id().cast_signed());
        // `spawn` returns before the kernel has closed the copies of descriptors.
        while matches!(state_letter(tid), b'R' | b'D') {
            thread::yield_now();
        }
        drop(spawning);

        // Create the ticker first, so that an error drops it and kills the process.
        let mut ticker = Self { child, tid, is_fast: Arc::default(), thread: None };
        ptrace::seize(tid, ptrace::Options::PTRACE_O_EXITKILL)?;

        let is_fast = Arc::clone(&ticker.is_fast);
        let (sender, receiver) = channel();
        ticker.thread = Some((sender, thread::spawn(move || send_ticks(tid, &is_fast, &receiver))));
        Ok(ticker)
    }

    /// Uses [`FAST_INTERVAL`] for the rest of the test.
    pub(crate) fn speed_up(&self) {
        self.is_fast.store(true, Ordering::Relaxed);
    }
}

impl Drop for Ticker {
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.thread.take() {
            drop(sender);
            let _ = thread.join();
        }

        let _ = self.child.kill();
        while !matches!(wait(Some(self.tid)), Ok((_, Stop::Ended(_))) | Err(_)) {
            let _ = ptrace::cont(self.tid, None);
        }
    }
}

/// Sends a signal after each interval, until the channel is closed.
fn send_ticks(tid: Pid, is_fast: &AtomicBool, channel: &Receiver<()>) {
    loop {
        let interval = if is_fast.load(Ordering::Relaxed) { FAST_INTERVAL } else { INTERVAL };
        if channel.recv_timeout(interval) != Err(RecvTimeoutError::Timeout) {
            return;
        }
        // A traced process stops even for a signal that it ignores.
        let _ = kill(tid, TICK);
    }
}
