//! Nodes of this crate in virtual time, with their pipes and disks.

use std::any::Any;

use super::LINE_MAX;
use super::clock::Clock;
use crate::assertions::Watch;
use crate::node::{Date, Handler, Node};
use crate::store::{BadRecord, Halt, Records};
use crate::telemetry::capture::{Capture, capture};
use crate::time::Instant;
use crate::wire::lines::{LineBuffer, NextLine};
use crate::wire::out::OutBuffer;
use crate::workbench::environment::disk::Disk;
use crate::workbench::environment::fault::Action;

/// A node of any workload.
pub trait SimulatedNode: Any {
    /// See [`Node::handle_lines`].
    fn handle_lines(&mut self, now: Instant, lines: &mut LineBuffer, out: &mut OutBuffer) -> bool;
    /// See [`Node::handle_timeout`].
    fn handle_timeout(&mut self, now: Instant, out: &mut OutBuffer);
    /// See [`Node::poll_timeout`].
    fn poll_timeout(&mut self) -> Option<Instant>;
    /// See [`Node::recover`].
    ///
    /// # Errors
    /// If the handler cannot read the record.
    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord>;
    /// See [`Node::poll_persist`].
    fn poll_persist(&mut self) -> Option<&Records>;
    /// See [`Node::handle_durable`].
    fn handle_durable(&mut self, out: &mut OutBuffer);
    /// See [`Node::set_first_call_id`].
    fn set_first_call_id(&mut self, first: u64) {
        let _ = first;
    }
    /// Offers the node a time of its own, which starts at 0 now and has the `clock` faults. `now` is the time of the test.
    ///
    /// Returns whether the node takes it. Otherwise, the other methods get and return the time of the test.
    fn start_clock(&mut self, now: Instant) -> bool {
        let _ = now;
        false
    }
    /// Sets the date at the node's own time 0, as Unix time in microseconds. A `clock` fault changes it.
    fn set_start_date(&mut self, unix_us: u64) {
        let _ = unix_us;
    }
    /// See [`Node::has_remote`].
    fn has_remote(&self) -> bool {
        false
    }
    /// See [`Node::halted`].
    fn halted(&self) -> Option<&Halt> {
        None
    }
}

impl<W: Handler> SimulatedNode for Node<W> {
    fn handle_lines(&mut self, now: Instant, lines: &mut LineBuffer, out: &mut OutBuffer) -> bool {
        Self::handle_lines(self, now, lines, out)
    }

    fn handle_timeout(&mut self, now: Instant, out: &mut OutBuffer) {
        Self::handle_timeout(self, now, out);
    }

    fn poll_timeout(&mut self) -> Option<Instant> {
        Self::poll_timeout(self)
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        Self::recover(self, record)
    }

    fn poll_persist(&mut self) -> Option<&Records> {
        Self::poll_persist(self)
    }

    fn handle_durable(&mut self, out: &mut OutBuffer) {
        Self::handle_durable(self, out);
    }

    fn set_first_call_id(&mut self, first: u64) {
        Self::set_first_call_id(self, first);
    }

    fn start_clock(&mut self, now: Instant) -> bool {
        self.start_simulation(now);
        true
    }

    fn set_start_date(&mut self, unix_us: u64) {
        self.set_date(Date::Since(unix_us));
    }

    fn has_remote(&self) -> bool {
        Self::has_remote(self)
    }

    fn halted(&self) -> Option<&Halt> {
        Self::halted(self)
    }
}

/// Nodes by number.
pub(crate) struct Hosts {
    all: Vec<Host>,
    /// Buffer for the stdout of a node.
    stdout: LineBuffer,
    /// Maximum turns of a node at one instant.
    turns_max: usize,
}

