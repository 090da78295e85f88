//! `kafka`: each node appends to the logs without coordination.

mod entry;
mod logs;
mod migration;

use std::collections::{BTreeMap, VecDeque};
use std::mem;

use self::entry::{Entry, Kind, Record, author};
use self::logs::Logs;
use self::migration::migrate;
use super::depth::check_depth;
use super::feed::{self, Feed};
use super::only_from_peers;
use super::record::{DiskLog, read_record_with, to_json, to_value};
use crate::json::value::{OwnedValue, Value};
use crate::node::{Context, Handler, Request};
use crate::store::BadRecord;
use crate::wire::error::RpcError;

/// Approximate maximum bytes of entries in a message, and of messages in the response to a poll.
const MESSAGE_BYTES: usize = 256 << 10;

/// Maximum bytes of messages from clients. Further messages are refused.
const LOG_BYTES_MAX: usize = 1 << 30;

/// Approximate bytes of an entry without its key and message.
const ENTRY_BYTES: usize = 16;

/// A node with a copy of every log.
///
/// Node i of n uses the offsets that are i modulo n, so it can append during any partition. A log is sorted by offset. Each
/// node has a *watermark*, the next offset that it uses. A poll returns the messages below the lowest watermark of all nodes.
/// When a node receives an offset, it raises its own watermark above this offset, and sends the new watermark to the others.
///
/// Each node sends its messages, watermarks and committed offsets to the others as entries (`feed.rs`). During a partition,
/// clients can send and poll, but polls return new messages only after the partition.
///
/// A node persists its own and the received entries. So it needs its whole log, and refuses a copied data folder. Without a
/// disk, a restarted node has lost its messages, and can use their offsets again. A node accepts 1 GiB of messages from
/// clients, and refuses further messages with error 11.
#[derive(Debug, Default)]
pub struct Kafka {
    /// The sorted names of all nodes.
    names: Vec<String>,
    /// The index of this node in `names`.
    own_index: usize,
    /// The watermark of each node.
    watermarks: Vec<u64>,
    /// The offset after the highest offset of all logs.
    end: u64,
    keys: BTreeMap<Box<str>, Key>,
    messages: Logs,
    /// This node's entries that some other node may lack.
    unsent: VecDeque<OwnedValue>,
    /// Number of this node's entries before `unsent`.
    forgotten: u64,
    /// Bytes of messages from clients.
    bytes: usize,
    /// Records from the disk. They are applied at `init`, because this requires the number of nodes.
    recovered: Vec<OwnedValue>,
    needs_migration: bool,
    log: DiskLog,
    /// Approximate length of a snapshot.
    state_bytes: usize,
}

#[derive(Debug)]
struct Key {
    /// The number of the key's log.
    log: usize,
    committed: Option<u64>,
    /// This node has all messages of the key below this offset, also above the watermarks. Only a migration sets it.
    complete_below: u64,
}

impl Handler for Kafka {
    #[inline]
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.names = cx.cluster().nodes().to_vec();
        self.names.sort_unstable();
        self.own_index = self.names.iter().position(|name| *name == cx.id()).unwrap_or_default();
        self.watermarks = (0..self.names.len() as u64).collect();

        let mut records = mem::take(&mut self.recovered);
        if self.needs_migration {
            records = migrate(records, self.names.len(), self.own_index);
        }
        for record in records {
            self.replay(record);
        }
        if self.needs_migration {
            self.snapshot(cx);
        }

        self.raise_watermark(cx);
        feed::start(cx);
    }

    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "send" => self.handle_send(request, cx),
            "poll" => {
                let messages = self.poll(request.field("offsets")?);
                cx.reply(request, "poll_ok").field("msgs", messages).send()
            }
            "commit_offsets" => self.handle_commit_offsets(request, cx),
            "list_committed_offsets" => {
                let keys: Vec<Box<str>> = request.field("keys")?;
                let committed: BTreeMap<_, _> =
                    keys.iter().filter_map(|key| Some((key, self.committed(key)?))).collect();
                cx.reply(request, "list_committed_offsets_ok").field("offsets", &committed).send()
            }
            "entries" => self.handle_entries(request, cx),
            kind => Err(RpcError::not_supported(kind)),
        }
    }

    #[inline]
    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        // Messages are never deleted, so a snapshot is worth its pause only if most of the log is other entries.
        if self.log.is_due() && self.log.len() > 2 * self.state_bytes {
            self.snapshot(cx);
        }
    }

    #[inline]
    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.log.note(record);
        read_record_with(record, "an entry, entries of a peer, or a stream", |parsed| {
            let record = parsed.value();
            self.needs_migration |=
                matches!(Record::read(record)?, Record::Batch { has_stream_name: true, .. });
            self.recovered.push(record.detach());
            Some(())
        })
    }
}

