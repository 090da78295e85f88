//! The connections within a node. They have no latency, no faults and no events.
//!
//! They pass the tracer because two Unix sockets alone hold fewer bytes than TCP, and end in another way.

use super::ends::{Ends, Reach};
use crate::time::{Duration, Instant};
use crate::workbench::relay::streams::{Delay, Streams, Taken, Wire};
use crate::workbench::relay::{Flow, Segment};

#[derive(Default)]
pub(super) struct Local(Streams);

impl Local {
    /// Moves all bytes for which there is room. Returns whether a socket has changed.
    pub(super) fn pump(&mut self, node: usize, ends: &mut Ends) -> bool {
        let mut has_changed = false;
        while self.step(node, ends) {
            has_changed = true;
        }
        has_changed
    }

    fn step(&mut self, node: usize, ends: &mut Ends) -> bool {
        let mut has_moved = false;
        for flow in ends.ready(node, Reach::SameNode) {
            for segment in ends.read(flow, |flow| self.0.room(flow)).0 {
                has_moved = true;
                self.send(flow, segment);
            }
        }

        let refused = self.0.deliver(Instant::START, node, |flow, segment| {
            let taken = ends.deliver(flow, segment);
            has_moved |= !matches!(taken, Taken::Bytes(0));
            taken
        });
        for flow in refused {
            self.send(flow.reversed(), Segment::Reset);
        }
        has_moved
    }

    fn send(&mut self, flow: Flow, segment: Segment) {
        self.0.send(Instant::START, flow, 0, segment, &mut Direct);
        self.0.advance(Instant::START, flow, &mut Direct);
    }
}

struct Direct;

impl Wire for Direct {
    fn transmit(&mut self, _: Flow) -> Option<Duration> {
        Some(Duration::ZERO)
    }

    fn is_cut(&self, _: Flow) -> bool {
        false
    }

    fn schedule(&mut self, _: Flow, _: Instant) {}

    fn note_delay(&mut self, _: Flow, _: u64, _: Delay) {}

    fn note_arrival(&mut self, _: Flow, _: u64) {}
}
