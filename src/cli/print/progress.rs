//! Progress as lines, if stderr is not a terminal.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;

use crate::cli::print::terminal::print_progress;

/// Time before the first line, and between two lines.
const INTERVAL: Duration = Duration::from_secs(5);

/// Runs `work`. If the bar is hidden, prints its message at intervals meanwhile.
pub(in crate::cli) fn with_progress_lines<T>(bar: &ProgressBar, work: impl FnOnce() -> T) -> T {
    if bar.is_hidden() { with_lines(|| bar.prefix() + &bar.message(), work) } else { work() }
}

/// Runs `work`, and prints a message at intervals meanwhile.
pub(in crate::cli) fn with_lines<T>(message: impl Fn() -> String + Send, work: impl FnOnce() -> T) -> T {
    with_lines_and_ticks(message, INTERVAL, || {}, work)
}

/// Like [`with_lines`], and the thread that prints also calls `tick` after each `period`.
pub(in crate::cli) fn with_lines_and_ticks<T>(
    message: impl Fn() -> String + Send,
    period: Duration,
    tick: impl Fn() + Send,
    work: impl FnOnce() -> T,
) -> T {
    let started = Instant::now();
    thread::scope(|scope| {
        // The end of `work` drops the sender, also in a panic.
        let (_sender, receiver) = mpsc::channel::<()>();
        scope.spawn(move || {
            let mut printed = started;
            while receiver.recv_timeout(period) == Err(RecvTimeoutError::Timeout) {
                tick();
                if printed.elapsed() >= INTERVAL {
                    printed = Instant::now();
                    print_progress(&format_args!("after {} s: {}", started.elapsed().as_secs(), message()));
                }
            }
        });
        work()
    })
}
