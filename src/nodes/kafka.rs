//! `kafka`: each node appends to the logs without coordination.

use std::collections::{BTreeMap, VecDeque};
use std::mem;

use super::feed::{self, Feed};
use super::logs::Logs;
use super::only_from_peers;
use super::record::{DiskLog, read_record, to_value};
use crate::json::to_json::ToJson;
use crate::json::value::{OwnedValue, Value};
use crate::node::{Context, Handler, Request};
use crate::store::BadRecord;
use crate::wire::error::RpcError;

/// Approximate maximum bytes of entries in a message, and of messages in the response to a poll.
const MESSAGE_BYTES: usize = 256 << 10;

/// Maximum bytes of messages from clients. Further messages are refused.
const LOG_BYTES_MAX: usize = 1 << 30;

/// All offsets are below this limit, so they cannot overflow.
const OFFSET_MAX: u64 = 1 << 62;

/// A node with a copy of every log.
///
/// Node i of n uses the offsets that are i modulo n, so it can append during any partition. A log is sorted by offset. Each
/// node has a *watermark*, the next offset that it uses. A poll returns the messages below the lowest watermark of all nodes.
/// When a node receives an offset, it raises its own watermark above this offset, and sends the new watermark to the others.
///
/// Each node sends its messages, watermarks and committed offsets to the others as entries (`feed.rs`). During a partition,
/// clients can send and poll, but polls return new messages only after the partition.
///
/// | entry | contents |
/// | --- | --- |
/// | `["m", key, offset, message]` | a message |
/// | `["w", "", offset]` | the watermark of the node that uses this offset |
/// | `["c", key, offset]` | a committed offset |
///
/// A node persists its own and the received entries. So it needs its whole log, and refuses a copied data folder. Without a
/// disk, a restarted node has lost its messages, and can use their offsets again. A node accepts 1 GiB of messages from
/// clients, and refuses further messages with error 11.
#[derive(Debug, Default)]
pub struct Kafka {
    /// The sorted names of all nodes, and the index of this node.
    names: Vec<String>,
    place: usize,
    /// The watermark of each node.
    watermarks: Vec<u64>,
    /// The offset after the highest offset of all logs.
    end: u64,
    keys: BTreeMap<Box<str>, Key>,
    messages: Logs,
    /// This node's entries that some other node may lack, and the number of entries before them.
    unsent: VecDeque<OwnedValue>,
    forgotten: u64,
    /// Bytes of messages from clients.
    bytes: usize,
    /// Records from the disk. They are applied at `init`, because this requires the number of nodes.
    recovered: Vec<OwnedValue>,
    log: DiskLog,
}

#[derive(Debug)]
struct Key {
    /// The number of the key's log.
    log: usize,
    committed: Option<u64>,
}

enum Entry<'a> {
    Message(Box<str>, u64, Value<'a>),
    Watermark(u64),
    Committed(Box<str>, u64),
}

