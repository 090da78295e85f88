//! The attempts that wait in the [link](crate::rpc::link) of a peer, and the one timer of that link.

use std::mem;

use crate::node::context::Context;
use crate::node::timers::TimerEvent;
use crate::rpc::link::Probe;
use crate::rpc::pending::{CallKey, PeerId};
use crate::time::{Duration, Instant};

impl<H> Context<'_, H> {
    /// Holds the next attempt of a call until its link releases it. Its timer is then its deadline.
    pub(super) fn hold_attempt(&mut self, key: CallKey, kind: Probe, deadline: Instant) {
        let (core, calls) = (&mut *self.core, &mut self.continuations.calls);
        let call = calls.get_mut(key).expect("the call is pending");
        core.end_timeout(call.timer);
        // A shared timer needs ascending ids.
        call.timer = core.wheel.hold(deadline, TimerEvent::Attempts { first: call.current_id(), pending: 1 });
        let retries = call.retries().expect("the call allows retries");
        (retries.is_held, retries.time_left) = (true, Duration::ZERO);

        let peer = call.peer;
        let due = core.update_link(peer, |link, now| {
            link.hold(kind, key, |&held| calls.get_mut(held).is_some());
            link.next_release(now)
        });
        self.wake_link(peer, due.expect("an attempt is held"));
    }

    /// Runs a link at this time, or earlier.
    pub(in crate::node) fn wake_link(&mut self, peer: PeerId, due: Instant) {
        match self.core.peers[peer.index()].timer {
            Some((earlier, _)) if earlier <= due => return,
            Some((_, later)) => _ = self.cancel(later),
            None => {}
        }
        // The timer is no effect of the request that happens to start it.
        let origin = mem::take(&mut self.core.writer.effects.current);
        let timer = self.start_once(due - self.core.now, false, move |_, cx| cx.run_link(peer));
        self.core.writer.effects.current = origin;
        self.core.peers[peer.index()].timer = Some((due, timer));
    }

    /// Handles the timeouts of the deliveries to a peer, and sends what its link allows.
    fn run_link(&mut self, peer: PeerId) {
        let (core, calls) = (&mut *self.core, &mut self.continuations.calls);
        core.peers[peer.index()].timer = None;
        let timeouts = core.expire_deliveries(peer);
        let (released, next) = core.update_link(peer, |link, now| {
            if let Some(timeouts) = timeouts {
                link.record_timeouts(timeouts, now);
            }
            (link.release(now, |&held| calls.get_mut(held).is_some()), link.next_release(now))
        });

        for key in released {
            let timer = self.continuations.calls.get_mut(key).expect("the call is pending").timer;
            if let Some(deadline) =
                self.core.wheel.deadline(timer).filter(|&deadline| self.core.now < deadline)
            {
                self.send_attempt(key, deadline);
            }
        }
        if let Some(due) = next {
            self.wake_link(peer, due);
        }
        self.send_deliveries(peer);
    }
}
