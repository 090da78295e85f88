//! Merges the trace files of nodes.
//!
//! A node writes a record for each message that it sends or receives, one JSON object per line:
//!
//! ```json
//! {"ts_us":1763800000000150,"node":"n1","dir":"SENT","message":{"src":"n1","dest":"n2","body":{"type":"read","msg_id":1}}}
//! ```
//!
//! `ts_us` is Unix time in microseconds, `dir` is `SENT` or `RECV`. Two records belong to the same message if they
//! have the same `src`, `dest` and `body.msg_id`. Without a `msg_id`, the whole body has to be the same. If several
//! messages match, they are paired in the order of time.
//!
//! The journal of a test has one line for each message, with all its times since the start of the test:
//!
//! ```json
//! {"id":7,"sent_us":150,"received_us":[350],"lost":false,"src":"n1","dest":"n2","body":{"type":"read","msg_id":1}}
//! ```

use std::collections::hash_map::DefaultHasher;
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::hash::{Hash, Hasher};

use serde_json::Value as Json;
use thiserror::Error;

use super::transfer::{Transfer, mark_unanswered};
use crate::json::error::SyntaxError;
use crate::json::parser::Parser;
use crate::json::text::beginning;
use crate::json::value::{Kind, Value};
use crate::time::Instant;
use crate::wire::envelope::SchemaError;
use crate::wire::lines::Line;
use crate::workbench::text::file_error::newer_format;

/// The newest version of traces and journals that this program reads.
const VERSION: u64 = 1;

/// Maximum characters of a body that are kept.
const BODY_KEPT: usize = 200;

/// An error in a line of a trace file.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecordError {
    /// The line is not JSON.
    #[error("not JSON: {0}")]
    Syntax(#[from] Box<SyntaxError>),
    /// The JSON is not a record.
    #[error("not a record: {0}")]
    Schema(#[from] SchemaError),
    /// The record has this version of the format, which only a newer program reads.
    #[error("{}", newer_format(.0, VERSION))]
    Newer(u64),
}

/// The records of any number of nodes.
///
/// If there are too many records, the latest records are dropped. A message may be reported as lost if the record of its
/// arrival was dropped.
#[derive(Debug)]
pub struct Recording {
    max_records: usize,
    parser: Parser,
    /// The records in the order of time. Records with the same time keep the order of their addition.
    records: BTreeMap<(Instant, u64), Record>,
    added: u64,
    /// The nodes that wrote records.
    nodes: HashSet<String>,
}

#[derive(Debug)]
struct Record {
    /// A hash of the message, which the records of the sender and the receiver share. `None` if this record has both ends.
    identity: Option<u64>,
    /// The message with the times of this record.
    transfer: Transfer,
}

impl Recording {
    /// Creates an empty recording with a maximum number of records. Each record takes about a kilobyte.
    pub fn new(max_records: usize) -> Self {
        Self { max_records, parser: Parser::new(), records: BTreeMap::new(), added: 0, nodes: HashSet::new() }
    }

    /// Adds a line of a trace file or a journal. The order of lines matters only for equal times.
    ///
    /// # Errors
    /// If the line is not a record. Earlier records are kept.
    pub fn add(&mut self, line: Line<'_>) -> Result<(), RecordError> {
        let record = self.parser.value(line.bytes())?;
        check_version(record)?;

        if record.member("sent_us").is_some() {
            let (at, transfer) = journal_entry(record)?;
            self.keep(at, Record { identity: None, transfer });
        } else {
            let TraceEntry { at, node, record } = trace_entry(record)?;
            self.nodes.insert(node);
            self.keep(at, record);
        }
        Ok(())
    }

    fn keep(&mut self, at: Instant, record: Record) {
        self.records.insert((at, self.added), record);
        self.added += 1;
        if self.records.len() > self.max_records {
            self.records.pop_last();
        }
    }

    /// Number of dropped records.
    pub fn forgotten(&self) -> u64 {
        self.added - self.records.len() as u64
    }

    /// Returns each message once, in the order of its first record. A message is lost if its receiver wrote records, but no
    /// record for this message.
    pub fn into_transfers(self) -> Vec<Transfer> {
        let mut transfers: Vec<Transfer> = Vec::new();
        let mut pairings: HashMap<u64, Pairing> = HashMap::new();
        for Record { identity, transfer } in self.records.into_values() {
            match identity {
                Some(identity) => pairings.entry(identity).or_default().add(transfer, &mut transfers),
                None => transfers.push(transfer),
            }
        }

        for transfer in &mut transfers {
            transfer.lost |= transfer.received_at.is_empty() && self.nodes.contains(&transfer.dest);
        }
        mark_unanswered(&mut transfers);
        transfers
    }
}

/// The messages with the same identity, as indices into the list of transfers.
#[derive(Default)]
struct Pairing {
    /// Messages with only one record. Either all these records are from the sender, or all are from the receiver.
    open: VecDeque<usize>,
    /// The last message with records from both ends. A further arrival is a duplicate of this message.
    paired: Option<usize>,
}

impl Pairing {
    /// Adds the time of a record to the message that it belongs to, or adds the record as a new message.
    fn add(&mut self, record: Transfer, transfers: &mut Vec<Transfer>) {
        let is_sent = record.sent_at.is_some();

        // The clocks of the nodes differ, so a message can have an earlier time at its receiver than at its sender.
        if let Some(&oldest) = self.open.front()
            && transfers[oldest].sent_at.is_some() != is_sent
        {
            self.open.pop_front();
            self.paired = Some(oldest);
            let transfer = &mut transfers[oldest];
            transfer.sent_at = transfer.sent_at.or(record.sent_at);
            transfer.received_at.extend(record.received_at);
        } else if let Some(original) = self.paired
            && !is_sent
        {
            transfers[original].received_at.extend(record.received_at);
        } else {
            self.open.push_back(transfers.len());
            transfers.push(record);
        }
    }
}

fn check_version(record: Value<'_>) -> Result<(), RecordError> {
    let Some(version) = record.member("version") else { return Ok(()) };
    match version.raw().parse() {
        Ok(VERSION) => Ok(()),
        Ok(newer) if newer > VERSION => Err(RecordError::Newer(newer)),
        _ => Err(SchemaError::new("version", "version 1 of traces and journals", Some(version.raw())).into()),
    }
}

/// A line of a trace file.
struct TraceEntry {
    at: Instant,
    node: String,
    record: Record,
}

fn trace_entry(entry: Value<'_>) -> Result<TraceEntry, SchemaError> {
    let at = field(entry, "ts_us", "a time in microseconds", time)?;
    let node = string_field(entry, "node")?;
    let is_sent = field(entry, "dir", r#""RECV" or "SENT""#, |dir| match &*dir.as_str()? {
        "SENT" => Some(true),
        "RECV" => Some(false),
        _ => None,
    })?;
    let message = field(entry, "message", "an object", object)?;
    let body = field(message, "message.body", "an object", object)?;

    let mut transfer = transfer(message, body)?;
    if is_sent {
        transfer.sent_at = Some(at);
    } else {
        transfer.received_at = vec![at];
    }

    let identity = Some(identity(&transfer, body));
    Ok(TraceEntry { at, node, record: Record { identity, transfer } })
}

