//! The messages that a peer writes.

use std::io::{self, Write as _};
use std::marker::PhantomData;

use serde::Serialize;
use smallvec::SmallVec;
use traffic::messages::Response;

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

/// The id of a client that waits. A short one needs no allocation.
pub struct ClientId(SmallVec<[u8; 16]>);

impl ClientId {
    #[inline(always)]
    pub fn new(id: &str) -> Self {
        Self(SmallVec::from_slice(id.as_bytes()))
    }

    #[inline(always)]
    pub fn as_str(&self) -> &str {
        str::from_utf8(&self.0).expect("it was a string")
    }
}

/// Messages that wait for a write. The library writes only their values: a whole struct takes it longer.
#[derive(Default)]
pub struct Output<L> {
    bytes: Vec<u8>,
    pub next_msg_id: u64,
    library: PhantomData<L>,
}

impl<L: Library> Output<L> {
    #[inline(always)]
    pub fn response(&mut self, client: Client<'_>, response: &Response<'_>) -> Result<()> {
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

    /// Writes a call that reads a key from `lin-kv`.
    #[inline(always)]
    pub fn read(&mut self, node: &str, key: u64) -> Result<()> {
        self.start(node, "lin-kv").text(r#""read","key":"#).number(key).end()
    }

    #[inline(always)]
    pub fn fetch_ok(&mut self, client: Client<'_>, value: i64) -> Result<()> {
        let out = self.start(client.node, client.id);
        out.text(r#""fetch_ok","value":"#).number(value).end_response(client.msg_id)
    }

    /// Writes a message up to the value of its `type`. The addresses must need no escapes.
    #[inline(always)]
    pub fn start(&mut self, src: &str, dest: &str) -> &mut Self {
        self.text(r#"{"src":""#).text(src).text(r#"","dest":""#).text(dest).text(r#"","body":{"type":"#)
    }

    #[inline(always)]
    pub fn text(&mut self, json: &str) -> &mut Self {
        self.bytes.extend_from_slice(json.as_bytes());
        self
    }

    #[inline(always)]
    pub fn number(&mut self, number: impl itoa::Integer) -> &mut Self {
        self.text(itoa::Buffer::new().format(number))
    }

    #[inline(always)]
    pub fn value(&mut self, value: &(impl Serialize + ?Sized)) -> Result<&mut Self> {
        L::write(value, &mut self.bytes)?;
        Ok(self)
    }

    #[inline(always)]
    pub fn end_response(&mut self, in_reply_to: u64) -> Result<()> {
        self.text(r#","in_reply_to":"#).number(in_reply_to).end()
    }

    #[inline(always)]
    pub fn end(&mut self) -> Result<()> {
        let msg_id = self.next_msg_id;
        self.next_msg_id += 1;
        self.text(r#","msg_id":"#).number(msg_id).text("}}\n");
        if self.bytes.len() >= BATCH {
            self.flush()?;
        }
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    pub fn flush(&mut self) -> io::Result<()> {
        io::stdout().write_all(&self.bytes)?;
        self.bytes.clear();
        Ok(())
    }
}
