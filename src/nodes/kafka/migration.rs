//! Converts a log of version 406e9b6, in which each key has its own watermarks.
//!
//! In such a log, a node's offsets grow only within a key. A high offset of one key does not prove that the node has sent its
//! lower offsets of other keys. So the old messages raise no watermark, here and at the nodes that receive them. After its
//! old messages, each node sends a watermark above all its offsets. Until these watermarks arrive, a poll returns what the
//! old watermarks allow.

use std::collections::BTreeMap;

use super::entry::{Entry, Kind, Record, author};
use crate::json::value::OwnedValue;
use crate::nodes::record::to_value;

/// Returns the records of the node with the index `own` in the current format.
#[inline]
pub(super) fn migrate(records: Vec<OwnedValue>, nodes: usize, own: usize) -> Vec<OwnedValue> {
    let mut watermarks = Watermarks { nodes, by_key: BTreeMap::new() };
    let mut migrated = Vec::new();
    for record in records {
        match Record::read(record.value()).expect("recovery checked the record") {
            Record::Own(entry) => migrated.extend(watermarks.convert(entry).as_ref().map(to_value)),
            Record::Batch { entries, has_stream_name: true } => {
                migrated.push(batch(entries.into_iter().filter_map(|entry| watermarks.convert(entry))));
            }
            // A later version has continued the log.
            Record::Batch { has_stream_name: false, .. } => migrated.push(record),
        }
    }

    let keys = watermarks.by_key.iter();
    let lowest = keys.filter_map(|(key, all)| Some(Entry::new(Kind::Complete, key, *all.iter().min()?)));
    migrated.push(batch(lowest));

    let highest_own = watermarks.by_key.values().map(|all| all[own]).max();
    migrated.extend(highest_own.map(|offset| to_value(&Entry::watermark(offset))));
    migrated
}

fn batch<'a>(entries: impl Iterator<Item = Entry<'a>>) -> OwnedValue {
    to_value(&("stream", "", 0, entries.collect::<Vec<_>>()))
}

struct Watermarks {
    nodes: usize,
    /// The watermark of each node for each key.
    by_key: BTreeMap<String, Vec<u64>>,
}

impl Watermarks {
    /// Records what an entry implies about the watermarks of its key. Returns the entry that replaces it.
    #[inline]
    fn convert<'a>(&mut self, entry: Entry<'a>) -> Option<Entry<'a>> {
        match entry.kind {
            Kind::Message(message) => {
                self.raise(&entry.key, entry.offset + self.nodes as u64);
                Some(Entry { kind: Kind::OldMessage(message), ..entry })
            }
            Kind::Watermark => {
                self.raise(&entry.key, entry.offset);
                None
            }
            _ => Some(entry),
        }
    }

    #[inline]
    fn raise(&mut self, key: &str, offset: u64) {
        let all = self.by_key.entry(key.to_owned()).or_insert_with(|| (0..self.nodes as u64).collect());
        let watermark = &mut all[author(offset, self.nodes)];
        *watermark = offset.max(*watermark);
    }
}
