//! Reads stdin into one buffer, and passes its lines to the node.

use std::io;

use mio::event::Event;
use mio::{Interest, Poll};
use rustix::io::{Errno, ioctl_fionread};

use super::fd::Descriptor;
use super::poller::STDIN;
use crate::node::{Handler, Node};
use crate::time::Instant;
use crate::wire::lines::{LineBuffer, NextLine};
use crate::wire::out::OutBuffer;

pub(super) struct Input {
    stdin: Descriptor,
    pub(super) lines: LineBuffer,
    state: State,
    /// The start of the first turn that has had the lines in the buffer. `None` if the last turn has left no lines.
    arrived: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Stdin is empty until the next event.
    Drained,
    /// Stdin can have data. After a short read, a pipe is drained.
    Ready,
    /// Stdin must be read until a read returns 0 bytes or `EAGAIN`. Perhaps no event follows, because the other end is
    /// closed or the descriptor is not watched.
    ReadyToEnd,
    Ended,
}

impl Input {
    pub(super) fn open(poll: &Poll, max_line: usize) -> io::Result<Self> {
        let stdin = Descriptor::stdin()?;
        let is_watched = stdin.watch(poll, STDIN, Interest::READABLE)?;
        // If all writers close a named pipe before it is opened again, only a read reports its end, never the poll.
        let state = if is_watched && !stdin.is_pipe() { State::Drained } else { State::ReadyToEnd };
        Ok(Self { stdin, lines: LineBuffer::new(max_line), state, arrived: None })
    }

    #[inline(always)]
    pub(super) fn handle_event(&mut self, event: &Event) {
        if matches!(self.state, State::Drained | State::Ready) {
            self.state =
                if event.is_read_closed() || event.is_error() { State::ReadyToEnd } else { State::Ready };
        }
    }

    /// Reads once, unless stdin is known to be empty or the buffer still has lines.
    #[inline(always)]
    pub(super) fn read(&mut self) -> io::Result<()> {
        if !self.is_readable() || self.lines.has_lines() {
            return Ok(());
        }

        let space = self.lines.space();
        let room = space.len();
        match self.stdin.read(space) {
            Ok(0) => self.state = State::Ended,
            Ok(count) => {
                self.lines.filled(count);
                // After a short read, the pipe is empty, and the next byte causes an event: see epoll(7).
                // A pipe in packet mode breaks this rule, but only its writer has that flag: see docs/limits.md.
                if count < room && self.state == State::Ready && self.stdin.is_pipe() {
                    self.state = State::Drained;
                }
            }
            Err(error) => self.handle_error(error)?,
        }
        Ok(())
    }

    /// Looks for input without an event, because the process can have been stopped since the poll.
    #[inline(never)]
    pub(super) fn read_again(&mut self) -> io::Result<()> {
        // Only a read shows whether an incomplete line is the last one.
        let can_have_input =
            || self.lines.has_incomplete_line() || ioctl_fionread(&self.stdin).is_ok_and(|unread| unread > 0);
        if self.state == State::Drained && can_have_input() {
            self.state = State::Ready;
        }
        self.read()
    }

    #[cold]
    fn handle_error(&mut self, error: Errno) -> io::Result<()> {
        match error {
            Errno::AGAIN => self.state = State::Drained,
            Errno::INTR => {}
            Errno::CONNRESET => self.state = State::Ended,
            // The terminal was closed.
            Errno::IO if rustix::termios::isatty(&self.stdin) => self.state = State::Ended,
            _ => return Err(io::Error::other(format!("stdin cannot be read: {}", io::Error::from(error)))),
        }
        Ok(())
    }

    /// Passes the lines to the node. Returns `false` if the node has stopped before their end.
    #[inline(always)]
    pub(super) fn handle_lines<H: Handler>(
        &mut self,
        node: &mut Node<H>,
        now: Instant,
        out: &mut OutBuffer,
    ) -> bool {
        let arrived = self.arrived.unwrap_or(now);
        node.set_arrival(arrived);
        let has_room = node.handle_lines(now, &mut self.lines, out);
        self.arrived = self.lines.has_lines().then_some(arrived);
        if self.has_ended() {
            self.handle_last_line(node, now, out);
        }
        has_room
    }

    #[cold]
    fn handle_last_line<H: Handler>(&mut self, node: &mut Node<H>, now: Instant, out: &mut OutBuffer) {
        match self.lines.last_line() {
            Some(NextLine::Line(line)) => node.handle_line(now, line, out),
            Some(NextLine::TooLong(length)) => node.handle_too_long(length),
            None => {}
        }
    }

    /// Whether the buffer or stdin can have lines that were not handled.
    #[inline(always)]
    pub(super) const fn has_backlog(&self) -> bool {
        self.lines.has_lines() || self.is_readable()
    }

    /// Number of bytes that have arrived in stdin, after [`read_again`](Self::read_again). The rest of a file does not count.
    pub(super) fn unread(&self) -> u64 {
        if !self.is_readable() || self.stdin.is_file() {
            return 0;
        }
        // A device that cannot count its bytes is always ready, like a file. The end of the input can have arrived too. It
        // counts as a byte, because it completes a last line without a newline.
        ioctl_fionread(&self.stdin).unwrap_or(0) + 1
    }

    /// Whether there is no complete line, and only an event can bring one.
    #[inline(always)]
    pub(super) fn is_waiting(&self) -> bool {
        self.state == State::Drained && !self.lines.has_lines()
    }

    /// Whether stdin has ended. That is noticed only after all complete lines were handled.
    #[inline(always)]
    pub(super) fn has_ended(&self) -> bool {
        self.state == State::Ended
    }

    #[inline(always)]
    const fn is_readable(&self) -> bool {
        matches!(self.state, State::Ready | State::ReadyToEnd)
    }
}
