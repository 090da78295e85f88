//! Distinguishes the duplicate of a request from another request with an old `msg_id`.

use std::collections::{BTreeMap, VecDeque};
use std::hash::BuildHasher as _;

use foldhash::quality::FixedState;
use smol_str::SmolStr;

use super::messages::Client;
use super::registers::Command;
use crate::time::Instant;

/// Above this number of clients, all are removed. The registers still apply each write at most once.
const CLIENTS_MAX: usize = 10_000;

/// The requests that a leader has received in its term, by client.
#[derive(Debug, Default)]
pub(super) struct Requests(BTreeMap<SmolStr, VecDeque<Received>>);

/// A client's last request, or an earlier one before its deadline. Their ids ascend.
#[derive(Debug)]
struct Received {
    msg_id: u64,
    command_hash: u64,
    deadline: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Arrival {
    /// The `msg_id` is above all earlier ids of the client.
    New,
    /// The same request has arrived before, and its deadline has not passed. One response serves both.
    Duplicate,
    /// Any other request whose `msg_id` is not new.
    OldId,
}

impl Requests {
    /// Records a request, if it is new.
    #[inline]
    pub(super) fn register(&mut self, client: &Client, command: &Command, now: Instant) -> Arrival {
        if self.0.len() > CLIENTS_MAX {
            self.0.clear();
        }

        let command_hash = FixedState::default().hash_one(command);
        let request = Received { msg_id: client.msg_id, command_hash, deadline: client.deadline };
        let Some(received) = self.0.get_mut(&client.id) else {
            self.0.insert(client.id.clone(), [request].into());
            return Arrival::New;
        };

        if received.back().is_none_or(|last| last.msg_id < client.msg_id) {
            while received.front().is_some_and(|earlier| earlier.deadline < now) {
                received.pop_front();
            }
            received.push_back(request);
            return Arrival::New;
        }

        match received.binary_search_by_key(&client.msg_id, |earlier| earlier.msg_id) {
            Ok(index) if received[index].command_hash == command_hash && now <= received[index].deadline => {
                Arrival::Duplicate
            }
            _ => Arrival::OldId,
        }
    }
}
