//! `broadcast`: every message reaches every node.

use std::sync::Arc;

use super::contract::{Fact, Finding, Generator, Workload};
use super::growing_set;
use super::properties::{Form, Properties};
use super::reads_and_writes::FINAL_PHASE;
use super::rpc::Shape::{Integer, List, Map, Text};
use super::rpc::{Field, RequestBody, Rpc};
use crate::time::Duration;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation};

static TOPOLOGY: Rpc =
    Rpc::new("topology", "topology_ok", "Suggests neighbours; each node gets it after each `init`").takes(&[
        Field::new(
            "topology",
            Map(&List(&Text)),
            "the neighbours of each node",
            r#"{"n1":["n2","n3"],"n2":["n1"],"n3":["n1"]}"#,
        ),
    ]);

static BROADCAST: Rpc =
    Rpc::new("broadcast", "broadcast_ok", "Adds a message, which has to reach every node")
        .takes(&[Field::new("message", Integer, "the message, which is unique", "1000")]);

static READ: Rpc = Rpc::new("read", "read_ok", "Requests all messages that the node has")
    .returns(&[Field::new("messages", List(&Integer), "the messages in any order", "[1,8,72,25]")]);

/// See the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct Broadcast;

impl Workload for Broadcast {
    fn name(&self) -> &'static str {
        "broadcast"
    }

    fn about(&self) -> &'static str {
        "Every message reaches every node"
    }

    fn properties(&self) -> Properties {
        Properties {
            is_in_maelstrom: true,
            never_refused: &["broadcast", "read"],
            keeps_client_after: &["read"],
            form: Form::Object { has_elements: true },
            ..Properties::default()
        }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&TOPOLOGY, &BROADCAST, &READ]
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        growing_set::generator(BROADCAST.request, settings)
    }

    fn writes_once(&self, f: &str) -> bool {
        f == BROADCAST.request
    }

    fn setup(&self, settings: &Settings, request: &mut RequestBody) {
        let name = |index| settings.node_name(settings.first_node + index);
        let neighbours = (0..settings.nodes).map(|node| {
            let neighbours = settings.topology.neighbours(node, settings.nodes);
            (name(node), neighbours.into_iter().map(name).collect::<Vec<_>>())
        });
        request.call(&TOPOLOGY).object("topology", neighbours);
    }

    fn final_phase(&self) -> Option<Duration> {
        Some(FINAL_PHASE)
    }

    fn facts(&self, settings: &Settings) -> Vec<Fact> {
        vec![("topology", settings.topology.to_string())]
    }

    fn misfit(&self, operation: &Operation, result: Option<&Data>) -> Option<&'static str> {
        growing_set::expected_value(operation, result)
    }

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(&self, history: &[Invocation], _: &Settings, names: &Arc<Names>) -> Box<dyn Finding> {
        Box::new(growing_set::check(history, names))
    }
}
