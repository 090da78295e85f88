//! Runs a conversation with a process, and matches its output.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::Path;
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::Value;

use super::pattern::matches;
use crate::json::text::beginning;
use crate::workbench::driver::running::Running;

/// Maximum bytes of the end of stderr that an error shows.
const STDERR_MAX: usize = 4096;

/// Maximum bytes of a line of the program's stdout.
const LINE_MAX: usize = 1024 * 1024;

/// Maximum lines of the program's stdout that wait to be matched.
const LINES_MAX: usize = 100;

/// Interval at which a waiting conversation checks whether it was stopped.
const TURN: Duration = Duration::from_millis(20);

/// Maximum bytes of a line in an error.
const SHOWN: usize = 300;

#[derive(Clone, Debug)]
pub(super) enum Step {
    Send(String),
    Expect { any_order: bool, patterns: Vec<Value> },
    Text(String),
    Silence(Duration),
    Eof,
    End,
}

pub(super) struct Talk<'a> {
    process: Running,
    patience: Duration,
    is_stopped: &'a AtomicBool,
    stdin: Option<ChildStdin>,
    /// The lines of stdout. An error means that a line was too long. No line is read after it.
    lines: Receiver<Result<String, String>>,
    stderr: Option<JoinHandle<Vec<u8>>>,
    bindings: BTreeMap<String, Value>,
    last_sent: String,
}

/// Reads lines until stdout ends, the conversation ends, or a line is too long.
fn listen(stdout: ChildStdout, lines: &SyncSender<Result<String, String>>) {
    let (mut stdout, mut line) = (BufReader::new(stdout), Vec::new());
    while let Ok(1..) = stdout.by_ref().take(LINE_MAX as u64 + 1).read_until(b'\n', &mut line) {
        if line.pop_if(|last| *last == b'\n').is_none() && line.len() > LINE_MAX {
            let _ = lines.send(Err(format!("a line of more than {LINE_MAX} bytes")));
            return;
        }
        if lines.send(Ok(String::from_utf8_lossy(&line).into_owned())).is_err() {
            return;
        }
        line.clear();
    }
}

impl<'a> Talk<'a> {
    pub fn start(
        program: &Path,
        first: &[String],
        rest: &[OsString],
        patience: Duration,
        is_stopped: &'a AtomicBool,
    ) -> Result<Self, String> {
        let mut command = Command::new(program);
        command.args(first).args(rest).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = Running::spawn(&mut command)
            .map_err(|error| format!("cannot start {}: {error}", program.display()))?;
        let (stdin, stdout, stderr) = process.pipes().ok_or("the program has no stdin, stdout or stderr")?;
        let (sender, lines) = mpsc::sync_channel(LINES_MAX);
        thread::spawn(move || listen(stdout, &sender));
        let stderr = thread::spawn(move || {
            let (mut kept, mut stderr, mut buffer) = (Vec::new(), stderr, [0; 4096]);
            while let Ok(count @ 1..) = stderr.read(&mut buffer) {
                kept.extend_from_slice(&buffer[..count]);
                kept.drain(..kept.len().saturating_sub(STDERR_MAX));
            }
            kept
        });
        Ok(Self {
            process,
            patience,
            is_stopped,
            stdin: Some(stdin),
            lines,
            stderr: Some(stderr),
            bindings: BTreeMap::new(),
            last_sent: "its start".to_owned(),
        })
    }

