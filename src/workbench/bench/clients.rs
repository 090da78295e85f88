//! Writes the requests of the clients, and checks the responses.

use std::time::Duration;

use super::error::MessageError;
use super::pending::{Pending, Request};
use super::traffic::{MsgId, Traffic};
use crate::wire::envelope::Envelope;
use crate::wire::error::ErrorCode;
use crate::workbench::workload::Rpc;

static INIT: Rpc = Rpc::new("init", "init_ok", "Sets the name of the node");

/// The clients of one process. Their first request is `init`.
pub(super) struct Clients {
    traffic: Traffic,
    pending: Pending,
    /// Whether a request after `init` has succeeded. Until then the node may be unavailable, as in an election.
    is_node_ready: bool,
}

/// A correct response.
#[derive(Clone, Copy)]
pub(super) struct Response {
    pub latency: Duration,
    /// The code of an error that the workload allows, such as that of a failed `cas`.
    pub error: Option<ErrorCode>,
}

impl Clients {
    pub(super) const fn new(traffic: Traffic) -> Self {
        Self { traffic, pending: Pending::new(), is_node_ready: false }
    }

    pub(super) const fn pending(&self) -> &Pending {
        &self.pending
    }

    /// See [`Pending::keep_sent`].
    pub(super) fn keep_sent(&mut self, times: impl ExactSizeIterator<Item = Duration>) {
        self.pending.keep_sent(times);
        self.traffic.rewind(self.pending.next_id());
    }

    /// Appends the next request without a newline. Its members have the same order as in Maelstrom.
    pub(super) fn write_request(&mut self, due: Duration, now: Duration, out: &mut Vec<u8>) {
        let number = self.pending.next_id();
        let mut buffer = itoa::Buffer::new();
        let digits = buffer.format(number);

        // With `write!`, the driver would be much slower than a fast node.
        out.extend_from_slice(br#"{"id":"#);
        out.extend_from_slice(digits.as_bytes());
        out.extend_from_slice(br#","src":""#);
        out.extend_from_slice(client(number).as_bytes());
        out.extend_from_slice(br#"","dest":"n0","body":{"#);

        let rpc = if number == Pending::FIRST_ID {
            out.extend_from_slice(br#""node_id":"n0","node_ids":["n0"],"#);
            &INIT
        } else {
            self.traffic.write_fields(MsgId { number, digits }, out)
        };

        out.extend_from_slice(br#""type":""#);
        out.extend_from_slice(rpc.request.as_bytes());
        out.extend_from_slice(br#"","msg_id":"#);
        out.extend_from_slice(digits.as_bytes());
        out.extend_from_slice(b"}}");

        self.pending.push(Request { rpc, due }, now);
    }

    /// Checks a message to a client, and completes its request.
    pub(super) fn handle_response(
        &mut self,
        message: &Envelope<'_>,
        now: Duration,
    ) -> Result<Response, MessageError> {
        let Some(msg_id) = in_reply_to(message) else { return Err(MessageError::UnknownRequest) };
        let Request { rpc, due } = self.pending.remove(msg_id.number, now)?;
        let latency = now.saturating_sub(due);
        let is_init = msg_id.number == Pending::FIRST_ID;

        let expected = client(msg_id.number);
        if message.dest != expected {
            return Err(MessageError::WrongClient { expected });
        }

        match rpc.read(&message.body).map_err(|malformed| MessageError::Malformed(malformed.0))? {
            Ok(reply) => {
                self.traffic.handle_reply(msg_id, reply)?;
                self.is_node_ready = !is_init;
                Ok(Response { latency, error: None })
            }
            Err(error) if !is_init && self.allows(rpc, error.code) => {
                Ok(Response { latency, error: Some(error.code) })
            }
            Err(error) => Err(MessageError::UnexpectedError { expected: rpc.reply, code: error.code }),
        }
    }

    /// Whether an error is a correct response. Tests allow all errors, but a node that refuses work would seem fast.
    fn allows(&self, rpc: &Rpc, code: ErrorCode) -> bool {
        if code == ErrorCode::TEMPORARILY_UNAVAILABLE {
            return !self.is_node_ready;
        }
        rpc.errors.iter().any(|(allowed, _)| *allowed == code)
    }
}

/// Returns the sender of a request.
const fn client(msg_id: u64) -> &'static str {
    match msg_id % 4 {
        1 => "c0",
        2 => "c1",
        3 => "c2",
        _ => "c3",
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
            let lengths = (0..110).map(|_| {
                let mut line = Vec::new();
                clients.write_request(Duration::ZERO, Duration::ZERO, &mut line);
                line.len()
            });
            assert!(lengths.skip(1).all(|length| length + "\n".len() == size));
        }
    }
}
