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

    /// Describes what a node did instead of responding to `init`. `unread` is the number of unread bytes in its stdin.
    pub(super) fn hint(&self, world: &World, node: usize, elapsed: Duration, unread: u64) -> Option<String> {
        if !is_late(world, node, elapsed) {
            return None;
        }

        let unread = unread + world.waiting(node) as u64;
        let read = if unread > 0 {
            format!("it has not read {unread} bytes of its stdin")
        } else {
            "it has read its stdin".to_owned()
        };

        let wrote = match (self.whole_lines, self.bytes_after) {
            (0, 0) if world.waits().starting_servers.contains(&node) => return None,
            (0, 0) if unread > 0 => "and wrote nothing: does it read a line at a time?".to_owned(),
            (0, 0) => "and wrote nothing: does it flush its stdout after each message, and does it respond before its \
                       stdin ends?"
                .to_owned(),
            (lines, 0) => format!("and wrote {}, but no init_ok message", counted(lines, "line")),
            (_, bytes) => {
                format!(
                    "and wrote {} without a newline: end each message with a newline, and flush stdout after it",
                    counted(bytes, "byte")
                )
            }
        };

        let seconds = elapsed.as_micros() / 1_000_000;
        Some(format!("{seconds} s after its start n{node} has not responded to `init`: {read} {wrote}"))
    }
}