    pub fn take(&mut self, step: &Step) -> Result<(), String> {
        match step {
            Step::Send(line) => {
                let line = self.filled_in(line);
                let Some(mut stdin) = self.stdin.take() else { return Err("its stdin has ended".to_owned()) };
                self.last_sent = beginning(&line, SHOWN).into_owned();
                // Write in another thread, because a write blocks while the program does not read.
                let (done, written) = mpsc::channel();
                thread::spawn(move || {
                    done.send(stdin.write_all(format!("{line}\n").as_bytes()).map(|()| stdin))
                });
                let error = match self.wait(&written, self.patience) {
                    Ok(Ok(stdin)) => {
                        self.stdin = Some(stdin);
                        return Ok(());
                    }
                    Ok(Err(error)) => error.to_string(),
                    Err(_) => format!("it read nothing for {} seconds", self.patience.as_secs()),
                };
                Err(format!("cannot write {}: {error}", self.last_sent))
            }
            Step::Expect { any_order: _, patterns } => {
                let mut open: Vec<&Value> = patterns.iter().collect();
                while !open.is_empty() {
                    let expected = || open.iter().map(ToString::to_string).collect::<Vec<_>>().join(" or ");
                    let line = self.next(&expected)?;
                    let found: Value = serde_json::from_str(&line).map_err(|error| {
                        self.mismatch(&expected(), &format!("{line:?}, which is not JSON: {error}"))
                    })?;
                    let fits = open.iter().position(|pattern| {
                        let mut bindings = self.bindings.clone();
                        let fits = matches(pattern, &found, &mut bindings);
                        if fits {
                            self.bindings = bindings;
                        }
                        fits
                    });
                    let Some(place) = fits else { return Err(self.mismatch(&expected(), &line)) };
                    open.remove(place);
                }
                Ok(())
            }
            Step::Text(text) => {
                let line = self.next(&|| text.clone())?;
                if line == *text { Ok(()) } else { Err(self.mismatch(text, &line)) }
            }
            Step::Silence(span) => match self.wait(&self.lines, *span) {
                Ok(Ok(found) | Err(found)) => Err(self.mismatch("nothing more", &found)),
                Err(RecvTimeoutError::Timeout) => Ok(()),
                Err(RecvTimeoutError::Disconnected) if self.stdin.is_none() => Ok(()),
                Err(RecvTimeoutError::Disconnected) => {
                    Err(format!("the program ended after {}", self.last_sent))
                }
            },
            Step::Eof => {
                self.stdin = None;
                "the end of its stdin".clone_into(&mut self.last_sent);
                Ok(())
            }
            Step::End => self.ends(),
        }
    }

    fn next(&self, expected: &dyn Fn() -> String) -> Result<String, String> {
        let found = match self.wait(&self.lines, self.patience) {
            Ok(Ok(line)) => return Ok(line),
            Ok(Err(too_long)) => too_long,
            Err(RecvTimeoutError::Timeout) => {
                format!("nothing for {} seconds; does it flush its stdout?", self.patience.as_secs())
            }
            Err(RecvTimeoutError::Disconnected) => "the end of its stdout".to_owned(),
        };
        Err(self.mismatch(&expected(), &found))
    }

    /// Waits for a value, at most for `span`. Returns earlier if the conversation is stopped.
    fn wait<T>(&self, of: &Receiver<T>, span: Duration) -> Result<T, RecvTimeoutError> {
        let deadline = Instant::now() + span;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match of.recv_timeout(left.min(TURN)) {
                Err(RecvTimeoutError::Timeout) if left > TURN && !self.is_stopped.load(Ordering::Relaxed) => {
                }
                came => return came,
            }
        }
    }

    fn mismatch(&self, expected: &str, found: &str) -> String {
        let found = beginning(found, SHOWN);
        format!("after {}: expected {expected}, found {found}", self.last_sent)
    }

    /// Waits until the program exits. Further output, or an exit status other than 0, is an error.
    fn ends(&mut self) -> Result<(), String> {
        let deadline = Instant::now() + self.patience;
        loop {
            // The pipe may still contain output. Do not wait for the end of the pipe, because a child process can keep it open.
            match self.wait(&self.lines, deadline.saturating_duration_since(Instant::now())) {
                Ok(Ok(found) | Err(found)) => return Err(self.mismatch("nothing more", &found)),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => thread::sleep(TURN / 4),
            }
            let is_over = Instant::now() >= deadline || self.is_stopped.load(Ordering::Relaxed);
            match self.process.try_wait() {
                Ok(Some(status)) if status.success() => return Ok(()),
                Ok(Some(status)) => return Err(self.mismatch("status 0", &status.to_string())),
                Ok(None) if is_over => {
                    return Err(self.mismatch("the end of the program", "a running program"));
                }
                Ok(None) => {}
                Err(error) => return Err(error.to_string()),
            }
        }
    }

    /// Returns a line to send, with stored values in place of their placeholders.
    fn filled_in(&self, line: &str) -> String {
        self.bindings.iter().fold(line.to_owned(), |line, (name, value)| {
            line.replace(&format!("\"${name}\""), &value.to_string())
        })
    }

    /// Kills the program and returns the end of its stderr as one line.
    pub fn stderr(&mut self) -> String {
        self.process.kill();
        let stderr = self.stderr.take().and_then(|thread| thread.join().ok()).unwrap_or_default();
        let text = String::from_utf8_lossy(&stderr);
        let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        beginning(&lines[lines.len().saturating_sub(3)..].join(" | "), SHOWN).into_owned()
    }
}
