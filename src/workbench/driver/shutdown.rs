//! Ends the nodes after a test in real time: SIGTERM, a short wait, then SIGKILL.
//!
//! This module has no access to the world, so nothing that a node does here can change the results.
//!
//! In virtual time, nodes get only SIGKILL: the tracer would have to run them beyond the end of the test.

use std::io::{ErrorKind, Read as _};
use std::thread;
use std::time::{Duration, Instant};

use mio::unix::pipe::{Receiver, Sender};
use rustix::process::Signal;

use super::load::{self, Load};
use super::running::Running;
use super::stderr_log::StderrLog;
use crate::workbench::events::metrics::NodeMetrics;

/// Time from SIGTERM to SIGKILL on an idle machine. It is 3 % of the time limit of the shortest task.
const GRACE: Duration = Duration::from_millis(300);

/// Maximum time from SIGTERM to SIGKILL while a node [lacks CPU time](lacks_cpu).
const GRACE_MAX: Duration = Duration::from_secs(3);

/// Interval between two looks at the loads of the nodes, after [`GRACE`].
const EXTENSION: Duration = Duration::from_millis(20);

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
    /// The last metrics that it printed during the test.
    pub(super) metrics: Option<NodeMetrics>,
}

/// What a node has done after the test.
struct Output {
    /// The node's load before SIGTERM.
    load: Load,
    has_note: bool,
    metrics: Option<NodeMetrics>,
}

/// Ends all nodes at once. Returns the last metrics that each one printed, in the order of the nodes.
pub(super) fn stop(mut nodes: Vec<Stopping>) -> Vec<NodeMetrics> {
    let before = loads(nodes.iter());
    for Stopping { child, is_paused, .. } in &nodes {
        child.signal(Signal::TERM);
        if *is_paused {
            child.signal(Signal::CONT);
        }
    }

    let started = Instant::now();
    let mut next_look = GRACE;
    let new_output =
        |(node, load): (&mut Stopping, _)| Output { load, has_note: false, metrics: node.metrics.take() };
    let mut outputs: Vec<_> = nodes.iter_mut().zip(before).map(new_output).collect();
    let mut running: Vec<_> = nodes.into_iter().zip(&mut outputs).collect();
    let mut buffer = vec![0; 64 * 1024];
    let mut is_late = false;
    while !running.is_empty() && !is_late {
        // One turn follows the deadline, because a busy machine can have delayed this thread.
        let elapsed = started.elapsed();
        if elapsed >= next_look {
            let loads = loads(running.iter().map(|(node, _)| node)).into_iter().zip(&running);
            let loads: Vec<_> = loads.map(|(load, (_, output))| load.since(output.load)).collect();
            is_late = elapsed >= GRACE_MAX || !lacks_cpu(&loads, elapsed);
            next_look = started.elapsed() + EXTENSION;
        }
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

fn loads<'a>(nodes: impl Iterator<Item = &'a Stopping>) -> Vec<Load> {
    load::of_groups(&nodes.map(|node| node.child.group()).collect::<Vec<_>>())
}

/// Whether waits for a CPU have left a node less than [`GRACE`]. The loads and `elapsed` count from SIGTERM.
fn lacks_cpu(loads: &[Load], elapsed: Duration) -> bool {
    // Nodes that spin also make each other wait, so they share one limit.
    let ran: u64 = loads.iter().map(|load| load.ran).sum();
    Duration::from_nanos(ran) < GRACE
        && loads.iter().any(|load| {
            // Linux adds a wait to `waited` only when it ends.
            let is_waiting = load.is_runnable && Duration::from_nanos(load.ran) < elapsed / 10;
            is_waiting || elapsed < GRACE + Duration::from_nanos(load.waited)
        })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_busy_machine_extends_the_wait() {
        let load = |ran: u64, waited: u64, is_runnable| Load {
            ran: ran * 1_000_000,
            waited: waited * 1_000_000,
            is_runnable,
            is_stopped: false,
        };
        for (name, loads, expected) in [
            ("not yet scheduled", vec![load(0, 0, true)], true),
            ("slowed down", vec![load(0, 0, false), load(80, 240, true)], true),
            ("asleep after a wait", vec![load(5, 200, false)], true),
            ("ignores the signal", vec![load(1, 1, false)], false),
            ("spins", vec![load(295, 5, true)], false),
            ("many spin", vec![load(25, 295, true); 25], false),
            ("no /proc", vec![Load::default()], false),
        ] {
            assert_eq!(lacks_cpu(&loads, GRACE + EXTENSION), expected, "{name}");
        }
    }
}
