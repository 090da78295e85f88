//! Moves the bytes of sockets between the tracer and the network of a test.

use super::flood::Flood;
use crate::workbench::relay::incidents::OUTSIDE_PEER;
use crate::workbench::relay::streams::Taken;
use crate::workbench::tracer::Tracer;
use crate::workbench::world::World;

const OVERFLOW_NOTE: &str = "a UDP socket is full and drops datagrams; there is no note for further ones";

/// Gives a node what has arrived for its sockets, and takes what they have sent. Returns whether anything has moved.
pub(super) fn relay(tracer: &mut Tracer, world: &mut World, flood: &mut Flood, node: usize) -> bool {
    let sockets = &tracer.sockets;
    if let Some((node, reason)) = sockets.take_outside_ending() {
        world.end_at_limit(node, OUTSIDE_PEER, reason);
    }
    if !sockets.are_used() {
        return false;
    }

    let mut has_moved = false;
    let network = world.network();
    for parcel in sockets.collect(node, |flow| network.room(flow)) {
        has_moved = true;
        flood.count_parcel(node, parcel.kind());
        network.send_parcel(parcel);
    }
    network.deliver_segments(node, |flow, segment| {
        let taken = sockets.deliver(flow, segment);
        has_moved |= matches!(taken, Taken::All | Taken::Bytes(1..));
        taken
    });
    for datagram in network.take_datagrams(node) {
        has_moved = true;
        sockets.deliver_datagram(datagram);
    }

    if sockets.take_overflow() {
        let now = world.now();
        world.event_log().note(now, Some(node), OVERFLOW_NOTE);
    }
    if let Some(limit) = sockets.take_limit() {
        world.end_at_limit(node, "sockets", limit);
    }
    if has_moved {
        tracer.wake(node);
    }
    has_moved
}