impl Kafka {
    #[inline]
    fn handle_send(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let key = request.string("key")?;
        let message = request.required("msg")?;
        check_depth("msg", message)?;
        if self.bytes + message.raw().len() > LOG_BYTES_MAX {
            let text = format!("this node has {LOG_BYTES_MAX} bytes of messages, which is the maximum");
            return Err(RpcError::temporarily_unavailable(text));
        }

        let offset = self.watermarks[self.own_index];
        self.add(&Entry::new(Kind::Message(message), &key, offset), cx);
        cx.reply(request, "send_ok").field("offset", offset).send()
    }

    #[inline]
    fn handle_commit_offsets(
        &mut self,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        let offsets: BTreeMap<Box<str>, u64> = request.field("offsets")?;
        for (key, offset) in offsets {
            if self.committed(&key).is_none_or(|committed| committed < offset) {
                self.add(&Entry::new(Kind::Committed, &key, offset), cx);
            }
        }
        cx.reply(request, "commit_offsets_ok").send()
    }

    #[inline]
    fn handle_entries(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        only_from_peers(request, cx)?;
        let array = request.array("entries")?;
        let entries = request.typed("entries", "an array of entries", |_| Entry::read_all(array))?;

        for entry in &entries {
            self.apply(entry);
        }
        self.log.persist(&("heard", request.src(), "", 0, array), cx);
        self.raise_watermark(cx);
        cx.reply(request, "entries_ok").send()
    }

    /// The committed offset of a key.
    #[inline]
    fn committed(&self, key: &str) -> Option<u64> {
        self.keys.get(key)?.committed
    }

    /// Returns the messages from these offsets on, as many as fit in a response.
    #[inline]
    fn poll(&self, offsets: BTreeMap<Box<str>, u64>) -> BTreeMap<Box<str>, Vec<(u64, Value<'_>)>> {
        let lowest_watermark = self.watermarks.iter().min().copied().unwrap_or_default();
        let mut room = MESSAGE_BYTES;
        let mut polled = BTreeMap::new();

        for (name, from) in offsets {
            let Some(key) = self.keys.get(&name) else { continue };
            let end = lowest_watermark.max(key.complete_below);
            let mut messages = Vec::new();
            for (offset, message) in self.messages.read(key.log, from) {
                if offset >= end || room == 0 {
                    break;
                }
                room = room.saturating_sub(message.raw().len() + ENTRY_BYTES);
                messages.push((offset, message));
            }
            if !messages.is_empty() {
                polled.insert(name, messages);
            }
        }
        polled
    }

    /// Applies and persists an entry of this node, and queues it for the other nodes.
    #[inline]
    fn add(&mut self, entry: &Entry<'_>, cx: &mut Context<'_, Self>) {
        self.apply(entry);
        self.log.persist(entry, cx);
        if self.names.len() > 1 {
            self.unsent.push_back(to_value(entry));
        }
    }

    /// Applies a record from the disk.
    #[inline]
    fn replay(&mut self, record: OwnedValue) {
        match Record::read(record.value()).expect("recovery checked the record") {
            Record::Own(entry) => {
                self.apply(&entry);
                if self.names.len() > 1 {
                    self.unsent.push_back(record);
                }
            }
            Record::Batch { entries, .. } => {
                for entry in &entries {
                    self.apply(entry);
                }
            }
        }
    }

