//! Runs a conversation with a process, and matches its output.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::process::{ChildStderr, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::time::{Duration, Instant};
use std::{fmt, thread};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::pattern::{Bindings, matches};
use crate::assertions::WORKBENCH;
use crate::json::text::beginning;
use crate::store::IN_MEMORY;
use crate::workbench::driver::running::Running;
use crate::workbench::driver::start_error;
use crate::workbench::text::format::rounded;

/// Maximum bytes of the end of stderr that an error shows.
const STDERR_MAX: usize = 4096;

/// Maximum bytes of a line of the program's stdout.
const LINE_MAX: usize = 1024 * 1024;

/// Maximum lines of the program's stdout that wait to be matched.
const LINES_MAX: usize = 100;

/// Interval at which a waiting conversation checks whether it was stopped.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Maximum bytes of a line in an error.
const SHOWN_MAX: usize = 300;

#[derive(Clone, Debug)]
pub(super) enum Step {
    Send(String),
    Expect { any_order: bool, patterns: Vec<Value> },
    Text(String),
    Silence(Duration),
    Eof,
    End,
}

/// Why a program has failed a conversation.
#[derive(Debug, Deserialize, Serialize)]
pub struct Mismatch {
    /// The step that has failed, or the whole reason if there are no `lines`.
    pub(super) context: String,
    /// What was expected, and what was found.
    pub(super) lines: Option<(String, String)>,
    /// The end of the program's stderr.
    pub(super) stderr: String,
}

impl From<String> for Mismatch {
    fn from(context: String) -> Self {
        Self { context, lines: None, stderr: String::new() }
    }
}

impl Mismatch {
    /// Adds what a function finds in the program's stderr.
    #[cfg(feature = "cli")]
    pub(crate) fn add_hint(&mut self, find: impl FnOnce(&str) -> Option<String>) {
        if let Some(hint) = find(&self.stderr) {
            self.context = format!("{} ({hint})", self.context);
        }
    }

    /// The end of the sentence, which is empty without any output on stderr.
    pub(super) fn describe_stderr(&self) -> String {
        if self.stderr.is_empty() { String::new() } else { format!("; end of its stderr: {}", self.stderr) }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.context)?;
        if let Some((expected, found)) = &self.lines {
            write!(f, ": expected {expected}, found {found}")?;
        }
        f.write_str(&self.describe_stderr())
    }
}

/// A conversation with a running process.
pub(super) struct Session<'a> {
    process: Running,
    /// Time limit for each line.
    timeout: Duration,
    is_stopped: &'a AtomicBool,
    stdin: Option<ChildStdin>,
    /// The lines of stdout. An error means that a line was too long. No line is read after it.
    lines: Receiver<Result<String, String>>,
    /// The end of stderr, when the program has closed it.
    stderr: Receiver<Vec<u8>>,
    bindings: Bindings,
    /// The last input, for errors.
    last_sent: String,
}

impl<'a> Session<'a> {
    pub(super) fn start(
        mut command: Command,
        timeout: Duration,
        is_stopped: &'a AtomicBool,
    ) -> io::Result<Self> {
        let path = PathBuf::from(command.get_program());
        start_error::check_script(&path)?;
        // A conversation has no data folder.
        command.env(IN_MEMORY, "1");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process =
            Running::spawn(&mut command, WORKBENCH).map_err(|error| start_error::explain(&path, &error))?;
        let (stdin, stdout, stderr) =
            process.pipes().ok_or_else(|| io::Error::other("the program has no stdin, stdout or stderr"))?;

        let (sender, lines) = mpsc::sync_channel(LINES_MAX);
        thread::spawn(move || read_lines(stdout, &sender));
        let (sender, tail) = mpsc::channel();
        thread::spawn(move || sender.send(read_tail(stderr)));

        Ok(Self {
            process,
            timeout,
            is_stopped,
            stdin: Some(stdin),
            lines,
            stderr: tail,
            bindings: Bindings::new(),
            last_sent: "its start".to_owned(),
        })
    }

