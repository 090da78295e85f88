//! The order in which the events of a test happen, and the lines of stderr among them.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Write as _};

use super::event::{Event, EventKind};
use crate::json::text::beginning;
use crate::telemetry::capture::Capture;
use crate::time::Instant;
use crate::workbench::text::format::{printable, seconds, thousands};

/// Maximum stderr of all nodes.
const STDERR_MAX: Size = Size { lines: 500_000, bytes: 64 << 20 };

/// Maximum stderr of one node. A node that floods its stderr leaves room for the others.
const NODE_STDERR_MAX: Size = Size { lines: STDERR_MAX.lines / 2, bytes: STDERR_MAX.bytes / 2 };

/// Number of a node's last lines that are kept beyond these limits, because they can explain a crash.
const LAST_LINES: usize = 100;

/// Maximum characters of each of these lines.
const LAST_LINE_MAX: usize = 1_000;

/// The start of the note that replaces the lines beyond these limits.
pub(crate) const STDERR_GAP_NOTE: &str = "later lines of its stderr are left out";

/// Records events as they happen.
#[derive(Debug)]
pub(crate) struct EventLog {
    /// Maximum operations. With 0, the log records nothing.
    operations_max: usize,
    /// The events without a text.
    events: Vec<Event<'static>>,
    texts: Vec<Text>,
    /// Number of texts so far, also of those that were left out.
    text_count: u64,
    stderr: Size,
    by_node: BTreeMap<usize, NodeStderr>,
    /// Whether each line of stderr is also written to the stderr of this process.
    pub(crate) shows_stderr: bool,
    /// The lines of nodes in this process that count as their stderr.
    pub(crate) capture: Capture,
    /// Whether a process in virtual time is stopped at each write to stderr, which takes time. Otherwise, its lines of
    /// one turn stand before all its messages of that turn.
    pub(crate) is_exact: bool,
}

/// A line of stderr or a note.
#[derive(Debug)]
struct Text {
    /// Number of earlier texts.
    number: u64,
    /// Number of earlier events without a text.
    position: usize,
    at: Instant,
    source: Source,
    line: Box<str>,
}

#[derive(Clone, Copy, Debug)]
enum Source {
    Stderr(usize),
    Note(Option<usize>),
}

#[derive(Debug, Default)]
struct NodeStderr {
    size: Size,
    /// The newest lines after a limit was reached.
    last_lines: VecDeque<Text>,
    has_gap: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Size {
    lines: usize,
    bytes: usize,
}

impl Size {
    const fn is_below(self, limit: Self) -> bool {
        self.lines < limit.lines && self.bytes < limit.bytes
    }

    const fn add(&mut self, line: &str) {
        self.lines += 1;
        self.bytes += line.len();
    }
}

impl EventLog {
    pub(super) const fn new(operations_max: usize) -> Self {
        Self {
            operations_max,
            events: Vec::new(),
            texts: Vec::new(),
            text_count: 0,
            stderr: Size { lines: 0, bytes: 0 },
            by_node: BTreeMap::new(),
            shows_stderr: false,
            capture: Capture::Nothing,
            is_exact: false,
        }
    }

    const fn is_enabled(&self) -> bool {
        self.operations_max > 0
    }

    /// Records an event of a message or a fault. The journal and the nemesis limit their number.
    #[inline]
    pub(crate) fn push(&mut self, at: Instant, kind: EventKind<'static>) {
        if self.is_enabled() {
            self.events.push(Event { at, kind });
        }
    }

    #[inline]
    pub(crate) fn invoke(&mut self, at: Instant, operation: usize) {
        if operation < self.operations_max {
            self.push(at, EventKind::Invoke { operation });
        } else if operation == self.operations_max {
            self.note_limit(at, "operations", operation);
        }
    }

    #[inline]
    pub(crate) fn complete(&mut self, at: Instant, operation: usize) {
        if operation < self.operations_max {
            self.push(at, EventKind::Complete { operation });
        }
    }

    /// Notes that only the first `count` operations or messages are recorded.
    #[cold]
    pub(super) fn note_limit(&mut self, at: Instant, what: &str, count: usize) {
        self.note(
            at,
            None,
            &format!("later {what} are left out: the limit is the first {}", thousands(count)),
        );
    }

    pub(crate) fn note(&mut self, at: Instant, node: Option<usize>, text: &str) {
        if self.is_enabled() {
            let text = self.text(at, Source::Note(node), text);
            self.texts.push(text);
        }
    }

    /// Records a line of a node's stderr.
    pub(crate) fn stderr(&mut self, at: Instant, node: usize, line: &str) {
        if self.shows_stderr {
            let shown = format!("{} n{node}: {}\n", seconds(at - Instant::START), printable(line));
            // The reader may have closed the pipe.
            let _ = io::stderr().write_all(shown.as_bytes());
        }
        if !self.is_enabled() {
            return;
        }

        let size = &mut self.by_node.entry(node).or_default().size;
        if size.is_below(NODE_STDERR_MAX) && self.stderr.is_below(STDERR_MAX) {
            size.add(line);
            self.stderr.add(line);
            let text = self.text(at, Source::Stderr(node), line);
            self.texts.push(text);
        } else {
            self.keep_last(at, node, line);
        }
    }

