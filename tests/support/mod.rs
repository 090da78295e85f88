//! A node as a process, over real pipes.
#![allow(dead_code, unused_imports, reason = "each test program uses a part of this")]

mod programs;
mod sample;
mod system;
pub mod watchdog;

use std::env;
use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Output, Stdio};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::Sender;
use std::thread;

use serde_json::Value;

pub use self::programs::{cargo, example, messenger_path, repository};
pub use self::sample::{has_all_seeds, sample};
pub use self::system::{Need, has, imitation, lacks, sim};
pub use self::watchdog::watch;

pub const INIT: &str = r#"{"id":0,"src":"c0","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1","n2"]}}"#;
pub const INIT_OK: &str = r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1,"msg_id":0}}"#;

pub fn messenger(args: &[&str]) -> Command {
    let mut command = Command::new(messenger_path());
    command.args(args);
    command
}

/// Runs the command with `input` as its stdin until it ends.
pub fn run(mut command: Command, input: &[u8]) -> Output {
    let mut node = Node::spawn(&mut command);
    let mut stdin = node.stdin.take().unwrap();
    let input = input.to_vec();
    // The write fails if the node ends early.
    let writer = thread::spawn(move || drop(stdin.write_all(&input)));
    let (mut stdout, mut stderr) = (Vec::new(), Vec::new());
    let mut errors = node.child.stderr.take().unwrap();
    let reader = thread::spawn(move || errors.read_to_end(&mut stderr).map(|_| stderr));
    node.stdout.read_to_end(&mut stdout).unwrap();
    writer.join().unwrap();
    let stderr = reader.join().unwrap().unwrap();
    Output { status: node.wait(), stdout, stderr }
}

/// Runs the command as `run` does. Returns the exit status, stdout and stderr.
pub fn run_text(command: Command, input: &[u8]) -> (Option<i32>, String, String) {
    let Output { status, stdout, stderr } = run(command, input);
    (status.code(), String::from_utf8(stdout).unwrap(), String::from_utf8(stderr).unwrap())
}

/// Runs `messenger` in a folder, and checks its exit status. Returns stdout followed by stderr.
#[track_caller]
pub fn run_in(folder: &Path, words: &str, status: i32) -> String {
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    command.current_dir(folder);
    let (found, stdout, stderr) = run_text(command, b"");
    assert_eq!(found, Some(status), "{words}: {stdout}{stderr}");
    stdout + &stderr
}

/// Returns an empty folder. The names of different test files do not conflict.
#[track_caller]
pub fn folder(name: &str) -> PathBuf {
    let file = Path::new(Location::caller().file()).file_stem().unwrap();
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(file).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    folder
}

/// Returns another empty folder at each call. Tests do not conflict, also if each has its own process.
#[track_caller]
pub fn numbered_folder() -> PathBuf {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    let test = thread::current().name().unwrap_or_default().replace("::", "-");
    folder(&format!("{test}-{}", COUNT.fetch_add(1, Ordering::Relaxed)))
}

/// Runs a default node with these lines. Returns the messages on its stdout, and its stderr.
pub fn answers(lines: &[&str]) -> (Vec<Value>, String) {
    let output = run(messenger(&[]), (lines.join("\n") + "\n").as_bytes());
    assert!(output.status.success(), "{:?}", output.status);
    let stdout = String::from_utf8(output.stdout).unwrap();
    (stdout.lines().map(message).collect(), String::from_utf8(output.stderr).unwrap())
}

/// A line of a node's stdout, checked as strictly as Maelstrom does.
pub fn message(line: &str) -> Value {
    let message: Value = serde_json::from_str(line).unwrap_or_else(|error| panic!("{error} in {line:?}"));
    let keys: Vec<_> = message.as_object().unwrap().keys().map(String::as_str).collect();
    assert_eq!(keys, ["body", "dest", "src"], "{line}");
    assert!(message["src"].is_string() && message["dest"].is_string(), "{line}");
    assert!(message["body"]["type"].is_string() && message["body"]["msg_id"].is_u64(), "{line}");
    message
}

/// A running node. It is killed on drop, or by the [watchdog].
pub struct Node {
    pub child: Child,
    pub stdin: Option<ChildStdin>,
    pub stdout: BufReader<ChildStdout>,
    _watchdog: Sender<()>,
}

