//! The addresses of nodes, and peers outside the test.

use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};

use crate::support::{interpreter, messenger, numbered_folder, run_text};

const NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/traced/addresses.py");

/// A program outside the test, with one port for TCP and UDP.
struct Server {
    listener: TcpListener,
    socket: UdpSocket,
    port: u16,
}

impl Server {
    fn new(host: &str) -> Self {
        let server = (0..100).find_map(|_| {
            let listener = TcpListener::bind((host, 0)).ok()?;
            let port = listener.local_addr().ok()?.port();
            Some(Self { listener, socket: UdpSocket::bind((host, port)).ok()?, port })
        });
        server.expect("a port is free")
    }

    fn was_reached(&self) -> bool {
        self.listener.set_nonblocking(true).unwrap();
        self.socket.set_nonblocking(true).unwrap();
        self.listener.accept().is_ok() || self.socket.recv(&mut [0]).is_ok()
    }
}

struct Tested {
    status: i32,
    output: String,
    /// The results that each node has written.
    results: Vec<Vec<String>>,
}

/// Runs a scenario on two nodes. The output has `PORT` in place of the port.
fn run(command: &str, port: u16, scenario: &str) -> Option<Tested> {
    let (store, port) = (numbered_folder(), port.to_string());
    let options = "-w echo --sim --node-count 2 --time-limit 1 --rate 5 --latency 10";
    let mut command = messenger(&command.split(' ').chain(options.split(' ')).collect::<Vec<_>>());
    command.arg("--store").arg(&store).args(["--bin", interpreter()?, "--", "-S", NODE, &port]);
    command.args(scenario.split(' '));
    let (status, stdout, stderr) = run_text(command, b"");

    let results = |node| {
        let log = fs::read_to_string(store.join(format!("latest/node-logs/n{node}.log"))).unwrap_or_default();
        log.lines().filter_map(|line| line.strip_prefix("result ")).map(str::to_owned).collect()
    };
    let output = (stdout + &stderr).replace(&format!(":{port}"), ":PORT");
    Some(Tested { status: status.unwrap(), output, results: (0..2).map(results).collect() })
}

/// Runs a valid test beside a server that has its port, and that it does not reach.
#[track_caller]
fn run_valid(flags: &str, scenario: &str) -> Option<Tested> {
    let server = Server::new("127.0.0.1");
    let tested = run(&format!("test --seed 1{flags}"), server.port, scenario)?;
    assert!(tested.status == 0 && !server.was_reached(), "{scenario}: {}", tested.output);
    Some(tested)
}

#[test]
fn only_isolated_nodes_have_the_addresses_in_their_environment() {
    let Some(tested) = run_valid(" --isolate", "environment") else { return };
    assert_eq!(tested.results[1], ["127.77.0.2 n0=127.77.0.1,n1=127.77.0.2"]);
    assert_eq!(run_valid("", "environment").unwrap().results[1], ["None None"]);
}

#[test]
fn isolated_nodes_listen_on_one_port_and_connect_from_their_addresses() {
    for (host, prefix) in [("0.0.0.0", ""), ("::", "::ffff:")] {
        let Some(tested) = run_valid(" --isolate", &format!("streams {host}")) else { return };
        let expected = [
            format!("127.77.0.2 127.77.0.1 {prefix}127.77.0.1 {prefix}127.77.0.2"),
            format!("127.77.0.2 127.77.0.2 {prefix}127.77.0.2 {prefix}127.77.0.2"),
            format!("127.0.0.1 127.0.0.1 {prefix}127.0.0.1 {prefix}127.0.0.1"),
        ];
        assert_eq!(tested.results[1], expected);
    }
}

#[test]
fn isolated_nodes_send_datagrams_and_responses_from_their_addresses() {
    for (host, prefix) in [("0.0.0.0", ""), ("::", "::ffff:")] {
        let Some(tested) = run_valid(" --isolate", &format!("datagrams {host}")) else { return };
        let expected = [
            format!("{prefix}127.77.0.2 {prefix}127.77.0.1 {prefix}127.77.0.1 10"),
            format!("{prefix}127.0.0.1 {prefix}127.0.0.1 {prefix}127.0.0.1 11"),
        ];
        assert_eq!(tested.results[1], expected);
    }
}

