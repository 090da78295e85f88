//! The state of the peer, and the messages that it writes.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Write as _};
use std::marker::PhantomData;
use std::time::Duration;

use foldhash::fast::RandomState;
use serde::Serialize;
use traffic::messages::{Request, Response};
use traffic::state::State;

use crate::libraries::{Library, Result};

/// Size of a read, and of the output that is written at once.
pub const BATCH: usize = 64 * 1024;

/// The addresses and the `msg_id` of a request.
#[derive(Clone, Copy)]
pub struct Client<'a> {
    pub id: &'a str,
    /// The node that received the request.
    pub node: &'a str,
    pub msg_id: u64,
}

/// Identifies a timer by its deadline and a unique number.
type TimerId = (Duration, u64);

#[derive(Default)]
pub struct Node<L> {
    state: State,
    /// The client and the `msg_id` of the request that waits for each call. Calls have no timeouts.
    pending: HashMap<u64, (Box<str>, u64), RandomState>,
    leases: HashMap<u64, TimerId>,
    /// The timers never fire, and the node reads no clock.
    timers: BTreeMap<TimerId, u64>,
    out: Output<L>,
}

impl<L: Library> Node<L> {
    /// Responds to a request of the exercises that needs no call.
    #[inline(always)]
    pub fn respond(&mut self, client: Client<'_>, request: Request<'_>) -> Result<()> {
        self.out.response(client, &self.state.respond(request))
    }

    /// Responds as the handlers of `traffic::store` do.
    #[inline(always)]
    pub fn store_ok(&mut self, client: Client<'_>, result: u64) -> Result<()> {
        let out = self.out.start(client.node, client.id);
        out.text(r#""store_ok","result":"#).number(result).end_response(client.msg_id)
    }

    /// Reads a key from `lin-kv`.
    #[inline(always)]
    pub fn fetch(&mut self, client: Client<'_>, key: u64) -> Result<()> {
        self.pending.insert(self.out.next_msg_id, (client.id.into(), client.msg_id));
        self.out.start(client.node, "lin-kv").text(r#""read","key":"#).number(key).end()
    }

    /// Responds to the client that waits for a call.
    #[inline(always)]
    pub fn fetch_ok(&mut self, node: &str, call: u64, value: i64) -> Result<()> {
        let (client, msg_id) = self.pending.remove(&call).ok_or("no such call")?;
        self.out.start(node, &client).text(r#""fetch_ok","value":"#).number(value).end_response(msg_id)
    }

    pub fn lease(&mut self, client: Client<'_>, key: u64) -> Result<()> {
        let number = self.out.next_msg_id;
        let timer = (Duration::from_micros(number), number);
        self.timers.insert(timer, key);
        let was_leased = self.leases.insert(key, timer).is_some();
        self.store_ok(client, was_leased.into())
    }

    pub fn release(&mut self, client: Client<'_>, key: u64) -> Result<()> {
        let was_leased = self.leases.remove(&key).and_then(|timer| self.timers.remove(&timer)).is_some();
        self.store_ok(client, was_leased.into())
    }

    pub fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Messages that wait for a write. The library writes only their values: a whole struct takes it longer.
#[derive(Default)]
struct Output<L> {
    bytes: Vec<u8>,
    next_msg_id: u64,
    library: PhantomData<L>,
}

impl<L: Library> Output<L> {
    #[inline(always)]
    fn response(&mut self, client: Client<'_>, response: &Response<'_>) -> Result<()> {
        self.start(client.node, client.id);
        match response {
            Response::InitOk => self.text(r#""init_ok""#),
            Response::EchoOk { echo } => self.text(r#""echo_ok","echo":"#).value(echo)?,
            Response::CasOk => self.text(r#""cas_ok""#),
            Response::TxnOk { txn } => self.text(r#""txn_ok","txn":"#).value(txn)?,
            Response::PollOk { msgs } => self.text(r#""poll_ok","msgs":"#).value(msgs)?,
            Response::PollHashMapOk { msgs } => self.text(r#""poll_hash_map_ok","msgs":"#).value(msgs)?,
            Response::CommitOffsetsOk => self.text(r#""commit_offsets_ok""#),
            Response::AppendEntriesOk { term, success, index } => {
                self.text(r#""append_entries_ok","term":"#).number(*term);
                self.text(r#","success":"#).value(success)?.text(r#","index":"#).number(*index)
            }
            Response::GossipOk => self.text(r#""gossip_ok""#),
            Response::TopologyOk => self.text(r#""topology_ok""#),
            Response::RecordOk => self.text(r#""record_ok""#),
            Response::ReadOk { messages } => self.text(r#""read_ok","messages":"#).value(messages)?,
            Response::ReadSetOk { set } => self.text(r#""read_set_ok","set":"#).value(set)?,
            Response::ReadNamesOk { set } => self.text(r#""read_names_ok","set":"#).value(set)?,
            Response::ReadCountersOk { counters } => {
                self.text(r#""read_counters_ok","counters":"#).value(counters)?
            }
            Response::ReadFloatsOk { samples } => {
                self.text(r#""read_floats_ok","samples":"#).value(samples)?
            }
        };
        self.end_response(client.msg_id)
    }

    /// Writes a message up to the value of its `type`. The addresses must need no escapes.
    #[inline(always)]
    fn start(&mut self, src: &str, dest: &str) -> &mut Self {
        self.text(r#"{"src":""#).text(src).text(r#"","dest":""#).text(dest).text(r#"","body":{"type":"#)
    }

    #[inline(always)]
    fn text(&mut self, json: &str) -> &mut Self {
        self.bytes.extend_from_slice(json.as_bytes());
        self
    }

    #[inline(always)]
    fn number(&mut self, number: impl itoa::Integer) -> &mut Self {
        self.text(itoa::Buffer::new().format(number))
    }

    #[inline(always)]
    fn value(&mut self, value: &(impl Serialize + ?Sized)) -> Result<&mut Self> {
        L::write(value, &mut self.bytes)?;
        Ok(self)
    }

    #[inline(always)]
    fn end_response(&mut self, in_reply_to: u64) -> Result<()> {
        self.text(r#","in_reply_to":"#).number(in_reply_to).end()
    }

    #[inline(always)]
    fn end(&mut self) -> Result<()> {
        let msg_id = self.next_msg_id;
        self.next_msg_id += 1;
        self.text(r#","msg_id":"#).number(msg_id).text("}}\n");
        if self.bytes.len() >= BATCH {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stdout().write_all(&self.bytes)?;
        self.bytes.clear();
        Ok(())
    }
}
