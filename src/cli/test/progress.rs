//! Shows the progress of a test.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::{fmt, io, thread};

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use crate::cli::print::progress::with_progress_lines;
use crate::cli::print::terminal::print_note;
use crate::time::{Duration, Instant};
use crate::workbench::checker::Completion;
use crate::workbench::history::Invocation;
use crate::workbench::interrupt;
use crate::workbench::text::format::counted;
use crate::workbench::world::World;

/// Minimum time between two updates of the bar in one phase, because each update costs time.
const UPDATE_INTERVAL_MS: u64 = 100;

/// Real time before the bar shows the steps of a test. Those of a shorter test would only flicker.
const DELAY: std::time::Duration = std::time::Duration::from_secs(1);

/// A progress bar, which is drawn only if stderr is a terminal. It is cleared on drop.
pub(super) struct Progress {
    bar: ProgressBar,
    is_recovering: bool,
    failures: Failures,
    /// The part of the bar that belongs to this test, in milliseconds of all tests.
    part: Range<u64>,
    shown_ms: u64,
    /// The way to the [`Overview`], if this test runs beside others in real time.
    notes: Option<Sender<String>>,
}

/// The bar of the tests that run side by side in real time. It fills in the time of a whole test.
///
/// No running test touches the bar, because its lock is held while another test prints.
pub(super) struct Overview {
    bar: ProgressBar,
    passed: AtomicU64,
    count: u64,
}

impl Overview {
    pub(super) fn new(passed: u64, count: u64, length: Duration) -> Self {
        let bar =
            ProgressBar::new(length.as_millis()).with_style(style()).with_finish(ProgressFinish::AndClear);
        Self { bar: bar.with_message("starting the nodes"), passed: passed.into(), count }
    }

    /// Runs the tests, and prints the notes that they send. Prints the progress as lines if the bar is not drawn.
    pub(super) fn show_during(&self, run: impl FnOnce(Sender<String>)) {
        let (sender, notes) = mpsc::channel::<String>();
        thread::scope(|scope| {
            scope.spawn(move || {
                loop {
                    match notes.recv_timeout(std::time::Duration::from_millis(UPDATE_INTERVAL_MS)) {
                        Ok(note) => self.note(&note),
                        Err(RecvTimeoutError::Timeout) => self.update(),
                        Err(RecvTimeoutError::Disconnected) => return,
                    }
                }
            });
            with_progress_lines(&self.bar, || run(sender));
        });
    }

    pub(super) fn note(&self, note: &str) {
        self.bar.suspend(|| print_note(&note));
    }

    /// Prints the end of a test, and returns its exit status.
    pub(super) fn end_test(&self, print: impl FnOnce() -> io::Result<u8>) -> io::Result<u8> {
        let status = self.bar.suspend(print);
        self.passed.fetch_add(matches!(status, Ok(0)).into(), Ordering::Relaxed);
        status
    }

    fn update(&self) {
        let (bar, running) = (&self.bar, interrupt::running_seeds().len());
        let (passed, count) = (self.passed.load(Ordering::Relaxed), self.count);
        bar.set_position(Duration::from(bar.elapsed()).as_millis());
        // A line has the time already.
        let time = if bar.is_hidden() { String::new() } else { format!("{} s, ", bar.elapsed().as_secs()) };
        bar.set_message(format!("{time}{passed} of {count} tests passed, {running} running"));
    }
}

fn style() -> ProgressStyle {
    ProgressStyle::with_template("{bar:15} {prefix}{wide_msg}").expect("the template is well formed")
}

impl Progress {
    /// Creates the bar for one of `count` tests, which fill it once. Short tests add up, so each later one is shown at once.
    pub(super) fn new(time_limit: Duration, number: u64, count: u64) -> Self {
        let [start, end, length] =
            [number - 1, number, count].map(|tests| time_limit.as_millis().saturating_mul(tests));
        let prefix = if count > 1 { format!("test {number} of {count}: ") } else { String::new() };
        let bar = ProgressBar::new(length)
            .with_style(style())
            .with_finish(ProgressFinish::AndClear)
            .with_position(start)
            .with_prefix(prefix)
            .with_message(if number > 1 { "running" } else { "starting the nodes" });
        if number > 1 {
            bar.tick();
        }
        Self::with_bar(bar, start..end)
    }

    /// Creates the progress of a test that runs beside others. It draws no bar, and prints no lines.
    pub(super) fn hidden() -> Self {
        let bar = ProgressBar::hidden();
        bar.finish();
        Self::with_bar(bar, 0..0)
    }