#[test]
fn an_isolated_node_has_only_the_addresses_of_a_host() {
    let Some(tested) = run_valid(" --isolate", "foreign") else { return };
    assert_eq!(tested.results[1], ["EADDRNOTAVAIL", "EINVAL"]);
    let note = "n1 could not bind 127.77.0.1:PORT (TCP): with --isolate, its address is 127.77.0.2";
    assert!(tested.output.contains(note), "{}", tested.output);
}

#[test]
fn a_socket_that_listens_without_an_address_has_a_port_of_its_node() {
    let Some(tested) = run_valid("", "unbound_listener") else { return };
    assert_eq!(tested.results, [["ok"], ["ok"]]);
}

#[test]
fn failed_binds_have_few_notes_that_name_the_other_node() {
    let Some(Tested { output, .. }) = run_valid("", "probe") else { return };
    let note = "n1 could not bind 0.0.0.0:PORT (TCP): n0 has that port; with --hosts";
    assert!(output.contains(note) && output.contains("not listed: 17 failed binds"), "{output}");
    assert_eq!(output.matches("could not bind").count(), 3);
}

#[test]
fn the_address_of_a_node_does_not_lead_outside_before_the_node_binds_it() {
    for protocol in ["tcp", "udp"] {
        let server = Server::new("127.77.0.2");
        let scenario = format!("reach {protocol} 127.77.0.2 0.0.0.0");
        let Some(Tested { status, output, .. }) = run("test --seed 1", server.port, &scenario) else {
            return;
        };
        assert!(status == 0 && !server.was_reached() && !output.contains(":PORT"), "{output}");
    }
}

#[test]
fn a_datagram_for_a_node_does_not_leave_the_test_with_one_for_an_outside_peer() {
    let server = Server::new("127.77.0.2");
    let _peer = UdpSocket::bind(("127.0.67.2", server.port)).unwrap();
    let Some(tested) = run("test --seed 1", server.port, "batch") else { return };
    assert_eq!((&tested.results[0][..], server.was_reached()), (&["1".to_owned()][..], false));
}

#[test]
fn an_outside_peer_has_a_note_and_isolation_refuses_it() {
    for (protocol, name) in [("tcp", "TCP"), ("udp", "UDP")] {
        let (server, scenario) = (Server::new("127.0.0.1"), format!("reach {protocol} 127.0.0.1"));
        let Some(Tested { status, output, .. }) = run("test --seed 1", server.port, &scenario) else {
            return;
        };
        let note = format!("n0 reached 127.0.0.1:PORT ({name}), a program outside the test");
        assert!(status == 0 && server.was_reached() && output.contains(&note), "{output}");

        let Tested { output, .. } = run_valid(" --isolate", &scenario).unwrap();
        assert!(output.contains(&format!("n0 could not reach 127.0.0.1:PORT ({name})")), "{output}");
    }
}

#[test]
fn a_bind_at_the_address_of_an_outside_peer_is_unknown_and_ends_a_search() {
    let server = Server::new("127.0.0.1");
    for (command, protocol, count) in
        [("test --seed 1", "udp", ""), ("explore --seeds 5 --jobs 1", "tcp", "1 of 1 seeds are unknown")]
    {
        let scenario = format!("reach {protocol} 127.0.0.1 0.0.0.0");
        let Some(Tested { status, output, .. }) = run(command, server.port, &scenario) else { return };
        let reason = "after n0 had reached a program outside the test at 127.0.0.1:PORT";
        assert!(
            status == 2 && [reason, "use --hosts", count].iter().all(|text| output.contains(text)),
            "{output}"
        );
    }
}

#[test]
fn an_attempt_that_reaches_no_program_is_no_outside_peer() {
    for protocol in ["tcp", "udp"] {
        // No other test uses this address, so the port stays free.
        let port = Server::new("127.0.67.1").port;
        let scenario = format!("reach {protocol} 127.0.67.1 127.0.67.1");
        let Some(Tested { status, output, .. }) = run("test --seed 1", port, &scenario) else { return };
        assert!(status == 0 && !output.contains(":PORT"), "{output}");
    }
}

#[test]
fn a_bind_with_the_port_of_an_outside_peer_at_another_address_is_unknown() {
    let server = Server::new("::1");
    for scenario in ["reach tcp ::1 0.0.0.0", "reach udp ::1 127.0.0.1"] {
        let Some(Tested { status, output, .. }) = run("test --seed 1", server.port, scenario) else { return };
        assert!(status == 2 && output.contains("outside the test at [::1]:PORT"), "{output}");
    }
}

