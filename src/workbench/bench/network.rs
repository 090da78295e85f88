//! Delivers the messages of the nodes to the clients, to the services and to nodes.

use std::time::Duration;

use fastrand::Rng;
use memchr::memmem;

use super::burst::Burst;
use super::clients::{Clients, Purpose, Response};
use super::error::{MessageError, NodeError};
use super::pending::Pending;
use super::traffic::Traffic;
use crate::json::text::beginning;
use crate::services::{Service, Services};
use crate::wire::envelope::Envelope;
use crate::wire::out::OutBuffer;

/// Bytes in an inbox at which the clients stop sending.
const INBOX_HIGH_WATER: usize = 128 << 10;

/// Maximum bytes in all inboxes. Only messages that the nodes cause can reach it.
pub(super) const INBOX_MAX: usize = 64 << 20;

/// Maximum bytes that the services store.
const STORED_MAX: usize = 256 << 20;

/// Bytes of calls between two checks of [`STORED_MAX`]. A check visits every key.
const STORED_CHECK_INTERVAL: usize = 16 << 20;

/// Maximum pending requests that compete for one key. Only one `cas` of each round succeeds, so a longer queue would measure
/// the retries, and a correct node would give up.
const CONTENDED_MAX: usize = 4;

/// Maximum characters of a message in an error.
const EXCERPT_MAX: usize = 300;

/// The clients, the services and the router, without clock and pipes.
pub(super) struct Network {
    clients: Clients,
    services: Services,
    rng: Rng,
    unchecked_call_bytes: usize,
    /// The name of each node.
    names: Vec<String>,
    /// For each node, the messages that are not in its pipe yet.
    inboxes: Vec<OutBuffer>,
    /// For each node, the number of its messages to other nodes.
    sent: Vec<u64>,
    /// The number of all messages to services and nodes.
    calls: u64,
    /// Whether the inboxes of a cluster have reached [`INBOX_MAX`]. Further messages to nodes and services are dropped.
    has_overflowed: bool,
    /// Whether all requests can compete for one key of a service.
    has_one_key: bool,
    /// Whether they have done so: a service has refused a `cas`.
    is_contended: bool,
}

impl Network {
    pub(super) fn new(traffic: Traffic) -> Self {
        let node_count = traffic.node_count();
        Self {
            has_one_key: traffic.mix().has_one_key(),
            is_contended: false,
            clients: Clients::new(traffic),
            services: Services::default(),
            rng: Rng::with_seed(0),
            unchecked_call_bytes: 0,
            names: (0..node_count).map(|node| format!("n{node}")).collect(),
            inboxes: (0..node_count).map(|_| OutBuffer::new()).collect(),
            sent: vec![0; node_count],
            calls: 0,
            has_overflowed: false,
        }
    }

    pub(super) const fn pending(&self) -> &Pending {
        self.clients.pending()
    }

    pub(super) const fn is_cluster(&self) -> bool {
        self.names.len() > 1
    }

    pub(super) fn inboxes(&mut self) -> &mut [OutBuffer] {
        &mut self.inboxes
    }

    /// For each node, the number of its messages to other nodes.
    pub(super) fn sent(&self) -> &[u64] {
        &self.sent
    }

    /// The number of all messages to services and nodes.
    pub(super) const fn calls(&self) -> u64 {
        self.calls
    }

    pub(super) const fn has_overflowed(&self) -> bool {
        self.has_overflowed
    }

    /// Bytes in all inboxes.
    pub(super) fn unread_bytes(&self) -> usize {
        self.inboxes.iter().map(OutBuffer::len).sum()
    }

    /// See [`Clients::on_nodes_ready`].
    pub(super) const fn on_nodes_ready(&mut self) {
        self.clients.on_nodes_ready();
    }

