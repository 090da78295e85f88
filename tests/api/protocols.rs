//! A node reads the requests of a workload and messages of its own.

use std::collections::BTreeMap;

use messenger::messages::{broadcast, echo, kafka};
use messenger::{Config, OwnedValue, Request, RpcError, handler_fn};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::one_node::n1;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[expect(dead_code, reason = "the tests compare the debug output")]
enum PeerMessage {
    #[serde(alias = "ping")]
    Heartbeat,
    Sync {},
    Replicate {
        value: OwnedValue,
    },
}

/// Returns the debug output of what `read` makes of a body, or the error code.
fn parsed(read: fn(&Request<'_>) -> Result<String, RpcError>, body: Value) -> Value {
    let handler =
        handler_fn(move |request, cx| cx.reply(request, "ok").field("parsed", read(request)?).send());
    let mut response = n1(handler, Config::default()).ask("n1", body);
    if response["type"] == "ok" { response["parsed"].take() } else { response["code"].take() }
}

#[test]
fn try_parse_passes_other_types_to_the_next_enum() {
    let read = |request: &Request<'_>| match request.try_parse::<PeerMessage>()? {
        Some(message) => Ok(format!("{message:?}")),
        None => Ok(format!("{:?}", request.parse::<echo::Request<'_>>()?)),
    };
    assert_eq!(parsed(read, json!({"type": "ping"})), "Heartbeat");
    assert_eq!(parsed(read, json!({"type": "echo", "echo": [1]})), "Echo { echo: [1] }");
    assert_eq!(parsed(read, json!({"type": "replicate"})), 12);
    assert_eq!(parsed(read, json!({"type": "other"})), 10);
}

#[test]
fn try_parse_reads_an_enum_with_a_tag() {
    #[derive(Debug, Deserialize)]
    #[serde(tag = "type", rename_all = "snake_case")]
    enum Tagged {
        Heartbeat,
    }
    let read = |request: &Request<'_>| Ok(format!("{:?}", request.try_parse::<Tagged>()?));
    assert_eq!(parsed(read, json!({"type": "heartbeat"})), "Some(Heartbeat)");
    assert_eq!(parsed(read, json!({"type": "other"})), "None");
}

#[test]
fn an_untagged_enum_reads_the_variants_of_its_inner_enums() {
    #[derive(Debug, Deserialize)]
    #[serde(untagged)]
    #[expect(dead_code, reason = "the test compares the debug output")]
    enum Incoming<'a> {
        Broadcast(broadcast::Request),
        #[serde(borrow)]
        Kafka(kafka::Request<'a>),
        Peer(PeerMessage),
    }
    let read = |request: &Request<'_>| Ok(format!("{:?}", request.parse::<Incoming<'_>>()?));
    for (body, expected) in [
        (json!({"type": "broadcast", "message": 7}), json!("Broadcast(Broadcast { message: 7 })")),
        (json!({"type": "read"}), json!("Broadcast(Read)")),
        (json!({"type": "read", "other": 1}), json!("Broadcast(Read)")),
        (json!({"type": "send", "key": "k", "msg": 1}), json!(r#"Kafka(Send { key: "k", msg: 1 })"#)),
        (json!({"type": "sync"}), json!("Peer(Sync)")),
        (
            json!({"type": "replicate", "value": [1]}),
            json!(r#"Peer(Replicate { value: OwnedValue("[1]") })"#),
        ),
        (json!({"type": "broadcast", "message": "7"}), json!(12)),
        (json!({"type": "other"}), json!(12)),
    ] {
        assert_eq!(parsed(read, body), expected);
    }
}

#[test]
fn an_enum_can_end_with_an_untagged_variant() {
    #[derive(Debug, Deserialize)]
    #[serde(rename_all = "snake_case")]
    #[expect(dead_code, reason = "the test compares the debug output")]
    enum Incoming {
        Vote {
            term: u64,
        },
        #[serde(untagged)]
        Client(broadcast::Request),
    }
    let read = |request: &Request<'_>| Ok(format!("{:?}", request.parse::<Incoming>()?));
    assert_eq!(parsed(read, json!({"type": "vote", "term": 1})), "Vote { term: 1 }");
    assert_eq!(parsed(read, json!({"type": "read"})), "Client(Read)");
}

#[test]
fn a_wrong_field_is_an_error_in_types_that_fit_most_objects() {
    #[derive(Debug, Deserialize)]
    #[serde(untagged)]
    #[expect(dead_code, reason = "no body fits")]
    enum Optional {
        Fields { delta: Option<i64> },
    }
    let body = json!({"type": "add", "delta": "1"});
    assert_eq!(parsed(|request| Ok(format!("{:?}", request.parse::<Optional>()?)), body.clone()), 12);
    let read = |request: &Request<'_>| {
        Ok(format!("{:?}", request.parse::<BTreeMap<String, BTreeMap<String, String>>>()?))
    };
    assert_eq!(parsed(read, body), 12);
}
