//! TCP and UDP between nodes in virtual time.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::process::Command;

use crate::support::{folder, interpreter, messenger, messenger_path, run_text};
use crate::test::workbench::{outcome, test};

const NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/traced/sockets.py");
const SET: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/traced/socket_set.py");

/// A test of a scenario of a node.
pub(super) struct Tested {
    status: Option<i32>,
    summary: String,
    report: PathBuf,
}

impl Tested {
    fn new(scenario: &str, faults: &[&str]) -> Option<Self> {
        Self::of(NODE, scenario, faults)
    }

    pub(super) fn of(node: &str, scenario: &str, faults: &[&str]) -> Option<Self> {
        let python = interpreter()?;
        let name = format!("sockets-{scenario}-{}", faults.concat());
        let folder = folder(&name.replace(|c: char| !c.is_ascii_alphanumeric(), "-"));
        let options = "-w echo --sim --seed 1 --node-count 2 --time-limit 30 --rate 2 --latency 10";
        let mut args: Vec<_> = options.split(' ').collect();
        args.extend(faults.iter().flat_map(|fault| ["--fault", fault]));
        args.extend(["--bin", python, "--", node].into_iter().chain(scenario.split(' ')));

        let (status, summary) = outcome(&test(&folder, &args));
        Some(Self { status, summary, report: folder.join("latest") })
    }

    /// The results that a node has written.
    #[track_caller]
    pub(super) fn results(&self, node: &str) -> Vec<String> {
        assert_eq!(self.status, Some(0), "{}", self.summary);
        let log = fs::read_to_string(self.report.join(format!("node-logs/{node}.log"))).unwrap();
        assert!(!log.contains("Traceback"), "{log}");
        log.lines().filter_map(|line| line.strip_prefix("result ")).map(str::to_owned).collect()
    }

    pub(super) fn logs(&self, options: &[&str]) -> String {
        run_text(messenger(&[&["logs", self.report.to_str().unwrap()], options].concat()), b"").1
    }
}

#[test]
#[ignore = "slow"]
fn nodes_see_the_addresses_that_they_have_asked_for() {
    for (host, seen, client) in [
        ("127.0.0.1", "127.0.0.1", "127.0.0.1"),
        ("0.0.0.0", "127.0.0.1", "127.0.0.1"),
        ("::1", "::1", "::1"),
        ("::", "::ffff:127.0.0.1", "127.0.0.1"),
    ] {
        let Some(tested) = Tested::new(&format!("addresses {host}"), &[]) else { return };
        let server = format!("('{host}', 80) ('{seen}', 80) ('{seen}', 61000) ('{seen}', 61000)");
        assert_eq!(tested.results("n0"), [server]);
        let client = format!("('{client}', 61000) ('{client}', 80) (b'x', None)");
        assert_eq!(tested.results("n1"), ["EADDRINUSE", "True 6 7", &client]);
    }
}

#[test]
fn a_socket_keeps_its_timeout_and_its_place_in_an_epoll_instance() {
    let Some(tested) = Tested::new("registered_first", &[]) else { return };
    assert_eq!(tested.results("n1"), ["EAGAIN True b'x'"]);
}

#[test]
#[ignore = "slow"]
fn a_stream_of_100_megabytes_arrives_intact_under_each_fault() {
    for (fault, effect, seconds_min) in [
        ("partition n0|n1 at 0.3s for 3s", "TCP segments", 3),
        ("partition n1->n0 at 0.3s for 3s", "TCP segments", 3),
        ("pause n0 at 0.3s for 3s", "paused 1 node", 3),
        ("loss 0.5 at 0.3s", "TCP segments", 2),
        ("slow 100ms at 0.3s", "slow (once): delayed", 2),
        ("reorder 100ms at 0.3s", "reorder (once): delayed", 2),
        ("duplicate 1 at 0.3s", "duplicate (once): no effect", 0),
    ] {
        let Some(tested) = Tested::new("stream 100", &[fault]) else { return };
        let [result] = &tested.results("n1")[..] else { panic!("{fault}: {}", tested.summary) };
        let seconds =
            result.strip_prefix("intact after ").and_then(|rest| rest.strip_suffix(" s")).expect(result);

        // The sender was blocked, so the network has not taken all bytes.
        assert!(seconds.parse::<u32>().unwrap() >= seconds_min, "{fault}: {result}");
        assert!(tested.logs(&["--type", "note"]).contains("maximum of bytes in transit"), "{fault}");
        assert!(tested.summary.contains(effect), "{}", tested.summary);
    }
}