impl Handler for Kafka {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.names = cx.cluster().nodes().to_vec();
        self.names.sort_unstable();
        self.place = self.names.iter().position(|name| *name == cx.id()).unwrap_or_default();
        self.watermarks = (0..self.names.len() as u64).collect();
        for record in mem::take(&mut self.recovered) {
            let (is_own, entries) = read_entries(record.value()).expect("it was read before");
            self.apply(entries);
            if is_own {
                self.unsent.push_back(record);
            }
        }
        self.raise_watermark(cx);
        feed::start(cx);
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "send" => {
                let (key, message) = (request.string("key")?, request.required("msg")?);
                if self.bytes + message.raw().len() > LOG_BYTES_MAX {
                    let text =
                        format!("this node has {LOG_BYTES_MAX} bytes of messages, which is the maximum");
                    return Err(RpcError::temporarily_unavailable(text));
                }
                let offset = self.watermarks[self.place];
                self.add(&("m", key, offset, message), cx);
                cx.reply(request, "send_ok").field("offset", offset).send()
            }
            "poll" => {
                let messages = self.poll(request.field("offsets")?);
                cx.reply(request, "poll_ok").field("msgs", messages).send()
            }
            "commit_offsets" => {
                for (key, offset) in request.field::<BTreeMap<Box<str>, u64>>("offsets")? {
                    if self.keys.get(&key).and_then(|key| key.committed) < Some(offset) {
                        self.add(&("c", key, offset), cx);
                    }
                }
                cx.reply(request, "commit_offsets_ok").send()
            }
            "list_committed_offsets" => {
                let keys: Vec<Box<str>> = request.field("keys")?;
                let committed = keys.iter().filter_map(|key| Some((key, self.keys.get(key)?.committed?)));
                let committed: BTreeMap<_, _> = committed.collect();
                cx.reply(request, "list_committed_offsets_ok").field("offsets", &committed).send()
            }
            "entries" => {
                only_from_peers(request, cx)?;
                let array = request.array("entries")?;
                let entries = request.typed("entries", "an array of entries", |_| read_array(array))?;
                self.apply(entries);
                self.persist(&("heard", request.src(), "", 0, array), cx);
                self.raise_watermark(cx);
                cx.reply(request, "entries_ok").send()
            }
            kind => Err(RpcError::not_supported(kind)),
        }
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.log.note(record);
        let read = |record: Value<'_>| read_entries(record).map(|_| record.detach());
        self.recovered.push(read_record(record, "an entry, entries of a peer, or a stream", read)?);
        Ok(())
    }
}

impl Kafka {
    /// Returns the messages from these offsets on, as many as fit in a response.
    fn poll(&self, offsets: BTreeMap<Box<str>, u64>) -> BTreeMap<Box<str>, Vec<(u64, Value<'_>)>> {
        let mut room = MESSAGE_BYTES;
        let end = self.watermarks.iter().min().copied().unwrap_or_default();
        let messages = |(name, from): (Box<str>, u64)| {
            let messages =
                self.messages.read(self.keys.get(&name)?.log, from).take_while(|(offset, _)| *offset < end);
            let messages = messages.map_while(|(offset, message)| {
                let has_room = room > 0;
                room = room.saturating_sub(message.raw().len() + 16);
                has_room.then_some((offset, message))
            });
            Some((name, messages.collect()))
        };
        offsets.into_iter().filter_map(messages).filter(|(_, list): &(_, Vec<_>)| !list.is_empty()).collect()
    }

    /// Applies and persists an entry of this node, and queues it for the other nodes.
    fn add(&mut self, entry: &impl ToJson, cx: &mut Context<'_, Self>) {
        let entry = to_value(entry);
        self.apply(read_entry(entry.value()));
        if self.names.len() > 1 {
            self.unsent.push_back(entry.clone());
        }
        self.persist(&entry, cx);
    }

