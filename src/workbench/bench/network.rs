//! Delivers the messages of a node to the clients, to the services and to the node itself.

use std::time::Duration;

use fastrand::Rng;
use memchr::memmem;

use super::burst::Burst;
use super::clients::{Clients, Response};
use super::error::{MessageError, NodeError};
use super::pending::Pending;
use super::traffic::Traffic;
use crate::json::text::beginning;
use crate::services::{Service, Services};
use crate::wire::envelope::Envelope;
use crate::wire::out::OutBuffer;

const NODE: &str = "n0";

/// Bytes in the inbox at which the clients stop sending.
const INBOX_HIGH_WATER: usize = 128 << 10;

/// Maximum bytes in the inbox. Only messages that the node causes can reach it.
const INBOX_MAX: usize = 64 << 20;

/// Maximum bytes that the services store.
const STORED_MAX: usize = 256 << 20;

/// Bytes of calls between two checks of [`STORED_MAX`]. A check visits every key.
const STORED_CHECK_INTERVAL: usize = 16 << 20;

/// Maximum pending requests that compete for one key. Only one `cas` of each round succeeds, so a longer queue would measure
/// the retries, and a correct node would give up.
const CONTENDED_MAX: usize = 4;

/// Maximum characters of a message in an error.
const EXCERPT_MAX: usize = 300;

/// The peers of one node, without clock and pipes.
pub(super) struct Network {
    clients: Clients,
    services: Services,
    rng: Rng,
    unchecked_call_bytes: usize,
    /// Messages to the node that are not in its pipe yet.
    inbox: OutBuffer,
    has_calls: bool,
    /// Whether all requests can compete for one key of a service.
    has_one_key: bool,
    /// Whether they have done so: a service has refused a `cas`.
    is_contended: bool,
}

impl Network {
    pub(super) fn new(traffic: Traffic) -> Self {
        Self {
            has_one_key: traffic.mix().has_one_key(),
            is_contended: false,
            clients: Clients::new(traffic),
            services: Services::default(),
            rng: Rng::with_seed(0),
            unchecked_call_bytes: 0,
            inbox: OutBuffer::new(),
            has_calls: false,
        }
    }

    pub(super) const fn pending(&self) -> &Pending {
        self.clients.pending()
    }

    pub(super) const fn inbox(&mut self) -> &mut OutBuffer {
        &mut self.inbox
    }

    pub(super) fn has_room(&self) -> bool {
        self.inbox.len() < INBOX_HIGH_WATER && !self.pending().is_full() && !self.is_throttled()
    }

    /// Whether the clients wait because of [`CONTENDED_MAX`].
    pub(super) const fn is_throttled(&self) -> bool {
        self.is_contended && self.pending().len() >= CONTENDED_MAX
    }

    /// Puts the next request into the inbox. Its latency starts at `due`.
    pub(super) fn send_request(&mut self, due: Duration, now: Duration) {
        self.clients.write_request(due, now, self.inbox.start_line());
        self.inbox.end_line();
    }

    /// Whether the node has sent a message to a service or to itself. Such a message cannot wait for the end of a burst.
    pub(super) const fn has_calls(&self) -> bool {
        self.has_calls
    }

    /// Writes the next requests into a burst, at most `count_max`. No other request may be pending.
    pub(super) fn prepare(&mut self, burst: &mut Burst, count_max: u64, now: Duration) {
        burst.prepare(|out| {
            let has_room = (self.pending().len() as u64) < count_max;
            if has_room {
                self.clients.write_request(now, now, out);
            }
            has_room
        });
    }

    /// Starts the latencies of a burst's requests, withdraws the unsent ones, and puts unwritten bytes into the inbox.
    pub(super) fn end(&mut self, burst: &Burst) {
        self.clients.keep_sent(burst.times());
        self.inbox.append_lines(burst.unwritten());
    }

    /// Delivers a message of the node. Returns `None` if it is not for a client.
    pub(super) fn deliver(
        &mut self,
        message: &Envelope<'_>,
        now: Duration,
    ) -> Result<Option<Response>, NodeError> {
        self.route(message, now).map_err(|error| {
            let line = beginning(&String::from_utf8_lossy(message.line()), EXCERPT_MAX).into_owned();
            NodeError::Message { error, line }
        })
    }

    fn route(&mut self, message: &Envelope<'_>, now: Duration) -> Result<Option<Response>, MessageError> {
        if message.src != NODE {
            return Err(MessageError::WrongSource);
        }
        if message.dest.starts_with('c') {
            return self.clients.handle_response(message, now).map(Some);
        }

        self.has_calls = true;
        if message.dest == NODE {
            self.inbox.start_line().extend_from_slice(message.line());
            self.inbox.end_line();
        } else {
            self.call_service(message)?;
            self.check_stored(message.line().len())?;
        }

        if self.inbox.len() > INBOX_MAX {
            return Err(MessageError::InboxFull { limit: INBOX_MAX });
        }
        Ok(None)
    }

    fn call_service(&mut self, call: &Envelope<'_>) -> Result<(), MessageError> {
        let service = Service::named(&call.dest).ok_or(MessageError::UnknownDestination)?;
        if !self.services.write_reply(service, call, &mut self.rng, self.inbox.start_line()) {
            return Err(MessageError::UnsupportedCall);
        }
        let reply = self.inbox.end_line();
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
        network.route(&message.check().unwrap(), Duration::ZERO).map(drop)
    }

    #[test]
    fn clients_stop_at_the_high_water_mark() {
        let mut network = network();
        while network.has_room() {
            network.send_request(Duration::ZERO, Duration::ZERO);
        }
        assert!((INBOX_HIGH_WATER..INBOX_HIGH_WATER + 128).contains(&network.inbox.len()));
    }

    #[test]
    fn unread_input_has_a_limit() {
        let mut network = network();
        for _ in 0..INBOX_MAX / MIB {
            write(&mut network, NODE, 0).unwrap();
        }
        assert_eq!(write(&mut network, NODE, 0), Err(MessageError::InboxFull { limit: INBOX_MAX }));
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
