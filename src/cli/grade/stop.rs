//! Stops the processes of tests after a signal, or at their timeout.

use std::io::{self, Write as _};
use std::process::{Command, Output, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::cli::interrupt::check_signal;
use crate::workbench::text::format::rounded;

/// Time in which a test can terminate its nodes after its timeout. Then it is killed.
const GRACE: Duration = Duration::from_secs(10);

/// Ends the running tests when a signal arrives.
#[derive(Default)]
pub(super) struct Stop {
    pub(super) is_stopped: AtomicBool,
    /// The processes of running tests. Each process terminates its own nodes.
    tests: Mutex<Vec<Pid>>,
}

impl Stop {
    pub(super) fn stop(&self) {
        let tests = self.tests.lock().expect(NO_PANIC);
        self.is_stopped.store(true, Ordering::SeqCst);
        for &test in &*tests {
            let _ = kill_process(test, Signal::TERM);
        }
    }

    /// Runs a test, and returns its output when it has ended. A test that takes longer than `timeout` is an error.
    pub(super) fn run(&self, command: &mut Command, input: &[u8], timeout: Duration) -> io::Result<Output> {
        let mut tests = self.tests.lock().expect(NO_PANIC);
        check_signal()?;

        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let id = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
        tests.extend(id);
        drop(tests);

        let (running, ended) = mpsc::channel();
        let watchdog = thread::spawn(move || id.is_some_and(|id| end_after(id, timeout, &ended)));
        // A process that does not read its input has failed, and says why.
        let _ = child.stdin.take().map(|mut stdin| stdin.write_all(input));
        let output = child.wait_with_output();
        drop(running);
        self.tests.lock().expect(NO_PANIC).retain(|&test| Some(test) != id);

        if watchdog.join().expect("the watchdog does not panic") {
            let seconds = rounded(timeout.as_secs_f64());
            return Err(io::Error::other(format!(
                "the test did not end within {seconds} s (--test-timeout)"
            )));
        }
        output
    }
}

/// Ends a test, unless the sender of `ended` is dropped within `timeout`. Returns whether the test was too late.
fn end_after(test: Pid, timeout: Duration, ended: &Receiver<()>) -> bool {
    let is_running_after = |time| ended.recv_timeout(time) == Err(RecvTimeoutError::Timeout);
    if !is_running_after(timeout) {
        return false;
    }

    let _ = kill_process(test, Signal::TERM);
    if is_running_after(GRACE) {
        let _ = kill_process(test, Signal::KILL);
    }
    true
}

const NO_PANIC: &str = "no thread panics while it has the lock";