/// Returns the hash that the records of a message's sender and receiver share.
fn identity(transfer: &Transfer, body: Value<'_>) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&transfer.src, &transfer.dest, transfer.msg_id).hash(&mut hasher);
    if transfer.msg_id.is_none() {
        // Parse the body, because the receiver may format the same JSON in another way.
        let body = serde_json::from_str::<Json>(body.raw()).map(|body| body.to_string());
        body.unwrap_or_default().hash(&mut hasher);
    }
    hasher.finish()
}

/// Reads a line of a journal. Returns the time at which the message was sent, and the message.
fn journal_entry(entry: Value<'_>) -> Result<(Instant, Transfer), SchemaError> {
    let sent_at = field(entry, "sent_us", "a time in microseconds", time)?;
    let received_at = field(entry, "received_us", "an array of times in microseconds", |times| {
        times.as_array()?.map(time).collect::<Option<Vec<_>>>()
    })?;
    let lost = field(entry, "lost", "true or false", Value::as_bool)?;
    let body = field(entry, "body", "an object", object)?;

    Ok((sent_at, Transfer { sent_at: Some(sent_at), received_at, lost, ..transfer(entry, body)? }))
}

/// Reads a message. Its times are not set.
fn transfer(message: Value<'_>, body: Value<'_>) -> Result<Transfer, SchemaError> {
    Ok(Transfer {
        src: string_field(message, "message.src")?,
        dest: string_field(message, "message.dest")?,
        kind: string_field(body, "message.body.type")?,
        msg_id: optional_integer_field(body, "message.body.msg_id")?,
        in_reply_to: optional_integer_field(body, "message.body.in_reply_to")?,
        body: beginning(body.raw(), BODY_KEPT).into_owned(),
        ..Transfer::default()
    })
}

fn string_field(parent: Value<'_>, path: &'static str) -> Result<String, SchemaError> {
    Ok(field(parent, path, "a string", Value::as_str)?.into_owned())
}

fn optional_integer_field(parent: Value<'_>, path: &'static str) -> Result<Option<i64>, SchemaError> {
    if parent.member(last_name(path)).is_none() {
        return Ok(None);
    }
    field(parent, path, "an integer of 64 bits", Value::as_i64).map(Some)
}

/// Reads the member whose name is the last part of `path`. `read` returns `None` if the value is not `expected`.
fn field<'a, T>(
    parent: Value<'a>,
    path: &'static str,
    expected: &'static str,
    read: impl FnOnce(Value<'a>) -> Option<T>,
) -> Result<T, SchemaError> {
    let found = parent.member(last_name(path));
    found.and_then(read).ok_or_else(|| SchemaError::new(path, expected, found.map(Value::raw)))
}

/// Returns `type` for `message.body.type`.
fn last_name(path: &str) -> &str {
    path.rsplit_once('.').map_or(path, |(_, name)| name)
}

fn object(value: Value<'_>) -> Option<Value<'_>> {
    (value.kind() == Kind::Object).then_some(value)
}

fn time(value: Value<'_>) -> Option<Instant> {
    Some(Instant::from_micros(value.as_integer()?.as_u64()?))
}
