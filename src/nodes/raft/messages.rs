//! Messages between servers, their records, and the output of a server.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use super::log::{Entry, Index, Log, Term};
use super::registers::{Command, Registers, Response};
use crate::time::Instant;
use crate::wire::error::RpcError;

/// A message between servers. Responses are matched by their term and round, not by `in_reply_to`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Message {
    RequestVote {
        term: Term,
        last_log_index: Index,
        last_log_term: Term,
        /// Whether this requests a pre-vote.
        is_pre: bool,
    },
    Vote {
        term: Term,
        is_granted: bool,
        is_pre: bool,
    },
    AppendEntries {
        term: Term,
        prev_log_index: Index,
        prev_log_term: Term,
        entries: Vec<Entry>,
        leader_commit: Index,
        round: u64,
    },
    /// `match_index` is the last index at which the logs agree. If `is_refused`, it is an upper bound of that index.
    ///
    /// For a request of an old term, `match_index` and `round` are 0.
    AppendResult {
        term: Term,
        is_refused: bool,
        match_index: Index,
        round: u64,
    },
    InstallSnapshot {
        term: Term,
        last_included_index: Index,
        last_included_term: Term,
        registers: Registers,
        round: u64,
    },
    /// One of `count` parts of a snapshot that does not fit in one message. Only the part that completes it gets a response.
    SnapshotPart {
        term: Term,
        last_included_index: Index,
        last_included_term: Term,
        registers: Registers,
        round: u64,
        index: usize,
        count: usize,
    },
    /// A client's request for the leader, and the time until the client times out.
    Forward {
        client: SmolStr,
        client_msg_id: u64,
        within_us: u64,
        command: Command,
    },
}

/// An action for the node. The node executes actions in their order.
#[derive(Debug)]
pub(super) enum Output {
    Send {
        to: String,
        message: Message,
    },
    Persist(Record<'static>),
    /// Persist this text of a record in place of all earlier records.
    Snapshot(Vec<u8>),
    Respond(Client, Result<Response, RpcError>),
    /// Call `broadcast` after a short delay. Requests that arrive during the delay are sent in the same messages.
    Broadcast,
}

/// The request of a client, and the time at which the client times out.
#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) id: SmolStr,
    pub(super) msg_id: u64,
    pub(super) deadline: Instant,
}

/// A record of the log on disk.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Record<'a> {
    Vote {
        term: Term,
        voted_for: Option<String>,
    },
    /// These entries replace all entries after the index `after`.
    Entries {
        after: Index,
        entries: Vec<Entry>,
    },
    /// The whole state, which replaces all earlier records.
    Snapshot {
        term: Term,
        voted_for: Option<String>,
        log: Cow<'a, Log>,
        registers: Cow<'a, Registers>,
    },
}
