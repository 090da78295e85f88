//! Output of nodes: each line is checked by Maelstrom's rules and sent to a node, a service or the clients.

use std::mem;

use super::failure::Breach;
use super::response::{Response, ToClient};
use super::{Cluster, Node};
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
    is_typed: Result<(), SchemaError>,
}

impl<R> Cluster<R> {
    /// Handles a line that a node wrote. `take` handles a message to a client, and returns an error if the message is
    /// wrong.
    pub fn handle_line(
        &mut self,
        now: Instant,
        node: usize,
        line: NextLine<'_>,
        take: impl FnOnce(&mut Self, ToClient<'_>) -> Result<(), Breach>,
    ) {
        self.read_line(now, node, line, |cluster, message| cluster.take_message(node, message, take));
    }

    /// Checks a message of a node without sending it, because the owner of the cluster plays the receiver.
    pub fn check_line(&mut self, now: Instant, node: usize, line: NextLine<'_>) {
        self.read_line(now, node, line, |cluster, message| {
            if let (_, Address::Client(_)) = cluster.check_names(node, &message)? {
                check_in_reply_to(message.in_reply_to)?;
                message.is_typed.map_err(|error| Breach::of_response(error.to_string()))?;
            }
            Ok(())
        });
    }

    /// Parses a line of a node. `take` handles the message, and returns an error if the message is wrong.
    fn read_line(
        &mut self,
        now: Instant,
        node: usize,
        line: NextLine<'_>,
        take: impl FnOnce(&mut Self, Message<'_>) -> Result<(), Breach>,
    ) {
        self.now = now;
        let line = match line {
            NextLine::Line(line) => line,
            NextLine::TooLong(length) => {
                return self.fail(node, format!("it wrote a line of {length} bytes"), None);
            }
        };
        let mut reader = self.reader.take().unwrap_or_default();
        let bytes = line.bytes();
        let end = reader.read_line(line, |read| match read {
            // Most messages have no unusual members.
            Read::Message(message) if message.is_bare => {
                let body = &message.body;
                let (in_reply_to, is_typed) = (Ok(body.in_reply_to), Ok(()));
                let (src, dest) = (&message.src, &message.dest);
                take(self, Message { line: bytes, src, dest, body, in_reply_to, is_typed })
            }
            Read::NotMessage(message, _) => self.take_unchecked(bytes, message, take),
            Read::Message(_) => {
                let mut parser = mem::take(&mut self.parser);
                let end = match UncheckedEnvelope::parse(&mut parser, Line::new(bytes)) {
                    Ok(message) => self.take_unchecked(bytes, &message, take),
                    Err(error) => Err(not_json(&error)),
                };
                self.parser = parser;
                end
            }
            Read::NotJson(_) if bytes.trim_ascii().is_empty() => {
                Err(Breach::of_line(format!("{EXPECTED}; found a blank line")))
            }
            Read::NotJson(error) => Err(not_json(&error)),
            Read::TooLong(_) => unreachable!("it is a whole line"),
        });
        if let Err(breach) = end {
            self.note_breach(node, breach, bytes);
        }
        self.reader = Some(reader);
    }

    /// Handles a message with unusual members. The body needs no type, but the rest has to pass Maelstrom's checks.
    fn take_unchecked(
        &mut self,
        line: &[u8],
        message: &UncheckedEnvelope<'_>,
        take: impl FnOnce(&mut Self, Message<'_>) -> Result<(), Breach>,
    ) -> Result<(), Breach> {
        let parts: Result<_, SchemaError> =
            (|| Ok((message.src()?, message.dest()?, message.loose_body()?, message.id()?)))();
        let (src, dest, body, _) = parts.map_err(|error| Breach::of_line(format!("{EXPECTED}; {error}")))?;
        if let Some(key) = message.unknown_key() {
            return Err(Breach::of_line(format!(
                "expected only the keys src, dest, body and id in a message; found {:?}",
                excerpt(&key)
            )));
        }
        let is_typed = message.kind().and(message.msg_id()).map(drop);
        let in_reply_to = message.in_reply_to();
        take(self, Message { line, src: &src, dest: &dest, body: &body, in_reply_to, is_typed })
    }

    /// Sends a message of a node to its receiver, or returns what is wrong with it.
    ///
    /// `src` can be any existing node, client or service. The body of a message to a node or a service is not checked.
    fn take_message(
        &mut self,
        node: usize,
        message: Message<'_>,
        take: impl FnOnce(&mut Self, ToClient<'_>) -> Result<(), Breach>,
    ) -> Result<(), Breach> {
        let (src, dest) = self.check_names(node, &message)?;
        let Message { line, body, in_reply_to, is_typed, .. } = message;
        let text = body.value().raw();
        let id = self.journal.sent(self.now, src, dest, text);
        match dest {
            Address::Client(client) => {
                self.journal.received(self.now, src, dest, id);
                let in_reply_to = check_in_reply_to(in_reply_to)?;
                let response = Response { node, client, in_reply_to, is_typed, body, line };
                return match self.take_init_ok(&response) {
                    None => take(self, ToClient::Response(response)),
                    Some(Ok(())) => take(self, ToClient::Ready(node)),
                    Some(Err(reason)) => {
                        self.fail(node, reason, Some(line));
                        Ok(())
                    }
                };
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
    fn check_names(&mut self, node: usize, message: &Message<'_>) -> Result<(Address, Address), Breach> {
        let Some(src) = self.existing(message.src) else {
            let src = excerpt(message.src);
            return Err(Breach::of_line(format!("it wrote a message from {src:?}, which does not exist")));
        };
        if src != Address::Node(node) {
            self.borrowed_names.note(message.line);
        }
        let Some(dest) = self.existing(message.dest) else {
            let dest = excerpt(message.dest);
            return Err(Breach::of_line(format!("it wrote to {dest:?}, which does not exist")));
        };
        Ok((src, dest))
    }

    /// The address with this name, if it exists. Closed clients exist too.
    #[inline(always)]
    fn existing(&self, name: &str) -> Option<Address> {
        self.names.address(name).filter(|address| match *address {
            Address::Node(node) => self.nodes.get(node).is_some_and(|node| !node.is_left_out),
            Address::Client(client) => self.has_every_client || client < self.clients,
            Address::Service(_) => true,
        })
    }

    /// Handles a response to `init`, and returns an error if it is wrong. Returns `None` for other responses.
    fn take_init_ok(&mut self, response: &Response<'_>) -> Option<Result<(), String>> {
        if self.inits == 0 {
            return None;
        }
        let waits = |node: &Node| node.init.is_some_and(|(client, _)| client == response.client);
        let asked = self.nodes.iter().position(waits)?;
        let kind = &response.body.kind;
        Some(if asked != response.node || response.in_reply_to != Some(1) {
            Err("expected in_reply_to 1 in the response to `init`".to_owned())
        } else if kind != "init_ok" {
            Err(format!("its response to `init`: type: expected \"init_ok\", found {:?}", excerpt(kind)))
        } else {
            self.end_init(asked);
            Ok(())
        })
    }
}

/// Returns `in_reply_to` of a message to a client, or an error if the field is missing or malformed.
fn check_in_reply_to(found: Result<Option<Integer<'_>>, SchemaError>) -> Result<Option<u64>, Breach> {
    const UNASKED: &str = "it ignores such a message";
    match found {
        Ok(Some(in_reply_to)) => Ok(in_reply_to.as_u64()),
        Ok(None) => {
            let reason = "expected in_reply_to, the msg_id of the request, found nothing";
            Err(Breach { reason: reason.to_owned(), unnoticed: Some(UNASKED) })
        }
        Err(error) => Err(Breach::of_response(error.to_string())),
    }
}

fn not_json(error: &SyntaxError) -> Breach {
    Breach::of_line(format!("{EXPECTED}; not JSON: {error}"))
}
