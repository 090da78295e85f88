//! Passes the TCP and UDP of nodes through the network of the cluster, and records them in the journal.

use std::mem;

use super::Cluster;
use super::agenda::Event;
use super::failure::FailureKind;
use crate::time::{Duration, Instant};
use crate::workbench::environment::journal::{Address, Dropped};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::relay::connection::PathState;
use crate::workbench::relay::streams::{Delay, Streams, Taken, Wire};
use crate::workbench::relay::{Control, Datagram, Flow, Segment, SocketMessage};

const fn link(flow: Flow) -> [Address; 2] {
    [Address::Node(flow.from.node), Address::Node(flow.to.node)]
}

impl<E> Cluster<E> {
    pub(crate) fn send_socket_message(&mut self, message: SocketMessage) {
        let [sender, receiver] = message.endpoints().map(|endpoint| endpoint.node);
        let id = self.journal.sent(self.now, Address::Node(sender), Address::Node(receiver), &message.body());
        match message {
            SocketMessage::Segment(flow, segment) => {
                self.with_streams(|streams, cluster| streams.send(cluster.now, flow, id, segment, cluster));
            }
            SocketMessage::Control(flow, control) => match self.transmit(flow) {
                Some(latency) => {
                    self.agenda.insert(self.now + latency, Event::Control(Box::new((id, flow, control))));
                }
                None => self.drop_on_link(id, Dropped::Loss, Address::Node(sender), Address::Node(receiver)),
            },
            SocketMessage::Datagram(datagram) => self.send_datagram(id, &datagram),
        }

        let limit = self.packets.bytes_max();
        if self.sockets.streams.bytes() + self.sockets.datagram_bytes > limit {
            let reason = format!(
                "sockets have more than {limit} bytes in transit, the limit of the network; n{sender} reached it with a \
                 message to n{receiver}"
            );
            self.fail(sender, FailureKind::Limit("bytes in transit"), reason, None);
        }
    }

    /// Number of bytes that the network takes from a socket that has some. The first 0 of each link gets a note.
    pub(crate) fn room(&mut self, flow: Flow) -> usize {
        let room = self.sockets.streams.room(flow);
        if room == 0 && self.sockets.blocked_links.insert([flow.from.node, flow.to.node]) {
            let note = format!(
                "connection {} to n{} has its maximum of bytes in transit, so writes to it can block",
                flow.connection, flow.to.node
            );
            self.journal.events.note(self.now, Some(flow.from.node), &note);
        }
        room
    }

    /// Offers a node the segments that have arrived, and resets the connections for which it has no socket.
    pub(crate) fn deliver_segments(&mut self, node: usize, take: impl FnMut(Flow, &Segment) -> Taken) {
        if !self.has_power(node) {
            return;
        }
        for flow in self.sockets.streams.deliver(self.now, node, take) {
            self.send_socket_message(SocketMessage::Segment(flow.reversed(), Segment::Reset));
        }
    }

    pub(crate) fn take_controls(&mut self, node: usize) -> Vec<(Flow, Control)> {
        self.sockets.arrived_controls.extract_if(.., |(flow, _)| flow.to.node == node).collect()
    }

    pub(crate) fn take_datagrams(&mut self, node: usize) -> Vec<Datagram> {
        self.sockets.arrived.extract_if(.., |datagram| datagram.to.node == node).collect()
    }

    /// Describes the network for a timer of the socket that sends a flow.
    pub(crate) fn path(&self, flow: Flow, has_peer_socket: bool) -> PathState {
        let streams = &self.sockets.streams;
        let latency = |flow: Flow| self.network.probe(self.now, flow.from.node, flow.to.node);
        let latencies = latency(flow).zip(latency(flow.reversed())).filter(|_| self.has_power(flow.to.node));
        PathState {
            unacknowledged_since: streams.unacknowledged_since(flow),
            stalled_since: streams.stalled_since(flow),
            round_trip: latencies.map(|(there, back)| there + back),
            is_peer_gone: !has_peer_socket && !streams.has_segments(flow.reversed()),
        }
    }

    /// Drops the segments of a flow that wait for a retransmission, because their sender has given up.
    pub(crate) fn abandon_flow(&mut self, flow: Flow) {
        let cause = if self.network.is_blocked(flow.from.node, flow.to.node) {
            Dropped::Partition
        } else if self.has_power(flow.to.node) {
            Dropped::Loss
        } else {
            Dropped::DeadReceiver
        };
        self.with_streams(|streams, cluster| {
            for id in streams.abandon(flow, cluster) {
                let fault = match cause {
                    Dropped::DeadReceiver => cluster.last_kill(flow.to.node),
                    _ => cluster.journal.delaying_fault(id),
                };
                cluster.journal.dropped_at(cluster.now, id, cause, fault);
            }
        });
    }

