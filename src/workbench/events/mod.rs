//! The operations, messages, faults and lines of stderr of a finished test, in one order.

pub(crate) mod calls;
#[cfg(all(unix, feature = "cli"))]
pub(crate) mod causes;
#[cfg(all(unix, feature = "cli"))]
pub(crate) mod excerpt;
#[cfg_attr(not(all(unix, feature = "cli")), expect(dead_code, reason = "only commands read messages"))]
pub(crate) mod files;
#[cfg_attr(not(all(unix, feature = "cli")), expect(dead_code, reason = "only commands read messages"))]
pub(crate) mod log;
pub(crate) mod metrics;
pub(crate) mod moment;
#[cfg(all(unix, feature = "cli"))]
pub(crate) mod reconstruct;
pub(crate) mod record;
pub(crate) mod state;
mod state_notes;
pub(crate) mod states;
pub(crate) mod write;

use std::cmp::Reverse;

use crate::time::Instant;
pub(crate) use crate::workbench::environment::journal::{Event, EventKind};
use crate::workbench::history::Invocation;
use crate::workbench::world::World;

/// Returns the events of a test in order. Their times never decrease.
pub(crate) fn events(world: &World) -> Vec<Event<'_>> {
    if world.is_recorded() {
        return operation_events(world.history());
    }

    let failure = world.failure().map(|failure| Event {
        at: failure.at,
        kind: EventKind::Note { node: Some(failure.node), text: &failure.reason },
    });
    let entries = world.journal().entries();
    let mut list = List {
        events: Vec::with_capacity(world.journal().events.count() + usize::from(failure.is_some())),
        unread: vec![Vec::new(); world.settings().node_numbers().end],
        ..List::default()
    };
    for event in world.journal().events.iter().chain(failure) {
        list.advance(event.at);
        match event.kind {
            EventKind::Receive { message } => match entries[message].dest.node() {
                Some(node) => list.receive(node, event.kind),
                None => list.push(event.kind),
            },
            EventKind::Send { message } => list.push_output(entries[message].src.node(), event.kind),
            EventKind::Stderr { node, .. } => list.push_output(Some(node), event.kind),
            EventKind::Invoke { .. } | EventKind::Complete { .. } | EventKind::Drop { .. } => {
                list.push(event.kind);
            }
            EventKind::FaultStart { .. } | EventKind::FaultEnd { .. } | EventKind::Note { .. } => {
                list.push_all_unread();
                list.push(event.kind);
            }
        }
    }
    list.push_all_unread();
    if state::is_reported(world) { state_notes::with_notes(list.events, world) } else { list.events }
}

/// Returns the events of a recorded history.
fn operation_events(history: &[Invocation]) -> Vec<Event<'static>> {
    let mut events = Vec::new();
    for (operation, invocation) in history.iter().enumerate() {
        events.push(Event { at: invocation.interval.invoked, kind: EventKind::Invoke { operation } });
        if invocation.is_complete() {
            events.push(Event { at: invocation.interval.completed, kind: EventKind::Complete { operation } });
        }
    }
    events.sort_by_key(|event| event.at);
    events
}

/// Puts the messages that a node receives directly before its output.
///
/// At one instant, the messages of all nodes arrive first, and then the nodes run in turn.
#[derive(Default)]
struct List<'a> {
    events: Vec<Event<'a>>,
    now: Instant,
    /// By the number of a node, the messages that it has received at this instant, since its last output.
    unread: Vec<Vec<EventKind<'a>>>,
    /// The nodes that have received a message at this instant. A node can be listed several times.
    receivers: Vec<usize>,
}

impl<'a> List<'a> {
    fn advance(&mut self, at: Instant) {
        if at > self.now {
            if !self.receivers.is_empty() {
                self.push_all_unread();
            }
            self.now = at;
        }
    }

    fn push(&mut self, kind: EventKind<'a>) {
        self.events.push(Event { at: self.now, kind });
    }

    fn receive(&mut self, node: usize, kind: EventKind<'a>) {
        self.unread[node].push(kind);
        self.receivers.push(node);
    }

    fn push_output(&mut self, node: Option<usize>, kind: EventKind<'a>) {
        if let Some(node) = node {
            self.push_unread(node);
        }
        self.push(kind);
    }

    fn push_unread(&mut self, node: usize) {
        let Some(unread) = self.unread.get_mut(node).filter(|unread| !unread.is_empty()) else { return };
        self.events.extend(unread.drain(..).map(|kind| Event { at: self.now, kind }));
    }

    fn push_all_unread(&mut self) {
        self.receivers.sort_unstable_by_key(|&node| Reverse(node));
        while let Some(node) = self.receivers.pop() {
            self.push_unread(node);
        }
    }
}
