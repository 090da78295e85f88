//! Requests, timers and remote commands all make progress, although each of them could fill the output.

use std::collections::BTreeMap;

use crate::support::{INIT, INIT_OK, Need, Node, echo, example, lacks};

/// Their responses fill the output 12 times. The requests fit into a pipe.
const REQUESTS: usize = 768;

/// The messages that fill the output once.
const MESSAGES_PER_TURN: usize = 64;

/// Starts a node with this number of endless timers and commands, and sends it all requests at once.
/// `micros` is the time per request.
fn busy_node(chains: usize, micros: u64) -> Node {
    let mut node = Node::spawn(&mut example("busy"));
    assert_eq!(node.request(INIT), INIT_OK);
    let start =
        format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"start","count":{chains},"micros":{micros}}}}}"#);
    node.send(&(start + &format!("\n{}", echo(1, "0")).repeat(REQUESTS)));
    node
}

/// Counts the messages of each type, up to the last response.
fn count_messages(node: &mut Node) -> BTreeMap<&'static str, usize> {
    let kinds = ["response", "timer", "command"];
    let mut counts = BTreeMap::from(kinds.map(|kind| (kind, 0)));
    while counts["response"] < REQUESTS {
        let line = node.line();
        *counts.entry(kinds.into_iter().find(|kind| line[..60].contains(kind)).unwrap()).or_default() += 1;
        assert!(counts.values().sum::<usize>() < 10 * REQUESTS, "the requests starve: {counts:?}");
    }
    counts
}

#[test]
fn requests_timers_and_commands_share_the_output() {
    for (chains, micros, per_turn) in [(1, 0, 1), (1, 1000, 1), (500, 0, MESSAGES_PER_TURN)] {
        // If a busy machine pauses the node, it rightly handles the waiting requests first.
        let is_fair = (0..3)
            .map(|_| count_messages(&mut busy_node(chains, micros)))
            .any(|counts| counts["timer"].min(counts["command"]) >= 4 * per_turn);
        assert!(is_fair, "{chains} timers and commands starve");
    }
}

#[test]
fn with_a_full_stdout_timers_and_commands_wait() {
    if lacks(Need::Proc) {
        return;
    }
    let mut node = busy_node(500, 0);
    super::reactor::wait_until_it_stops_reading(&node);
    assert!(node.memory("VmHWM") < 32 << 20, "{} bytes", node.memory("VmHWM"));
    assert_eq!(count_messages(&mut node)["response"], REQUESTS);
}
