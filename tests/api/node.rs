//! The sans-IO core: the interface of handlers, and handlers with bugs.

use messenger::node::{Config, Context, Handler, Node, Request};
use messenger::nodes::course::Messenger;
use messenger::time::Instant;
use messenger::wire::error::{ErrorCode, RpcError};
use messenger::wire::lines::Line;
use messenger::wire::out::OutBuffer;
use messenger::workbench::TestCluster;
use serde_json::{Value, json};

/// Sends `init` and then lines to a node. Returns its messages after `init_ok`.
fn drive<W: Handler>(node: &mut Node<W>, lines: &[&str]) -> Vec<Value> {
    let mut out = OutBuffer::new();
    let init =
        r#"{"src":"c0","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1","n2"]}}"#;
    for line in [init].iter().chain(lines) {
        node.handle_line(Instant::START, Line::new(line.as_bytes()), &mut out);
    }
    let text = std::str::from_utf8(out.waiting()).unwrap();
    text.lines().skip(1).map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn request(kind: &str, msg_id: u64) -> String {
    format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"{kind}","msg_id":{msg_id}}}}}"#)
}

/// A handler with one bug per type of request.
#[derive(Default)]
struct Buggy {
    handled: u32,
    started: bool,
}

impl Handler for Buggy {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        assert_eq!((cx.id(), cx.cluster().peers().collect::<Vec<_>>()), ("n1", vec!["n2"]));
        assert!(!std::mem::replace(&mut self.started, true), "on_init ran twice");
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        self.handled += 1;
        match request.kind() {
            "panic" => panic!("oh no"),
            "panic_in_message" => {
                let _started = cx.reply(request, "never").field("half", 1);
                panic!("at {}", 2);
            }
            "forget" => {
                let _ = cx.reply(request, "never").field("half", 1);
                Ok(())
            }
            "give_up" => {
                let _ = cx.reply(request, "never").field("half", 1);
                Err(RpcError::new(ErrorCode(1234), "refused"))
            }
            "twice" => {
                cx.reply(request, "twice_ok").send()?;
                cx.reply(request, "twice_ok").send()
            }
            "panic_after" => {
                cx.reply(request, "panic_after_ok").send()?;
                panic!("too late");
            }
            "send" => {
                for peer in ["n2", "lin-kv", "n1"] {
                    cx.message(peer, "note").field("for", request.src()).send()?;
                }
                assert_eq!(cx.pending_calls(), 0);
                cx.reply(request, "send_ok").send()
            }
            "send_to_unknown" => cx.message("n7", "note").send(),
            "send_to_client" => cx.message(request.src(), "note").send(),
            "send_with_msg_id" => cx.message("n2", "note").field("msg_id", 7).send(),
            "reply_with_in_reply_to" => cx.reply(request, "ok").field("in_reply_to", 7).send(),
            "no_reply" => Ok(()),
            "state" => cx.reply(request, "state_ok").field("handled", self.handled).send(),
            kind => Err(RpcError::not_supported(kind)),
        }
    }
}

#[test]
fn a_panic_becomes_error_13() {
    let mut node = Node::new(Buggy::default(), Config::default());
    let lines = [request("panic", 1), request("panic_in_message", 2), request("state", 3)];
    let answers = drive(&mut node, &lines.each_ref().map(String::as_str));
    assert_eq!(answers[0]["body"]["code"], 13);
    assert_eq!(answers[0]["body"]["text"], "the handler of \"panic\" panicked: oh no");
    assert_eq!((&answers[1]["body"]["code"], &answers[1]["body"]["in_reply_to"]), (&json!(13), &json!(2)));
    assert_eq!(answers[2]["body"], json!({"type": "state_ok", "handled": 3, "in_reply_to": 3, "msg_id": 3}));
    assert_eq!((node.counters().panics, node.handler().handled), (2, 3));
}

#[test]
fn an_unfinished_message_is_not_sent() {
    let mut node = Node::new(Buggy::default(), Config::default());
    let lines = [request("forget", 1), request("give_up", 2), request("state", 3)];
    let answers = drive(&mut node, &lines.each_ref().map(String::as_str));
    assert_eq!(answers.len(), 2);
    assert_eq!(
        answers[0]["body"],
        json!({"type": "error", "code": 1234, "text": "refused", "in_reply_to": 2, "msg_id": 1})
    );
    assert_eq!(answers[1]["body"]["handled"], 3);
}

#[test]
fn a_request_gets_one_response() {
    let mut node = Node::new(Buggy::default(), Config::default());
    let lines = [request("twice", 1), request("panic_after", 2), request("no_reply", 3)];
    let answers = drive(&mut node, &lines.each_ref().map(String::as_str));
    let kinds: Vec<_> = answers.iter().map(|answer| &answer["body"]["type"]).collect();
    assert_eq!(kinds, ["twice_ok", "panic_after_ok"]);
}

#[test]
fn a_handler_cannot_set_in_reply_to() {
    let answers =
        drive(&mut Node::new(Buggy::default(), Config::default()), &[&request("reply_with_in_reply_to", 1)]);
    assert_eq!((&answers[0]["body"]["code"], &answers[0]["body"]["in_reply_to"]), (&json!(13), &json!(1)));
}

