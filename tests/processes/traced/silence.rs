//! Nodes that do not respond in virtual time, or that send without end: who is blamed, and what the report says.

use std::fs::{self, File};
use std::net::{TcpListener, UdpSocket};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixListener};

use serde_json::json;

use crate::support::{folder, interpreter, messenger, run};
use crate::test::workbench::{outcome, test};

const NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/traced/silent.py");

const INVALID: i32 = 1;
const UNKNOWN: i32 = 2;
const NO_VERDICT: i32 = 255;

/// Tests a behaviour of the node. The summary, the page and `results.json` must have all `texts`.
#[track_caller]
fn assert_report(options: &str, behaviour: &[&str], expected: i32, texts: &[&str]) {
    let Some(python) = interpreter() else { return };
    let folder = folder(&format!("silence-{}", behaviour.concat().replace(['/', ':'], "")));
    let options = format!("-w echo --sim --seed 1 --node-count 2 --time-limit 5 {options} --bin");
    let args: Vec<&str> = options.split_whitespace().chain([python, "--", NODE]).collect();

    let (status, stdout) = outcome(&test(&folder, &[&args, behaviour].concat()));
    assert_eq!(status, Some(expected), "{stdout}");
    let [page, json] = ["index.html", "results.json"]
        .map(|file| fs::read_to_string(folder.join("latest").join(file)).unwrap());
    for text in texts {
        assert!(stdout.contains(text) && page.contains(text) && json.contains(text), "{text}: {stdout}");
    }
}

/// Returns a server that never responds, and its address for the node.
fn server() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("tcp:{}", listener.local_addr().unwrap().port());
    (listener, address)
}

#[test]
#[ignore = "slow"]
fn a_wait_for_a_server_outside_the_test_is_unknown() {
    let (listener, address) = server();
    let peer = listener.local_addr().unwrap();
    for (behaviour, call) in [
        ("ask", "recvfrom"),
        ("ask_first", "recvfrom"),
        ("ask_with_epoll", "epoll_wait"),
        ("ask_and_give_up", "select"),
    ] {
        let text = format!("waited for {peer} ({call}), a program outside the test");
        assert_report("", &[behaviour, &address], UNKNOWN, &[&text]);
    }
}

#[test]
fn udp_and_unix_sockets_can_leave_the_test() {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let address = format!("udp:{}", socket.local_addr().unwrap().port());
    assert_report("", &["ask", &address], UNKNOWN, &["a program outside the test"]);

    let name = format!("messenger-silence-{}", std::process::id());
    let _listener = UnixListener::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
    assert_report("", &["ask", &format!("unix:{name}")], UNKNOWN, &[&format!("@{name} (recvfrom)")]);
}

#[test]
fn wrong_results_are_invalid_in_spite_of_a_server() {
    let (_listener, address) = server();
    assert_report("", &["wrong", &address], INVALID, &["a program outside the test"]);
}

#[test]
fn an_idle_connection_does_not_excuse_a_deadlock() {
    let (_listener, address) = server();
    let texts = ["1 thread waits for a lock or condition (futex), 1 thread sleeps until 100"];
    assert_report("", &["log_and_deadlock", &address], INVALID, &texts);
}

#[test]
fn a_connection_within_the_test_is_no_excuse() {
    assert_report("", &["ask_itself"], INVALID, &["1 thread waits for a socket (recvfrom)"]);
}

#[test]
fn a_missing_response_to_init_names_the_calls() {
    let texts = ["within 10 seconds; 1 thread waits for a child process (wait4), 1 thread sleeps"];
    assert_report("", &["wait_for_child"], NO_VERDICT, &texts);
}

#[test]
fn a_file_lock_that_stays_is_no_excuse() {
    let path = folder("silence-held-lock").join("lock");
    let file = File::create(&path).unwrap();
    file.lock().unwrap();
    assert_report("", &["lock", path.to_str().unwrap()], NO_VERDICT, &["waits for a file lock (flock)"]);
}

#[test]
fn explore_gives_the_reason_of_an_unknown_seed() {
    let Some(python) = interpreter() else { return };
    let (_listener, address) = server();
    let store = folder("silence-explore");
    let mut command = messenger(&["explore", "-w", "echo", "--seeds", "1", "--node-count", "1", "--store"]);
    command.arg(store).args(["--bin", python, "--", NODE, "ask_first", &address]);

    let (status, stdout) = outcome(&run(command, b""));
    assert!(status == Some(UNKNOWN) && stdout.contains("a program outside the test"), "{stdout}");
}

#[test]
#[ignore = "slow"]
fn an_endless_exchange_is_unknown() {
    assert_report("", &["ping", "1"], UNKNOWN, &["nodes send without end", "ping"]);
}

#[test]
#[ignore = "slow"]
fn overlapping_requests_do_not_hide_an_endless_exchange() {
    assert_report("--concurrency 10 --rate 300", &["ping_and_be_busy"], UNKNOWN, &["nodes send without end"]);
}