    /// Whether the clients may send. One request is always allowed, so that a node which never reads causes a timeout.
    pub(super) fn has_room(&self) -> bool {
        let is_drained = self.inboxes.iter().all(|inbox| inbox.len() < INBOX_HIGH_WATER);
        (is_drained || self.pending().len() == 0) && !self.pending().is_full() && !self.is_throttled()
    }

    /// Whether the clients wait because of [`CONTENDED_MAX`].
    pub(super) const fn is_throttled(&self) -> bool {
        self.is_contended && self.pending().len() >= CONTENDED_MAX
    }

    /// Puts the next request of a load into an inbox. Its latency starts at `due`.
    pub(super) fn send_request(&mut self, due: Duration, now: Duration) {
        self.send_to(self.clients.next_node(), Purpose::Load, due, now);
    }

    pub(super) fn send_to(&mut self, node: usize, purpose: Purpose, due: Duration, now: Duration) {
        let inbox = &mut self.inboxes[node];
        self.clients.write_request(node, purpose, due, now, inbox.start_line());
        inbox.end_line();
    }

    /// Whether a node has sent a message to a service or a node. Such a message cannot wait for the end of a burst.
    pub(super) const fn has_calls(&self) -> bool {
        self.calls > 0
    }

    /// Writes the next requests to a single node into a burst, at most `count_max`. No other request may be pending.
    pub(super) fn prepare(&mut self, burst: &mut Burst, count_max: u64, now: Duration) {
        burst.prepare(|out| {
            let has_room = (self.pending().len() as u64) < count_max;
            if has_room {
                self.clients.write_request(0, Purpose::Load, now, now, out);
            }
            has_room
        });
    }

    /// Starts the latencies of a burst's requests, withdraws the unsent ones, and puts unwritten bytes into the inbox.
    pub(super) fn end(&mut self, burst: &Burst) {
        self.clients.keep_sent(burst.times());
        self.inboxes[0].append_lines(burst.unwritten());
    }

    /// Delivers a message of a node. Returns `None` if it is not for a client.
    pub(super) fn deliver(
        &mut self,
        node: usize,
        message: &Envelope<'_>,
        now: Duration,
    ) -> Result<Option<Response>, NodeError> {
        self.route(node, message, now).map_err(|error| {
            let line = beginning(&String::from_utf8_lossy(message.line()), EXCERPT_MAX).into_owned();
            NodeError::Message { error, line }
        })
    }

    fn route(
        &mut self,
        node: usize,
        message: &Envelope<'_>,
        now: Duration,
    ) -> Result<Option<Response>, MessageError> {
        let receiver = self.index_of(&message.dest);
        let is_to_peer = receiver.is_some_and(|receiver| receiver != node);
        // A node may forward a request unchanged, with its client as `src`.
        if !is_to_peer && message.src != *self.names[node] {
            return Err(MessageError::WrongSource { node });
        }
        if message.dest.starts_with('c') {
            return self.clients.handle_response(message, now).map(Some);
        }

        self.calls += 1;
        self.sent[node] += u64::from(is_to_peer);
        if self.has_overflowed {
            return Ok(None);
        }
        if let Some(receiver) = receiver {
            let inbox = &mut self.inboxes[receiver];
            inbox.start_line().extend_from_slice(message.line());
            inbox.end_line();
        } else {
            self.call_service(node, message)?;
            self.check_stored(message.line().len())?;
        }

        // In a cluster, a correct node can send faster than its peer reads.
        self.has_overflowed = self.unread_bytes() > INBOX_MAX;
        if self.has_overflowed && !self.is_cluster() {
            return Err(MessageError::InboxFull { limit: INBOX_MAX });
        }
        Ok(None)
    }

    fn index_of(&self, name: &str) -> Option<usize> {
        let index: usize = name.strip_prefix('n')?.parse().ok()?;
        (self.names.get(index)? == name).then_some(index)
    }

