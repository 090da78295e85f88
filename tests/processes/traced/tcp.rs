//! The handshake, the timers and the options of TCP between nodes in virtual time.

use std::process::Command;

use super::sockets::Tested;
use crate::support::{interpreter, run_text};

const NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/traced/tcp.py");

/// Checks that a scenario has the same results between two nodes as on the real kernel.
#[track_caller]
fn compare(scenario: &str, expected: &[&str]) {
    let Some(tested) = Tested::of(NODE, scenario, &[]) else { return };
    assert_eq!(tested.results("n1"), expected, "in virtual time");

    let mut command = Command::new(interpreter().unwrap());
    command.args([NODE, "--kernel", scenario]);
    let (_, _, stderr) = run_text(command, b"");
    let results: Vec<_> = stderr.lines().map(|line| line.trim_start_matches("result ")).collect();
    assert_eq!(results, expected, "on the kernel");
}

/// Checks the result of the client, and whether the server has accepted a connection.
#[track_caller]
fn check(scenario: &str, fault: &str, expected: &[&str], is_accepted: bool) {
    let Some(tested) = Tested::of(NODE, scenario, &[fault]) else { return };
    assert_eq!(tested.results("n1"), expected, "{scenario}, {fault}");
    assert_eq!(tested.results("n0").len(), usize::from(is_accepted), "{scenario}, {fault}");
}

#[test]
fn a_socket_is_not_connected_during_its_handshake() {
    let expected = [
        "EINPROGRESS EALREADY None",
        "none [] ([], [])",
        "ENOTCONN EAGAIN EAGAIN EAGAIN",
        "None ECONNRESET ENOTCONN",
        "1 True [] OUT None",
        "None EISCONN True",
    ];
    compare("pending", &expected);
}

#[test]
fn a_send_timeout_ends_the_wait_of_connect() {
    compare("impatient", &["EINPROGRESS EALREADY"]);
}

#[test]
fn a_refusal_is_reported_once_and_the_socket_can_connect_again() {
    let refusal = "EINPROGRESS IN+OUT+ERR+HUP ECONNREFUSED IN+OUT+HUP None";
    let rest = [
        "b'' EPIPE ENOTCONN",
        "ECONNABORTED EINPROGRESS OUT",
        "ECONNREFUSED ECONNREFUSED None",
        "127.0.0.9 3",
    ];
    compare("refused", &[&[refusal; 3][..], &rest].concat());
}

#[test]
fn options_survive_bind_listen_connect_accept_and_dup() {
    compare("inherited", &["1 (1, 5) 1 7 8 0", "1 (1, 5) 1 7 8 9000", "EINVAL EINVAL None"]);
}

#[test]
#[ignore = "slow"]
fn options_survive_many_other_sockets_before_connect() {
    compare("crowded", &["7"]);
}

#[test]
fn listen_and_connect_apply_to_each_descriptor_in_each_process() {
    compare("shared", &["True None True", "b'ab'"]);
}

#[test]
#[ignore = "needs Linux 5.11"]
fn the_user_timeout_ends_a_write_to_a_peer_that_reads_nothing() {
    compare("unread", &["ETIMEDOUT EPIPE"]);
}

#[test]
fn connect_retries_until_both_directions_work_and_the_host_has_power() {
    check("dial", "partition n1->n0 at 0.5s for 5s", &["None after 7 s"], true);
    check("interrupted", "partition n0->n1 at 0.5s for 5s", &["None after 7 s"], true);
    check("dial", "power-loss n0 at 0.5s for 2s", &["None after 3 s"], true);
}

#[test]
fn the_kernel_of_a_killed_or_paused_node_responds() {
    check("dial", "kill n0 at 0.5s for 2s", &["ECONNREFUSED after 0 s"], false);
    check("dial", "pause n0 at 0.5s for 3s", &["None after 0 s"], true);
    check("idle 1", "pause n0 at 0.5s for 9s", &[], true);
}

#[test]
fn a_server_accepts_no_connection_whose_client_has_given_up() {
    check(r#"dial {"TCP_SYNCNT":1}"#, "loss 1 at 0.5s for 9s", &["ETIMEDOUT after 3 s"], false);
    check(
        r#"dial {"TCP_USER_TIMEOUT":2000}"#,
        "partition n0->n1 at 0.5s for 9s",
        &["ETIMEDOUT after 2 s"],
        false,
    );
    check("give_up", "partition n0|n1 at 0.5s for 3s", &["none"], false);
}

#[test]
fn a_blocked_connect_does_not_go_on_with_the_next_socket_of_its_descriptor() {
    check("closing", "partition n0|n1 at 0.5s for 3s", &["ECONNABORTED", "True ENOTCONN"], false);
}

#[test]
fn keepalives_detect_a_long_partition_and_a_reboot() {
    check("idle 1", "partition n0|n1 at 0.5s for 3s", &[], true);
    check("idle 1", "partition n0->n1 at 0.5s for 9s", &["ETIMEDOUT after 5 s EPIPE"], true);
    check("idle 1", "power-loss n0 at 0.5s for 1s", &["ECONNRESET after 2 s EPIPE"], true);
}

#[test]
fn probes_that_get_a_response_leave_no_trace() {
    let events = |scenario| Some(Tested::of(NODE, scenario, &["reorder 50ms at 0s"])?.logs(&["--full"]));
    let Some(plain) = events("idle 0") else { return };
    assert!(plain.contains(r#""step":"SYN-ACK""#), "{plain}");
    assert_eq!(events("idle 1"), Some(plain));
}

#[test]
fn bytes_without_an_acknowledgement_time_out_and_never_arrive_later() {
    check("unacknowledged", "partition n0->n1 at 0.5s for 9s", &["ETIMEDOUT after 2 s"], true);
    for fault in ["partition n1->n0 at 0.5s for 9s", "power-loss n0 at 0.5s for 9s"] {
        let Some(tested) = Tested::of(NODE, "unacknowledged", &[fault]) else { return };
        assert_eq!(tested.results("n1"), ["ETIMEDOUT after 2 s"], "{fault}");

        let events = tested.logs(&["--full"]);
        let is_dropped = events.lines().any(|line| line.contains(" drop ") && line.contains("tcp:data"));
        assert!(is_dropped && events.contains("connection 1 to n0 timed out"), "{events}");
    }
}
