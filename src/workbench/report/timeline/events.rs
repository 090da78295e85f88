//! The list of events as JSON. An event refers to an operation, a message, a fault or a text by its index.

use serde_json::json;

use super::data::OPERATIONS_MAX;
use crate::json::text::beginning;
use crate::json::write::WriteJson as _;
use crate::time::Instant;
use crate::workbench::events::{Event, EventKind};
use crate::workbench::text::format::printable;

/// Maximum characters of a line of stderr. `events.jsonl` has the complete lines.
const TEXT_MAX: usize = 4_000;

/// If all texts together have more bytes, each is cut to an equal share, because a larger page takes seconds to open.
const TEXTS_MAX: usize = 32 << 20;

/// Whether the page has an event.
pub(super) const fn is_listed(event: &Event<'_>) -> bool {
    match event.kind {
        EventKind::Invoke { operation } | EventKind::Complete { operation } => operation < OPERATIONS_MAX,
        _ => true,
    }
}

/// Appends a line `microseconds since the previous event,kind,index` for each event. `events.js` has the names of the kinds.
pub(super) fn write_rows(events: &[Event<'_>], out: &mut Vec<u8>) {
    let mut previous = Instant::START;
    let mut texts = 0;
    for event in events {
        let (kind, index) = match event.kind {
            EventKind::Invoke { operation } => (0, operation),
            EventKind::Complete { operation } => (1, operation),
            EventKind::Send { message } => (2, message),
            EventKind::Receive { message } => (3, message),
            EventKind::Drop { message, .. } => (4, message),
            EventKind::FaultStart { fault } => (5, fault),
            EventKind::FaultEnd { fault } => (6, fault),
            EventKind::Stderr { .. } => (7, texts),
            EventKind::Note { .. } => (8, texts),
        };
        texts += usize::from(matches!(event.kind, EventKind::Stderr { .. } | EventKind::Note { .. }));

        let pause = event.at - std::mem::replace(&mut previous, event.at);
        pause.as_micros().write_json(out);
        out.extend_from_slice(&[b',', b'0' + kind, b',']);
        index.write_json(out);
        out.push(b'\n');
    }
}

/// Returns `[node, text]` for each line of stderr and each note.
pub(super) fn texts(events: &[Event<'_>]) -> impl Iterator<Item = String> {
    let texts = events.iter().filter_map(|event| match event.kind {
        EventKind::Stderr { node, text } => Some((Some(node), text)),
        EventKind::Note { node, text } => Some((node, text)),
        _ => None,
    });

    let bytes: usize = texts.clone().map(|(_, text)| text.len().min(TEXT_MAX)).sum();
    let length_max = if bytes > TEXTS_MAX { TEXTS_MAX / texts.clone().count() } else { TEXT_MAX };
    texts.map(move |(node, text)| {
        let text = beginning(text, length_max);
        let columns: Vec<_> = text.split('\t').map(printable).collect();
        json!([node.map(|node| format!("n{node}")), columns.join("\t")]).to_string()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stderr(text: &str) -> Event<'_> {
        Event { at: Instant::START, kind: EventKind::Stderr { node: 1, text } }
    }

    fn first_text(events: &[Event<'_>]) -> String {
        let (_, text): (String, String) = serde_json::from_str(&texts(events).next().unwrap()).unwrap();
        text
    }

    #[test]
    fn a_text_keeps_its_tabs_and_has_no_other_control_characters() {
        assert_eq!(first_text(&[stderr("\tat \u{1b}[0m\u{ffff}")]), "\tat \\u{1b}[0m\\u{ffff}");
    }

    #[test]
    fn texts_are_cut_at_their_limits() {
        let line = "a".repeat(TEXT_MAX);
        assert_eq!(first_text(&[stderr(&line)]), line);
        assert_eq!(first_text(&[stderr(&format!("{line}a"))]), format!("{line}…"));

        let fitting = TEXTS_MAX / TEXT_MAX;
        assert_eq!(first_text(&vec![stderr(&line); fitting]), line);
        assert_eq!(first_text(&vec![stderr(&line); fitting + 1]), format!("{}…", &line[1..]));
    }

    #[test]
    fn operations_beyond_the_limit_have_no_events() {
        let events = [(1, OPERATIONS_MAX - 1), (3, OPERATIONS_MAX), (7, 0)].map(|(at, operation)| Event {
            at: Instant::from_micros(at),
            kind: EventKind::Complete { operation },
        });
        let mut rows = Vec::new();
        write_rows(&events.into_iter().filter(is_listed).collect::<Vec<_>>(), &mut rows);
        assert_eq!(rows, b"1,1,199999\n6,1,0\n");
    }
}
