//! Writes the node's messages to stdout.

use std::io;

use mio::{Interest, Poll};
use rustix::io::Errno;

use super::fd::Descriptor;
use super::poller::STDOUT;
use crate::wire::out::{HIGH_WATER, LOW_WATER, OutBuffer};

pub(super) struct Output {
    stdout: Descriptor,
    pub(super) buffer: OutBuffer,
    state: State,
    /// Whether the buffer has reached its high-water mark. Then input and timers wait until it falls to the low-water mark,
    /// except for [overdue timeouts](crate::node::Node::handle_overdue).
    pub(super) is_full: bool,
}

/// The poll watches stdout only while it is blocked, because each read at the other end would cause an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Open,
    /// Stdout has no room, and is watched.
    Blocked,
    /// Stdout has room again, and is still watched.
    Watched,
}

impl Output {
    pub(super) fn open() -> io::Result<Self> {
        Ok(Self {
            stdout: Descriptor::stdout()?,
            buffer: OutBuffer::new(),
            state: State::Open,
            is_full: false,
        })
    }

    pub(super) fn handle_event(&mut self) {
        if self.state == State::Blocked {
            self.state = State::Watched;
        }
    }

    /// Writes the buffer, in one call if stdout has room for it.
    #[inline(always)]
    pub(super) fn write(&mut self, poll: &Poll) -> io::Result<()> {
        // Timers can also fill the buffer. Without a wait for the low-water mark, they would leave requests no room.
        self.is_full |= self.buffer.len() >= HIGH_WATER;

        while self.state != State::Blocked && !self.buffer.is_empty() {
            match self.stdout.write(self.buffer.waiting()) {
                Ok(count) => {
                    self.buffer.consume(count);
                    // After a partial write, stdout has no room: see epoll(7).
                    if !self.buffer.is_empty() {
                        self.wait_for_room(poll)?;
                    }
                }
                Err(Errno::AGAIN) => self.wait_for_room(poll)?,
                Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }

        if self.state == State::Watched {
            self.stdout.unwatch(poll)?;
            self.state = State::Open;
        }
        self.is_full &= self.buffer.len() > LOW_WATER;
        Ok(())
    }

    /// Postpones writes until the next event of stdout, unless stdout is always ready.
    #[cold]
    fn wait_for_room(&mut self, poll: &Poll) -> io::Result<()> {
        if self.state == State::Watched || self.stdout.watch(poll, STDOUT, Interest::WRITABLE)? {
            self.state = State::Blocked;
        }
        Ok(())
    }
}
