//! The log of a node on its disk. Its records are JSON values.

use serde_core::de::DeserializeOwned;

use super::depth::WRAPPING_MAX;
use crate::json::parser::with_parser;
use crate::json::text::{MAX_DEPTH, Text, excerpt};
use crate::json::to_json::ToJson;
use crate::json::typed::Parsed;
use crate::json::value::{OwnedValue, Value};
use crate::node::Context;
use crate::store::BadRecord;

/// Minimum bytes of records between two snapshots.
const LENGTH_MIN: usize = 32 << 10;

/// Most records have at most this many bytes, so their buffer is allocated once.
const RECORD_USUAL: usize = 120;

/// Maximum nesting of a record that is read. Versions up to 0.1.4 store each value that a message can have.
const RECORD_DEPTH_MAX: usize = MAX_DEPTH + WRAPPING_MAX;

/// A log that is replaced by a snapshot when it gets long.
#[derive(Debug, Default)]
pub(super) struct DiskLog {
    snapshot_bytes: usize,
    /// The length of the records after the last snapshot.
    record_bytes: usize,
    /// The text of the latest record. Its memory is used again.
    text: Vec<u8>,
}

impl DiskLog {
    /// Counts the bytes of a record.
    #[inline]
    pub(super) const fn note(&mut self, record: &[u8]) {
        self.record_bytes += record.len();
    }

    pub(super) fn persist<H>(&mut self, record: &impl ToJson, cx: &mut Context<'_, H>) {
        self.text.clear();
        write_json(record, &mut self.text);
        self.record_bytes += self.text.len();
        cx.persist(&self.text);
    }

    /// Whether a snapshot is due, because the records since the last snapshot are longer than that snapshot. So all
    /// snapshots together take at most twice as many bytes as the other records.
    #[inline]
    pub(super) fn is_due(&self) -> bool {
        self.record_bytes > self.snapshot_bytes.max(LENGTH_MIN)
    }

    /// The length of the log in bytes.
    #[inline]
    pub(super) const fn len(&self) -> usize {
        self.snapshot_bytes + self.record_bytes
    }

    /// Replaces the log by these records, which contain the whole state.
    pub(super) fn replace<H>(&mut self, records: &[Vec<u8>], cx: &mut Context<'_, H>) {
        cx.snapshot(&records[0]);
        for record in &records[1..] {
            cx.persist(record);
        }

        self.snapshot_bytes = records.iter().map(Vec::len).sum();
        self.record_bytes = 0;
    }
}

/// Returns the text of a record.
pub(super) fn to_json(value: &(impl ToJson + ?Sized)) -> Vec<u8> {
    let mut text = Vec::with_capacity(RECORD_USUAL);
    write_json(value, &mut text);
    text
}

fn write_json(value: &(impl ToJson + ?Sized), text: &mut Vec<u8>) {
    assert!(value.write_field(text), "nodes write only JSON");
}

/// Returns a value as JSON.
pub(super) fn to_value(value: &(impl ToJson + ?Sized)) -> OwnedValue {
    Value::of_checked(str::from_utf8(&to_json(value)).expect("JSON is text")).detach()
}

/// Reads a record as a type. `expected` describes a valid record in the error.
///
/// # Errors
/// If the record is no JSON array or object, or does not fit the type.
pub(super) fn read_record<T: DeserializeOwned>(record: &[u8], expected: &str) -> Result<T, BadRecord> {
    read_record_with(record, expected, |parsed| parsed.read("").ok())
}

/// Like [`read_record`], but converts the record with `read`.
pub(super) fn read_record_with<T>(
    record: &[u8],
    expected: &str,
    read: impl FnOnce(Parsed<'_, '_>) -> Option<T>,
) -> Result<T, BadRecord> {
    let parsed = Text::from_utf8(record).and_then(|text| {
        with_parser(|parser| read(Parsed { text, tree: parser.tree_within(text, RECORD_DEPTH_MAX).ok()? }))
    });
    parsed.ok_or_else(|| {
        let found = String::from_utf8_lossy(record);
        BadRecord(format!("expected {expected}, found `{}`", excerpt(&found)))
    })
}
