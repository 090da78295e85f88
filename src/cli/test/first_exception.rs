//! Finds the first exception of a node while a test runs in real time, because its verdict can take half a minute.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::time::{Duration, Instant};
use crate::workbench::history::Names;
use crate::workbench::text::log_line::without_date;
use crate::workbench::text::stack_trace::{is_frame, names_error, without_margin};
use crate::workbench::verdict::exceptions;
use crate::workbench::world::World;

/// The time between two looks at new lines. It doubles after each excused exception, whose check reads the whole test.
const INTERVAL: Duration = Duration::from_millis(200);

/// Whether a test has returned an exception since [`reset`].
static HAS_FOUND: AtomicBool = AtomicBool::new(false);

/// Lets one further exception be found.
pub(super) fn reset() {
    HAS_FOUND.store(false, Ordering::Relaxed);
}

/// See the [module](self).
pub(super) struct ExceptionWatch {
    due: Instant,
    interval: Duration,
    /// The number of lines of stderr at the last look.
    seen: usize,
    /// Whether one of them can belong to an exception. The rest of its trace has arrived by the next look.
    has_suspect: bool,
}

impl ExceptionWatch {
    pub(super) const fn new() -> Self {
        Self { due: Instant::START, interval: INTERVAL, seen: 0, has_suspect: false }
    }

    /// Returns the description of an exception, at most once for all tests together.
    pub(super) fn update(&mut self, world: &World, now: Instant) -> Option<String> {
        // A node can handle an exception while it starts. The summary of a test that is over follows at once.
        if now < self.due || HAS_FOUND.load(Ordering::Relaxed) || world.is_starting() || world.is_over() {
            return None;
        }

        if std::mem::take(&mut self.has_suspect) {
            if let Some(description) = exceptions::describe(world, &Names::default()) {
                return (!HAS_FOUND.swap(true, Ordering::Relaxed)).then_some(description);
            }
            self.interval = self.interval * 2;
        }
        for (_, _, line) in world.journal().events.stderr_lines().skip(self.seen) {
            self.seen += 1;
            let line = without_margin(line);
            self.has_suspect |=
                names_error(without_date(line)) || is_frame(line) || line.starts_with("Traceback");
        }
        self.due = now + self.interval;
        None
    }
}