    /// Whether the kill of a node in this instant is a power loss.
    pub(crate) fn loses_power(&self, node: usize) -> bool {
        self.last_power_loss(node).is_some_and(|window| window.to.is_none_or(|to| to == self.now))
    }

    /// Drops the segments of a node that wait for a retransmission.
    pub(crate) fn abandon_flows(&mut self, node: usize) {
        let own: Vec<_> = self.sockets.streams.flows().filter(|flow| flow.from.node == node).collect();
        for flow in own {
            self.abandon_flow(flow);
        }
    }

    /// The last kill of a node, if it was a power loss.
    fn last_power_loss(&self, node: usize) -> Option<&Window> {
        Some(&self.nemesis.windows[self.last_kill(node)?]).filter(|window| window.fault.needs_files())
    }

    /// Whether the kernel of a node's host responds. It does so also while the node is killed or paused.
    fn has_power(&self, node: usize) -> bool {
        !self.nodes[node].is_dead || self.last_power_loss(node).is_none_or(|window| window.to.is_some())
    }

    pub(super) fn handle_control(&mut self, id: u64, flow: Flow, control: Control) {
        let [sender, receiver] = link(flow);
        if !(self.is_cut(flow) && self.drop_on_arrival(id, sender, flow.to.node)) {
            self.journal.received(self.now, sender, receiver, id);
            self.sockets.arrived_controls.push((flow, control));
        }
    }

    /// Lets the segments of a flow arrive that are due.
    pub(super) fn advance_flow(&mut self, flow: Flow) {
        self.with_streams(|streams, cluster| streams.advance(cluster.now, flow, cluster));
    }

    /// Lets the segments arrive that a partition or a power loss has held.
    pub(super) fn advance_flows(&mut self) {
        self.with_streams(|streams, cluster| streams.advance_all(cluster.now, cluster));
    }

    fn with_streams(&mut self, change: impl FnOnce(&mut Streams, &mut Self)) {
        let mut streams = mem::take(&mut self.sockets.streams);
        change(&mut streams, self);
        self.sockets.streams = streams;
    }

    fn limit_latency(&mut self, drawn: Duration) -> Duration {
        let latency = self.sockets.latency_max.map_or(drawn, |max| drawn.min(max));
        self.sockets.has_limited_latency |= latency < drawn;
        latency
    }

    fn send_datagram(&mut self, id: u64, datagram: &Datagram) {
        let [sender, receiver] = [datagram.from.node, datagram.to.node].map(Address::Node);
        for delay in self.draw_delivery(id, sender, receiver).copies {
            let delay = self.limit_latency(delay);
            let arrival = self.keep_order(sender, receiver, self.now + delay);
            self.sockets.datagram_bytes += datagram.size();
            self.agenda.insert(arrival, Event::Datagram(Box::new((id, datagram.clone()))));
        }
    }

    pub(super) fn handle_datagram(&mut self, id: u64, datagram: Datagram) {
        self.sockets.datagram_bytes -= datagram.size();
        let [sender, receiver] = [datagram.from.node, datagram.to.node].map(Address::Node);
        if !self.drop_on_arrival(id, sender, datagram.to.node) {
            self.journal.received(self.now, sender, receiver, id);
            self.sockets.arrived.push(datagram);
        }
    }
}

impl<E> Wire for Cluster<E> {
    fn transmit(&mut self, flow: Flow) -> Option<Duration> {
        let [sender, receiver] = link(flow);
        let mut delivery = self.network.send(self.now, sender, receiver);
        // TCP removes duplicates.
        delivery.copies.truncate(1);
        self.nemesis.note_delivery(sender, receiver, &delivery);
        delivery.copies.first().map(|&latency| self.limit_latency(latency))
    }

    fn is_cut(&self, flow: Flow) -> bool {
        self.network.is_blocked(flow.from.node, flow.to.node) || !self.has_power(flow.to.node)
    }

    fn schedule(&mut self, flow: Flow, at: Instant) {
        self.agenda.insert(at, Event::Segment(Box::new(flow)));
    }

    fn note_delay(&mut self, flow: Flow, id: u64, delay: Delay) {
        let [sender, receiver] = link(flow);
        let cause = match delay {
            Delay::Partition => Dropped::Partition,
            Delay::Loss => Dropped::Loss,
        };
        if let Some(fault) = self.charge_fault(cause, sender, receiver) {
            self.nemesis.windows[fault].delayed_segments += 1;
            self.journal.delayed(id, fault);
        }
    }

    fn note_arrival(&mut self, flow: Flow, id: u64) {
        let [sender, receiver] = link(flow);
        self.journal.received(self.now, sender, receiver, id);
    }
}