#[test]
fn a_udp_socket_that_cannot_receive_the_datagram_is_no_outside_peer() {
    let (connected, peer) = (Server::new("127.0.0.1"), Server::new("127.0.0.1"));
    connected.socket.connect(("127.0.0.1", peer.port)).unwrap();
    let only_v4 = Server::new("0.0.0.0");
    for (server, host) in [(connected, "127.0.0.1"), (only_v4, "::1")] {
        let Some(tested) = run("test --seed 1", server.port, &format!("reach udp {host} 127.0.0.1")) else {
            return;
        };
        assert!(tested.status == 0 && !server.was_reached(), "{}", tested.output);
    }
}

#[test]
fn fast_open_reaches_an_outside_peer_unless_the_nodes_are_isolated() {
    let server = Server::new("127.0.0.1");
    let Some(Tested { output, results, .. }) = run("test --seed 1", server.port, "fast_open") else { return };
    assert_eq!(results[0], ["ok"]);
    assert!(server.was_reached() && output.contains("n0 reached 127.0.0.1:PORT (TCP)"), "{output}");
    assert_eq!(run_valid(" --isolate", "fast_open").unwrap().results[0], ["ENOTSUP"]);
}

#[test]
fn a_valid_search_names_its_outside_peers_once() {
    let server = Server::new("127.0.0.1");
    let Some(Tested { status, output, .. }) =
        run("explore --seeds 2 --jobs 1 --nemesis none", server.port, "reach udp 127.0.0.1")
    else {
        return;
    };
    let line = "nodes reached programs outside the test: 127.0.0.1:PORT (UDP); --hosts";
    assert!(status == 0 && output.matches(line).count() == 1, "{output}");
}

#[test]
fn an_unbound_udp_socket_gets_a_port_of_the_test_at_its_first_datagram_for_a_node() {
    let Some(tested) = run_valid("", "early_datagram") else { return };
    assert_eq!(tested.results[0], ["False", "True"]);
}

#[test]
fn an_isolated_node_reaches_a_unix_socket_of_the_machine() {
    // The port makes the name unique.
    let server = Server::new("127.0.0.1");
    let name = SocketAddr::from_abstract_name(format!("messenger-addresses-{}", server.port)).unwrap();
    let _listener = UnixListener::bind_addr(&name).unwrap();
    let Some(tested) = run("test --seed 1 --isolate", server.port, "unix") else { return };
    assert_eq!(tested.results, [["ok"], ["ok"]]);
}

#[test]
fn isolated_nodes_with_ports_of_their_own_reach_each_other_on_localhost() {
    let Some(tested) = run_valid(" --isolate", "own_ports") else { return };
    assert_eq!(tested.results[1], ["ok"]);
    let note = "n1 sent to 127.0.0.1:PORT (TCP) and reached n0, which has that port; with --hosts";
    assert!(tested.output.contains(note), "{}", tested.output);
    let search =
        run("explore --seeds 1 --nemesis none --isolate", Server::new("127.0.0.1").port, "own_ports")
            .unwrap();
    assert!(search.output.contains(note), "{}", search.output);

    let server = Server::new("127.0.0.1");
    let Tested { status, output, .. } =
        run("test --seed 1 --isolate", server.port, "own_ports late").unwrap();
    assert!(status == 2 && output.contains("after it had reached n0 at that port"), "{output}");
    assert!(!server.was_reached());
}

#[test]
fn the_localhost_of_a_host_leads_to_no_other_node() {
    let Some(tested) = run_valid(" --hosts", "own_ports") else { return };
    assert_eq!(tested.results[1], ["ECONNREFUSED"]);
    assert!(
        tested
            .output
            .contains("n1 could not reach 127.0.0.1:PORT (TCP): it has not bound this address; with --hosts")
    );
}

#[test]
fn a_connected_udp_socket_gets_a_note_only_if_it_sends() {
    for (scenario, has_note) in [("connected", false), ("connected sends", true)] {
        let Some(Tested { output, .. }) = run_valid(" --hosts", scenario) else { return };
        assert_eq!(output.contains("could not reach"), has_note, "{output}");
    }
}
