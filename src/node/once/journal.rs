//! The records of received calls and of deliveries in a node's log.
//!
//! After [`CALLS_MARK`], a record has the word of its [`Change`], a space, a [name](crate::rpc::name), a space, the peer's id
//! as JSON, a newline, and the fields of a message. The mark alone replaces all earlier records of calls.

use crate::rpc::name::{AttemptName, CallName};
use crate::store::{CALLS_MARK, Records, parse_record};
use crate::wire::error::ErrorCode;

/// How far the receiver of a call is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    /// No attempt has arrived.
    #[default]
    Awaited,
    Running,
    /// The handler has returned without a response.
    NoResponse,
    Succeeded,
    /// The response is an indeterminate error.
    Failed,
    /// The response is a definite error other than 11.
    Refused,
    /// The response is error 11. It stands for the attempts up to that of the entry, and a later one runs again.
    Unavailable,
}

impl State {
    pub(super) const fn of_error(code: ErrorCode) -> Self {
        match code {
            ErrorCode::TEMPORARILY_UNAVAILABLE => Self::Unavailable,
            _ if code.is_definite() => Self::Refused,
            _ => Self::Failed,
        }
    }

    pub(super) const fn is_refusal(self) -> bool {
        matches!(self, Self::Refused | Self::Unavailable)
    }
}

/// What a record says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// A received call has this state.
    Entry(State),
    /// The received calls below the number have ended, unless they have an entry.
    Floor,
    /// The outbox has a new delivery.
    Delivery,
    /// A delivery has left the outbox.
    Delivered,
}

const WORDS: [(Change, &str); 10] = [
    (Change::Entry(State::Succeeded), "succeeded"),
    (Change::Delivery, "delivery"),
    (Change::Delivered, "delivered"),
    (Change::Entry(State::Running), "running"),
    (Change::Entry(State::Refused), "refused"),
    (Change::Entry(State::Unavailable), "unavailable"),
    (Change::Entry(State::Failed), "failed"),
    (Change::Entry(State::NoResponse), "no-response"),
    (Change::Entry(State::Awaited), "awaited"),
    (Change::Floor, "floor"),
];

/// What the log has of the calls.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(in crate::node) struct Journal {
    /// Whether the node has received a named call, or has had a delivery.
    pub(in crate::node) is_used: bool,
    /// Whether the node has had calls before its first record, of which the log has only the refusals.
    pub(super) lacks_entries: bool,
    /// Whether a snapshot in this step has dropped records of calls.
    pub(super) is_dropped: bool,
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

/// The name for a record that needs only the call.
pub(super) const fn name_of(call: CallName) -> AttemptName {
    AttemptName { call, attempt: 0, floor: 0, exceptions: Vec::new() }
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
