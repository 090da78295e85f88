//! A handler that reads the enums of [`AnyRequest`](traffic::store::AnyRequest).
//!
//! Each variant has `msg_id`, because `flatten` would buffer the body once more.

use std::hint::black_box;

use serde::Deserialize;
use traffic::messages::Entry;

use super::Node;
use crate::body::Traffic;
use crate::library::Library;
use crate::output::Client;

#[derive(Deserialize)]
#[serde(untagged)]
pub enum Untagged {
    Client(FromClient),
    Leader(FromLeader),
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
#[expect(dead_code, reason = "all fields are parsed, and the response needs only some")]
pub enum FromClient {
    Read { msg_id: u64, key: u64 },
    Cas { msg_id: u64, key: u64, from: i64, to: i64 },
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
#[expect(dead_code, reason = "all fields are parsed, and the response needs only some")]
pub enum FromLeader {
    AppendEntries {
        msg_id: u64,
        term: u64,
        prev_log_index: u64,
        prev_log_term: u64,
        leader_commit: u64,
        entries: Vec<Entry>,
    },
}

impl<L: Library> Traffic<Node<L>> for Untagged {
    type Body<'a> = Self;

    #[inline(always)]
    fn handle(body: Self, src: &[u8], node: &mut Node<L>) {
        let (msg_id, result) = match black_box(&body) {
            Self::Client(FromClient::Read { msg_id, key } | FromClient::Cas { msg_id, key, .. }) => {
                (*msg_id, *key)
            }
            Self::Leader(FromLeader::AppendEntries { msg_id, entries, .. }) => {
                (*msg_id, entries.len() as u64)
            }
        };
        node.store_ok(Client { name: src, msg_id }, result);
    }
}
