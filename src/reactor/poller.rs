//! Waits for stdin, stdout, signals, other threads and the next deadline.

use std::io;
use std::time::Duration;

use mio::{Events, Poll, Token};

use super::alarm::Alarm;
use crate::time::Instant;

pub(super) const STDIN: Token = Token(0);
pub(super) const STDOUT: Token = Token(1);
pub(super) const SIGNALS: Token = Token(2);
pub(super) const OTHER_THREADS: Token = Token(3);
pub(super) const ALARM: Token = Token(4);

pub(super) struct Poller {
    pub(super) poll: Poll,
    /// The events of the last [`wait`](Self::wait).
    pub(super) events: Events,
    pub(super) alarm: Alarm,
}

impl Poller {
    pub(super) fn new() -> io::Result<Self> {
        let poll = Poll::new()?;
        Ok(Self { alarm: Alarm::new(&poll, ALARM), events: Events::with_capacity(8), poll })
    }

    /// Returns the timeout of a wait that ends at `wake_at`. It is `None` if an event ends the wait in time.
    #[inline(always)]
    pub(super) fn timeout(&mut self, wake_at: Instant, now: Instant) -> Option<Duration> {
        let has_alarm = wake_at > now && self.alarm.rings_by(wake_at, now);
        (!has_alarm).then(|| (wake_at - now).into())
    }

    #[inline(always)]
    pub(super) fn wait(&mut self, mut timeout: Option<Duration>) -> io::Result<()> {
        // When a stopped process continues, the poll fails before it returns the events of the pause.
        while let Err(error) = self.poll.poll(&mut self.events, timeout) {
            if error.kind() != io::ErrorKind::Interrupted {
                return Err(error);
            }
            timeout = Some(Duration::ZERO);
        }
        Ok(())
    }
}
