//! The errors that nodes wrote to stderr without ending the test: an exception of a thread, or a refused one-way message.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::errors::{pattern, shortened, times};
use crate::workbench::environment::journal::{Event, EventKind};
use crate::workbench::history::Names;
use crate::workbench::text::stack_trace::names_error;
use crate::workbench::world::World;

/// Maximum number of errors that are described, the most frequent first.
const LISTED_MAX: usize = 3;

/// Maximum number of different errors that are counted.
const TEXTS_MAX: usize = 100;

/// The starts of the warnings and errors that a node of this crate logs.
const LOG_PREFIXES: [&str; 2] = ["messenger: warn: ", "messenger: error: "];

/// Returns a sentence for each of the most frequent errors. A node that ended the test has its last lines instead.
pub(super) fn describe(world: &World, names: &Names) -> Vec<String> {
    if world.failure().is_some() {
        return Vec::new();
    }

    let mut groups = BTreeMap::new();
    for Event { at, kind } in world.journal().events.iter() {
        let EventKind::Stderr { node, text } = kind else { continue };
        let record = LOG_PREFIXES.iter().find_map(|prefix| text.strip_prefix(prefix));
        let Some(text) = record.or_else(|| names_error(text).then_some(text)).map(shortened) else {
            continue;
        };

        let key = pattern(&text);
        if groups.len() < TEXTS_MAX || groups.contains_key(&key) {
            groups.entry(key).or_insert((0, at, node, text)).0 += 1;
        }
    }

    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|&(count, at, ..)| (Reverse(count), at));
    let describe = |(count, at, node, text)| {
        format!("on stderr, {}, first of n{node} at {}: {text}", times(count), names.time(at))
    };
    groups.into_iter().take(LISTED_MAX).map(describe).collect()
}
