//! Moves the bytes of sockets between the tracer and the network of a test.

use super::flood::Flood;
use crate::time::Instant;
use crate::workbench::relay::connection::Expiry;
use crate::workbench::relay::streams::Taken;
use crate::workbench::relay::{Control, Segment, SocketMessage};
use crate::workbench::tracer::Tracer;
use crate::workbench::world::World;

const OVERFLOW_NOTE: &str = "a UDP socket is full and drops datagrams; there is no note for further ones";

/// Gives a node what has arrived for its sockets, and takes what they have sent. Returns whether anything has moved.
pub(super) fn relay(tracer: &mut Tracer, world: &mut World, flood: &mut Flood, node: usize) -> bool {
    let sockets = &tracer.sockets;
    if let Some((node, reason)) = sockets.take_outside_ending() {
        world.end_for_outside_peer(node, reason);
    }
    if !sockets.are_used() {
        return false;
    }

    let mut has_moved = false;
    let network = world.network();
    for message in sockets.collect(node, |flow| network.room(flow)) {
        has_moved = true;
        flood.count_socket_message(node, message.kind());
        if let SocketMessage::Segment(flow, Segment::Reset) = message {
            network.abandon_flow(flow);
        }
        network.send_socket_message(message);
    }
    for (flow, control) in network.take_controls(node) {
        has_moved = true;
        if let Some(response) = sockets.deliver_control(flow, control) {
            network.send_socket_message(response);
        }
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

/// Passes the time to the connections of all nodes, and handles their timers.
pub(super) fn expire_timers(tracer: &mut Tracer, world: &mut World, now: Instant) {
    let network = world.network();
    for (flow, expiry) in tracer.sockets.handle_timeout(now, |flow, has_peer| network.path(flow, has_peer)) {
        match expiry {
            Expiry::Retransmit => network.send_socket_message(SocketMessage::Control(flow, Control::Request)),
            Expiry::ProvokeReset => {
                network.send_socket_message(SocketMessage::Segment(flow.reversed(), Segment::Reset));
            }
            Expiry::TimeOut | Expiry::Abort => {
                let note = format!("connection {} to n{} timed out", flow.connection, flow.to.node);
                network.journal.events.note(now, Some(flow.from.node), &note);
                network.abandon_flow(flow);
                if expiry == Expiry::Abort {
                    network.send_socket_message(SocketMessage::Control(flow, Control::Abort));
                }
                tracer.wake(flow.from.node);
            }
        }
    }
}
