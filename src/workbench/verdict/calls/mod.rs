//! The index of a journal: the header of each message, its pair, and the request for which it was sent.
//!
//! A message is given by its index in the journal. Only a test with a finding or a gap builds the index.

pub(crate) mod body;
mod owners;

use std::collections::BTreeMap;

pub(crate) use self::owners::Owner;
use self::owners::{Origin, origins};
use crate::workbench::environment::journal::{Address, BodyHeader, Entry};
use crate::workbench::trace::pairing::{CallKey, Envelope, Pair, pair};
use crate::workbench::world::World;

/// Returns the index of a journal, which only the first call builds.
pub(super) type LazyIndex<'a> = &'a dyn Fn() -> &'a CallIndex;

/// See the [module](self).
#[derive(Debug)]
pub(crate) struct CallIndex {
    headers: Vec<BodyHeader>,
    pairs: Vec<Pair>,
    /// A duplicate and a retry get further responses with the same key.
    responses: BTreeMap<CallKey<Address>, Vec<usize>>,
    origins: Vec<Origin>,
    operations: Vec<Option<OfOperation>>,
}

/// The operation for which a message was sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OfOperation {
    /// The index in the history.
    pub(crate) operation: usize,
    pub(crate) is_certain: bool,
}

impl CallIndex {
    pub(crate) fn of(world: &World) -> Self {
        let entries = world.journal().entries();
        let headers: Vec<_> = entries.iter().map(Entry::parse_header).collect();
        let pairs = pair(&entries.iter().zip(&headers).map(envelope).collect::<Vec<_>>());

        let mut responses = BTreeMap::<_, Vec<_>>::new();
        for (entry, header) in entries.iter().zip(&headers) {
            if let Some(key) = entry.response_key(header) {
                responses.entry(key).or_default().push(entry.index());
            }
        }

        let origins = origins(world, &headers, &pairs);
        let mut index = Self { headers, pairs, responses, origins, operations: Vec::new() };
        // The owner of a message is an earlier one.
        for message in 0..entries.len() {
            index.operations.push(index.find_operation(message, entries));
        }
        index
    }

    pub(crate) fn header(&self, message: usize) -> &BodyHeader {
        &self.headers[message]
    }

    pub(crate) fn is_error(&self, message: usize) -> bool {
        self.headers[message].kind == "error"
    }

    /// Whether a message is a request that expects a response.
    pub(crate) fn is_call(&self, message: usize) -> bool {
        self.pairs[message].is_call
    }

    /// Whether a message has a `msg_id`, and is no response. A type that never gets a response can still be a call.
    pub(crate) fn may_be_call(&self, message: usize) -> bool {
        let header = self.header(message);
        header.msg_id.is_some() && header.in_reply_to.is_none()
    }

    /// The first response to a call that arrived, or else the last one that was sent.
    pub(crate) fn response(&self, call: usize) -> Option<usize> {
        self.pairs[call].response
    }

    /// All responses that name a request, in the order of their sending.
    pub(crate) fn responses(&self, request: &Entry) -> &[usize] {
        let key = request.request_key(self.header(request.index()));
        key.and_then(|key| self.responses.get(&key)).map_or(&[], Vec::as_slice)
    }

    /// Whether a service has ignored a call because of its type. The journal must be complete.
    ///
    /// A service responds to each other call at once, also if a fault then drops the response.
    pub(crate) fn is_ignored(&self, call: &Entry) -> bool {
        matches!(call.dest, Address::Service(_))
            && call.arrival().is_some()
            && self.header(call.index()).msg_id.is_some()
            && self.responses(call).is_empty()
    }

    /// The request that a response names.
    pub(crate) fn request(&self, response: usize) -> Option<usize> {
        self.pairs[response].request
    }

    /// The request for which a node sent a message. A response has none.
    pub(crate) fn owner(&self, message: usize) -> Option<Owner> {
        self.origins[message].owner
    }

    /// The position of the sending of a message among all events. The message of a client has none.
    pub(crate) fn sent(&self, message: usize) -> Option<usize> {
        self.origins[message].sent
    }

    /// The position of the first arrival of a message among all events. A message to a client has none.
    pub(crate) fn arrived(&self, message: usize) -> Option<usize> {
        self.origins[message].arrived
    }

    /// The operation of a client's request, or of a message that nodes sent for that request. A response has none.
    pub(crate) fn operation(&self, message: usize) -> Option<OfOperation> {
        self.operations[message]
    }

    /// The requests of an operation and the messages that they caused, without responses.
    pub(crate) fn messages_of(&self, operation: usize) -> impl Iterator<Item = usize> {
        let is_own =
            move |&message: &usize| self.operations[message].is_some_and(|of| of.operation == operation);
        (0..self.operations.len()).filter(is_own)
    }

    /// Returns for each operation the number of messages that its request caused, without responses.
    pub(crate) fn count_caused(&self, world: &World) -> Vec<usize> {
        let mut counts = vec![0_usize; world.history().len()];
        for of in self.operations.iter().flatten() {
            counts[of.operation] += 1;
        }
        counts.into_iter().map(|with_request| with_request.saturating_sub(1)).collect()
    }

    fn find_operation(&self, message: usize, entries: &[Entry]) -> Option<OfOperation> {
        let Origin { owner, operation, .. } = self.origins[message];
        let Some(owner) = owner else { return Some(OfOperation { operation: operation?, is_certain: true }) };
        if !self.is_followed(owner.request, entries) {
            return None;
        }
        let of_owner = self.operations[owner.request]?;
        Some(OfOperation { is_certain: of_owner.is_certain && owner.is_certain, ..of_owner })
    }

    /// Whether the receiver of a message works for its operation. Gossip is not followed, because it can reach all nodes.
    fn is_followed(&self, message: usize, entries: &[Entry]) -> bool {
        let Some(owner) = self.owner(message) else { return true };
        let Some(response) = self.response(owner.request) else { return self.may_be_call(message) };
        let responds_itself = entries[response].src == entries[message].dest;
        responds_itself || (self.is_call(message) && self.arrived(message) < self.sent(response))
    }
}

fn envelope<'a>((entry, header): (&Entry, &'a BodyHeader)) -> Envelope<'a, Address> {
    Envelope {
        src: entry.src,
        dest: entry.dest,
        kind: &header.kind,
        msg_id: header.msg_id,
        in_reply_to: header.in_reply_to,
        sent: entry.sent,
        arrived: entry.arrival(),
    }
}
