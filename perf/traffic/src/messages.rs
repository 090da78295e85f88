//! The requests and responses, with the types that solutions of the exercises use.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{BuildHasherDefault, DefaultHasher};

use serde::{Deserialize, Serialize};

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    Init,
    Echo {
        echo: String,
    },
    Cas {
        key: u64,
        from: i64,
        to: i64,
    },
    Txn {
        txn: Vec<MicroOperation>,
    },
    Poll {
        offsets: Offsets,
    },
    PollHashMap {
        offsets: Offsets,
    },
    CommitOffsets {
        offsets: Offsets,
    },
    AppendEntries {
        term: u64,
        prev_log_index: u64,
        prev_log_term: u64,
        leader_commit: u64,
        entries: Vec<Entry>,
    },
    Gossip {
        messages: Vec<i64>,
    },
    Topology {
        topology: HashMap<String, Vec<String>>,
    },
    Record {
        samples: Vec<f64>,
    },
    Read,
    ReadSet,
    ReadSparseSet,
    ReadNames,
    ReadCounters,
    ReadFloats,
    /// Read from `lin-kv` with a callback.
    Fetch {
        key: u64,
    },
    /// Read from `lin-kv` with async code.
    FetchAsync {
        key: u64,
    },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "peers", serde(tag = "type"))]
pub enum Response<'a> {
    InitOk,
    EchoOk { echo: String },
    CasOk,
    TxnOk { txn: Vec<MicroOperation> },
    PollOk { msgs: BTreeMap<String, &'a [(u64, i64)]> },
    PollHashMapOk { msgs: HashMap<String, &'a [(u64, i64)]> },
    CommitOffsetsOk,
    AppendEntriesOk { term: u64, success: bool, index: u64 },
    GossipOk,
    TopologyOk,
    RecordOk,
    ReadOk { messages: &'a [i64] },
    ReadSetOk { set: &'a HashSet<i64, Unseeded> },
    ReadNamesOk { set: &'a HashSet<String, Unseeded> },
    ReadCountersOk { counters: &'a HashMap<String, u64, Unseeded> },
    ReadFloatsOk { samples: &'a [f64] },
    FetchOk { value: i64 },
}

/// The cost of a sort depends on the order of a table. With this hasher it is the same in each run.
pub type Unseeded = BuildHasherDefault<DefaultHasher>;

pub type Offsets = BTreeMap<String, u64>;

pub type MicroOperation = (Function, u64, Option<i64>);

#[derive(Deserialize, Serialize)]
pub enum Function {
    #[serde(rename = "r")]
    Read,
    #[serde(rename = "w")]
    Write,
}

/// An entry of Raft's log.
#[derive(Deserialize)]
pub struct Entry {
    pub term: u64,
    pub op: Operation,
}

#[derive(Deserialize)]
pub struct Operation {
    pub f: Function,
    pub key: u64,
    pub value: Option<i64>,
}