    fn with_bar(bar: ProgressBar, part: Range<u64>) -> Self {
        Self { bar, is_recovering: false, failures: Failures::default(), part, shown_ms: 0, notes: None }
    }

    /// Like [`hidden`](Self::hidden), but sends its notes to an [`Overview`].
    pub(super) fn within(notes: &Sender<String>) -> Self {
        Self { notes: Some(notes.clone()), ..Self::hidden() }
    }

    /// Prints a note above the bar.
    pub(super) fn note(&self, note: String) {
        match &self.notes {
            Some(notes) => drop(notes.send(note)),
            None => self.bar.suspend(|| print_note(&note)),
        }
    }

    /// Prints the end of a test that ran beside others, and moves the bar on to the next one.
    pub(super) fn end_test<T>(&self, number: u64, count: u64, print: impl FnOnce() -> T) -> T {
        let printed = self.bar.suspend(print);
        self.bar.set_position((self.part.end - self.part.start).saturating_mul(number));
        self.bar.set_prefix(format!("test {} of {count}: ", count.min(number + 1)));
        printed
    }

    /// Runs the check of a test.
    pub(super) fn check<T>(&mut self, world: &World, check: impl FnOnce() -> T) -> T {
        let message = format!("checking {}", counted(world.history().len(), "operation"));
        // Unlike `set_message`, this does not draw the bar.
        self.bar = self.bar.clone().with_message(message);
        if self.bar.elapsed() >= DELAY {
            self.bar.force_draw();
        }
        self.with_lines(|_| check())
    }

    /// Runs a test. Prints the progress as lines if the bar is not drawn.
    pub(super) fn with_lines<T>(&mut self, run: impl FnOnce(&mut Self) -> T) -> T {
        if self.bar.is_finished() {
            return run(self);
        }
        with_progress_lines(&self.bar.clone(), || run(self))
    }

    pub(super) fn update(&mut self, world: &World, now: Instant) {
        let elapsed_ms = (now - world.started()).as_millis();
        let is_due = elapsed_ms >= self.shown_ms + UPDATE_INTERVAL_MS;
        if (!is_due && self.is_recovering == world.is_recovering()) || self.bar.elapsed() < DELAY {
            return;
        }
        self.is_recovering = world.is_recovering();

        let phase = if self.is_recovering { ", waiting for recovery" } else { "" };
        self.shown_ms = elapsed_ms;
        self.bar.set_position(self.part.end.min(self.part.start + elapsed_ms));
        let operations = counted(world.history().len(), "operation");
        self.failures.update(world.history());
        self.bar.set_message(format!("{} s, {operations}{}{phase}", elapsed_ms / 1000, self.failures));
    }
}

/// Counts the operations that have not succeeded, without reading the whole history for each update.
#[derive(Default)]
struct Failures {
    failed: usize,
    indeterminate: usize,
    /// The length of the history at the last update, and the indices of its open operations.
    seen: usize,
    open: Vec<usize>,
}

impl Failures {
    fn update(&mut self, history: &[Invocation]) {
        self.open.extend(self.seen..history.len());
        self.seen = history.len();
        for index in self.open.extract_if(.., |index| history[*index].interval.completed != Instant::END) {
            match history[index].outcome.completion() {
                Completion::Ok => {}
                Completion::Fail => self.failed += 1,
                Completion::Info => self.indeterminate += 1,
            }
        }
    }
}

impl fmt::Display for Failures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.failed, self.indeterminate) {
            (0, 0) => Ok(()),
            (failed, 0) => write!(f, " ({failed} failed)"),
            (failed, indeterminate) => write!(f, " ({failed} failed, {indeterminate} indeterminate)"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::Interval;
    use crate::workbench::history::data::Data;
    use crate::workbench::history::{Operation, Outcome};

    #[test]
    fn an_operation_is_counted_once_when_it_has_ended() {
        let invocation = |outcome, completed| {
            Invocation::new(
                Operation::new("read", Data::Null),
                Interval { invoked: Instant::START, completed },
                outcome,
            )
        };
        let mut history = [
            invocation(Outcome::Info("open".into()), Instant::END),
            invocation(Outcome::Fail("refused".into()), Instant::START),
            invocation(Outcome::Ok(Data::Null), Instant::START),
        ];
        let mut failures = Failures::default();
        failures.update(&history);
        assert_eq!(failures.to_string(), " (1 failed)");

        history[0].interval.completed = Instant::START;
        failures.update(&history);
        assert_eq!(failures.to_string(), " (1 failed, 1 indeterminate)");
    }
}
