//! Shows the progress of a test.

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use crate::cli::progress::with_progress_lines;
use crate::time::{Duration, Instant};
use crate::workbench::text::format::counted;
use crate::workbench::world::World;

/// Minimum time between two updates of the bar in one phase, because each update costs time.
const UPDATE_INTERVAL_MS: u64 = 100;

/// A progress bar, which is drawn only if stderr is a terminal. It is cleared on drop.
pub(super) struct Progress {
    bar: ProgressBar,
    is_recovering: bool,
}

impl Progress {
    pub(super) fn new(time_limit: Duration) -> Self {
        let style = ProgressStyle::with_template("{bar:30} {msg}").expect("the template is well formed");
        let bar =
            ProgressBar::new(time_limit.as_millis()).with_style(style).with_finish(ProgressFinish::AndClear);
        Self { bar: bar.with_message("starting the nodes"), is_recovering: false }
    }

    /// Runs a test. Prints the progress as lines if the bar is not drawn.
    pub(super) fn with_lines<T>(&mut self, run: impl FnOnce(&mut Self) -> T) -> T {
        with_progress_lines(&self.bar.clone(), || run(self))
    }

    pub(super) fn update(&mut self, world: &World, now: Instant) {
        let elapsed_ms = (now - world.started()).as_millis();
        let is_due = elapsed_ms >= self.bar.position() + UPDATE_INTERVAL_MS;
        if !is_due && self.is_recovering == world.is_recovering() {
            return;
        }
        self.is_recovering = world.is_recovering();

        let phase = if self.is_recovering { ", waiting for recovery" } else { "" };
        self.bar.set_position(elapsed_ms);
        let operations = counted(world.history().len(), "operation");
        self.bar.set_message(format!("{} s, {operations}{phase}", elapsed_ms / 1000));
    }
}
