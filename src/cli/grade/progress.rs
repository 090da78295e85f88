//! Shows which tasks are being graded, and which of their steps run.

use std::sync::Mutex;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use crate::workbench::text::format::printable;

pub(super) struct Progress {
    bar: ProgressBar,
    /// The running steps, at most one for each job.
    steps: Mutex<Vec<String>>,
}

impl Progress {
    pub(super) fn new() -> Self {
        let style =
            ProgressStyle::with_template("{elapsed} {wide_msg}").expect("the template is well formed");
        Self { bar: ProgressBar::new_spinner().with_style(style), steps: Mutex::default() }
    }

    /// Shows the progress while `grade` runs, if stderr is a terminal.
    pub(super) fn show_during(&self, grade: impl FnOnce()) {
        self.bar.enable_steady_tick(Duration::from_millis(250));
        grade();
        self.bar.finish_and_clear();
    }

    /// Hides the progress while `print` runs.
    pub(super) fn suspend(&self, print: impl FnOnce()) {
        self.bar.suspend(print);
    }

    /// Shows a text while `run` runs.
    pub(super) fn step<T>(&self, text: &str, run: impl FnOnce() -> T) -> T {
        self.change(|steps| steps.push(text.to_owned()));
        let result = run();
        self.change(|steps| steps.retain(|step| step != text));
        result
    }

    fn change(&self, change: impl FnOnce(&mut Vec<String>)) {
        let mut steps = self.steps.lock().expect("no thread panics while it has the lock");
        change(&mut steps);
        self.bar.set_message(printable(&steps.join("; ")).into_owned());
    }
}
