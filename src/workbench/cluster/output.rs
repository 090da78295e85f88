//! Output of nodes: each line is checked by Maelstrom's rules and sent to a node, a service or the clients.

use std::mem;

use super::Cluster;
use super::failure::{FailureKind, ProtocolError, ProtocolErrorKind, ResponsePart};
use super::response::{Response, ToClient};
use crate::json::error::SyntaxError;
use crate::json::text::excerpt;
use crate::json::value::Integer;
use crate::time::Instant;
use crate::wire::envelope::{Body, SchemaError, UncheckedEnvelope};
use crate::wire::lines::{Line, NextLine};
use crate::wire::reader::Read;
use crate::workbench::environment::journal::Address;

/// The start of the error for a line that is not a message.
const EXPECTED: &str = "expected a message on its stdout: a JSON object with src, dest and body";

/// A message that passes Maelstrom's checks of the envelope.
struct Message<'a> {
    line: &'a [u8],
    src: &'a str,
    dest: &'a str,
    body: &'a Body<'a>,
    /// `in_reply_to`, or why it is malformed.
    in_reply_to: Result<Option<Integer<'a>>, SchemaError>,
    /// An error if the `type` is missing or not a string, or if `msg_id` is not an integer.
    header: Result<(), SchemaError>,
}

impl<E> Cluster<E> {
    /// Handles a line that a node wrote. `to_client` handles a message to a client, and returns an error if the message
    /// is wrong.
    pub(crate) fn handle_line(
        &mut self,
        now: Instant,
        node: usize,
        line: NextLine<'_>,
        to_client: impl FnOnce(&mut Self, ToClient<'_>) -> Result<(), ProtocolError>,
    ) {
        self.read_line(now, node, line, |cluster, message| cluster.route(node, message, to_client));
    }

    /// Checks a message of a node without sending it, because the owner of the cluster plays the receiver.
    pub(crate) fn check_line(&mut self, now: Instant, node: usize, line: NextLine<'_>) {
        self.read_line(now, node, line, |cluster, message| {
            let (_, dest) = cluster.check_addresses(node, &message)?;
            if dest.is_client() {
                check_in_reply_to(message.in_reply_to)?;
                message.header.map_err(ProtocolError::invalid_header)?;
            }
            Ok(())
        });
    }

    /// Parses a line of a node. `on_message` handles the message, and returns an error if the message is wrong.
    fn read_line(
        &mut self,
        now: Instant,
        node: usize,
        line: NextLine<'_>,
        on_message: impl FnOnce(&mut Self, Message<'_>) -> Result<(), ProtocolError>,
    ) {
        self.now = now;
        let line = match line {
            NextLine::Line(line) => line,
            NextLine::TooLong(length) => {
                let kind = FailureKind::Protocol(ProtocolErrorKind::LineTooLong);
                return self.fail(node, kind, format!("it wrote a line of {length} bytes"), None);
            }
        };

        let mut reader = self.reader.take().unwrap_or_default();
        let bytes = line.bytes();
        let result = reader.read_line(line, |read| match read {
            // Most messages have no unusual members.
            Read::Message(envelope) if envelope.is_bare => {
                let message = Message {
                    line: bytes,
                    src: &envelope.src,
                    dest: &envelope.dest,
                    body: &envelope.body,
                    in_reply_to: Ok(envelope.body.in_reply_to),
                    header: Ok(()),
                };
                on_message(self, message)
            }
            Read::NotMessage(envelope, _) => self.handle_unchecked(bytes, envelope, on_message),
            Read::Message(_) => {
                let mut parser = mem::take(&mut self.parser);
                let result = match UncheckedEnvelope::parse(&mut parser, Line::new(bytes)) {
                    Ok(envelope) => self.handle_unchecked(bytes, &envelope, on_message),
                    Err(error) => Err(not_json(&error, bytes)),
                };
                self.parser = parser;
                result
            }
            Read::NotJson(_) if bytes.trim_ascii().is_empty() => Err(ProtocolError {
                kind: ProtocolErrorKind::BlankLine,
                reason: format!("{EXPECTED}; found a blank line"),
            }),
            Read::NotJson(error) => Err(not_json(&error, bytes)),
            Read::TooLong(_) => unreachable!("it is a whole line"),
        });
        self.reader = Some(reader);

        if let Err(error) = result {
            self.note_protocol_error(node, error, bytes);
        }
    }

    /// Handles a message with unusual members. The body needs no type, but the rest has to pass Maelstrom's checks.
    fn handle_unchecked(
        &mut self,
        line: &[u8],
        envelope: &UncheckedEnvelope<'_>,
        on_message: impl FnOnce(&mut Self, Message<'_>) -> Result<(), ProtocolError>,
    ) -> Result<(), ProtocolError> {
        let src = envelope.src().map_err(invalid_envelope)?;
        let dest = envelope.dest().map_err(invalid_envelope)?;
        let body = envelope.loose_body().map_err(invalid_envelope)?;
        envelope.id().map_err(invalid_envelope)?;
        if let Some(key) = envelope.unknown_key() {
            let key = excerpt(&key);
            return Err(ProtocolError {
                kind: ProtocolErrorKind::UnknownKey,
                reason: format!("expected only the keys src, dest, body and id in a message; found {key:?}"),
            });
        }

        let header = envelope.kind().and(envelope.msg_id()).map(drop);
        let in_reply_to = envelope.in_reply_to();
        on_message(self, Message { line, src: &src, dest: &dest, body: &body, in_reply_to, header })
    }

    /// Sends a message of a node to its receiver, or returns what is wrong with it.
    ///
    /// `src` can be any existing node, client or service. The body of a message to a node or a service is not checked.
    fn route(
        &mut self,
        node: usize,
        message: Message<'_>,
        to_client: impl FnOnce(&mut Self, ToClient<'_>) -> Result<(), ProtocolError>,
    ) -> Result<(), ProtocolError> {
        let (src, dest) = self.check_addresses(node, &message)?;
        let Message { line, body, in_reply_to, header, .. } = message;
        let text = body.value().raw();
        let id = self.journal.sent(self.now, src, dest, text);
        if !matches!(in_reply_to, Ok(Some(_))) {
            self.network.note_call(node, dest);
        }

        match dest {
            Address::Client(client) => {
                self.journal.received_with(self.now, src, dest, id, || text.into());
                let in_reply_to = check_in_reply_to(in_reply_to)?;
                let response = Response { node, client, in_reply_to, header, body, line };
                let Some(receiver) = self.init_receiver(client) else {
                    return to_client(self, ToClient::Response(response));
                };
                match check_init_ok(receiver, &response) {
                    Ok(()) => {
                        self.end_init(node);
                        to_client(self, ToClient::Ready(node))?;
                    }
                    Err(error) => {
                        self.fail(node, FailureKind::Protocol(error.kind), error.reason, Some(line));
                    }
                }
            }
            // The faults of the link from the writing node apply, even if `src` is another node.
            Address::Node(receiver) => {
                if receiver == node && src.is_client() {
                    self.swapped.get_or_insert((node, src));
                }
                self.send(id, Address::Node(node), src, dest, self.names.frame(id, src, dest, text));
            }
            Address::Service(_) => self.send(id, Address::Node(node), src, dest, line.to_vec()),
        }
        Ok(())
    }

    /// Returns `src` and `dest` of a message. Both must exist.
    fn check_addresses(
        &mut self,
        node: usize,
        message: &Message<'_>,
    ) -> Result<(Address, Address), ProtocolError> {
        let Some(src) = self.existing(message.src) else {
            return Err(ProtocolError {
                kind: ProtocolErrorKind::UnknownSrc,
                reason: format!("it wrote a message from {:?}, which does not exist", excerpt(message.src)),
            });
        };
        if src != Address::Node(node) {
            self.borrowed_names.note(message.line);
        }

        let Some(dest) = self.existing(message.dest) else {
            return Err(ProtocolError {
                kind: ProtocolErrorKind::UnknownDest,
                reason: format!("it wrote to {:?}, which does not exist", excerpt(message.dest)),
            });
        };
        Ok((src, dest))
    }

    /// The address with this name, if it exists. Closed clients exist too.
    #[inline(always)]
    fn existing(&self, name: &str) -> Option<Address> {
        self.names.address(name).filter(|address| match *address {
            Address::Node(node) => self.nodes.get(node).is_some_and(|node| !node.is_left_out),
            Address::Client(client) => self.accepts_any_client || client < self.clients,
            Address::Service(_) => true,
        })
    }

    /// The node that got `init` from this client and has not responded, if there is one.
    fn init_receiver(&self, client: usize) -> Option<usize> {
        if self.pending_inits == 0 {
            return None;
        }
        self.nodes.iter().position(|node| node.pending_init.is_some_and(|init| init.client == client))
    }
}

/// Checks the response to the `init` that was sent to `receiver`.
fn check_init_ok(receiver: usize, response: &Response<'_>) -> Result<(), ProtocolError> {
    if response.node != receiver || response.in_reply_to != Some(1) {
        return Err(ProtocolError {
            kind: ProtocolErrorKind::WrongResponse { request: "init", part: ResponsePart::Header },
            reason: "expected in_reply_to 1 in the response to `init`".to_owned(),
        });
    }
    if response.body.kind != "init_ok" {
        let found = excerpt(&response.body.kind);
        return Err(ProtocolError {
            kind: ProtocolErrorKind::WrongResponse { request: "init", part: ResponsePart::Type },
            reason: format!("its response to `init`: type: expected \"init_ok\", found {found:?}"),
        });
    }
    Ok(())
}

/// Returns `in_reply_to` of a message to a client, or an error if the field is missing or malformed.
fn check_in_reply_to(found: Result<Option<Integer<'_>>, SchemaError>) -> Result<Option<u64>, ProtocolError> {
    match found {
        Ok(Some(in_reply_to)) => Ok(in_reply_to.as_u64()),
        Ok(None) => Err(ProtocolError {
            kind: ProtocolErrorKind::MissingInReplyTo,
            reason: "expected in_reply_to, the msg_id of the request, found nothing".to_owned(),
        }),
        Err(error) => Err(ProtocolError::invalid_header(error)),
    }
}

fn invalid_envelope(error: SchemaError) -> ProtocolError {
    let reason = format!("{EXPECTED}; {error}");
    ProtocolError { kind: ProtocolErrorKind::InvalidEnvelope { field: error.field }, reason }
}

fn not_json(error: &SyntaxError, line: &[u8]) -> ProtocolError {
    let expected = match error {
        SyntaxError::Empty => "an object",
        SyntaxError::NotUtf8 { .. } => "UTF-8",
        SyntaxError::BrokenString => "a closing quote",
        SyntaxError::Unexpected { expected, .. } => expected,
        SyntaxError::TooLong { .. } => "a shorter line",
        SyntaxError::TooDeep { .. } => "fewer levels of nesting",
    };
    let values = serde_json::Deserializer::from_slice(line).into_iter::<serde_json::Value>();
    let messages = values.take(2).flatten().filter(|value| value.get("body").is_some());
    ProtocolError {
        kind: ProtocolErrorKind::NotJson { expected, has_two_messages: messages.count() == 2 },
        reason: format!("{EXPECTED}; not JSON: {error}"),
    }
}
