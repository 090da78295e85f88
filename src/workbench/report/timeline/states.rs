//! The changes of the nodes' states as JSON.

use std::collections::BTreeMap;

use crate::json::write::WriteJson as _;
use crate::workbench::events::Event;
use crate::workbench::events::state::{self, State, Update, for_each_update};
use crate::workbench::text::format::printable;
use crate::workbench::world::World;

/// Maximum changes in a page. A larger page takes seconds to open.
const CHANGES_MAX: usize = 500_000;

/// Maximum bytes of the changes in a page.
const BYTES_MAX: usize = 32 << 20;

const LIMIT_NOTE: &str =
    "its later states are left out: the page has reached its limit. See messenger logs --at";

/// Appends a line `[event, node, key, value]` for each change. A `null` key clears the state, and an empty key has a note.
pub(super) fn write_changes(events: &[Event<'_>], world: &World, out: &mut Vec<u8>) {
    if !state::is_reported(world) {
        return;
    }

    let mut states = BTreeMap::<usize, State>::new();
    let mut count = 0;
    for (event, Event { kind, .. }) in events.iter().enumerate() {
        for_each_update(*kind, world, |node, update| {
            let mut write = |key: Option<&str>, value: &str| {
                count += 1;
                write_change(event, node, key, value, out);
            };
            let state = states.entry(node).or_default();
            let mut known = state.omissions.len();
            if matches!(update, Update::Kill | Update::Restart) {
                write(None, "");
                known = 0;
            }
            if matches!(update, Update::Kill) {
                write(Some(""), "killed");
            }

            state.apply(update, |key, value| write(Some(key), value));
            if state.omissions.len() > known {
                let notes: Vec<_> = state.omissions.iter().map(|omission| omission.note()).collect();
                write(Some(""), &notes.join("; "));
            }
        });

        if count > CHANGES_MAX || out.len() > BYTES_MAX {
            for node in world.settings().node_numbers() {
                write_change(event + 1, node, None, "", out);
                write_change(event + 1, node, Some(""), LIMIT_NOTE, out);
            }
            return;
        }
    }
}

fn write_change(event: usize, node: usize, key: Option<&str>, value: &str, out: &mut Vec<u8>) {
    out.push(b'[');
    event.write_json(out);
    out.push(b',');
    node.write_json(out);
    out.push(b',');
    key.map(printable).as_deref().write_json(out);
    out.push(b',');
    printable(value).as_ref().write_json(out);
    out.extend_from_slice(b"]\n");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Instant;
    use crate::workbench::environment::settings::Settings;
    use crate::workbench::events::EventKind;
    use crate::workbench::workload::echo::Echo;

    /// Whether the page has a note after this number of changes of a value with this length.
    fn has_note(changes: usize, length: usize) -> bool {
        let lines = ["a", "b"].map(|value| format!("state! k={}", value.repeat(length)));
        let mut world = World::new(&Echo, Settings::default()).unwrap();
        world.event_log().stderr(Instant::START, 0, &lines[0]);
        let events = lines.iter().cycle().take(changes);
        let events: Vec<_> = events
            .map(|text| Event { at: Instant::START, kind: EventKind::Stderr { node: 0, text } })
            .collect();

        let mut out = Vec::new();
        write_changes(&events, &world, &mut out);
        str::from_utf8(&out).unwrap().contains(LIMIT_NOTE)
    }

    #[test]
    #[ignore = "slow"]
    fn the_changes_have_limits() {
        assert!(!has_note(CHANGES_MAX, 1) && has_note(CHANGES_MAX + 1, 1));
        assert!(!has_note(BYTES_MAX / 1_020, 1_000) && has_note(BYTES_MAX / 1_000, 1_000));
    }
}
