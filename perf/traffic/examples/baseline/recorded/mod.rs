//! Handlers on `serde_json` that send the same messages as `recorded_node`, `counter_node` and `pattern_node`.

mod patterns;
mod workloads;

use traffic::recorded::State;

use self::patterns::{Counter, FanOut, Log};
use self::workloads::{Broadcast, Ids, Kafka, Pn, Raft, Set, Txn, WithCalls};
use crate::body::Echo;
use crate::calls::{Table, Waiter};
use crate::library::SerdeJson;

type Node<State, Call = Waiter> = crate::node::Node<SerdeJson, State, Call>;

/// Runs the handler for a recording or a pattern. [`State::new`] describes `plan`.
pub fn run(workload: &str, plan: &str) {
    let state = State::new(plan);
    match workload {
        "echo" => Node::<State>::run::<Echo>(state),
        "unique-ids" => Node::run::<Ids>(state),
        "broadcast" => Node::run::<WithCalls<Broadcast>>(state),
        "g-set" => Node::run::<Set>(state),
        "pn-counter" => Node::run::<Pn>(state),
        "kafka" => Node::run::<Kafka>(state),
        "lin-kv" => Node::run::<WithCalls<Raft>>(state),
        "txn-list-append" => Node::run::<WithCalls<Txn>>(state),
        "counter" => Node::run::<Counter>(()),
        "log" => Node::run::<Log>(()),
        "fan-out" => Node::run::<FanOut>(Table::default()),
        other => panic!("unknown workload: {other}"),
    }
}
