//! Handlers for the kinds of `traffic_input`, on `serde_json`, `sonic-rs` or `simd-json`.
//!
//! With `-fair` after the kind, they also sort, read an untagged enum or keep timeouts, as Messenger does.
//! `calls-100` and `calls-100-async` always have timeouts.

mod actions;
mod bodies;
mod libraries;
mod sorted;
mod tasks;
mod untagged;

use self::actions::{Node, State};
use self::libraries::{SimdJson, Sonic};
use self::sorted::Sorted;
use self::untagged::Untagged;
use crate::body::Echo;
use crate::library::{Library, SerdeJson};

pub fn run(library: &str, kind: &str) {
    match library {
        "serde_json" => run_with::<SerdeJson>(kind),
        "sonic-rs" => run_with::<Sonic>(kind),
        "simd-json" => run_with::<SimdJson>(kind),
        _ => panic!("unknown library: found {library}, expected serde_json, sonic-rs or simd-json"),
    }
}

fn run_with<L: Library>(kind: &str) {
    let is_fair = kind.ends_with("-fair");
    let run = match kind.split_once('-').map_or(kind, |(first_word, _)| first_word) {
        "poll" if is_fair => Node::<L>::run::<Sorted<bodies::Kafka>>,
        "read" if is_fair => Node::<L>::run::<Sorted<bodies::Read>>,
        "untagged" if is_fair => Node::<L>::run::<Untagged>,
        "calls" if kind == "calls-100-async" => return tasks::run::<L>(),
        "echo" => Node::<L>::run::<Echo>,
        "cas" => Node::<L>::run::<bodies::Cas>,
        "txn" => Node::<L>::run::<bodies::Txn>,
        "poll" | "commit" => Node::<L>::run::<bodies::Kafka>,
        "heartbeat" | "append" => Node::<L>::run::<bodies::Append>,
        "gossip" => Node::<L>::run::<bodies::Gossip>,
        "topology" => Node::<L>::run::<bodies::Topology>,
        "record" => Node::<L>::run::<bodies::Record>,
        "read" => Node::<L>::run::<bodies::Read>,
        "call" | "calls" => Node::<L>::run::<bodies::Call>,
        "mixed" => Node::<L>::run::<bodies::Mixed>,
        "fields" | "optional" => Node::<L>::run::<bodies::Fields>,
        "rows" => Node::<L>::run::<bodies::Rows>,
        "untagged" => Node::<L>::run::<bodies::ClientOrLeader>,
        "timers" => Node::<L>::run::<bodies::Lease>,
        _ => panic!("unknown kind: found {kind}, expected one that traffic_input prints"),
    };
    run(State::new(is_fair || kind == "calls-100"));
}