impl Node {
    pub fn spawn(command: &mut Command) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        // The child of another test can briefly inherit the descriptor through which this test wrote its program.
        let is_busy = |error: &std::io::Error| error.kind() == std::io::ErrorKind::ExecutableFileBusy;
        let mut child = command.spawn();
        for _ in 0..500 {
            if !child.as_ref().is_err_and(is_busy) {
                break;
            }
            thread::sleep(std::time::Duration::from_millis(10));
            child = command.spawn();
        }
        let mut child = child.unwrap();
        let watchdog = watch(&child);
        Self {
            stdin: child.stdin.take(),
            stdout: BufReader::new(child.stdout.take().unwrap()),
            child,
            _watchdog: watchdog,
        }
    }

    /// A default node after its `init`.
    pub fn initialised() -> Self {
        let mut node = Self::spawn(&mut messenger(&[]));
        assert_eq!(node.request(INIT), INIT_OK);
        node
    }

    pub fn send(&mut self, line: &str) {
        self.stdin.as_mut().unwrap().write_all(format!("{line}\n").as_bytes()).unwrap();
    }

    pub fn line(&mut self) -> String {
        let mut line = String::new();
        self.stdout.read_line(&mut line).unwrap();
        line.pop();
        line
    }

    pub fn request(&mut self, line: &str) -> String {
        self.send(line);
        self.line()
    }

    pub fn wait(mut self) -> ExitStatus {
        drop(self.stdin.take());
        self.child.wait().unwrap()
    }

    /// Closes stdin and waits for the end. Returns stderr.
    pub fn end(mut self) -> String {
        drop(self.stdin.take());
        let mut stderr = String::new();
        self.child.stderr.take().unwrap().read_to_string(&mut stderr).unwrap();
        assert!(self.child.wait().unwrap().success(), "{stderr}");
        stderr
    }

    /// A field of `/proc/PID/status` such as `VmRSS`, in bytes.
    pub fn memory(&self, field: &str) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id())).unwrap();
        let line = status.lines().find(|line| line.starts_with(field)).unwrap();
        line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() * 1024
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Writes a Python program. Returns `None` if Python is [missing].
pub fn python(program: &Path, text: &str) -> Option<()> {
    let (_, code) = text.split_once('\n').unwrap();
    // Without the module `site`, installed packages cannot slow down each start.
    fs::write(program, format!("#!{} -S\n{code}", interpreter()?)).unwrap();
    fs::set_permissions(program, PermissionsExt::from_mode(0o755)).unwrap();
    Some(())
}

/// The path of Python's interpreter, because `python3` can be a slow wrapper script. `None` if Python is [missing].
pub fn interpreter() -> Option<&'static str> {
    static PATH: LazyLock<Option<String>> = LazyLock::new(|| {
        let mut python = Command::new("python3");
        let output = python.args(["-c", "import sys; print(sys.executable, end='')"]).output().ok()?;
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    });
    PATH.as_deref().or_else(|| missing("python3"))
}

/// The path of an interpreter that can import this module, or `None` if it is [missing].
pub fn python_with(module: &str) -> Option<&'static str> {
    let can_import = |python: &&str| {
        let output = Command::new(python).args(["-c", &format!("import {module}")]).output();
        output.is_ok_and(|output| output.status.success())
    };
    // The packages of a distribution are for its own interpreter.
    [interpreter()?, "/usr/bin/python3"].into_iter().find(can_import).or_else(|| missing(module))
}

/// Returns the first of these programs that is on the path, or `None` if all are [missing].
pub fn installed(names: &[&str]) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let mut files =
        env::split_paths(&path).flat_map(|folder| names.iter().map(move |name| folder.join(name)));
    files.find(|file| file.is_file()).or_else(|| missing(names[0]))
}

/// Skips a test that needs a program. With `CI=true`, the test fails.
fn missing<T>(program: &str) -> Option<T> {
    let is_ci = env::var_os("CI").is_some_and(|value| value == "true");
    assert!(!is_ci, "{program} is not installed, and CI=true allows no skipped test");
    skip(&format!("{program} is not installed"));
    None
}

/// Reports what is skipped. The test harness captures `eprintln!`, but not this.
fn skip(reason: &str) {
    let _ = writeln!(io::stderr(), "skipped in {}: {reason}", thread::current().name().unwrap_or("a test"));
}

pub fn kill(pid: u32, signal: &str) {
    let pid = rustix::process::Pid::from_raw(i32::try_from(pid).unwrap()).unwrap();
    let signal = match signal {
        "KILL" => rustix::process::Signal::KILL,
        "TERM" => rustix::process::Signal::TERM,
        "HUP" => rustix::process::Signal::HUP,
        "INT" => rustix::process::Signal::INT,
        "STOP" => rustix::process::Signal::STOP,
        "CONT" => rustix::process::Signal::CONT,
        "USR1" => rustix::process::Signal::USR1,
        other => panic!("no signal {other}"),
    };
    rustix::process::kill_process(pid, signal).unwrap();
}

/// The signals that end a node. Without SIGHUP if this process ignores it, as under `nohup`: its children inherit that.
/// Only Linux shows whether it is ignored.
pub fn ending_signals() -> Vec<&'static str> {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    // SIGHUP is signal 1, so it has the lowest bit.
    if ignored.is_some_and(|ignored| u64::from_str_radix(ignored.trim(), 16).unwrap() & 1 == 0) {
        return vec!["HUP", "TERM", "INT"];
    }
    skip("SIGHUP may be ignored");
    vec!["TERM", "INT"]
}

/// An `echo` request of client c1.
pub fn echo(msg_id: u64, value: &str) -> String {
    format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"echo","msg_id":{msg_id},"echo":{value}}}}}"#)
}

/// n1's response to `echo(msg_id, value)`, with `number` as its own `msg_id`.
pub fn echo_ok(msg_id: u64, value: &str, number: u64) -> String {
    format!(
        r#"{{"src":"n1","dest":"c1","body":{{"type":"echo_ok","echo":{value},"in_reply_to":{msg_id},"msg_id":{number}}}}}"#
    )
}
