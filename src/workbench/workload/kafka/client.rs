//! The client of a process: its offsets and its requests.

use std::collections::BTreeMap;

use super::messages::{COMMIT, LIST, POLL, SEND};
use super::polls;
use super::value::{Sent, assign, assigned, highest_offsets, keys_of, requested_send};
use crate::workbench::checker::kafka::Start;
use crate::workbench::history::data::Data;
use crate::workbench::history::{NO_ANSWER, Operation, Outcome};
use crate::workbench::workload::contract::{CallFailure, Client, Step};
use crate::workbench::workload::rpc::{MalformedReply, Reply, RequestBody};

#[derive(Debug, Default)]
pub(super) struct Consumer {
    /// The next offset to poll of each key.
    offsets: BTreeMap<Box<str>, i64>,
    /// The result of a poll whose offsets are being committed.
    polled: Option<Data>,
}

impl Client for Consumer {
    fn begin(&mut self, operation: &Operation, request: &mut RequestBody) -> Step {
        match operation.f {
            "send" => {
                let Some(Sent { key, message, .. }) = requested_send(&operation.value) else {
                    return unknown_operation();
                };
                request.call(&SEND).field("key", &*key).field("msg", &message);
            }
            "poll" => {
                let offsets = self.offsets.iter().map(|(key, offset)| (key, *offset));
                request.call(&POLL).object("offsets", offsets);
            }
            "assign" => {
                let (keys, start) = assigned(&operation.value);
                if start == Start::Rewind {
                    self.offsets = keys.into_iter().map(|key| (key, 0)).collect();
                    return Step::ok(operation.value.clone());
                }
                request.call(&LIST).field("keys", keys_of(&operation.value));
            }
            "crash" => return Step::Done(Outcome::Info("the client lost its state".into())),
            _ => return unknown_operation(),
        }
        Step::Call
    }

    fn reply(
        &mut self,
        operation: &Operation,
        reply: Reply<'_>,
        request: &mut RequestBody,
    ) -> Result<Step, MalformedReply> {
        Ok(match (operation.f, self.polled.take()) {
            ("send", _) => handle_send_ok(operation, reply.data("offset")),
            ("assign", _) => self.handle_committed_offsets(operation, reply.data("offsets")),
            // The response to the commit.
            (_, Some(polled)) => Step::ok(polled),
            (_, None) => self.handle_poll_ok(reply.data("msgs"), request),
        })
    }

    /// A poll succeeds even if the commit after it fails.
    fn failed(&mut self, _: &Operation, failure: &CallFailure, _: &mut RequestBody) -> Step {
        let outcome = failure.outcome();
        let Some(Data::List(mut operations)) = self.polled.take() else { return Step::Done(outcome) };

        let reason = match outcome {
            Outcome::Fail(reason) | Outcome::Info(reason) => reason,
            _ => NO_ANSWER.into(),
        };
        if let Some(Data::List(poll)) = operations.first_mut() {
            poll.push(Data::Text(reason));
        }
        Step::ok(Data::List(operations))
    }
}

impl Consumer {
    /// Completes an `assign`.
    fn handle_committed_offsets(&mut self, operation: &Operation, committed: Data) -> Step {
        // Like Maelstrom's client, ignore the committed offsets, because some nodes have no messages there yet.
        let (keys, _) = assigned(&operation.value);
        let mut previous = std::mem::take(&mut self.offsets);
        for key in keys {
            let offset = previous.remove(&key).unwrap_or(0);
            self.offsets.insert(key, offset);
        }

        Step::ok(assign(keys_of(&operation.value).clone(), "zero", Some(committed)))
    }

    /// Commits the offsets of the polled messages, if there are any.
    fn handle_poll_ok(&mut self, messages: Data, request: &mut RequestBody) -> Step {
        let value = polls::result(messages);
        let highest: Vec<_> = highest_offsets(&value).collect();
        if highest.is_empty() {
            return Step::ok(value);
        }

        for (key, offset) in &highest {
            let next = self.offsets.entry(key.clone()).or_insert(0);
            *next = offset.saturating_add(1).max(*next);
        }
        request.call(&COMMIT).object("offsets", highest);
        self.polled = Some(value);
        Step::Call
    }
}

fn handle_send_ok(operation: &Operation, offset: Data) -> Step {
    let Some(Sent { key, message, .. }) = requested_send(&operation.value) else {
        return unknown_operation();
    };
    let send = Data::List(vec!["send".into(), Data::Text(key), Data::list([offset, message])]);
    Step::ok(Data::List(vec![send]))
}

fn unknown_operation() -> Step {
    Step::Done(Outcome::Fail("not an operation of kafka".into()))
}
