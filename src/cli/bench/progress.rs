//! Shows the progress of a benchmark, and ends it after a signal.

use std::cell::RefCell;
use std::io;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use signal_hook::iterator::Signals;

use crate::reactor::ending_signals;
use crate::workbench::bench::{Candidate, Load, Observer};
use crate::workbench::processes::interrupted;
use crate::workbench::text::format::printable;

/// A progress bar, which is drawn only if stderr is a terminal.
pub(super) struct Progress {
    bar: ProgressBar,
    signals: RefCell<Signals>,
}

impl Progress {
    pub(super) fn new(total: Duration) -> io::Result<Self> {
        let style = ProgressStyle::with_template("{bar:30} {wide_msg}").expect("the template is well formed");
        let bar = ProgressBar::new(millis(total)).with_style(style).with_finish(ProgressFinish::AndClear);
        Ok(Self { bar, signals: Signals::new(ending_signals())?.into() })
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
        if let Some(signal) = self.signals.borrow_mut().pending().next() {
            return Err(io::Error::other(interrupted(signal)));
        }
        self.bar.set_position(millis(self.bar.elapsed()));
        Ok(())
    }
}

fn millis(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap_or(u64::MAX)
}
