//! Ends the nodes after a test in real time: SIGTERM, a short wait, then SIGKILL.
//!
//! This module has no access to the world, so nothing that a node does here can change the results.
//!
//! In virtual time, nodes get only SIGKILL: computing takes no time there, so their service times would mislead.

use std::io::{ErrorKind, Read as _};
use std::thread;
use std::time::{Duration, Instant};

use mio::unix::pipe::{Receiver, Sender};
use rustix::process::Signal;

use super::running::Running;
use super::stderr_log::StderrLog;
use crate::workbench::events::metrics::NodeMetrics;

/// Maximum time from SIGTERM to SIGKILL. It is 3 % of the time limit of the shortest task.
const GRACE: Duration = Duration::from_millis(300);

/// The pause after a turn without output. No event reports the exit of a process.
const PAUSE: Duration = Duration::from_millis(1);

/// Maximum bytes that a node adds to its log after the test.
const LOG_ROOM: u64 = 1 << 20;

/// Stands before those bytes, because a stack trace among them explains no failure.
const NOTE: &str = "the test has ended, and the node got SIGTERM: the lines below do not affect the verdict";

/// A node whose test has ended. Dropping it kills its processes.
pub(super) struct Stopping {
    pub(super) node: usize,
    pub(super) child: Running,
    pub(super) is_paused: bool,
    /// Stays open: at the end of its input, a program can exit before its handler of the signal has run.
    pub(super) _stdin: Sender,
    pub(super) stdout: Receiver,
    pub(super) stderr: Receiver,
    pub(super) log: StderrLog,
}

/// What a node has written after the test.
#[derive(Default)]
struct Output {
    has_note: bool,
    metrics: Option<NodeMetrics>,
}

/// Ends all nodes at once. Returns the last metrics that each one printed after SIGTERM, in the order of the nodes.
pub(super) fn stop(nodes: Vec<Stopping>) -> Vec<NodeMetrics> {
    for Stopping { child, is_paused, .. } in &nodes {
        child.signal(Signal::TERM);
        if *is_paused {
            child.signal(Signal::CONT);
        }
    }

    let deadline = Instant::now() + GRACE;
    let mut outputs: Vec<_> = nodes.iter().map(|_| Output::default()).collect();
    let mut running: Vec<_> = nodes.into_iter().zip(&mut outputs).collect();
    let mut buffer = vec![0; 64 * 1024];
    let mut is_late = false;
    while !running.is_empty() && !is_late {
        // One turn follows the deadline, because a busy machine can have delayed this thread.
        is_late = Instant::now() >= deadline;
        let mut is_idle = true;
        running.retain_mut(|(node, output)| {
            let counts = node.read(output, &mut buffer);
            is_idle &= counts.iter().all(|count| count.unwrap_or(0) == 0);
            // A wrapper script can exit before its child, which has the same pipes.
            counts != [None; 2] || matches!(node.child.try_wait(), Ok(None))
        });
        if is_idle {
            thread::sleep(PAUSE);
        }
    }

    drop(running);
    outputs.into_iter().filter_map(|output| output.metrics).collect()
}

impl Stopping {
    /// Reads once from stdout and stderr, so that no full pipe blocks the node. Returns the results of [`read_pipe`].
    fn read(&mut self, output: &mut Output, buffer: &mut [u8]) -> [Option<usize>; 2] {
        let discarded = read_pipe(&mut self.stdout, buffer);
        let logged = read_pipe(&mut self.stderr, buffer);
        if let Some(count @ 1..) = logged {
            // The test is complete, so a full disk does not count.
            if !output.has_note {
                output.has_note = true;
                let _ = self.log.begin_last_part(NOTE, LOG_ROOM);
            }
            let _ = self.log.append(&buffer[..count], |line| {
                if let Some(metrics) = NodeMetrics::parse(&line.text, self.node) {
                    output.metrics = Some(metrics);
                }
            });
        }
        [discarded, logged]
    }
}

/// Returns the number of bytes that it has read without blocking, or `None` if the pipe is closed.
fn read_pipe(pipe: &mut Receiver, buffer: &mut [u8]) -> Option<usize> {
    match pipe.read(buffer) {
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Some(0),
        Ok(0) | Err(_) => None,
        Ok(count) => Some(count),
    }
}
