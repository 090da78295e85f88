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
    /// Whether the segments that are due have to wait: for the end of a partition, or for the receiver's power.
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
    /// The flows whose way back is cut, and when the first segment was sent that has arrived in spite of that.
    unacknowledged: BTreeMap<Flow, Instant>,
    bytes: usize,
}

#[derive(Debug, Default)]
struct Queue {
    arrived: VecDeque<Segment>,
    /// When the receiver last took bytes, if it had no room for all.
    stalled_since: Option<Instant>,
    in_transit: VecDeque<Transit>,
    bytes: usize,
}

#[derive(Debug)]
struct Transit {
    /// The number of the segment in the journal.
    id: u64,
    segment: Segment,
    sent: Instant,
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

    /// The flows that have segments.
    pub(crate) fn flows(&self) -> impl Iterator<Item = Flow> {
        self.queues.keys().copied()
    }

    pub(crate) fn has_segments(&self, flow: Flow) -> bool {
        self.queues.contains_key(&flow)
    }

    /// When the oldest segment was sent for which the sender has no acknowledgement.
    pub(crate) fn unacknowledged_since(&self, flow: Flow) -> Option<Instant> {
        let in_transit = || Some(self.queues.get(&flow)?.in_transit.front()?.sent);
        self.unacknowledged.get(&flow).copied().or_else(in_transit)
    }

    /// Since when the receiver has taken nothing of the bytes that have arrived.
    pub(crate) fn stalled_since(&self, flow: Flow) -> Option<Instant> {
        self.queues.get(&flow)?.stalled_since
    }

    /// Removes the segments that need a retransmission, and all later ones. Returns their numbers.
    pub(crate) fn abandon(&mut self, flow: Flow, wire: &impl Wire) -> Vec<u64> {
        self.unacknowledged.remove(&flow);
        let Some(queue) = self.queues.get_mut(&flow) else { return Vec::new() };
        let is_kept = |transit: &&Transit| !transit.is_lost && !wire.is_cut(flow);
        let dropped = queue.in_transit.split_off(queue.in_transit.iter().take_while(is_kept).count());

        let bytes: usize = dropped.iter().map(|transit| size(&transit.segment)).sum();
        queue.bytes -= bytes;
        self.bytes -= bytes;
        if queue.bytes == 0 {
            self.queues.remove(&flow);
        }
        dropped.iter().map(|transit| transit.id).collect()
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
        let is_lost = latency.is_none();
        queue.in_transit.push_back(Transit { id, segment, sent: now, due, is_lost, is_held: false });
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
            if wire.is_cut(flow.reversed()) {
                self.unacknowledged.entry(flow).or_insert(first.sent);
            }
            queue.arrived.extend(queue.in_transit.pop_front().map(|transit| transit.segment));
            self.waiting.insert(flow);
        }
    }

    /// Like [`advance`](Self::advance), for a change of the faults.
    pub(crate) fn advance_all(&mut self, now: Instant, wire: &mut impl Wire) {
        self.unacknowledged.retain(|&flow, _| wire.is_cut(flow) || wire.is_cut(flow.reversed()));
        for flow in self.queues.keys().copied().collect::<Vec<_>>() {
            self.advance(now, flow, wire);
        }
    }

    /// Offers a node the segments that have arrived. Returns the flows that it has refused, and whose sender needs a reset.
    pub(crate) fn deliver(
        &mut self,
        now: Instant,
        node: usize,
        mut take: impl FnMut(Flow, &Segment) -> Taken,
    ) -> Vec<Flow> {
        let mut refused = Vec::new();
        for flow in self.waiting.iter().copied().filter(|flow| flow.to.node == node).collect::<Vec<_>>() {
            let queue = self.queues.get_mut(&flow).expect("a waiting flow has segments");
            self.bytes -= queue.bytes;
            if queue.deliver(now, |segment| take(flow, segment)).is_err() {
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

    fn deliver(&mut self, now: Instant, mut take: impl FnMut(&Segment) -> Taken) -> Result<(), Refused> {
        let mut result = Ok(());
        while let Some(mut segment) = self.arrived.pop_front() {
            self.bytes -= size(&segment);
            let stalled_since = self.stalled_since.take();
            match (take(&segment), &mut segment) {
                // A reset does not wait for a receiver that reads nothing.
                (Taken::Bytes(count), Segment::Data(bytes))
                    if self.arrived.back() != Some(&Segment::Reset) =>
                {
                    self.stalled_since = stalled_since.filter(|_| count == 0).or(Some(now));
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