/// The network and clients of the nodes.
pub(crate) trait Surroundings {
    /// Returns the input that a node has not read.
    fn inbox(&mut self, node: usize) -> &mut OutBuffer;
    /// Takes a line that a node wrote.
    fn handle_line(&mut self, now: Instant, node: usize, line: NextLine<'_>);
    /// Handles a violated `always!`. `violation` is its text, a semicolon and the state.
    fn fail_assertion(&mut self, node: usize, violation: &str);
    /// Handles the key and the value of an `agree!`.
    fn note_value(&mut self, now: Instant, node: usize, key: &str, value: &str);
    /// Whether the test has ended.
    fn is_over(&self) -> bool;
    /// The lines of the nodes' stderr that [`handle_stderr`](Self::handle_stderr) gets.
    fn capture(&self) -> Capture {
        Capture::Nothing
    }
    /// Takes a line of a node's stderr.
    fn handle_stderr(&mut self, _now: Instant, _node: usize, _line: &str) {}
}

/// A node with its disk.
struct Host {
    /// `None` while the node is killed.
    node: Option<Box<dyn SimulatedNode>>,
    /// How often the node was started.
    starts: u64,
    is_paused: bool,
    clock: Clock,
    /// Whether the node uses `clock`, and not the time of the test.
    uses_clock: bool,
    /// Lines that the node has read.
    lines: LineBuffer,
    /// Whether some of these lines are not handled.
    has_lines: bool,
    out: OutBuffer,
    disk: Disk,
    /// As of the last turn.
    due: Deadlines,
}

/// The next deadlines of a node and of its disk.
type Deadlines = [Option<Instant>; 2];

const NOT_DUE: Deadlines = [None; 2];

/// The deadlines of a node that needs a turn.
const DUE_NOW: Deadlines = [Some(Instant::START), None];

impl Hosts {
    /// Creates hosts, each with a disk and without a node.
    pub(crate) fn new(count: usize, turns_max: usize, disk: impl Fn(usize) -> Disk) -> Self {
        let host = |index| Host {
            node: None,
            starts: 0,
            is_paused: false,
            clock: Clock::new(),
            uses_clock: false,
            lines: LineBuffer::new(LINE_MAX),
            has_lines: false,
            out: OutBuffer::new(),
            disk: disk(index),
            due: NOT_DUE,
        };
        Self { all: (0..count).map(host).collect(), stdout: LineBuffer::new(LINE_MAX), turns_max }
    }

    /// Returns a node, unless it was not started or was killed.
    pub(crate) fn node(&self, index: usize) -> Option<&dyn SimulatedNode> {
        self.all[index].node.as_deref()
    }

    pub(crate) fn node_mut(&mut self, index: usize) -> Option<&mut Box<dyn SimulatedNode>> {
        self.all[index].due = DUE_NOW;
        self.all[index].node.as_mut()
    }

    /// Converts a time of the test to the time of a node.
    pub(crate) fn own_time(&self, index: usize, now: Instant) -> Instant {
        let host = &self.all[index];
        if host.uses_clock { host.clock.read(now) } else { now }
    }

    pub(crate) fn disk(&self, index: usize) -> &Disk {
        &self.all[index].disk
    }

    pub(crate) fn disk_mut(&mut self, index: usize) -> &mut Disk {
        self.all[index].due = DUE_NOW;
        &mut self.all[index].disk
    }

    /// Starts a node with the records on its disk. A killed node's unread input and unwritten output are lost.
    ///
    /// # Errors
    /// If the handler cannot read a record. The node runs nevertheless.
    pub(crate) fn start(
        &mut self,
        index: usize,
        now: Instant,
        mut node: Box<dyn SimulatedNode>,
    ) -> Result<(), BadRecord> {
        let host = &mut self.all[index];
        // Each start of a node uses other call ids, like a real process.
        node.set_first_call_id(host.starts << 32);
        host.starts += 1;
        host.clock.restart(now);
        host.uses_clock = node.start_clock(now);
        node.set_start_date(host.clock.start_date());
        let recovered = host.disk.records().try_for_each(|record| node.recover(record));

        host.node = Some(node);
        host.is_paused = false;
        host.lines = LineBuffer::new(LINE_MAX);
        host.has_lines = false;
        host.out = OutBuffer::new();
        host.due = DUE_NOW;
        recovered
    }

    /// Kills a node and crashes its disk. First, the disk ends a write that became durable while the node was paused.
    ///
    /// Returns whether the disk has lost data.
    pub(crate) fn kill(&mut self, index: usize, now: Instant) -> bool {
        let host = &mut self.all[index];
        host.node = None;
        host.due = NOT_DUE;
        host.disk.end_write(now);
        host.disk.crash()
    }

    /// Applies the `clock` faults among the active faults to a node, also if it is killed.
    pub(crate) fn update_clock<'a>(
        &mut self,
        index: usize,
        now: Instant,
        active: impl Iterator<Item = &'a Action>,
    ) {
        let host = &mut self.all[index];
        host.clock.activate(now, active.filter(|action| action.affected_nodes().contains(&index)));
        if let Some(node) = &mut host.node {
            node.set_start_date(host.clock.start_date());
            host.due = DUE_NOW;
        }
    }

    /// Pauses a node. Its clock continues.
    pub(crate) fn pause(&mut self, index: usize) {
        self.all[index].is_paused = true;
        self.all[index].due = NOT_DUE;
    }

    pub(crate) fn resume(&mut self, index: usize) {
        self.all[index].is_paused = false;
        self.all[index].due = DUE_NOW;
    }

    /// Returns the next deadline of a node or disk. While a node polls, only deadlines after `polls_at` count.
    pub(crate) fn next_due(&self, polls_at: Option<Instant>) -> Option<Instant> {
        let counts = |due: &Instant| polls_at.is_none_or(|now| *due > now);
        self.all.iter().flat_map(|host| host.due).flatten().filter(counts).min()
    }

