//! Writes the requests of the clients, and checks the responses.

use std::ptr;
use std::time::Duration;

use super::error::MessageError;
use super::pending::{Pending, Request};
use super::traffic::{MsgId, Traffic, node_names};
use crate::wire::envelope::Envelope;
use crate::wire::error::ErrorCode;
use crate::workbench::workload::Rpc;

static INIT: Rpc = Rpc::new("init", "init_ok", "Sets the name of the node");

const CLIENTS_PER_NODE: usize = 4;

/// The clients of all nodes.
pub(super) struct Clients {
    traffic: Traffic,
    pending: Pending,
    /// The clients of `n0`, then those of `n1`, and so on.
    senders: Vec<Client>,
    /// Whether a request after `init` has succeeded at each node. Until then a node may be unavailable, as in an election.
    are_nodes_ready: bool,
}

struct Client {
    name: String,
    /// The text of a request between its `id` and the fields of its body.
    route: String,
}

/// Why a request is sent.
#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Init,
    /// The next request of the traffic.
    Load,
    /// The check whether a node has all writes. If there is nothing to check, the next request of the traffic.
    Check,
}

/// A correct response.
#[derive(Clone, Copy)]
pub(super) struct Response {
    /// The type of its request.
    pub kind: &'static str,
    pub latency: Duration,
    /// The code of an error that the workload allows, such as that of a failed `cas`.
    pub error: Option<ErrorCode>,
    /// Whether it responds to a check, and does not show all writes.
    pub lacks_writes: bool,
}