#[test]
fn a_kill_closes_a_connection_and_a_power_loss_resets_it_after_the_next_bytes() {
    const KILL: &str = "kill n0 at 1s for 0.5s";
    for (scenario, fault, expected) in [
        ("crash", KILL, ["b''", "1 b''"]),
        ("crash unread", KILL, ["ECONNRESET", "EPIPE b''"]),
        ("crash linger", KILL, ["ECONNRESET", "EPIPE b''"]),
        ("crash", "power-loss n0 at 1s for 0.5s", ["timeout", "1 ECONNRESET"]),
    ] {
        let Some(tested) = Tested::new(scenario, &[fault]) else { return };
        assert_eq!(tested.results("n1"), expected, "{scenario}: {fault}");
    }
}

#[test]
fn a_kill_with_a_reset_discards_the_bytes_that_the_peer_had_no_room_for() {
    let Some(tested) = Tested::new("full_buffer", &["kill n0 at 1s for 9s"]) else { return };
    assert_eq!(tested.results("n1"), ["ECONNRESET True"]);
}

#[test]
#[ignore = "slow"]
fn a_reset_ends_a_blocked_write_without_a_signal() {
    let faults = ["partition n1->n0 at 0.3s for 2s", "kill n0 at 1s for 1s"];
    let Some(tested) = Tested::new("blocked_writer", &faults) else { return };
    assert_eq!(tested.results("n1"), ["True ECONNRESET b''"]);

    let mut results = Tested::new("blocked_writer reader", &faults).unwrap().results("n1");
    results.sort();
    assert_eq!(results, ["ECONNRESET", "True"]);
}

#[test]
fn a_connection_does_not_reach_a_later_process() {
    let faults = ["partition n1->n0 at 0.12s for 3s", "kill n0 at 1s for 1s"];
    let Some(tested) = Tested::new("held_opening", &faults) else { return };
    assert_eq!(tested.results("n0"), [""; 0]);
    assert_eq!(tested.results("n1"), ["ECONNRESET"]);
}

#[test]
fn in_real_time_nodes_with_a_connection_are_not_reported_as_isolated() {
    let Some(python) = interpreter() else { return };
    let options = "-w g-set --seed 1 --node-count 2 --time-limit 3 --bin";
    let args: Vec<_> = options.split(' ').chain([python, "--", SET, "forgetful-tcp"]).collect();
    let (_, summary) = outcome(&test(&folder("socket-set-real"), &args));
    assert!(summary.contains("lost value") && !summary.contains("no node sent"), "{summary}");
}

#[test]
fn connections_end_as_in_tcp() {
    let Some(tested) = Tested::new("endings", &[]) else { return };
    assert_eq!(tested.results("n1"), ["b'' ECONNRESET ECONNRESET b'' ECONNREFUSED"]);

    let folded = tested.logs(&[]);
    assert!(folded.contains("events of sockets: n0 sent") && folded.contains("tcp:reset"), "{folded}");
    let chunk = r#""connection":1,"from":"127.0.0.1:61000","to":"127.0.0.1:80","bytes":1,"text":"x"}"#;
    assert!(!folded.contains(chunk) && tested.logs(&["--full"]).contains(chunk), "{folded}");
}

#[test]
#[ignore = "slow"]
fn a_connection_within_a_node_is_like_tcp_and_has_no_events() {
    let Some(tested) = Tested::new("within_a_node", &["partition n0|n1 at 0s"]) else { return };
    assert_eq!(tested.results("n0"), ["1048576", "3 b'abc'", "b'y' EAGAIN", "True 1"]);
    assert!(!tested.logs(&["--full"]).contains("tcp:"));
}

#[test]
#[ignore = "slow"]
fn a_half_close_is_no_reset_and_hides_none() {
    let Some(tested) = Tested::new("lingering_half_close", &[]) else { return };
    assert_eq!(tested.results("n0"), ["600000"]);

    let tested = Tested::new("abort_after_half_close", &[]).unwrap();
    assert_eq!(tested.results("n0"), ["ECONNRESET"]);

    for (seconds, expected) in [("0", "b'' EPIPE None"), ("0.1", "b'' EPIPE EPIPE")] {
        let tested = Tested::new(&format!("abort_after_own_half_close {seconds}"), &[]).unwrap();
        assert_eq!(tested.results("n0"), [expected], "{seconds}");
    }
}

