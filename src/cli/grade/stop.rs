//! Stops grading after a signal.

use std::io::{self, ErrorKind};
use std::process::{Command, Output, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::{Pid, Signal, kill_process};

use crate::cli::terminal::print_error;
use crate::workbench::processes::interrupted;

/// Ends the running tests when a signal arrives.
#[derive(Default)]
pub(super) struct Stop {
    pub(super) is_stopped: AtomicBool,
    /// The processes of running tests. Each process terminates its own nodes.
    tests: Mutex<Vec<Pid>>,
}

impl Stop {
    pub(super) fn stop(&self, signal: i32) {
        let tests = self.tests.lock().expect(NO_PANIC);
        print_error(&format_args!("{} before the grade was complete", interrupted(signal)));
        self.is_stopped.store(true, Ordering::SeqCst);
        for &test in &*tests {
            let _ = kill_process(test, Signal::TERM);
        }
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::SeqCst)
    }

    /// Runs a test, and returns its output when it has ended.
    pub(super) fn run(&self, command: &mut Command) -> io::Result<Output> {
        let mut tests = self.tests.lock().expect(NO_PANIC);
        if self.is_stopped() {
            return Err(ErrorKind::Interrupted.into());
        }

        let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let id = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
        tests.extend(id);
        drop(tests);

        let output = child.wait_with_output();
        self.tests.lock().expect(NO_PANIC).retain(|&test| Some(test) != id);
        output
    }
}

const NO_PANIC: &str = "no thread panics while it has the lock";
