//! A node whose stderr has the same description as its stdin or stdout. CI also runs these tests without `/proc`.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write, pipe};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use super::reactor::{is_blocking, open_terminal};
use crate::support::{INIT, INIT_OK, echo, example, kill, messenger, numbered_folder, watch};

const REQUESTS: u64 = 20_000;

/// Returns our end and the node's end of a terminal, a pipe and a socket.
fn outputs() -> [(File, OwnedFd); 3] {
    let file = |fd: OwnedFd| File::from(fd);
    let (controller, terminal) = open_terminal();
    let (reader, writer) = pipe().unwrap();
    let (ours, theirs) = UnixStream::pair().unwrap();
    [(controller, terminal.into()), (file(reader.into()), writer.into()), (file(ours.into()), theirs.into())]
}

/// Starts a node on a file of requests whose responses overfill each output.
fn start(mut node: Command, output: &OwnedFd) -> Child {
    let input = numbered_folder().join("requests");
    let requests: String = (1..=REQUESTS).map(|id| echo(id, "1") + "\n").collect();
    fs::write(&input, format!("{INIT}\n{requests}")).unwrap();
    let copy = || output.try_clone().unwrap();
    node.stdin(File::open(input).unwrap()).stdout(copy()).stderr(copy()).spawn().unwrap()
}

#[test]
fn a_handler_can_print_to_a_full_stderr() {
    for (mut ours, theirs) in outputs() {
        let mut child = start(example("printing"), &theirs);
        let _watchdog = watch(&child);
        ours.read_exact(&mut [0]).unwrap();
        assert!(is_blocking(&theirs));
        drop(theirs);

        thread::sleep(Duration::from_millis(200));
        let mut output = Vec::new();
        // A terminal ends with an error.
        let _ = ours.read_to_end(&mut output);
        // A line on stderr can be in the middle of a response.
        let responses = String::from_utf8(output).unwrap().replace(['\r', '\n', '#'], "");
        assert_eq!(responses.matches("echo_ok").count() as u64, REQUESTS);
        assert!(child.wait().unwrap().success());
    }
}

#[test]
fn a_signal_ends_a_node_whose_stdout_and_stderr_are_full() {
    for (mut ours, theirs) in outputs() {
        let mut child = start(messenger(&["--log-level", "off", "--drain-timeout", "0.1"]), &theirs);
        let _watchdog = watch(&child);
        ours.read_exact(&mut [0]).unwrap();
        thread::sleep(Duration::from_millis(200));
        kill(child.id(), "TERM");
        assert!(child.wait().unwrap().success());
    }
}

/// The node reads the second part only if its loop runs. That part does not fit into the pipe of stdin.
#[test]
fn a_node_reads_on_while_its_stdout_and_stderr_are_full() {
    for (_ours, theirs) in outputs() {
        let copy = || theirs.try_clone().unwrap();
        let mut node = messenger(&["--log-level", "off"]);
        let mut child = node.stdin(Stdio::piped()).stdout(copy()).stderr(copy()).spawn().unwrap();
        let _watchdog = watch(&child);

        // These responses overfill a terminal and a pipe, but stay below the high-water mark.
        let requests: String = (1..=1_000).map(|id| echo(id, "1") + "\n").collect();
        let mut stdin = child.stdin.take().unwrap();
        stdin.write_all(format!("{INIT}\n{requests}").as_bytes()).unwrap();
        stdin.write_all((" ".repeat(1_000) + "\n").repeat(1_000).as_bytes()).unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
    }
}

#[test]
fn timers_run_while_a_shared_stdin_is_empty() {
    let proxy =
        r#"{"src":"c1","dest":"n1","body":{"type":"proxy","msg_id":2,"target":"n2","inner":{"type":"x"}}}"#;
    let [terminal, _, socket] = outputs();
    for (mut ours, theirs) in [terminal, socket] {
        let copy = || theirs.try_clone().unwrap();
        let mut child = messenger(&[]).stdin(copy()).stderr(copy()).stdout(Stdio::piped()).spawn().unwrap();
        let _watchdog = watch(&child);
        ours.write_all(format!("{INIT}\n{proxy}\n").as_bytes()).unwrap();

        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
        assert_eq!(lines.next().unwrap(), INIT_OK);
        assert!(lines.nth(1).unwrap().contains("RPC timeout"));
        assert!(is_blocking(&theirs));
        child.kill().unwrap();
        child.wait().unwrap();
    }
}