#[test]
fn options_apply_after_bind_and_after_connect() {
    let Some(tested) = Tested::new("later_options", &[]) else { return };
    assert_eq!(tested.results("n0"), ["EADDRINUSE", "None EINVAL", "EADDRINUSE", "None EINVAL", "1 True"]);
}

#[test]
fn a_socket_gets_the_datagrams_of_a_peer_that_binds_later() {
    let Some(tested) = Tested::new("late_peer", &[]) else { return };
    assert_eq!(tested.results("n0"), ["b'one'", "b'two'"]);
}

#[test]
#[ignore = "slow"]
fn a_fault_is_blamed_only_if_the_value_did_not_arrive() {
    let Some(python) = interpreter() else { return };
    for (mode, is_blamed) in [("udp", true), ("forgetful-tcp", false), ("forgetful-stdout", false)] {
        let mut args: Vec<_> =
            "-w g-set --sim --seed 1 --node-count 2 --time-limit 3 --latency 10".split(' ').collect();
        let fault = if mode == "forgetful-stdout" { "loss 0.7 at 0s for 2s" } else { "loss 1 at 0s for 2s" };
        args.extend(["--fault", fault, "--bin", python, "--", SET, mode]);
        let (status, summary) = outcome(&test(&folder("socket-set"), &args));
        assert_eq!(
            (status, summary.contains("faults stopped all")),
            (Some(1), is_blamed),
            "{mode}: {summary}"
        );
    }
}

#[test]
fn each_call_gets_a_datagram_with_its_sender() {
    let Some(tested) = Tested::new("datagrams", &[]) else { return };
    let expected =
        "(b'one', ('127.0.0.1', 61000)) (b'o', ('127.0.0.1', 61000)) b'two' (b'three', ('127.0.0.1', 61001))";
    assert_eq!(tested.results("n0"), [expected]);
    assert_eq!(tested.results("n1"), ["(b'', ('127.0.0.1', 80)) EMSGSIZE"]);
}

#[test]
#[ignore = "slow"]
fn faults_apply_to_datagrams_and_a_full_socket_drops_them() {
    for (count, faults, expected) in [
        (10, &[][..], "10"),
        (10, &["partition n0|n1 at 0.2s for 1s"], "0"),
        (10, &["loss 1 at 0.2s for 1s"], "0"),
        (10, &["duplicate 1 at 0.2s for 1s"], "20"),
        (80, &[], "69"),
    ] {
        let Some(tested) = Tested::new(&format!("burst {count}"), faults) else { return };
        assert_eq!(tested.results("n0"), [expected], "{faults:?}");
        assert_eq!(tested.logs(&["--type", "note"]).contains("a UDP socket is full"), count == 80);
    }
}

#[test]
#[ignore = "slow"]
fn too_many_sockets_or_datagrams_make_the_verdict_unknown() {
    let Some(tested) = Tested::new("burst 4500", &[]) else { return };
    assert!(
        tested.status == Some(2) && tested.summary.contains("of datagrams without a wait"),
        "{}",
        tested.summary
    );

    let Some(tested) = Tested::new("many_ports", &[]) else { return };
    assert!(tested.status == Some(2) && tested.summary.contains("4,536 open sockets"), "{}", tested.summary);
}

#[test]
#[ignore = "slow"]
fn too_many_bytes_in_transit_make_the_verdict_unknown() {
    let Some(tested) = Tested::new("bursts", &["slow 5s at 0.2s for 2s"]) else { return };
    assert!(tested.status == Some(2) && tested.summary.contains("bytes in transit"), "{}", tested.summary);
}

#[test]
fn too_few_descriptors_make_the_verdict_unknown() {
    let Some(python) = interpreter() else { return };
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -n 256 && exec \"$@\"", "sh", messenger_path()]);
    command
        .args("test -w echo --sim --seed 1 --time-limit 1 --store".split(' '))
        .arg(folder("few-descriptors"));
    command.args(["--bin", python, "--", NODE, "many_connections"]);

    let (status, stdout, stderr) = run_text(command, b"");
    assert!(status == Some(2) && stdout.contains("the hard limit, `ulimit -Hn`"), "{stdout}{stderr}");
}

#[test]
fn a_report_keeps_a_preallocated_file_sparse() {
    let Some(tested) = Tested::new("preallocate", &[]) else { return };
    let path = tested.report.join("data/n0/log");
    let mut expected = [&b"first"[..], &vec![0; 4 << 20], b"last"].concat();
    expected.resize(8 << 20, 0);
    assert!(fs::read(&path).unwrap() == expected);
    assert!(fs::metadata(&path).unwrap().blocks() * 512 < 1 << 20);
}
