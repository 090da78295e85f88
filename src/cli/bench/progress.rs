//! Shows the progress of a benchmark, and ends it after a signal.

use std::io;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use crate::cli::interrupt::check_signal;
use crate::workbench::bench::{Candidate, Load, Observer};
use crate::workbench::text::format::printable;

/// A progress bar, which is drawn only if stderr is a terminal.
pub(super) struct Progress {
    bar: ProgressBar,
}

impl Progress {
    pub(super) fn new(total: Duration) -> Self {
        let style = ProgressStyle::with_template("{bar:30} {wide_msg}").expect("the template is well formed");
        let bar = ProgressBar::new(millis(total)).with_style(style).with_finish(ProgressFinish::AndClear);
        Self { bar }
    }
}

impl Observer for Progress {
    fn on_load(&self, candidate: &Candidate, load: Load) {
        self.bar.set_message(format!("{load}: {}", printable(&candidate.name)));
    }

    fn on_flamegraph(&self, candidate: &Candidate) {
        self.bar.set_message(format!("drawing the flamegraph: {}", printable(&candidate.name)));
    }

    fn on_tick(&self) -> io::Result<()> {
        check_signal()?;
        self.bar.set_position(millis(self.bar.elapsed()));
        Ok(())
    }
}

fn millis(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap_or(u64::MAX)
}
