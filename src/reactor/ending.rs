//! Decides when the node ends: after a signal, or after the end of stdin and the drain timeout.

use std::io;

use log::debug;
use mio::Poll;
use signal_hook::consts::SIGUSR1;

use super::signals::Signals;
use crate::node::{Handler, Node};
use crate::time::{Duration, Instant};
use crate::wire::out::OutBuffer;

pub(super) struct Ending {
    pub(super) signals: Signals,
    /// Whether a signal has arrived. After that, no input is handled.
    pub(super) is_stopping: bool,
    /// The end of the drain timeout. [`Instant::END`] until stdin ends or a signal arrives.
    pub(super) deadline: Instant,
    drain_timeout: Duration,
}

impl Ending {
    pub(super) fn new(poll: &Poll, drain_timeout: Duration) -> io::Result<Self> {
        Ok(Self { signals: Signals::new(poll)?, is_stopping: false, deadline: Instant::END, drain_timeout })
    }

    /// Handles the signals that have arrived. Returns whether one of them asks for a report.
    #[cold]
    pub(super) fn take_signals(&mut self, now: Instant) -> bool {
        let signals = self.signals.take();
        for &signal in &signals {
            debug!("signal {signal}");
            if signal != SIGUSR1 {
                self.deadline = if self.is_stopping { now } else { now + self.drain_timeout };
                self.is_stopping = true;
            }
        }
        signals.contains(&SIGUSR1)
    }

    /// Starts the drain timeout, unless it runs already.
    pub(super) fn handle_end_of_input(&mut self, now: Instant) {
        self.deadline = self.deadline.min(now + self.drain_timeout);
    }

    /// Whether the node may still handle input and timers.
    #[inline(always)]
    pub(super) fn allows_work(&self, now: Instant) -> bool {
        !self.is_stopping && now < self.deadline
    }

    /// Whether the node has nothing more to wait for.
    #[inline(always)]
    pub(super) fn is_due<H: Handler>(
        &self,
        node: &Node<H>,
        now: Instant,
        has_input_ended: bool,
        out: &OutBuffer,
    ) -> bool {
        let is_late = self.deadline <= now;
        if self.is_stopping {
            return out.is_empty() || is_late;
        }
        has_input_ended && out.is_empty() && (is_late || node.is_idle())
    }

    /// Ends the node. Returns `false` if it has ended already.
    #[cold]
    pub(super) fn shut_down<H: Handler>(
        &mut self,
        node: &mut Node<H>,
        now: Instant,
        out: &mut OutBuffer,
    ) -> bool {
        self.signals.interruptible(|| {
            if self.drain_timeout == Duration::ZERO {
                node.shut_down_handler(now, out)
            } else {
                node.shut_down(now, out)
            }
        })
    }
}
