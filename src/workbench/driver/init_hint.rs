//! A hint for nodes that do not respond to `init`. The hint follows from what the node read and wrote.

use crate::time::Duration;
use crate::workbench::text::format::counted;
use crate::workbench::world::World;

/// Time without `init_ok` after which there is a hint.
const AFTER: Duration = Duration::from_secs(2);

/// Whether a node that started this long ago should have responded to `init`, and has not.
pub(super) fn is_late(world: &World, node: usize, elapsed: Duration) -> bool {
    world.awaits_init(node) && elapsed >= AFTER.min(world.settings().init_timeout())
}

/// What the system shows of a node.
#[derive(Clone, Copy)]
pub(super) struct Seen {
    /// The number of unread bytes in its stdin, if the system counts them.
    pub(super) unread: Option<u64>,
    /// Whether the system shows too little to rule out a slow start.
    pub(super) may_be_starting: bool,
}

/// Counts what a node wrote to stdout.
#[derive(Default)]
pub(super) struct Written {
    whole_lines: usize,
    /// Bytes after the last newline.
    bytes_after: usize,
}

impl Written {
    pub(super) fn count(&mut self, bytes: &[u8]) {
        self.whole_lines += memchr::memchr_iter(b'\n', bytes).count();
        match memchr::memrchr(b'\n', bytes) {
            Some(newline) => self.bytes_after = bytes.len() - newline - 1,
            None => self.bytes_after += bytes.len(),
        }
    }

    pub(super) const fn has_line(&self) -> bool {
        self.whole_lines > 0
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.whole_lines == 0 && self.bytes_after == 0
    }

    /// Describes what a node did instead of responding to `init`.
    pub(super) fn hint(&self, world: &World, node: usize, elapsed: Duration, seen: Seen) -> Option<String> {
        if !is_late(world, node, elapsed) {
            return None;
        }

        let unread = seen.unread.map(|bytes| bytes + world.waiting(node) as u64);
        let read = match unread {
            None => "it".to_owned(),
            Some(0) => "it has read its stdin and".to_owned(),
            Some(bytes) => format!("it has not read {bytes} bytes of its stdin and"),
        };

        let wrote = match (self.whole_lines, self.bytes_after) {
            (0, 0) if world.waits().starting_servers.contains(&node) => return None,
            (0, 0) => format!("nothing: {}", questions(unread, seen.may_be_starting)),
            (lines, 0) => format!("{}, but no init_ok message", counted(lines, "line")),
            (_, bytes) => format!(
                "{} without a newline: end each message with a newline, and flush stdout after it",
                counted(bytes, "byte")
            ),
        };

        let seconds = elapsed.as_micros() / 1_000_000;
        Some(format!("{seconds} s after its start n{node} has not responded to `init`: {read} wrote {wrote}"))
    }
}

/// Returns the possible reasons why a node has written nothing.
fn questions(unread: Option<u64>, may_be_starting: bool) -> String {
    let start = if may_be_starting { "is it still starting? If not, " } else { "" };
    let mistake = match unread {
        Some(1..) => "does it read a line at a time?",
        Some(0) | None => {
            "does it flush its stdout after each message, and does it respond before its stdin ends?"
        }
    };
    format!("{start}{mistake}")
}
