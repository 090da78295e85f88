//! The limit for the deliveries that are in flight to a peer.
//!
//! The window grows with each response, until responses take much longer than the fastest one. That shows a queue in the
//! link, which would delay all other calls. The window then shrinks, as it does at each timeout.

use crate::time::Duration;

/// A message costs this many bytes in addition to its own, so the window also limits the number of messages.
const MESSAGE_COST: usize = 256;

/// The size of a new window: about 50 short messages.
const SIZE_MIN: usize = 16 << 10;

/// About 100,000 short messages.
pub(crate) const SIZE_MAX: usize = 32 << 20;

/// Maximum time that the window adds to a round trip.
const QUEUE_MAX: Duration = Duration::from_millis(750);

/// A queue delays each response, whereas jitter delays some. So only this many slow responses in a row show a queue.
const SLOW_IN_A_ROW: u32 = 8;

/// Returns the place that a body of this length takes in a window.
pub(crate) const fn cost(length: usize) -> usize {
    length + MESSAGE_COST
}

#[derive(Debug)]
pub(crate) struct Window {
    size: usize,
    /// The shortest round trip.
    fastest: Duration,
    /// Number of slow responses in a row.
    slow: u32,
}

impl Window {
    pub(super) const NEW: Self = Self { size: SIZE_MIN, fastest: Duration::MAX, slow: 0 };

    /// Whether a further message may leave, however long it is. `load` is the cost of those in flight.
    pub(crate) const fn has_room(&self, load: usize) -> bool {
        load < self.size
    }

    /// Records the round trip of a message with this cost.
    pub(crate) fn record_response(&mut self, cost: usize, took: Duration, load: usize) {
        // The smallest window causes no queue, so the link itself has become slower.
        self.fastest = if self.size == SIZE_MIN { took } else { self.fastest.min(took) };
        let delay = took - self.fastest;
        self.slow = if delay > QUEUE_MAX { self.slow.saturating_add(1) } else { 0 };
        if self.slow >= SLOW_IN_A_ROW {
            self.shrink(cost);
        } else if 2 * load >= self.size {
            // In each round trip, the window doubles. Without any delay, it becomes four times as large.
            let growth = if delay * 8 < self.fastest { 3 * cost } else { cost };
            self.size = (self.size + growth).min(SIZE_MAX);
        }
    }

    /// Records messages with this cost that were lost or have queued up.
    pub(super) fn shrink(&mut self, cost: usize) {
        self.size = self.size.saturating_sub(cost / 2).max(SIZE_MIN);
    }
}
