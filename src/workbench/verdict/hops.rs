//! Shows how nodes send without end: a few messages, each of which arrived before the next one was sent.

use std::cmp::Reverse;

use super::calls::body::without_ids;
use super::spread::between_servers;
use crate::json::text::excerpt;
use crate::workbench::environment::journal::Entry;
use crate::workbench::history::Names;
use crate::workbench::world::World;

/// Maximum hops that are shown.
const HOPS_MAX: usize = 4;

/// Maximum messages that are searched for each hop.
const SEARCHED_MAX: usize = 1_000;

/// Describes the hops that led to one of the last requests between nodes, the earliest first.
pub(super) fn describe(world: &World, names: &Names) -> Vec<String> {
    let last = between_servers(world).rfind(|entry| entry.parse_header().in_reply_to.is_none());
    let mut hops: Vec<_> = std::iter::successors(last, |hop| cause(hop, world)).take(HOPS_MAX).collect();
    if hops.len() < HOPS_MAX {
        return Vec::new();
    }
    hops.reverse();
    let describe = |Entry { src, dest, sent, body, .. }: &Entry| {
        format!("{src} → {dest} at {}: {}", names.time(*sent), excerpt(body))
    };
    hops.into_iter().map(describe).collect()
}

/// Returns the latest of the most similar messages that the sender of `hop` had received.
///
/// A node does not usually send a value back to where it came from, so a message from a third node comes first.
fn cause<'a>(hop: &Entry, world: &'a World) -> Option<&'a Entry> {
    let fields = without_ids(&hop.body).unwrap_or_default();
    let equal_fields = |entry: &Entry| {
        let others = without_ids(&entry.body).unwrap_or_default();
        fields.iter().filter(|&(name, value)| others.get(name) == Some(value)).count()
    };
    let received = between_servers(world)
        .rev()
        .filter(|entry| entry.id < hop.id && entry.dest == hop.src && entry.has_arrived(hop.sent));
    received.take(SEARCHED_MAX).min_by_key(|entry| (Reverse(equal_fields(entry)), entry.src == hop.dest))
}
