//! The handler for the exercises. Its calls have no timeouts.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use traffic::messages::{Entry, MicroOperation, Offsets, Request, Response};
use traffic::state::State;

use crate::{Envelope, Library, Node, Reply, Result};

#[derive(Default)]
pub struct Exercises {
    state: State,
    /// The client and the `msg_id` of the request that waits for each call.
    pending: HashMap<u64, (String, u64)>,
}

impl Node for Exercises {
    type Body<'a> = Fields<'a>;

    #[inline(always)]
    fn handle<L: Library>(
        &mut self,
        message: Envelope<'_, Fields<'_>>,
        msg_id: u64,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let Envelope { src: sender, dest: src, body } = message;
        match body.r#type {
            "fetch" | "fetch_async" => {
                self.pending.insert(msg_id, (sender.to_owned(), body.msg_id));
                let body = Call { r#type: "read", key: body.key, msg_id };
                L::write(&Envelope { src, dest: "lin-kv", body }, out)
            }
            "read_ok" => {
                let (client, in_reply_to) = self.pending.remove(&body.in_reply_to).ok_or("no such call")?;
                let body = Reply { in_reply_to, msg_id, response: Response::FetchOk { value: body.value } };
                L::write(&Envelope { src, dest: &client, body }, out)
            }
            _ => {
                let body =
                    Reply { in_reply_to: body.msg_id, msg_id, response: self.state.respond(body.request()?) };
                L::write(&Envelope { src, dest: sender, body }, out)
            }
        }
    }
}

#[derive(Serialize)]
struct Call {
    r#type: &'static str,
    key: u64,
    msg_id: u64,
}

/// The fields of all received bodies.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Fields<'a> {
    r#type: &'a str,
    msg_id: u64,
    in_reply_to: u64,
    echo: String,
    key: u64,
    value: i64,
    from: i64,
    to: i64,
    txn: Vec<MicroOperation>,
    offsets: Option<Offsets>,
    term: u64,
    prev_log_index: u64,
    prev_log_term: u64,
    leader_commit: u64,
    entries: Vec<Entry>,
    messages: Vec<i64>,
    topology: Option<HashMap<String, Vec<String>>>,
    samples: Vec<f64>,
}

impl Fields<'_> {
    #[inline(always)]
    fn request(self) -> Result<Request> {
        let Self { key, from, to, term, prev_log_index, prev_log_term, leader_commit, entries, .. } = self;
        Ok(match self.r#type {
            "init" => Request::Init,
            "echo" => Request::Echo { echo: self.echo },
            "cas" => Request::Cas { key, from, to },
            "txn" => Request::Txn { txn: self.txn },
            "poll" => Request::Poll { offsets: self.offsets.unwrap_or_default() },
            "poll_hash_map" => Request::PollHashMap { offsets: self.offsets.unwrap_or_default() },
            "commit_offsets" => Request::CommitOffsets { offsets: self.offsets.unwrap_or_default() },
            "append_entries" => {
                Request::AppendEntries { term, prev_log_index, prev_log_term, leader_commit, entries }
            }
            "gossip" => Request::Gossip { messages: self.messages },
            "topology" => Request::Topology { topology: self.topology.unwrap_or_default() },
            "record" => Request::Record { samples: self.samples },
            "read" => Request::Read,
            "read_set" => Request::ReadSet,
            "read_sparse_set" => Request::ReadSparseSet,
            "read_names" => Request::ReadNames,
            "read_counters" => Request::ReadCounters,
            "read_floats" => Request::ReadFloats,
            other => return Err(format!("unknown type: {other}").into()),
        })
    }
}