    /// Keeps a line beyond the limits. A note replaces the first line that is left out.
    fn keep_last(&mut self, at: Instant, node: usize, line: &str) {
        let text = self.text(at, Source::Stderr(node), &beginning(line, LAST_LINE_MAX));
        let NodeStderr { size, last_lines, has_gap } = self.by_node.entry(node).or_default();
        last_lines.push_back(text);

        if last_lines.len() > LAST_LINES
            && let Some(oldest) = last_lines.pop_front()
            && !std::mem::replace(has_gap, true)
        {
            let text = format!(
                "{STDERR_GAP_NOTE}, except the last {LAST_LINES}: the limit was reached after {}",
                thousands(size.lines)
            );
            self.texts.push(Text { source: Source::Note(Some(node)), line: text.into(), ..oldest });
        }
    }

    fn text(&mut self, at: Instant, source: Source, text: &str) -> Text {
        self.text_count += 1;
        Text { number: self.text_count - 1, position: self.events.len(), at, source, line: text.into() }
    }

    /// Returns the time, the node and the text of each line of stderr. The lines of one node are in order.
    pub(crate) fn stderr_lines(&self) -> impl Iterator<Item = (Instant, usize, &str)> {
        let last_lines = self.by_node.values().flat_map(|node| &node.last_lines);
        self.texts.iter().chain(last_lines).filter_map(|text| match text.source {
            Source::Stderr(node) => Some((text.at, node, &*text.line)),
            Source::Note(_) => None,
        })
    }

    /// Returns the number of events in [`iter`](Self::iter).
    pub(crate) fn count(&self) -> usize {
        let last_lines: usize = self.by_node.values().map(|node| node.last_lines.len()).sum();
        self.events.len() + self.texts.len() + last_lines
    }

    /// Returns all events in the order in which they were recorded.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Event<'_>> {
        let last_lines = self.by_node.values().flat_map(|node| &node.last_lines);
        let mut texts: Vec<_> = self.texts.iter().chain(last_lines).collect();
        texts.sort_by_key(|text| text.number);

        let mut texts = texts.into_iter().peekable();
        let mut position = 0;
        std::iter::from_fn(move || {
            if let Some(text) = texts.next_if(|text| text.position == position) {
                return Some(text.event());
            }
            position += 1;
            self.events.get(position - 1).copied()
        })
    }
}

impl Text {
    fn event(&self) -> Event<'_> {
        let kind = match self.source {
            Source::Stderr(node) => EventKind::Stderr { node, text: &self.line },
            Source::Note(node) => EventKind::Note { node, text: &self.line },
        };
        Event { at: self.at, kind }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(log: &EventLog) -> Vec<&str> {
        let texts = log.iter().map(|event| match event.kind {
            EventKind::Stderr { text, .. } | EventKind::Note { text, .. } => text,
            _ => "event",
        });
        texts.collect()
    }

    #[test]
    fn a_node_that_floods_its_stderr_keeps_its_last_lines_and_leaves_room_for_others() {
        let mut log = EventLog::new(1);
        for number in 0..NODE_STDERR_MAX.lines + LAST_LINES + 2 {
            log.stderr(Instant::START, 0, &number.to_string());
        }
        log.invoke(Instant::START, 0);
        log.stderr(Instant::START, 1, "other");

        let texts = texts(&log);
        let note = "later lines of its stderr are left out, except the last 100: the limit was reached after 250,000";
        assert_eq!(texts[249_999..250_002], ["249999", note, "250002"]);
        assert_eq!(texts[250_100..], ["250101", "event", "other"]);
    }

    #[test]
    fn the_bytes_of_all_nodes_have_a_limit() {
        let mut log = EventLog::new(1);
        let line = "x".repeat(1 << 20);
        for number in 0..66 {
            log.stderr(Instant::START, number % 3, &line);
        }

        let lengths: Vec<_> = texts(&log).iter().map(|text| text.chars().count()).collect();
        assert_eq!(lengths[63..], [line.len(), LAST_LINE_MAX + 1, LAST_LINE_MAX + 1]);
    }

    #[test]
    fn operations_have_a_limit() {
        let mut log = EventLog::new(1);
        for operation in 0..3 {
            log.invoke(Instant::START, operation);
            log.complete(Instant::START, operation);
        }
        assert_eq!(
            texts(&log),
            ["event", "event", "later operations are left out: the limit is the first 1"]
        );
    }

    #[test]
    fn a_test_without_a_journal_records_nothing() {
        let mut log = EventLog::new(0);
        log.invoke(Instant::START, 0);
        log.push(Instant::START, EventKind::FaultStart { fault: 0 });
        log.stderr(Instant::START, 0, "line");
        assert_eq!(log.iter().count(), 0);
    }
}