    pub(super) fn run(&mut self, step: &Step) -> Result<(), Mismatch> {
        match step {
            Step::Send(line) => self.send(line),
            Step::Expect { patterns, .. } => self.expect_json(patterns),
            Step::Text(text) => self.expect_text(text),
            Step::Silence(duration) => self.expect_no_output(*duration),
            Step::Eof => {
                self.stdin = None;
                "the end of its stdin".clone_into(&mut self.last_sent);
                Ok(())
            }
            Step::End => self.expect_exit(),
        }
    }

    fn send(&mut self, line: &str) -> Result<(), Mismatch> {
        let line = self.fill_in(line);
        let Some(stdin) = self.stdin.take() else { return Err("its stdin has ended".to_owned().into()) };
        self.last_sent = beginning(&line, SHOWN_MAX).into_owned();

        // Write in another thread, because a write blocks while the program does not read.
        let (sender, written) = mpsc::channel();
        thread::spawn(move || sender.send(write_line(stdin, &line)));

        let error = match self.wait(&written, self.timeout) {
            Ok(Ok(stdin)) => {
                self.stdin = Some(stdin);
                return Ok(());
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("it read nothing for {} s", rounded(self.timeout.as_secs_f64())),
        };
        Err(format!("cannot write {}: {error}", self.last_sent).into())
    }

    /// Expects one line for each pattern, in any order.
    fn expect_json(&mut self, patterns: &[Value]) -> Result<(), Mismatch> {
        let mut unmatched: Vec<&Value> = patterns.iter().collect();
        while !unmatched.is_empty() {
            let expected = unmatched.iter().map(ToString::to_string).collect::<Vec<_>>().join(" or ");
            let line = self.next_line(&expected)?;
            let found: Value = serde_json::from_str(&line).map_err(|error| {
                self.mismatch(&expected, &format!("{line:?}, which is not JSON: {error}"))
            })?;

            let Some(index) = unmatched.iter().position(|pattern| self.try_match(pattern, &found)) else {
                return Err(self.mismatch(&expected, &line));
            };
            unmatched.remove(index);
        }
        Ok(())
    }

    /// Whether a value matches a pattern. Only a match stores the values of placeholders.
    fn try_match(&mut self, pattern: &Value, found: &Value) -> bool {
        let mut bindings = self.bindings.clone();
        let is_match = matches(pattern, found, &mut bindings);
        if is_match {
            self.bindings = bindings;
        }
        is_match
    }

    fn expect_text(&self, text: &str) -> Result<(), Mismatch> {
        let line = self.next_line(text)?;
        if line == text { Ok(()) } else { Err(self.mismatch(text, &line)) }
    }

    fn expect_no_output(&self, duration: Duration) -> Result<(), Mismatch> {
        match self.wait(&self.lines, duration) {
            Ok(Ok(found) | Err(found)) => Err(self.mismatch("nothing more", &found)),
            Err(RecvTimeoutError::Timeout) => Ok(()),
            Err(RecvTimeoutError::Disconnected) if self.stdin.is_none() => Ok(()),
            Err(RecvTimeoutError::Disconnected) => {
                Err(format!("the program ended after {}", self.last_sent).into())
            }
        }
    }

    /// Returns the next line of stdout. `expected` describes it in an error.
    fn next_line(&self, expected: &str) -> Result<String, Mismatch> {
        let found = match self.wait(&self.lines, self.timeout) {
            Ok(Ok(line)) => return Ok(line),
            Ok(Err(too_long)) => too_long,
            Err(RecvTimeoutError::Timeout) => {
                format!("nothing for {} s; does it flush its stdout?", rounded(self.timeout.as_secs_f64()))
            }
            Err(RecvTimeoutError::Disconnected) => "the end of its stdout".to_owned(),
        };
        Err(self.mismatch(expected, &found))
    }

    /// Waits for a value, at most for `timeout`. Returns earlier if the conversation is stopped.
    fn wait<T>(&self, receiver: &Receiver<T>, timeout: Duration) -> Result<T, RecvTimeoutError> {
        let deadline = Instant::now() + timeout;
        loop {
            let remaining = deadline.saturating_duration_since(Instant::now());
            let result = receiver.recv_timeout(remaining.min(STOP_CHECK_INTERVAL));

            let is_last_try = remaining <= STOP_CHECK_INTERVAL || self.is_stopped.load(Ordering::Relaxed);
            if is_last_try || !matches!(result, Err(RecvTimeoutError::Timeout)) {
                return result;
            }
        }
    }

    fn mismatch(&self, expected: &str, found: &str) -> Mismatch {
        let lines = Some((expected.to_owned(), beginning(found, SHOWN_MAX).into_owned()));
        Mismatch { lines, ..format!("after {}", self.last_sent).into() }
    }

    /// Waits until the program exits. Further output, or an exit status other than 0, is an error.
    fn expect_exit(&mut self) -> Result<(), Mismatch> {
        let deadline = Instant::now() + self.timeout;
        loop {
            // The pipe may still contain output. Do not wait for the end of the pipe, because a child process can keep it open.
            match self.wait(&self.lines, deadline.saturating_duration_since(Instant::now())) {
                Ok(Ok(found) | Err(found)) => return Err(self.mismatch("nothing more", &found)),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => thread::sleep(STOP_CHECK_INTERVAL / 4),
            }

            let is_over = Instant::now() >= deadline || self.is_stopped.load(Ordering::Relaxed);
            match self.process.try_wait() {
                Ok(Some(status)) if status.success() => return Ok(()),
                Ok(Some(status)) => return Err(self.mismatch("status 0", &status.to_string())),
                Ok(None) if is_over => {
                    return Err(self.mismatch("the end of the program", "a running program"));
                }
                Ok(None) => {}
                Err(error) => return Err(error.to_string().into()),
            }
        }
    }

    /// Returns a line to send, with stored values in place of their placeholders.
    fn fill_in(&self, line: &str) -> String {
        let mut line = line.to_owned();
        for (name, value) in &self.bindings {
            line = line.replace(&format!("\"${name}\""), &value.to_string());
        }
        line
    }

    /// Kills the program and returns the end of its stderr as one line.
    pub(super) fn kill_and_read_stderr(&mut self) -> String {
        self.process.kill();
        // A daemon that the program has started can keep the pipe open.
        let stderr = self.wait(&self.stderr, self.timeout).unwrap_or_default();

        let text = String::from_utf8_lossy(&stderr);
        let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        let last_lines = &lines[lines.len().saturating_sub(3)..];
        beginning(&last_lines.join(" | "), SHOWN_MAX).into_owned()
    }
}

/// Writes a line, and returns stdin for the next one.
fn write_line(mut stdin: ChildStdin, line: &str) -> io::Result<ChildStdin> {
    stdin.write_all(format!("{line}\n").as_bytes())?;
    Ok(stdin)
}

/// Reads lines until stdout ends, the conversation ends, or a line is too long.
fn read_lines(stdout: ChildStdout, lines: &SyncSender<Result<String, String>>) {
    let mut stdout = BufReader::new(stdout);
    let mut line = Vec::new();
    while let Ok(1..) = stdout.by_ref().take(LINE_MAX as u64 + 1).read_until(b'\n', &mut line) {
        if line.ends_with(b"\n") {
            line.pop();
        } else if line.len() > LINE_MAX {
            let _ = lines.send(Err(format!("a line of more than {LINE_MAX} bytes")));
            return;
        }

        if lines.send(Ok(String::from_utf8_lossy(&line).into_owned())).is_err() {
            return;
        }
        line.clear();
    }
}

/// Reads stderr to its end. Returns the last [`STDERR_MAX`] bytes.
fn read_tail(mut stderr: ChildStderr) -> Vec<u8> {
    let mut tail = Vec::new();
    let mut buffer = [0; 4096];
    while let Ok(count @ 1..) = stderr.read(&mut buffer) {
        tail.extend_from_slice(&buffer[..count]);
        tail.drain(..tail.len().saturating_sub(STDERR_MAX));
    }
    tail
}