    /// Applies an entry of any node. An entry that was applied before has no effect.
    #[inline]
    fn apply(&mut self, entry: &Entry<'_>) {
        let offset = entry.offset;
        match entry.kind {
            Kind::Message(message) => {
                self.insert(&entry.key, offset, message);
                // A message also raises the watermark of its node, which sends no separate watermark for it.
                self.note_watermark(offset + self.names.len() as u64);
            }
            Kind::OldMessage(message) => self.insert(&entry.key, offset, message),
            Kind::Watermark => self.note_watermark(offset),
            Kind::Committed => {
                self.with_key(&entry.key, |key| key.committed = key.committed.max(Some(offset)));
            }
            Kind::Complete => self.with_key(&entry.key, |key| key.complete_below = offset),
        }
    }

    #[inline]
    fn insert(&mut self, key: &str, offset: u64, message: Value<'_>) {
        let log = self.with_key(key, |key| key.log);
        self.end = self.end.max(offset + 1);
        if !self.messages.insert(log, offset, message) {
            return;
        }

        self.state_bytes += ENTRY_BYTES + key.len() + message.raw().len();
        if author(offset, self.names.len()) == self.own_index {
            self.bytes += message.raw().len();
        }
    }

    #[inline]
    fn note_watermark(&mut self, offset: u64) {
        let watermark = &mut self.watermarks[author(offset, self.names.len())];
        *watermark = offset.max(*watermark);
    }

    /// Calls `act` with a key. Adds the key if it is new.
    fn with_key<T>(&mut self, name: &str, act: impl FnOnce(&mut Key) -> T) -> T {
        if let Some(key) = self.keys.get_mut(name) {
            return act(key);
        }
        let new = Key { log: self.keys.len(), committed: None, complete_below: 0 };
        act(self.keys.entry(name.into()).or_insert(new))
    }

    /// Raises this node's watermark above all received offsets.
    #[inline]
    fn raise_watermark(&mut self, cx: &mut Context<'_, Self>) {
        if self.watermarks[self.own_index] < self.end {
            let nodes = self.names.len() as u64;
            let watermark = self.end.div_ceil(nodes) * nodes + self.own_index as u64;
            self.add(&Entry::watermark(watermark), cx);
        }
    }

    /// Replaces the log by the current state.
    #[inline]
    fn snapshot(&mut self, cx: &mut Context<'_, Self>) {
        // The entries that describe the state, grouped by the node that created them.
        let mut states: Vec<_> =
            self.watermarks.iter().map(|&offset| vec![Entry::watermark(offset)]).collect();
        for (name, key) in &self.keys {
            for (offset, message) in self.messages.read(key.log, 0) {
                let author = author(offset, self.names.len());
                let is_old = offset >= self.watermarks[author];
                let kind = if is_old { Kind::OldMessage(message) } else { Kind::Message(message) };
                states[author].push(Entry::new(kind, name, offset));
            }
            if let Some(offset) = key.committed {
                states[self.own_index].push(Entry::new(Kind::Committed, name, offset));
            }
            if key.complete_below > 0 {
                states[self.own_index].push(Entry::new(Kind::Complete, name, key.complete_below));
            }
        }

        let mut records = vec![to_json(&("stream", "", 0, &states[self.own_index]))];
        let others = self.names.iter().zip(&states).filter(|(name, _)| *name != cx.id());
        records.extend(others.map(|(name, state)| to_json(&("heard", name, "", 0, state))));
        records.extend(self.unsent.iter().map(|entry| entry.raw().into()));
        self.log.replace(&records, cx);
    }
}

impl Feed for Kafka {
    const KIND: &'static str = "entries";

    type Changes = Vec<OwnedValue>;

    #[inline]
    fn changes(&self, after: u64) -> Option<(Vec<OwnedValue>, u64)> {
        let start =
            usize::try_from(after - self.forgotten).expect("the index is below the number of entries");
        let mut room = MESSAGE_BYTES;
        let mut entries = Vec::new();
        for entry in self.unsent.range(start..) {
            if room == 0 {
                break;
            }
            room = room.saturating_sub(entry.raw().len());
            entries.push(entry.clone());
        }

        let last = after + entries.len() as u64;
        if entries.is_empty() { None } else { Some((entries, last)) }
    }

    #[inline]
    fn forget(&mut self, last: u64) {
        while self.forgotten < last {
            self.unsent.pop_front();
            self.forgotten += 1;
        }
    }
}
