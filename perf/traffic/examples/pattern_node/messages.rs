//! The bodies of all patterns.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The requests of clients.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Incoming {
    Add { delta: i64 },
    Read,
    Send { key: String, msg: i64 },
    Poll { offsets: BTreeMap<String, usize> },
    Total,
    Write { value: i64 },
    Broadcast { message: i64 },
}

/// The responses to clients, and the calls to `lin-kv` and to peers.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outgoing {
    AddOk,
    ReadOk { value: i64 },
    SendOk { offset: usize },
    PollOk { msgs: BTreeMap<String, Vec<(usize, i64)>> },
    TotalOk { value: i64 },
    WriteOk,
    BroadcastOk,
    Read { key: &'static str },
    Cas { key: &'static str, from: i64, to: i64, create_if_not_exists: bool },
    Get,
    Vote { value: i64 },
    Gossip { message: i64 },
}

/// The response to `read` or `get`.
#[derive(Deserialize)]
pub struct Number {
    pub value: i64,
}

/// The response to `vote`.
#[derive(Deserialize)]
pub struct Ballot {
    pub granted: bool,
}
