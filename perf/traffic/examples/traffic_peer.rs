//! The handler in a loop with another JSON library: `traffic_peer serde_json`, `sonic-rs` or `simd-json`.
//!
//! The loop reads into one borrowed struct, which is faster than a tagged enum. It batches its writes, and has no timeouts
//! and no metrics.

use std::collections::HashMap;
use std::error::Error;
use std::io::{self, Read as _, Write as _};

use serde::{Deserialize, Serialize};
use traffic::messages::{Entry, MicroOperation, Offsets, Request, Response};
use traffic::state::State;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Size of a read, and of the output that is written at once.
const BATCH: usize = 64 * 1024;

fn main() -> Result<()> {
    match std::env::args().nth(1).as_deref() {
        Some("serde_json") => run(SerdeJson),
        Some("sonic-rs") => run(Sonic),
        Some("simd-json") => run(SimdJson(simd_json::Buffers::default())),
        _ => Err("invalid arguments: expected serde_json, sonic-rs or simd-json".into()),
    }
}

fn run<L: Library>(mut library: L) -> Result<()> {
    let mut node = Node::default();
    let mut buffer = vec![0; BATCH];
    let mut filled = 0;
    loop {
        match io::stdin().read(&mut buffer[filled..])? {
            0 => return Ok(()),
            count => filled += count,
        }

        let mut start = 0;
        while let Some(length) = memchr::memchr(b'\n', &buffer[start..filled]) {
            node.handle::<L>(library.read(&mut buffer[start..start + length])?)?;
            start += length + 1;
            if node.out.len() >= BATCH {
                node.flush()?;
            }
        }
        node.flush()?;
        buffer.copy_within(start..filled, 0);
        filled -= start;
    }
}

#[derive(Default)]
struct Node {
    state: State,
    out: Vec<u8>,
    next_msg_id: u64,
    /// The client and the `msg_id` of the request that waits for each call.
    pending: HashMap<u64, (String, u64)>,
}

impl Node {
    #[inline(always)]
    fn handle<L: Library>(&mut self, message: Envelope<'_, Fields<'_>>) -> Result<()> {
        let Envelope { src: sender, dest: src, body } = message;
        let msg_id = self.next_msg_id;
        self.next_msg_id += 1;

        match body.r#type {
            "fetch" | "fetch_async" => {
                self.pending.insert(msg_id, (sender.to_owned(), body.msg_id));
                let body = Call { r#type: "read", key: body.key, msg_id };
                L::write(&Envelope { src, dest: "lin-kv", body }, &mut self.out)?;
            }
            "read_ok" => {
                let (client, in_reply_to) = self.pending.remove(&body.in_reply_to).ok_or("no such call")?;
                let body = Reply { in_reply_to, msg_id, response: Response::FetchOk { value: body.value } };
                L::write(&Envelope { src, dest: &client, body }, &mut self.out)?;
            }
            _ => {
                let body =
                    Reply { in_reply_to: body.msg_id, msg_id, response: self.state.respond(body.request()?) };
                L::write(&Envelope { src, dest: sender, body }, &mut self.out)?;
            }
        }
        self.out.push(b'\n');
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stdout().write_all(&self.out)?;
        self.out.clear();
        Ok(())
    }
}

trait Library {
    fn read<'a>(&mut self, line: &'a mut [u8]) -> Result<Envelope<'a, Fields<'a>>>;
    fn write(message: &impl Serialize, out: &mut Vec<u8>) -> Result<()>;
}

struct SerdeJson;

impl Library for SerdeJson {
    fn read<'a>(&mut self, line: &'a mut [u8]) -> Result<Envelope<'a, Fields<'a>>> {
        // `from_slice` checks the UTF-8 of each string separately, which is slower.
        Ok(serde_json::from_str(str::from_utf8(line)?)?)
    }

    fn write(message: &impl Serialize, out: &mut Vec<u8>) -> Result<()> {
        Ok(serde_json::to_writer(out, message)?)
    }
}

struct Sonic;

impl Library for Sonic {
    fn read<'a>(&mut self, line: &'a mut [u8]) -> Result<Envelope<'a, Fields<'a>>> {
        Ok(sonic_rs::from_slice(line)?)
    }

    fn write(message: &impl Serialize, out: &mut Vec<u8>) -> Result<()> {
        Ok(sonic_rs::to_writer(out, message)?)
    }
}

struct SimdJson(simd_json::Buffers);

impl Library for SimdJson {
    fn read<'a>(&mut self, line: &'a mut [u8]) -> Result<Envelope<'a, Fields<'a>>> {
        Ok(simd_json::serde::from_slice_with_buffers(line, &mut self.0)?)
    }

    fn write(message: &impl Serialize, out: &mut Vec<u8>) -> Result<()> {
        Ok(simd_json::to_writer(out, message)?)
    }
}

#[derive(Deserialize, Serialize)]
struct Envelope<'a, B> {
    src: &'a str,
    dest: &'a str,
    body: B,
}

#[derive(Serialize)]
struct Reply<'a> {
    #[serde(flatten)]
    response: Response<'a>,
    in_reply_to: u64,
    msg_id: u64,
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
struct Fields<'a> {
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
