//! The limit for the deliveries that are in flight to a peer.
//!
//! The window doubles with each round trip, until responses take much longer than the fastest one. That shows a queue in
//! the link, which would delay all other calls. It shrinks with each retry that times out.

use crate::time::Duration;

/// A message costs this many bytes in addition to its own, so the window also limits the number of messages.
const MESSAGE_COST: usize = 256;

/// The size of a new window: about 50 short messages.
const SIZE_MIN: usize = 16 << 10;

/// About 100,000 short messages.
pub(crate) const SIZE_MAX: usize = 32 << 20;

/// Maximum time that the window adds to a round trip.
const QUEUE_MAX: Duration = Duration::from_millis(750);

/// Returns the place that a body of this length takes in a window.
pub(crate) const fn cost(length: usize) -> usize {
    length + MESSAGE_COST
}

#[derive(Debug)]
pub(crate) struct Window {
    size: usize,
    /// The shortest round trip.
    fastest: Duration,
}

impl Window {
    pub(super) const NEW: Self = Self { size: SIZE_MIN, fastest: Duration::MAX };

    /// Whether a further message may leave, however long it is. `load` is the cost of those in flight.
    pub(crate) const fn has_room(&self, load: usize) -> bool {
        load < self.size
    }

    /// Records the round trip of a message with this cost.
    pub(crate) fn record_response(&mut self, cost: usize, took: Duration, load: usize) {
        // The smallest window causes no queue, so the link itself has become slower.
        self.fastest = if self.size == SIZE_MIN { took } else { self.fastest.min(took) };
        if took - self.fastest > QUEUE_MAX {
            self.shrink(cost);
        } else if 2 * load >= self.size {
            self.size = (self.size + cost).min(SIZE_MAX);
        }
    }

    /// Records messages with this cost that were lost or have queued up.
    pub(super) fn shrink(&mut self, cost: usize) {
        self.size = self.size.saturating_sub(cost / 2).max(SIZE_MIN);
    }
}