    /// Applies entries of any node. An entry that was applied before has no effect.
    fn apply<'a>(&mut self, entries: impl IntoIterator<Item = Entry<'a>>) {
        for entry in entries {
            match entry {
                Entry::Message(key, offset, message) => {
                    let author = self.author(offset);
                    let log = self.key(key).log;
                    if self.messages.insert(log, offset, message) && author == self.place {
                        self.bytes += message.raw().len();
                    }
                    self.end = self.end.max(offset + 1);
                    // A message also raises the watermark of its node, which sends no separate watermark for it.
                    let next = offset + self.names.len() as u64;
                    self.watermarks[author] = self.watermarks[author].max(next);
                }
                Entry::Watermark(offset) => {
                    let author = self.author(offset);
                    self.watermarks[author] = self.watermarks[author].max(offset);
                }
                Entry::Committed(key, offset) => {
                    let key = self.key(key);
                    key.committed = key.committed.max(Some(offset));
                }
            }
        }
    }

    /// Returns a key. Adds the key if it is new.
    fn key(&mut self, name: Box<str>) -> &mut Key {
        let log = self.keys.len();
        self.keys.entry(name).or_insert(Key { log, committed: None })
    }

    /// The index of the node that uses an offset.
    fn author(&self, offset: u64) -> usize {
        usize::try_from(offset % self.names.len() as u64).expect("it is below a usize")
    }

    /// Raises this node's watermark above all received offsets.
    fn raise_watermark(&mut self, cx: &mut Context<'_, Self>) {
        if self.watermarks[self.place] < self.end {
            let nodes = self.names.len() as u64;
            let watermark = self.end.div_ceil(nodes) * nodes + self.place as u64;
            self.add(&("w", "", watermark), cx);
        }
    }

    /// Persists a record. Replaces a long log by the current state.
    ///
    /// Earlier versions numbered the entries. So the records `stream` and `heard` have two unused parts: `""` and `0`.
    fn persist(&mut self, record: &impl ToJson, cx: &mut Context<'_, Self>) {
        self.log.persist(record, cx);
        if !self.log.is_due() {
            return;
        }
        // The entries that describe the current state, grouped by the node that created them.
        let watermarks = self.watermarks.iter().map(|watermark| vec![to_value(&("w", "", watermark))]);
        let mut states: Vec<_> = watermarks.collect();
        for (name, key) in &self.keys {
            for (offset, message) in self.messages.read(key.log, 0) {
                states[self.author(offset)].push(to_value(&("m", name, offset, message)));
            }
            states[self.place].extend(key.committed.map(|offset| to_value(&("c", name, offset))));
        }
        let mut records = vec![to_value(&("stream", "", 0, &states[self.place]))];
        let others = self.names.iter().zip(&states).filter(|(name, _)| *name != cx.id());
        records.extend(others.map(|(name, state)| to_value(&("heard", name, "", 0, state))));
        records.extend(self.unsent.iter().cloned());
        self.log.replace(&records, cx);
    }
}

impl Feed for Kafka {
    const KIND: &'static str = "entries";

    type Changes = Vec<OwnedValue>;

    fn changes(&self, after: u64) -> Option<(Vec<OwnedValue>, u64)> {
        let mut room = MESSAGE_BYTES;
        let start = usize::try_from(after - self.forgotten).expect("it is below the number of entries");
        let entries = self.unsent.range(start..).take_while(|entry| {
            let has_room = room > 0;
            room = room.saturating_sub(entry.raw().len());
            has_room
        });
        let entries: Vec<_> = entries.cloned().collect();
        let last = after + entries.len() as u64;
        (!entries.is_empty()).then_some((entries, last))
    }

    fn forget(&mut self, last: u64) {
        while self.forgotten < last {
            self.unsent.pop_front();
            self.forgotten += 1;
        }
    }
}

/// Returns the entries of a record, and whether they are this node's own entries.
fn read_entries(record: Value<'_>) -> Option<(bool, Vec<Entry<'_>>)> {
    let parts: Vec<Value<'_>> = record.as_array()?.collect();
    Some(match &*parts.first()?.as_str()? {
        "stream" | "heard" => (false, read_array(*parts.last()?)?),
        _ => (true, vec![read_entry(record)?]),
    })
}

fn read_array(entries: Value<'_>) -> Option<Vec<Entry<'_>>> {
    entries.as_array()?.map(read_entry).collect()
}

fn read_entry(entry: Value<'_>) -> Option<Entry<'_>> {
    let mut parts = entry.as_array()?;
    let (kind, key) = (parts.next()?.as_str()?, parts.next()?.as_str()?.into());
    let offset = parts.next()?.as_integer()?.as_u64()?;
    Some(match &*kind {
        "m" if offset < OFFSET_MAX => Entry::Message(key, offset, parts.next()?),
        "w" if offset < OFFSET_MAX => Entry::Watermark(offset),
        "c" => Entry::Committed(key, offset),
        _ => return None,
    })
}
