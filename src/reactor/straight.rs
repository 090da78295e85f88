//! The straight path of a turn, for a node that sleeps until each line arrives. That is how Maelstrom drives a node.
//!
//! After a sleep, no code is in the cache, and even a test for a rare state takes time. This loop leaves out the steps that a
//! quiet reactor does not need. As soon as one is needed, the general code ends the turn.

use std::io;

use mio::Events;

use super::{Input, Output, Reactor};
use crate::node::{Handler, Node};
use crate::time::Instant;

impl Reactor {
    /// Whether the reactor only waits: it has no input, no output and no duty at the end of each turn.
    #[inline(always)]
    pub(super) fn is_quiet(&self) -> bool {
        self.is_waiting()
            && !self.is_stopping
            && self.durable_log.is_none()
            && !self.trace.is_on()
            && !self.buffers_log
    }

    /// The part of [`is_quiet`](Self::is_quiet) that a straight turn can change.
    #[inline(always)]
    fn is_waiting(&self) -> bool {
        self.input == Input::Drained
            && self.output == Output::Open
            && !self.has_lines
            && self.out.is_empty()
            && !self.should_spin
    }

    /// Runs turns while the reactor is quiet. Returns the start of the last one.
    #[inline(never)]
    pub(super) fn straight_turns<H: Handler>(
        &mut self,
        node: &mut Node<H>,
        events: &mut Events,
    ) -> io::Result<Instant> {
        let mut due = node.poll_timeout();
        loop {
            self.wait(events, due)?;
            let now = self.now();
            if self.input != Input::Ready || self.is_stopping || due.is_some_and(|due| due <= now) {
                return self.finish_turn(node, due, now, false);
            }
            self.last_poll = now;
            self.read()?;
            if self.input != Input::Drained {
                return self.finish_turn(node, due, now, true);
            }

            let waited = now - self.now;
            let lines_before = node.counters().lines;
            self.arrived = now;
            self.last_turn = now;
            node.set_arrival(now);
            self.has_lines = !node.handle_lines(now, &mut self.lines, &mut self.out);
            self.is_output_full = self.has_lines;
            self.handle_due(node, now);

            if node.has_records() {
                self.make_durable(node)?;
            }
            self.release(node)?;
            if self.report_at == Instant::END || self.report_at <= self.now {
                self.observe(node);
            }
            if self.shrink_at != Instant::END || self.has_large_buffer(node) {
                self.shrink_when_due(node, now);
            }

            self.decide_spin(node.counters().lines - lines_before, waited);
            if !self.is_waiting() {
                return Ok(now);
            }
            due = node.poll_timeout();
        }
    }
}
