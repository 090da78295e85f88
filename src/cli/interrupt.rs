//! Handles the signals that end a command. Also handles the signal of the file size limit.

use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{io, process, thread};

use signal_hook::consts::SIGXFSZ;
use signal_hook::iterator::Signals;
use signal_hook::{flag, low_level};

use crate::cli::print::terminal::{NO_VERDICT, print_error};
use crate::reactor::ending_signals;
use crate::workbench::driver::running::Running;
use crate::workbench::driver::subject::Driver;
use crate::workbench::interrupt;
use crate::workbench::processes::interrupted;

/// Signals within this time count as one. `timeout` sends two, and a wrapper can pass on a Ctrl-C that both have got.
const SAME_SIGNAL: Duration = Duration::from_millis(250);

/// Time after a signal in which a simulated test has to stop. Nothing can interrupt a handler that loops.
pub(super) const HANDLER_TIME_MAX: Duration = Duration::from_secs(2);

/// Makes a write above the file size limit return an error. Without this call, the write ends the process.
pub(super) fn survive_file_size_limit() {
    // The handler does nothing, but while it exists the signal does not end the process.
    let _ = flag::register(SIGXFSZ, Arc::default());
}

/// Lets the first signal end the running tests and call `on_first`. A second signal ends this process and its nodes.
///
/// The command has to [check](check_signal) for the first signal, and end when it has written its results.
pub(super) fn catch_signals(on_first: impl FnOnce(i32) + Send + 'static) -> io::Result<()> {
    let ending = ending_signals();
    // The actions of a signal run in this order, so it is noted before the thread wakes.
    for &signal in &ending {
        flag::register_usize(signal, interrupt::share_signal(), signal.unsigned_abs() as usize)?;
    }
    let mut signals = Signals::new(ending)?;

    thread::spawn(move || {
        let mut signals = signals.forever();
        let Some(first) = interrupt::signal().or_else(|| signals.next()) else { return };
        let arrived = Instant::now();
        interrupt::abandon_tests();
        // The callback can block on its output.
        thread::spawn(move || on_first(first));

        if let Some(second) = signals.find(|_| arrived.elapsed() > SAME_SIGNAL) {
            end_by(second);
        }
    });
    Ok(())
}

/// Returns an error such as `interrupted by SIGINT` after a signal.
pub(super) fn check_signal() -> io::Result<()> {
    interrupt::signal().map_or(Ok(()), |signal| Err(io::Error::other(interrupted(signal))))
}

/// After a signal, prints the error of a command in virtual time, and ends it by that signal.
///
/// In real time, the exit status is [`NO_VERDICT`].
pub(super) fn pass_on_signal(driver: Driver, error: Option<&io::Error>) {
    if let Some(signal) = interrupt::signal().filter(|_| driver.is_virtual()) {
        if let Some(error) = error {
            print_error(error);
        }
        end_by(signal);
    }
}

fn end_by(signal: i32) {
    Running::kill_all_and_exit(|| drop(low_level::emulate_default_handler(signal)));
}

/// Runs `work`, which a signal may not stop. From `limit` after a signal, a text of `give_up` ends the process.
///
/// The text follows `interrupted by SIGINT` in the error message.
pub(super) fn with_deadline<T>(
    driver: Driver,
    limit: Duration,
    give_up: impl Fn() -> Option<String> + Send,
    work: impl FnOnce() -> T,
) -> T {
    const INTERVAL: Duration = Duration::from_millis(100);

    thread::scope(|scope| {
        // The end of `work` drops the sender, also in a panic.
        let (_sender, receiver) = mpsc::channel::<()>();
        scope.spawn(move || {
            let mut since = None;
            while receiver.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                if let Some(signal) = interrupt::signal()
                    && since.get_or_insert_with(Instant::now).elapsed() > limit
                    && let Some(text) = give_up()
                {
                    print_error(&format_args!("{} {text}", interrupted(signal)));
                    pass_on_signal(driver, None);
                    process::exit(NO_VERDICT.into());
                }
            }
        });
        work()
    })
}