    fn call_service(&mut self, node: usize, call: &Envelope<'_>) -> Result<(), MessageError> {
        let node_count = self.names.len();
        let service = Service::named(&call.dest).ok_or(MessageError::UnknownDestination { node_count })?;
        let inbox = &mut self.inboxes[node];
        if !self.services.write_reply(service, call, &mut self.rng, inbox.start_line()) {
            return Err(MessageError::UnsupportedCall);
        }
        let reply = inbox.end_line();
        if self.has_one_key && !self.is_contended {
            self.is_contended = memmem::find(reply, br#""type":"error","code":22,"#).is_some();
        }
        Ok(())
    }

    fn check_stored(&mut self, call_bytes: usize) -> Result<(), MessageError> {
        self.unchecked_call_bytes += call_bytes;
        if self.unchecked_call_bytes < STORED_CHECK_INTERVAL {
            return Ok(());
        }

        self.unchecked_call_bytes = 0;
        if self.services.stored_bytes() > STORED_MAX {
            return Err(MessageError::ServicesFull { limit: STORED_MAX });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::parser::Parser;
    use crate::wire::envelope::UncheckedEnvelope;
    use crate::wire::lines::Line;
    use crate::workbench::bench::Mix;

    const MIB: usize = 1 << 20;

    fn network() -> Network {
        Network::new(Traffic::of(Mix::Echo, 128))
    }

    /// Routes a `write` of one MiB, with its newline.
    fn write(network: &mut Network, dest: &str, key: usize) -> Result<(), MessageError> {
        let start = format!(r#"{{"src":"n0","dest":"{dest}","body":{{"type":"write","key":{key},"value":""#);
        let end = r#""}}"#;
        let line = [&start, &"x".repeat(MIB - start.len() - end.len() - 1), end].concat();

        let mut parser = Parser::new();
        let message = UncheckedEnvelope::parse(&mut parser, Line::new(line.as_bytes())).unwrap();
        network.route(0, message.check().unwrap(), Duration::ZERO).map(drop)
    }

    #[test]
    fn clients_stop_at_the_high_water_mark() {
        let mut network = network();
        while network.has_room() {
            network.send_request(Duration::ZERO, Duration::ZERO);
        }
        assert!((INBOX_HIGH_WATER..INBOX_HIGH_WATER + 128).contains(&network.unread_bytes()));
    }

    #[test]
    fn unread_input_has_a_limit() {
        let mut network = network();
        for _ in 0..INBOX_MAX / MIB {
            write(&mut network, "n0", 0).unwrap();
        }
        assert_eq!(write(&mut network, "n0", 0), Err(MessageError::InboxFull { limit: INBOX_MAX }));
    }

    #[test]
    fn the_inboxes_of_a_cluster_stop_growing_at_their_limit() {
        let mut network = Network::new(Traffic::of_cluster(Mix::Echo, 128, 3));
        for index in 0..INBOX_MAX / MIB + 5 {
            write(&mut network, ["n1", "n2"][index % 2], 0).unwrap();
        }
        assert!(network.has_overflowed());
        assert_eq!(network.unread_bytes(), INBOX_MAX + MIB);
    }

    #[test]
    fn only_the_exact_name_of_a_node_is_a_destination() {
        let mut network = Network::new(Traffic::of_cluster(Mix::Echo, 128, 3));
        for dest in ["n3", "n01", "n+1", "n"] {
            assert_eq!(write(&mut network, dest, 0), Err(MessageError::UnknownDestination { node_count: 3 }));
        }
    }

    #[test]
    fn the_services_share_a_limit() {
        let mut network = network();
        let mut store = |key: usize| write(&mut network, ["lin-kv", "seq-kv"][key % 2], key);
        let limit = STORED_MAX / MIB;
        assert_eq!((1..limit).try_for_each(&mut store), Ok(()));

        let beyond = (limit..=limit + STORED_CHECK_INTERVAL / MIB).try_for_each(store);
        assert_eq!(beyond, Err(MessageError::ServicesFull { limit: STORED_MAX }));
    }
}
