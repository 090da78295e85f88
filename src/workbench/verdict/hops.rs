//! Shows how nodes send without end: a few messages, each of which arrived before the next one was sent.

use std::cmp::Reverse;

use super::calls::body::without_ids;
use crate::json::text::excerpt;
use crate::workbench::environment::journal::{Entry, Journal};
use crate::workbench::history::Names;

/// Maximum hops that are shown.
const HOPS_MAX: usize = 4;

/// Maximum messages that are searched for each hop.
const SEARCHED_MAX: usize = 1_000;

/// Describes the hops that led to one of the last requests between nodes, the earliest first.
pub(super) fn describe(journal: &Journal, names: &Names) -> Vec<String> {
    let entries = journal.entries();
    let last = between_nodes(entries).find(|entry| entry.parse_header().in_reply_to.is_none());
    let mut hops: Vec<_> = std::iter::successors(last, |hop| cause(hop, entries)).take(HOPS_MAX).collect();
    if hops.len() < HOPS_MAX {
        return Vec::new();
    }
    hops.reverse();
    let describe = |Entry { src, dest, sent, body, .. }: &Entry| {
        format!("{src} → {dest} at {}: {}", names.time(*sent), excerpt(body))
    };
    hops.into_iter().map(describe).collect()
}

/// The messages without a client, the latest first.
fn between_nodes(entries: &[Entry]) -> impl Iterator<Item = &Entry> {
    entries.iter().rev().filter(|entry| entry.is_between_servers())
}

/// Returns the latest of the most similar messages that the sender of `hop` had received.
///
/// A node does not usually send a value back to where it came from, so a message from a third node comes first.
fn cause<'a>(hop: &Entry, entries: &'a [Entry]) -> Option<&'a Entry> {
    let fields = without_ids(&hop.body).unwrap_or_default();
    let equal_fields = |entry: &Entry| {
        let others = without_ids(&entry.body).unwrap_or_default();
        fields.iter().filter(|&(name, value)| others.get(name) == Some(value)).count()
    };
    let received = between_nodes(&entries[..hop.index()])
        .filter(|entry| entry.dest == hop.src && entry.has_arrived(hop.sent));
    received.take(SEARCHED_MAX).min_by_key(|entry| (Reverse(equal_fields(entry)), entry.src == hop.dest))
}
