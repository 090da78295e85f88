//! The calls and deliveries in the logs of two killed nodes of the example `bank`.
//!
//! n0 has the responses to the calls of n1, and unacknowledged deliveries to n1.

use std::mem;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::{of_each_version, read_json, unpack_log};
use crate::support::{Node, example, message};

const IDS: [&str; 2] = ["n0", "n1"];
const FIRST_BALANCE: i64 = 10;

/// The nodes and their network. A drop kills the nodes.
struct Bank {
    nodes: [Node; 2],
    /// Messages between the nodes that have not arrived.
    in_flight: Vec<Value>,
    msg_id: u64,
}

impl Bank {
    fn start(folders: &[PathBuf; 2]) -> Self {
        let nodes = folders.each_ref().map(|data| Node::spawn(example("bank").env("MESSENGER_DATA", data)));
        let mut bank = Self { nodes, in_flight: Vec::new(), msg_id: 0 };
        for id in IDS {
            let response = bank.client_request(id, json!({"type": "init", "node_id": id, "node_ids": IDS}));
            assert_eq!(response["type"], "init_ok", "{response}");
        }
        bank
    }

    fn receiver(&mut self, sent: &Value) -> &mut Node {
        &mut self.nodes[IDS.iter().position(|id| sent["dest"] == *id).unwrap()]
    }

    /// Returns the body of the response, without its ids. Other messages of the node stay in flight.
    fn request(&mut self, request: &Value) -> Value {
        self.receiver(request).send(&request.to_string());
        loop {
            let mut sent = message(&self.receiver(request).line());
            if sent["dest"] == request["src"] && sent["body"]["in_reply_to"] == request["body"]["msg_id"] {
                let body = sent["body"].as_object_mut().unwrap();
                body.retain(|name, _| !["msg_id", "in_reply_to"].contains(&name.as_str()));
                return sent["body"].take();
            }
            self.in_flight.push(sent);
        }
    }

    fn client_request(&mut self, dest: &str, mut body: Value) -> Value {
        self.msg_id += 1;
        body["msg_id"] = self.msg_id.into();
        self.request(&json!({"src": "c1", "dest": dest, "body": body}))
    }

    /// Returns the state of each node, after it has handled all messages that have arrived.
    fn audits(&mut self) -> [Value; 2] {
        IDS.map(|id| self.client_request(id, json!({"type": "audit"})))
    }

    /// Passes the messages in flight to their receivers. Returns the audits after that.
    fn pass_messages(&mut self) -> [Value; 2] {
        for sent in mem::take(&mut self.in_flight) {
            self.receiver(&sent).send(&sent.to_string());
        }
        self.audits()
    }

    /// Passes messages until none is in flight and each debit has a credit. Returns the balances.
    fn settle(&mut self) -> Value {
        loop {
            let audits = self.pass_messages();
            let sum = |field: &str| -> i64 {
                audits.iter().map(|audit| audit.pointer(field).unwrap().as_i64().unwrap()).sum()
            };
            assert!(sum("/credits") <= sum("/debits"), "a delivery was applied twice: {audits:?}");
            if !self.in_flight.is_empty() {
                continue;
            }
            if sum("/credits") == sum("/debits") {
                return (0..8).map(|account| FIRST_BALANCE + sum(&format!("/changes/{account}"))).collect();
            }
            let line = self.nodes[0].line();
            assert!(!line.is_empty(), "n0 has ended before its last delivery: {audits:?}");
            self.in_flight.push(message(&line));
        }
    }

    /// Checks that a late copy of each stored call gets the stored response, and changes nothing.
    fn check_calls(&mut self, expected: &Value) {
        let before = self.audits();
        for call in expected["calls"].as_array().unwrap() {
            let response = self.request(&call["request"]);
            for (name, value) in call["response"].as_object().unwrap() {
                assert_eq!(&response[name], value, "{name} of {response}: {call}");
            }
        }
        assert_eq!(self.audits(), before);
    }

    /// Checks the balances after all deliveries, and again after late copies of all attempts.
    fn check_end(&mut self, expected: &Value) {
        assert_eq!(self.settle(), expected["balances"]);
        self.check_calls(expected);
        self.in_flight.extend_from_slice(expected["deliveries"].as_array().unwrap());
        assert_eq!(self.settle(), expected["balances"]);
    }
}

/// Returns new data folders with the logs of a sample, and its expected results.
fn open(sample: &Path) -> ([PathBuf; 2], Value) {
    (IDS.map(|id| unpack_log(&sample.join(id))), read_json(&sample.join("expected.json")))
}

#[test]
fn stored_calls_get_their_responses_and_stored_deliveries_are_applied_once() {
    for sample in of_each_version("calls") {
        let (folders, expected) = open(&sample);
        let mut bank = Bank::start(&folders);
        assert_eq!(json!(bank.audits()), expected["audits"]);
        bank.check_calls(&expected);
        bank.check_end(&expected);

        drop(bank);
        Bank::start(&folders).check_end(&expected);
    }
}

#[test]
fn stored_deliveries_survive_a_new_delivery_and_a_kill_before_their_acknowledgements() {
    for sample in of_each_version("calls") {
        let (folders, mut expected) = open(&sample);
        let mut bank = Bank::start(&folders);
        let response = bank.client_request("n0", json!({"type": "debit", "from": 6, "to": 1, "amount": 1}));
        assert_eq!(response["type"], "transfer_ok", "{response}");
        for (account, change) in [(6_usize, -1), (1, 1)] {
            let balance = &mut expected["balances"][account];
            *balance = json!(balance.as_i64().unwrap() + change);
        }

        // The acknowledgements are in flight at the kill.
        bank.pass_messages();
        drop(bank);
        Bank::start(&folders).check_end(&expected);
    }
}
