//! One flat struct and its handler for each kind of traffic.

use std::borrow::Cow;
use std::collections::HashMap;
use std::hint::black_box;

use traffic::messages::{Entry, MicroOperation, Offsets, Request};
use traffic::store::{AnyRequest, FromClient, FromLeader, Query, Row};

use super::Node;
use crate::body::handlers;

handlers! {
    |node: Node<L>, client|

    struct Cas { key: u64, from: i64, to: i64 }
    match type {
        "cas" => node.respond(client, Request::Cas { key, from, to }),
    }

    struct Txn { txn: Vec<MicroOperation> }
    match type {
        "txn" => node.respond(client, Request::Txn { txn }),
    }

    struct Kafka { offsets: Offsets }
    match type {
        "poll" => node.respond(client, Request::Poll { offsets }),
        "poll_hash_map" => node.respond(client, Request::PollHashMap { offsets }),
        "commit_offsets" => node.respond(client, Request::CommitOffsets { offsets }),
    }

    struct Append { term: u64, prev_log_index: u64, prev_log_term: u64, leader_commit: u64, entries: Vec<Entry> }
    match type {
        "append_entries" => {
            let request = Request::AppendEntries { term, prev_log_index, prev_log_term, leader_commit, entries };
            node.respond(client, request);
        },
    }

    struct Gossip { messages: Vec<i64> }
    match type {
        "gossip" => node.respond(client, Request::Gossip { messages }),
    }

    struct Topology { topology: HashMap<String, Vec<String>> }
    match type {
        "topology" => node.respond(client, Request::Topology { topology }),
    }

    struct Record { samples: Vec<f64> }
    match type {
        "record" => node.respond(client, Request::Record { samples }),
    }

    struct Read {}
    match type {
        "read" => node.respond(client, Request::Read),
        "read_set" => node.respond(client, Request::ReadSet),
        "read_sparse_set" => node.respond(client, Request::ReadSparseSet),
        "read_names" => node.respond(client, Request::ReadNames),
        "read_counters" => node.respond(client, Request::ReadCounters),
        "read_floats" => node.respond(client, Request::ReadFloats),
    }

    struct Call optional { key: u64, in_reply_to: u64, value: i64 }
    match type {
        "fetch" | "fetch_async" => node.fetch(client, key),
        "read_ok" => node.fetch_ok(in_reply_to, value),
    }

    /// The fields of an echo and of all structs above.
    struct Mixed optional {
        #[serde(borrow)]
        echo: Cow<'a, str>,
        key: u64,
        from: i64,
        to: i64,
        txn: Vec<MicroOperation>,
        offsets: Offsets,
        term: u64,
        prev_log_index: u64,
        prev_log_term: u64,
        leader_commit: u64,
        entries: Vec<Entry>,
        messages: Vec<i64>,
        topology: Option<HashMap<String, Vec<String>>>,
        samples: Vec<f64>,
        in_reply_to: u64,
        value: i64,
    }
    match type {
        "echo" => node.respond(client, Request::Echo { echo }),
        "cas" => node.respond(client, Request::Cas { key, from, to }),
        "txn" => node.respond(client, Request::Txn { txn }),
        "poll" => node.respond(client, Request::Poll { offsets }),
        "poll_hash_map" => node.respond(client, Request::PollHashMap { offsets }),
        "commit_offsets" => node.respond(client, Request::CommitOffsets { offsets }),
        "append_entries" => {
            let request = Request::AppendEntries { term, prev_log_index, prev_log_term, leader_commit, entries };
            node.respond(client, request);
        },
        "gossip" => node.respond(client, Request::Gossip { messages }),
        "topology" => node.respond(client, Request::Topology { topology: topology.unwrap_or_default() }),
        "record" => node.respond(client, Request::Record { samples }),
        "read" => node.respond(client, Request::Read),
        "read_set" => node.respond(client, Request::ReadSet),
        "read_sparse_set" => node.respond(client, Request::ReadSparseSet),
        "read_names" => node.respond(client, Request::ReadNames),
        "read_counters" => node.respond(client, Request::ReadCounters),
        "read_floats" => node.respond(client, Request::ReadFloats),
        "fetch" | "fetch_async" => node.fetch(client, key),
        "read_ok" => node.fetch_ok(in_reply_to, value),
    }

    struct Fields {
        key: u64,
        limit: Option<u64>,
        after: Option<u64>,
        before: Option<u64>,
        ttl: Option<u64>,
        version: Option<u64>,
        owner: Option<u64>,
        shard: Option<u64>,
        epoch: Option<u64>,
        lease: Option<u64>,
        priority: Option<u64>,
        attempt: Option<u64>,
        deadline: Option<u64>,
    }
    match type {
        "query" => {
            let query = Query {
                key, limit, after, before, ttl, version, owner, shard, epoch, lease, priority, attempt, deadline,
            };
            node.store_ok(client, black_box(&query).key);
        },
    }

    struct Rows { rows: Vec<Row> }
    match type {
        "rows" => node.store_ok(client, black_box(&rows).len() as u64),
    }

    struct ClientOrLeader optional {
        key: u64,
        from: i64,
        to: i64,
        term: u64,
        prev_log_index: u64,
        prev_log_term: u64,
        leader_commit: u64,
        entries: Vec<Entry>,
    }
    match type {
        "read" => node.store_ok(client, AnyRequest::Client(FromClient::Read { key }).result()),
        "cas" => node.store_ok(client, AnyRequest::Client(FromClient::Cas { key, from, to }).result()),
        "append_entries" => {
            let request = FromLeader::AppendEntries { term, prev_log_index, prev_log_term, leader_commit, entries };
            node.store_ok(client, AnyRequest::Leader(request).result());
        },
    }

    struct Lease { key: u64 }
    match type {
        "lease" => node.lease(client, key),
        "release" => node.release(client, key),
    }
}
