//! The records of received calls and of deliveries in a node's log.
//!
//! After [`CALLS_MARK`], a record has the word of its [`Change`], a space, a [name](crate::rpc::name), a space, the peer's id
//! as JSON, a newline, and the fields of a message. The mark alone replaces all earlier records of calls.

use crate::rpc::name::AttemptName;
use crate::store::{CALLS_MARK, Records, parse_record};

/// How far the receiver of a call is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    /// The next attempt runs the handler.
    #[default]
    Awaited,
    /// In the log, the handler has also had an effect.
    Running,
    /// The handler has returned without a response.
    Unanswered,
    Finished,
    /// The response is an error that stands for the attempts up to the entry's attempt. A later one runs again.
    Repeatable,
    /// The node has halted at a panic of the handler. Earlier deliveries of that turn are lost, so this one waits for them.
    Panicked,
}

/// What a record says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// A received call has this state.
    Entry(State),
    /// The received calls below the number have ended, unless they have an entry.
    Floor,
    /// The received calls from the floor to the number have run, and have no entries.
    Dropped,
    /// The outbox has a new delivery.
    Delivery,
    /// A delivery has failed with an error, and stays in the outbox.
    Kept,
    /// A delivery has left the outbox.
    Delivered,
}

/// Version 4 of the log has the last three words.
const WORDS: [(Change, &str); 14] = [
    (Change::Entry(State::Finished), "finished"),
    (Change::Delivery, "delivery"),
    (Change::Delivered, "delivered"),
    (Change::Entry(State::Running), "running"),
    (Change::Entry(State::Repeatable), "unavailable"),
    (Change::Entry(State::Unanswered), "no-response"),
    (Change::Entry(State::Awaited), "awaited"),
    (Change::Entry(State::Panicked), "panicked"),
    (Change::Floor, "floor"),
    (Change::Dropped, "dropped"),
    (Change::Kept, "kept"),
    (Change::Entry(State::Finished), "succeeded"),
    (Change::Entry(State::Finished), "refused"),
    (Change::Entry(State::Finished), "failed"),
];

/// What the log has of the calls.
#[derive(Debug, Default)]
pub(in crate::node) struct Journal {
    /// Whether the node has received a named call, or has had a delivery.
    pub(in crate::node) is_used: bool,
    /// Whether this step has to write the whole tables: after a snapshot has dropped their records, or after they have shrunk.
    pub(super) is_outdated: bool,
    /// Whether the store keeps the records of calls at a snapshot.
    pub(in crate::node) survives_snapshots: bool,
    /// Bytes of the last whole tables.
    pub(super) whole: usize,
    /// Bytes of all records of calls in the log.
    pub(super) length: usize,
}

/// Appends a record. `peer` is JSON.
pub(super) fn push(change: Change, peer: &[u8], name: &AttemptName, fields: &[u8], records: &mut Records) {
    let (_, word) = WORDS.iter().find(|(known, _)| *known == change).expect("each change has a word");
    records.push_with(|record| {
        record.extend_from_slice(CALLS_MARK);
        record.extend_from_slice(word.as_bytes());
        record.push(b' ');
        name.write(record);
        record.push(b' ');
        record.extend_from_slice(peer);
        record.push(b'\n');
        record.extend_from_slice(fields);
    });
}

/// Returns the change, the name, the peer and the fields of a record without its mark.
pub(super) fn parse(record: &[u8]) -> Option<(Change, AttemptName, String, &[u8])> {
    let (head, fields) = record.split_at(memchr::memchr(b'\n', record)?);
    let mut parts = head.splitn(3, |&byte| byte == b' ');
    let word = parts.next()?;
    let &(change, _) = WORDS.iter().find(|(_, known)| known.as_bytes() == word)?;
    let name = parts.next()?;
    Some((change, AttemptName::parse(name, 0..name.len())?, parse_record(parts.next()?).ok()?, &fields[1..]))
}