    /// Runs all nodes until they wait. Returns a node that is still busy after the maximum number of turns, such as a
    /// node that polls in a loop.
    pub(crate) fn settle(
        &mut self,
        surroundings: &mut impl Surroundings,
        now: Instant,
        watch: &Watch,
    ) -> Option<usize> {
        let mut busy = None;
        for _ in 0..self.turns_max {
            busy = None;
            for (index, host) in self.all.iter_mut().enumerate() {
                if host.is_idle(surroundings.inbox(index), now) {
                    continue;
                }

                if with_log(surroundings, now, index, |surroundings| {
                    host.take_turn(surroundings.inbox(index), now)
                }) {
                    busy = Some(index);
                }
                pass_assertions(watch, surroundings, now, index);

                while !host.out.is_empty() {
                    read(&mut host.out, &mut self.stdout);
                    for line in self.stdout.lines() {
                        surroundings.handle_line(now, index, line);
                    }
                }
            }

            if busy.is_none() || surroundings.is_over() {
                return None;
            }
        }
        busy
    }
}

impl Host {
    /// Whether the node has no input, and none of its deadlines has passed.
    #[inline]
    fn is_idle(&self, inbox: &OutBuffer, now: Instant) -> bool {
        !self.has_lines && inbox.is_empty() && self.due.iter().flatten().all(|due| *due > now)
    }

    /// Lets the node handle its input, timers and disk, and updates `due`. Returns whether there was anything to handle.
    fn take_turn(&mut self, inbox: &mut OutBuffer, now: Instant) -> bool {
        let Some(node) = self.node.as_mut().filter(|_| !self.is_paused) else {
            self.due = NOT_DUE;
            return false;
        };

        if node.halted().is_some() {
            return self.commit_last_records(now);
        }

        let clock = if self.uses_clock { &self.clock } else { &const { Clock::new() } };
        let own_now = clock.read(now);
        let mut is_busy = false;
        if !self.has_lines && !inbox.is_empty() {
            read(inbox, &mut self.lines);
            self.has_lines = true;
        }
        if self.has_lines {
            self.has_lines = !node.handle_lines(own_now, &mut self.lines, &mut self.out);
            // A node that waits for its disk does not handle the lines and writes no output.
            is_busy = !self.has_lines || !self.out.is_empty();
        }

        let mut due = node.poll_timeout();
        if due.is_some_and(|due| due <= own_now) {
            is_busy = true;
            node.handle_timeout(own_now, &mut self.out);
            due = node.poll_timeout();
        }

        if node.halted().is_some() {
            self.commit_last_records(now);
            return true;
        }

        if self.disk.end_write(now) {
            is_busy = true;
            node.handle_durable(&mut self.out);
            due = node.poll_timeout();
        }
        if let Some(records) = node.poll_persist() {
            self.disk.write(now, records);
            // A write can take no time.
            is_busy |= self.disk.poll_timeout().is_some_and(|due| due <= now);
        }

        self.due = [due.map(|due| clock.reaches(due)), self.disk.poll_timeout()];
        is_busy
    }

    /// Lets the disk of a halted node go on. A process exits after this commit, without the output of its turn.
    #[cold]
    fn commit_last_records(&mut self, now: Instant) -> bool {
        let node = self.node.as_mut().expect("it has halted");
        if self.disk.end_write(now) {
            node.handle_durable(&mut self.out);
        }
        let is_busy = node.poll_persist().map(|records| self.disk.write(now, records)).is_some();
        self.out = OutBuffer::new();
        self.due = [None, self.disk.poll_timeout()];
        is_busy
    }
}

/// Runs code of a node, and records what it logs as its stderr.
#[inline]
pub(super) fn with_log<S: Surroundings, T>(
    surroundings: &mut S,
    now: Instant,
    node: usize,
    run: impl FnOnce(&mut S) -> T,
) -> T {
    let lines = surroundings.capture();
    if lines == Capture::Nothing {
        return run(surroundings);
    }

    let (result, captured) = capture(lines, || run(surroundings));
    if !captured.is_empty() {
        for line in String::from_utf8_lossy(&captured).lines() {
            surroundings.handle_stderr(now, node, line);
        }
    }
    result
}

/// Passes on the assertions of the node that ran last.
pub(super) fn pass_assertions(
    watch: &Watch,
    surroundings: &mut impl Surroundings,
    now: Instant,
    node: usize,
) {
    if let Some(violation) = watch.take_broken() {
        surroundings.fail_assertion(node, &violation);
    }
    for (key, value) in watch.take_values() {
        surroundings.note_value(now, node, &key, &value);
    }
}

/// Moves as many bytes as one `read` call.
fn read(from: &mut OutBuffer, lines: &mut LineBuffer) {
    let space = lines.space();
    let count = space.len().min(from.len());
    space[..count].copy_from_slice(&from.waiting()[..count]);
    from.consume(count);
    lines.filled(count);
}