#[test]
#[ignore = "slow"]
fn a_long_chain_of_calls_is_unknown_only_if_a_request_times_out() {
    assert_report("--node-count 1", &["chain", "35000"], 0, &[]);
    for behaviour in [["chain", "51500"], ["chain_first", "1000000000"]] {
        assert_report("--node-count 1", &behaviour, UNKNOWN, &["for longer than a timeout", "read"]);
    }
}

/// Tests a behaviour of the node with one fault, and returns the status and the summary.
fn test_with_fault(options: &str, fault: &str, behaviour: &[&str]) -> Option<(Option<i32>, String)> {
    let options = format!("-w echo --sim --seed 1 {options} --fault");
    let args: Vec<_> = options.split(' ').chain([fault, "--bin", interpreter()?, "--", NODE]).collect();
    let folder = folder(&format!("silence-{}", behaviour[0]));
    Some(outcome(&test(&folder, &[&args, behaviour].concat())))
}

#[test]
#[ignore = "slow"]
fn retries_during_a_fault_are_no_chain() {
    let options = "--node-count 2 --time-limit 12";
    let Some((status, stdout)) = test_with_fault(options, "pause n1 at 1s for 8s", &["retry"]) else {
        return;
    };
    assert_eq!(status, Some(0), "{stdout}");
}

#[test]
#[ignore = "slow"]
fn an_earlier_fault_does_not_explain_a_timeout_in_a_chain() {
    // With a latency, the request would time out before its calls are a long chain.
    let options = "--node-count 2 --time-limit 12 --availability total --latency 0";
    let fault = "pause n1 at 1s for 100ms";
    let Some((status, stdout)) = test_with_fault(options, fault, &["late_chain", "34000"]) else { return };
    assert!(status == Some(UNKNOWN) && stdout.contains("for longer than a timeout"), "{stdout}");
}

/// Checks that a test of two nodes is valid. Each operation has a time, a node, and the number of calls that it causes.
#[track_caller]
fn assert_chains_are_valid(name: &str, operations: &[(&str, usize, usize)], faults: &[&str]) {
    let Some(python) = interpreter() else { return };
    let operations = operations
        .iter()
        .map(|(at, node, calls)| json!({"at": at, "worker": node, "f": "echo", "value": calls.to_string()}));
    let plan = json!({"workload": "echo", "nodes": 2, "faults": faults, "operations": operations.collect::<Vec<_>>()});
    let folder = folder(name);
    let path = folder.join("plan.json");
    fs::write(&path, plan.to_string()).unwrap();

    let args = ["--sim", "--plan", path.to_str().unwrap(), "--bin", python, "--", NODE, "planned"];
    let (status, stdout) = outcome(&test(&folder, &args));
    assert_eq!(status, Some(0), "{stdout}");
}

#[test]
#[ignore = "slow"]
fn two_long_chains_in_a_row_are_not_endless() {
    assert_chains_are_valid("silence-two-chains", &[("0s", 0, 25_000), ("1.8s", 1, 20_000)], &[]);
}

#[test]
#[ignore = "slow"]
fn a_chain_that_begins_while_the_clock_is_held_is_not_endless() {
    // The first chain ends with the message that holds the clock.
    assert_chains_are_valid("silence-held-chain", &[("0.1s", 0, 20_000), ("0.2s", 0, 12_000)], &[]);
}

#[test]
#[ignore = "slow"]
fn a_request_that_a_kill_has_lost_is_no_timeout_of_a_chain() {
    let operations = [("0s", 1, 0), ("2s", 0, 35_000), ("7s", 1, 1)];
    assert_chains_are_valid("silence-chain-after-kill", &operations, &["kill n1 at 0.5s for 0.5s"]);
}

#[test]
#[ignore = "slow"]
fn slow_responses_do_not_hide_an_endless_exchange() {
    let options = "--node-count 3 --concurrency 4n --rate 20 --time-limit 8";
    assert_report(options, &["ping_and_delay"], UNKNOWN, &["without end", "ping"]);
}

#[test]
#[ignore = "slow"]
fn a_growing_storm_is_unknown() {
    assert_report("--latency 10", &["ping", "3"], UNKNOWN, &["without end", "ping"]);
}

#[test]
#[ignore = "slow"]
fn preemption_does_not_hide_a_growing_storm() {
    let options = "--node-count 1 --rate 0 --time-limit 2";
    assert_report(options, &["multiply"], UNKNOWN, &["nodes send without end", "gossip"]);
}

#[test]
fn a_loop_that_writes_is_unknown() {
    assert_report("", &["write_forever"], UNKNOWN, &["without end", "spam"]);
}

#[test]
#[ignore = "slow"]
fn much_gossip_gets_its_verdict() {
    assert_report("", &["chat"], 0, &[]);
}