#[expect(clippy::cast_possible_truncation, reason = "only the low bits matter")]
impl Clients {
    pub(super) fn new(traffic: Traffic) -> Self {
        let client = |index: usize| Client {
            name: format!("c{index}"),
            route: format!(r#","src":"c{index}","dest":"n{}","body":{{"#, index / CLIENTS_PER_NODE),
        };
        let senders = (0..CLIENTS_PER_NODE * traffic.node_count()).map(client).collect();
        Self { traffic, pending: Pending::new(), senders, are_nodes_ready: false }
    }

    pub(super) const fn pending(&self) -> &Pending {
        &self.pending
    }

    /// Makes error 11 a wrong response.
    pub(super) const fn on_nodes_ready(&mut self) {
        self.are_nodes_ready = true;
    }

    /// Returns the receiver of the next request of a load. In turns, a node could get only one type of request.
    pub(super) fn next_node(&self) -> usize {
        /// 2^64 divided by the golden ratio, whose multiples are evenly spread.
        const STEP: u64 = 0x9e37_79b9_7f4a_7c15;

        let fraction = self.pending.next_id().wrapping_mul(STEP) >> 48;
        (fraction as usize * self.traffic.node_count()) >> 16
    }

    /// See [`Pending::keep_sent`].
    pub(super) fn keep_sent(&mut self, times: impl ExactSizeIterator<Item = Duration>) {
        self.pending.keep_sent(times);
        self.traffic.rewind(self.pending.next_id());
    }

    /// Appends a request without a newline. Its fields have the same order as in Maelstrom.
    pub(super) fn write_request(
        &mut self,
        node: usize,
        purpose: Purpose,
        due: Duration,
        now: Duration,
        out: &mut Vec<u8>,
    ) {
        let number = self.pending.next_id();
        let mut buffer = itoa::Buffer::new();
        let digits = buffer.format(number);

        // With `write!`, the driver would be much slower than a fast node.
        out.extend_from_slice(br#"{"id":"#);
        out.extend_from_slice(digits.as_bytes());
        out.extend_from_slice(self.client(node, number).route.as_bytes());

        let special = match purpose {
            Purpose::Load => None,
            Purpose::Check => self.traffic.write_check(node, out),
            Purpose::Init => {
                let names = node_names(0..self.traffic.node_count());
                out.extend_from_slice(format!(r#""node_id":"n{node}","node_ids":{names},"#).as_bytes());
                Some(&INIT)
            }
        };
        let rpc = special.unwrap_or_else(|| self.traffic.write_fields(MsgId { number, digits }, out));

        out.extend_from_slice(br#""type":""#);
        out.extend_from_slice(rpc.request.as_bytes());
        out.extend_from_slice(br#"","msg_id":"#);
        out.extend_from_slice(digits.as_bytes());
        out.extend_from_slice(b"}}");

        let is_check = matches!(purpose, Purpose::Check) && special.is_some();
        let node = node.try_into().expect("the number of nodes is limited");
        self.pending.push(Request { rpc, due, node, is_check }, now);
    }

    /// Checks a message to a client, and completes its request. It can come from any node, as a follower can forward a request.
    pub(super) fn handle_response(
        &mut self,
        message: &Envelope<'_>,
        now: Duration,
    ) -> Result<Response, MessageError> {
        let Some(msg_id) = in_reply_to(message) else { return Err(MessageError::UnknownRequest) };
        let Request { rpc, due, node, is_check } = self.pending.remove(msg_id.number, now)?;
        let latency = now.saturating_sub(due);

        let expected = &self.client(node.into(), msg_id.number).name;
        if message.dest != **expected {
            return Err(MessageError::WrongClient { expected: expected.clone() });
        }

        let is_init = ptr::eq(rpc, &raw const INIT);
        let response = Response { kind: rpc.request, latency, error: None, lacks_writes: false };
        let is_of_script = self.traffic.has_script() && !is_init;
        if is_of_script && message.body.kind != "error" {
            return Ok(response);
        }
        match rpc.read(&message.body).map_err(|malformed| MessageError::Malformed(malformed.0))? {
            Ok(reply) => {
                self.traffic.handle_reply(msg_id, reply)?;
                Ok(Response { lacks_writes: is_check && !self.traffic.written().is_in(reply), ..response })
            }
            Err(error) if is_of_script || (!is_init && self.allows(rpc, error.code)) => {
                Ok(Response { error: Some(error.code), lacks_writes: is_check, ..response })
            }
            Err(error) => Err(MessageError::UnexpectedError { expected: rpc.reply, code: error.code }),
        }
    }

    /// Returns the sender of a request.
    fn client(&self, node: usize, msg_id: u64) -> &Client {
        let turn = (msg_id - Pending::FIRST_ID) as usize % CLIENTS_PER_NODE;
        &self.senders[node * CLIENTS_PER_NODE + turn]
    }

    /// Whether an error is a correct response. Tests allow all errors, but a node that refuses work would seem fast.
    fn allows(&self, rpc: &Rpc, code: ErrorCode) -> bool {
        if code == ErrorCode::TEMPORARILY_UNAVAILABLE {
            return !self.are_nodes_ready;
        }
        rpc.errors.iter().any(|(allowed, _)| *allowed == code)
    }
}

fn in_reply_to<'a>(message: &Envelope<'a>) -> Option<MsgId<'a>> {
    let integer = message.body.in_reply_to?;
    Some(MsgId { number: integer.as_u64()?, digits: integer.as_str() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::bench::{ECHO_SIZES, Mix};

    #[test]
    fn echo_requests_have_the_given_size() {
        for size in [*ECHO_SIZES.start(), *ECHO_SIZES.end()] {
            let mut clients = Clients::new(Traffic::of(Mix::Echo, size));
            let mut lengths = (0..110).map(|_| {
                let mut line = Vec::new();
                clients.write_request(0, Purpose::Load, Duration::ZERO, Duration::ZERO, &mut line);
                line.len()
            });
            assert!(lengths.all(|length| length + "\n".len() == size));
        }
    }

    #[test]
    fn each_node_gets_its_share_of_each_type_of_request() {
        for node_count in [2, 3, 4, 8] {
            let mut clients = Clients::new(Traffic::of_cluster(Mix::GCounter, 100, node_count));
            for _ in 0..200 * node_count {
                let node = clients.next_node();
                clients.write_request(node, Purpose::Load, Duration::ZERO, Duration::ZERO, &mut Vec::new());
            }
            for node in 0..node_count {
                let requests = clients.pending().iter().filter(|request| usize::from(request.node) == node);
                let additions = requests.filter(|request| request.rpc.request == "add").count();
                assert!(additions.abs_diff(100) <= 5, "{additions} at n{node} of {node_count}");
            }
        }
    }
}
