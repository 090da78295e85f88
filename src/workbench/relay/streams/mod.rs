//! The segments of TCP connections between their sender and their receiver.
//!
//! The segments of a flow arrive in order, and once. A partition holds them, and a lost segment is sent again. After its
//! arrival, a segment waits until the socket of the receiver has room.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::{Flow, Segment};
use crate::time::{Duration, Instant};

/// Maximum memory of a flow, as for a socket of Linux. Beyond it, the sender blocks.
const WINDOW: usize = 4 << 20;

/// While all flows together have this much memory, each one has only the small window. So flows that a fault holds do not
/// stop the others.
const CROWDED: usize = 64 << 20;
const SMALL_WINDOW: usize = 16 << 10;

/// Time after which a lost segment is sent again: the minimum of Linux.
const RETRANSMISSION_DELAY: Duration = Duration::from_millis(200);

/// The network under the flows.
pub(crate) trait Wire {
    /// Sends a segment once. Returns its latency, or `None` if it is lost.
    fn transmit(&mut self, flow: Flow) -> Option<Duration>;
    /// Whether a partition holds the segments that are due.
    fn is_cut(&self, flow: Flow) -> bool;
    /// Requests a call of [`Streams::advance`].
    fn schedule(&mut self, flow: Flow, at: Instant);
    /// Notes why a segment is late, once for each reason.
    fn note_delay(&mut self, flow: Flow, id: u64, delay: Delay);
    fn note_arrival(&mut self, flow: Flow, id: u64);
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delay {
    Partition,
    Loss,
}

/// What the socket of a receiver did with a segment.
#[derive(Clone, Copy)]
pub(crate) enum Taken {
    All,
    /// It had room for only this many bytes.
    Bytes(usize),
    /// There is no such socket.
    Refused,
}

/// See the [module](self).
#[derive(Debug, Default)]
pub(crate) struct Streams {
    /// The flows that have segments.
    queues: BTreeMap<Flow, Queue>,
    /// The flows with a segment that has arrived.
    waiting: BTreeSet<Flow>,
    bytes: usize,
}

#[derive(Debug, Default)]
struct Queue {
    arrived: VecDeque<Segment>,
    in_transit: VecDeque<Transit>,
    bytes: usize,
}

#[derive(Debug)]
struct Transit {
    /// The number of the segment in the journal.
    id: u64,
    segment: Segment,
    /// When the segment arrives, or is sent again if it is lost.
    due: Instant,
    is_lost: bool,
    /// Whether a partition has held it.
    is_held: bool,
}

/// Approximate memory of a segment in bytes.
fn size(segment: &Segment) -> usize {
    segment.bytes().len() + size_of::<Transit>()
}

impl Streams {
    /// Approximate memory in bytes.
    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Number of bytes that the sender of a flow may add.
    pub(crate) fn room(&self, flow: Flow) -> usize {
        let window = if self.bytes < CROWDED { WINDOW } else { SMALL_WINDOW };
        window.saturating_sub(self.queues.get(&flow).map_or(0, |queue| queue.bytes))
    }

    pub(crate) fn send(&mut self, now: Instant, flow: Flow, id: u64, segment: Segment, wire: &mut impl Wire) {
        let queue = self.queues.entry(flow).or_default();
        queue.bytes += size(&segment);
        self.bytes += size(&segment);

        let latency = wire.transmit(flow);
        let due = now + latency.unwrap_or(RETRANSMISSION_DELAY);
        if latency.is_none() {
            wire.note_delay(flow, id, Delay::Loss);
        }
        queue.in_transit.push_back(Transit { id, segment, due, is_lost: latency.is_none(), is_held: false });
        wire.schedule(flow, due);
    }

    /// Lets the segments of a flow arrive that are due.
    pub(crate) fn advance(&mut self, now: Instant, flow: Flow, wire: &mut impl Wire) {
        let Some(queue) = self.queues.get_mut(&flow) else { return };
        if wire.is_cut(flow) {
            return queue.hold(now, flow, wire);
        }

        while let Some(first) = queue.in_transit.front().filter(|first| first.due <= now) {
            if first.is_lost {
                return queue.retransmit(now, flow, wire);
            }
            wire.note_arrival(flow, first.id);
            queue.arrived.extend(queue.in_transit.pop_front().map(|transit| transit.segment));
            self.waiting.insert(flow);
        }
    }

    /// Like [`advance`](Self::advance), for a change of the faults.
    pub(crate) fn advance_all(&mut self, now: Instant, wire: &mut impl Wire) {
        for flow in self.queues.keys().copied().collect::<Vec<_>>() {
            self.advance(now, flow, wire);
        }
    }

    /// Offers a node the segments that have arrived. Returns the flows that it has refused, and whose sender needs a reset.
    pub(crate) fn deliver(
        &mut self,
        node: usize,
        mut take: impl FnMut(Flow, &Segment) -> Taken,
    ) -> Vec<Flow> {
        let mut refused = Vec::new();
        for flow in self.waiting.iter().copied().filter(|flow| flow.to.node == node).collect::<Vec<_>>() {
            let queue = self.queues.get_mut(&flow).expect("a waiting flow has segments");
            self.bytes -= queue.bytes;
            if queue.deliver(|segment| take(flow, segment)).is_err() {
                refused.push(flow);
            }
            self.bytes += queue.bytes;

            if queue.arrived.is_empty() {
                self.waiting.remove(&flow);
            }
            if queue.bytes == 0 {
                self.queues.remove(&flow);
            }
        }
        refused
    }
}

/// A receiver has no socket for an opening or a chunk.
struct Refused;

impl Queue {
    fn hold(&mut self, now: Instant, flow: Flow, wire: &mut impl Wire) {
        // A long partition holds many segments, so this examines only those that are new.
        let new = self.in_transit.iter().rev().take_while(|transit| !transit.is_held).count();
        let first_new = self.in_transit.len() - new;
        for transit in self.in_transit.range_mut(first_new..).take_while(|transit| transit.due <= now) {
            transit.is_held = true;
            wire.note_delay(flow, transit.id, Delay::Partition);
        }
    }

    /// Sends all lost segments together, as TCP does.
    fn retransmit(&mut self, now: Instant, flow: Flow, wire: &mut impl Wire) {
        let latency = wire.transmit(flow);
        let due = now + latency.unwrap_or(RETRANSMISSION_DELAY);
        for transit in self.in_transit.iter_mut().filter(|transit| transit.is_lost) {
            transit.due = due;
            transit.is_lost = latency.is_none();
        }
        wire.schedule(flow, due);
    }

    fn deliver(&mut self, mut take: impl FnMut(&Segment) -> Taken) -> Result<(), Refused> {
        let mut result = Ok(());
        while let Some(mut segment) = self.arrived.pop_front() {
            self.bytes -= size(&segment);
            match (take(&segment), &mut segment) {
                // A reset does not wait for a receiver that reads nothing.
                (Taken::Bytes(count), Segment::Data(bytes))
                    if self.arrived.back() != Some(&Segment::Reset) =>
                {
                    bytes.drain(..count);
                    self.bytes += size(&segment);
                    self.arrived.push_front(segment);
                    break;
                }
                (Taken::Bytes(_), _) => self.drop_until_reset(),
                (Taken::Refused, Segment::Open | Segment::Data(_)) => result = Err(Refused),
                (Taken::All | Taken::Refused, _) => {}
            }
        }
        result
    }

    fn drop_until_reset(&mut self) {
        let dropped = self.arrived.drain(..self.arrived.len().saturating_sub(1));
        self.bytes -= dropped.map(|segment| size(&segment)).sum::<usize>();
    }
}