#[test]
fn a_sent_message_leaves_no_pending_call() {
    let mut node = Node::new(Buggy::default(), Config::default());
    let ignored = r#"{"src":"n2","dest":"n1","body":{"type":"note_ok","in_reply_to":1,"msg_id":0}}"#;
    let sent = drive(&mut node, &[&request("send", 1), ignored]);
    let expected = |dest: &str, msg_id: u64| json!({"src": "n1", "dest": dest, "body": {"type": "note", "for": "c1", "msg_id": msg_id}});
    assert_eq!(sent[..3], [expected("n2", 1), expected("lin-kv", 2), expected("n1", 3)]);
    assert_eq!(sent[3]["body"], json!({"type": "send_ok", "in_reply_to": 1, "msg_id": 4}));
    assert_eq!((sent.len(), node.pending_calls(), node.poll_timeout()), (4, 0, None));
    assert_eq!((node.counters().unmatched_replies, node.counters().calls), (1, 0));
}

#[test]
fn a_message_to_an_unknown_node_or_with_a_msg_id_is_refused() {
    let mut node = Node::new(Buggy::default(), Config::default());
    let lines = [request("send_to_unknown", 1), request("send_to_client", 2), request("send_with_msg_id", 3)];
    let sent = drive(&mut node, &lines.each_ref().map(String::as_str));
    let codes: Vec<_> = sent.iter().map(|sent| (&sent["dest"], &sent["body"]["code"])).collect();
    assert_eq!(codes, [1, 1, 13].map(|code| (json!("c1"), json!(code))).each_ref().map(|(a, b)| (a, b)));
}

#[test]
fn names_can_have_any_length() {
    let (mut node, mut out) = (Node::new(Messenger::default(), Config::default()), OutBuffer::new());
    let id = "n".repeat(2000);
    let proxy = json!({"type": "proxy", "msg_id": 2, "target": "", "inner": {"type": "read"}});
    for (src, dest, body) in [
        ("c", &*id, json!({"type": "init", "msg_id": 1, "node_id": id, "node_ids": [id, ""]})),
        ("", &*id, json!({"type": "", "msg_id": 1})),
        ("c", &*id, proxy),
        ("c", &id[..1024], json!({"type": "echo", "msg_id": 3, "echo": 1})),
        (&*id, &*id, json!({"type": "echo", "msg_id": 4, "echo": 1})),
    ] {
        let line = json!({"src": src, "dest": dest, "body": body}).to_string();
        node.handle_line(Instant::START, Line::new(line.as_bytes()), &mut out);
    }
    let sent = std::str::from_utf8(out.waiting()).unwrap().lines();
    let sent: Vec<Value> = sent.map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(sent.iter().all(|message| message["src"] == id));
    let sent: Vec<_> = sent.iter().map(|message| (&message["dest"], &message["body"]["type"])).collect();
    let expected = [("c", "init_ok"), ("", "error"), ("", "read"), (&id, "echo_ok")];
    assert_eq!(sent, expected.map(|(dest, kind)| (json!(dest), json!(kind))).each_ref().map(|(a, b)| (a, b)));
    assert_eq!(node.counters().misaddressed, 1, "a prefix of the name is another name");
}

/// Leaks the response to a deferred request.
struct Leaking;

impl Handler for Leaking {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        if request.kind() == "forget" {
            let deferred = cx.defer(request);
            std::mem::forget(cx.answer(deferred, "never").field("half", 1));
            return Ok(());
        }
        cx.reply(request, "ok").send()
    }
}

#[test]
fn the_request_of_a_leaked_message_gets_an_error() {
    let lines = [request("forget", 1), request("other", 2)];
    let answers = drive(&mut Node::new(Leaking, Config::default()), &lines.each_ref().map(String::as_str));
    let answers: Vec<_> = answers.iter().map(|answer| &answer["body"]).collect();
    assert_eq!(answers[0], &json!({"type": "ok", "in_reply_to": 2, "msg_id": 1}));
    assert_eq!((&answers[1]["code"], &answers[1]["in_reply_to"]), (&json!(13), &json!(1)));
}

/// Responds with a random number.
struct Dice;

impl Handler for Dice {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let number = cx.rng().u64(..);
        cx.reply(request, "ok").field("number", number).send()
    }
}

#[test]
fn random_numbers_come_from_the_seed_and_the_id() {
    let number = |id: &str, seed| {
        let mut cluster = TestCluster::of([id]);
        cluster.start_with(id, Dice, Config { seed, ..Config::default() });
        cluster.ask(id, json!({"type": "x"}))["number"].as_u64().unwrap()
    };
    assert_eq!(number("n1", 7), number("n1", 7));
    assert_ne!(number("n1", 7), number("n2", 7));
    assert_ne!(number("n1", 7), number("n1", 8));
}

#[test]
fn invalid_lines_are_counted() {
    let mut node = Node::new(Buggy::default(), Config::default());
    drive(&mut node, &["", "{}", &request("panic", 1), r#"{"src":"a","dest":"n3","body":{"type":"x"}}"#]);
    node.handle_too_long(1000);
    assert_eq!(
        node.counters().to_string(),
        "6 lines in, 2 messages out, 1 not JSON, 1 malformed, 1 too long, 1 for another node, \
         1 answered with an error, 1 handlers panicked"
    );
}

/// The second response to each client has its header from the cache, unless the header is longer than the limit.
#[test]
fn headers_of_any_length_are_written_twice() {
    for client in (1..130).map(|length| "c".repeat(length)) {
        let line = json!({"src": client, "dest": "n1", "body": {"type": "echo", "echo": 7, "msg_id": 5}})
            .to_string();
        let response = |msg_id| {
            let body = json!({"type": "echo_ok", "echo": 7, "in_reply_to": 5, "msg_id": msg_id});
            json!({"src": "n1", "dest": client, "body": body})
        };
        let mut node = Node::new(Messenger::default(), Config::default());
        assert_eq!(drive(&mut node, &[&line, &line]), [1, 2].map(response));
    }
}
