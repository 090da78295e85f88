//! `traffic_peer LIBRARY KIND` runs the handler for a kind of traffic behind `serde_json`, `sonic-rs` or `simd-json`.
//!
//! It is written for speed: each kind has a flat struct with only its fields, messages are written from fixed pieces, and
//! writes are batched. It has no metrics, and it ends at the first invalid line.
//!
//! With `-fair` after the kind, it also sorts, reads an untagged enum or keeps timeouts, as this crate's node does. It
//! always has timeouts in `calls-100` and `calls-100-async`.

mod bodies;
mod input;
mod libraries;
mod node;
mod output;
mod sorted;
mod tasks;
mod timeouts;
mod untagged;

use std::io::{self, Read as _};

use crate::input::Input;
use crate::libraries::{Library, Result, SerdeJson, SimdJson, Sonic, Traffic};
use crate::node::Node;
use crate::sorted::Sorted;
use crate::untagged::Untagged;

fn main() -> Result<()> {
    let kind = std::env::args().nth(2).unwrap_or_default();
    match std::env::args().nth(1).as_deref() {
        Some("serde_json") => start::<SerdeJson>(&kind),
        Some("sonic-rs") => start::<Sonic>(&kind),
        Some("simd-json") => start::<SimdJson>(&kind),
        _ => Err("invalid arguments: expected serde_json, sonic-rs or simd-json".into()),
    }
}

fn start<L: Library>(kind: &str) -> Result<()> {
    let is_fair = kind.ends_with("-fair");
    match kind.split_once('-').map_or(kind, |(first_word, _)| first_word) {
        "poll" if is_fair => run::<L, Sorted<bodies::Kafka<'_>>>(),
        "read" if is_fair => run::<L, Sorted<bodies::Read<'_>>>(),
        "untagged" if is_fair => run::<L, Untagged>(),
        "calls" if is_fair || kind == "calls-100" => timeouts::run::<L>(),
        "calls" if kind == "calls-100-async" => tasks::run::<L>(),
        "echo" => run::<L, bodies::Echo<'_>>(),
        "cas" => run::<L, bodies::Cas<'_>>(),
        "txn" => run::<L, bodies::Txn<'_>>(),
        "poll" | "commit" => run::<L, bodies::Kafka<'_>>(),
        "heartbeat" | "append" => run::<L, bodies::Append<'_>>(),
        "gossip" => run::<L, bodies::Gossip<'_>>(),
        "topology" => run::<L, bodies::Topology<'_>>(),
        "record" => run::<L, bodies::Record<'_>>(),
        "read" => run::<L, bodies::Read<'_>>(),
        "call" | "calls" => run::<L, bodies::Call<'_>>(),
        "mixed" => run::<L, bodies::Mixed<'_>>(),
        "fields" | "optional" => run::<L, bodies::Fields<'_>>(),
        "rows" => run::<L, bodies::Rows<'_>>(),
        "untagged" => run::<L, bodies::ClientOrLeader<'_>>(),
        "timers" => run::<L, bodies::Lease<'_>>(),
        _ => Err(format!("unknown kind: found {kind}, expected one that traffic_input prints").into()),
    }
}

fn run<L: Library, T: Traffic<Node<L>>>() -> Result<()> {
    let mut node = Node::default();
    let mut input = Input::init(&mut node.out)?;
    loop {
        let count = io::stdin().read(input.room())?;
        if count == 0 {
            return Ok(());
        }
        input.handle::<_, T>(count, &mut node)?;
        node.out.flush()?;
    }
}
