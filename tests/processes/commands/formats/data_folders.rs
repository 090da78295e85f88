//! The data folders of built-in nodes.

use std::path::Path;

use serde_json::{Value, json};

use super::{name, read_json, samples, unpack_log};
use crate::support::{Node, messenger};

#[test]
#[ignore = "slow"]
fn data_folders_of_earlier_versions_open_twice() {
    for sample in samples("data") {
        let folder = unpack_log(&sample);
        // The first start may convert the log.
        for _ in 0..2 {
            check_reads(&sample, &folder);
        }
    }
}

/// Starts the node of a sample, compares its responses with those of the sample, and ends it.
fn check_reads(sample: &Path, folder: &Path) {
    let expected = read_json(&sample.join("reads.json"));
    let mut node = Node::spawn(&mut messenger(&["node", name(sample), "--data", folder.to_str().unwrap()]));
    let mut msg_id = 0;
    let mut request = |mut body: Value| {
        msg_id += 1;
        body["msg_id"] = msg_id.into();
        node.send(&json!({"src": "c1", "dest": "n0", "body": body}).to_string());
        loop {
            let mut message: Value = serde_json::from_str(&node.line()).unwrap();
            if message["dest"] == "c1" {
                let body = message["body"].as_object_mut().unwrap();
                body.retain(|name, _| !["msg_id", "in_reply_to"].contains(&name.as_str()));
                break message["body"].take();
            }
        }
    };
    request(json!({"type": "init", "node_id": "n0", "node_ids": expected["node_ids"]}));
    for read in expected["reads"].as_array().unwrap() {
        // A Raft node refuses requests until it is elected.
        let response = loop {
            let response = request(read["request"].clone());
            if response["code"] != 11 {
                break response;
            }
        };
        assert_eq!(response, read["response"], "{}: {}", sample.display(), read["request"]);
    }
    let stderr = node.end();
    assert!(!stderr.contains("data folder"), "{}: {stderr}", sample.display());
}
