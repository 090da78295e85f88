//! Adds a note to the events where the state of a node first lacks something.

use std::collections::{BTreeMap, BTreeSet};

use super::state::{Omission, State, for_each_update};
use crate::workbench::environment::journal::{Event, EventKind};
use crate::workbench::world::World;

pub(super) fn with_notes<'a>(events: Vec<Event<'a>>, world: &World) -> Vec<Event<'a>> {
    let mut states = BTreeMap::<usize, State>::new();
    let mut noted = BTreeSet::new();
    let mut list = Vec::with_capacity(events.len());

    for event in events {
        list.push(event);
        for_each_update(event.kind, world, |node, update| {
            let state = states.entry(node).or_default();
            state.apply(update, |_, _| {});
            // A gap already has its note.
            for &omission in state.omissions.iter().filter(|omission| **omission != Omission::Gap) {
                if noted.insert((node, omission)) {
                    let kind = EventKind::Note { node: Some(node), text: omission.note() };
                    list.push(Event { at: event.at, kind });
                }
            }
        });
    }
    list
}
