//! Messages as types: reading, error messages, writing, and agreement with `serde_json`.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::rc::Rc;
use std::sync::Arc;
use std::thread;

use messenger::kv::{Kv, Lin};
use messenger::node::{Config, Remote, RemoteError};
use messenger::{
    Answer, Context, Duration, ErrorCode, Handler, OrCode as _, OwnedValue, Request, RpcError, Value,
    handler_fn,
};
use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::driven::{message, n1};

/// An operation of a transaction: `["append", 9, 1]`, `["r", 1, null]`.
type Operation = (Cow<'static, str>, u64, Option<i64>);

/// The requests of a protocol.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum RequestBody<'a> {
    Echo {
        #[serde(borrow)]
        echo: Value<'a>,
    },
    Txn {
        txn: Vec<Operation>,
    },
    #[serde(borrow)]
    Note(Note<'a>),
    Ping,
    #[serde(rename = "strict")]
    Strict(Strict),
}

#[derive(Debug, Deserialize)]
struct Note<'a> {
    #[serde(borrow)]
    text: Cow<'a, str>,
    #[serde(default)]
    counts: BTreeMap<u16, i8>,
    place: Option<Place>,
}

#[derive(Clone, Debug, Deserialize, Serialize, PartialEq)]
struct Place {
    x: f64,
    y: f64,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Strict {
    key: u8,
    msg_id: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum ReplyBody<'a> {
    EchoOk { echo: Value<'a> },
    TxnOk { txn: &'a [Operation] },
    NoteOk(&'a Place),
    Pong,
    StrictOk { key: u8, msg_id_was: u64 },
}

/// Messages with an internal tag, as other libraries need it.
#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Tagged {
    Txn { txn: Vec<Operation> },
    TxnOk { txn: Vec<Operation> },
    Note { counts: BTreeMap<String, i8>, places: Vec<Place>, deep: Deep },
    Kept { value: OwnedValue },
    Ping,
    Pong,
}

#[derive(Debug, Deserialize, Serialize)]
struct Deep {
    pair: (i64, i64),
    inner: Inner,
}

#[derive(Debug, Deserialize, Serialize)]
struct Inner {
    needed: bool,
}

struct Typed;

impl Handler for Typed {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.parse()? {
            RequestBody::Echo { echo } => cx.reply_with(request, &ReplyBody::EchoOk { echo }),
            RequestBody::Txn { txn } => cx.reply_with(request, &ReplyBody::TxnOk { txn: &txn }),
            RequestBody::Note(Note { place: Some(place), .. }) => {
                cx.reply_with(request, &ReplyBody::NoteOk(&place))
            }
            RequestBody::Note(note) => {
                let count = note.counts.len();
                cx.reply(request, "note_ok").field("text", note.text).field("count", count).send()
            }
            RequestBody::Ping => cx.reply_with(request, &ReplyBody::Pong),
            RequestBody::Strict(Strict { key, msg_id }) => {
                cx.reply_with(request, &ReplyBody::StrictOk { key, msg_id_was: msg_id })
            }
        }
    }
}

struct TypedByTag;

impl Handler for TypedByTag {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.parse()? {
            Tagged::Txn { txn } => cx.reply_with(request, &Tagged::TxnOk { txn }),
            _ => cx.reply_with(request, &Tagged::Pong),
        }
    }
}

/// Sends a request with these members. Returns the members of the response.
fn answer<H: Handler>(handler: H, members: &str) -> String {
    let mut driven = n1(handler, Config::default());
    driven.receive_line(&format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":7,{members}}}}}"#));
    let lines = driven.lines();
    let body = lines.strip_prefix(r#"{"src":"n1","dest":"c1","body":{"#).expect(&lines);
    body.strip_suffix(",\"in_reply_to\":7,\"msg_id\":1}}\n").expect(body).to_owned()
}

#[test]
fn the_error_for_a_key_that_is_a_struct_names_the_field() {
    #[derive(serde::Serialize, PartialEq, Eq, PartialOrd, Ord)]
    struct Id {
        number: u8,
    }

    #[derive(serde::Serialize)]
    struct State {
        prepared: Vec<std::collections::BTreeMap<Id, u8>>,
    }

    #[derive(serde::Serialize)]
    enum Response {
        Done { state: State },
    }

    let handler = messenger::handler_fn(|request, cx| {
        let state = State { prepared: vec![[(Id { number: 1 }, 2)].into()] };
        match request.kind() {
            "persist" => cx.persist_with(&state),
            _ => cx.reply_with(request, &Response::Done { state }),
        }
    });
    let mut node = crate::driven::n1(handler, messenger::Config::default());
    for kind in ["persist", "reply"] {
        node.receive("c1", &serde_json::json!({"type": kind, "msg_id": 2}));
        let line = node.lines();
        assert!(line.contains(": in `prepared`, the key of a map: expected a string,"), "{line}");
    }
}

#[test]
fn long_arrays_of_integers_are_written_as_by_serde_json() {
    let mut rng = fastrand::Rng::with_seed(1);
    for length in [15, 16, 17, 100, 1000] {
        for bits in [8, 20, 27, 63] {
            let draw = |_| rng.i64(-1..i64::MAX >> (63 - bits)) >> rng.u8(..bits);
            let edges = [0, 999, 1000, 9_999_999, 10_000_000];
            let numbers: Vec<i64> = edges.into_iter().chain((5..length).map(draw)).collect();
            let expected = format!(r#""numbers":{},"#, serde_json::json!(numbers));
            let read = messenger::handler_fn(move |request, cx| {
                cx.reply(request, "ok").field("numbers", &numbers).send()
            });
            let mut node = crate::driven::n1(read, messenger::Config::default());
            node.receive("c1", &serde_json::json!({"type": "read", "msg_id": 2}));
            let line = node.lines();
            assert!(line.contains(&expected), "{line}");
        }
    }
}

#[test]
fn a_protocol_is_an_enum() {
    for (request, response) in [
        (
            r#""type":"echo","echo":{"exactly" : [1e2,-0,1.0,"\u00e9"]}"#,
            r#""type":"echo_ok","echo":{"exactly" : [1e2,-0,1.0,"\u00e9"]}"#,
        ),
        (
            r#""txn":[["r",1,null],["append",9,-1]],"type":"txn""#,
            r#""type":"txn_ok","txn":[["r",1,null],["append",9,-1]]"#,
        ),
        (
            r#""type":"note","text":"a\n\ud83d\ude00","more":[{"x":1}],"counts":{"1":2,"65535":-128}"#,
            "\"type\":\"note_ok\",\"text\":\"a\\n\u{1f600}\",\"count\":2",
        ),
        (
            r#""type":"note","text":"","place":{"x":-0,"y":1e400e}"#.replace("1e400e", "25").as_str(),
            r#""type":"note_ok","x":-0.0,"y":25.0"#,
        ),
        (r#""type":"ping","text":1"#, r#""type":"pong""#),
        (r#""type":"strict","key":255"#, r#""type":"strict_ok","key":255,"msg_id_was":7"#),
    ] {
        assert_eq!(answer(Typed, request), response);
    }
}

#[test]
fn an_internal_tag_is_supported() {
    let txn = r#""type":"txn","txn":[["r",1,null]]"#;
    assert_eq!(answer(TypedByTag, txn), r#""type":"txn_ok","txn":[["r",1,null]]"#);
    assert_eq!(answer(TypedByTag, r#""type":"ping""#), r#""type":"pong""#);
}

/// As in Maelstrom. Code that serde derives would refuse the key.
#[test]
fn the_last_value_of_a_repeated_key_counts() {
    let doubled =
        r#""type":"note","text":1,"text":"a","place":{"x":{"x":0,"x":0},"y":2,"x":1},"te\u0078t":"b""#;
    assert_eq!(answer(Typed, doubled), r#""type":"note_ok","x":1.0,"y":2.0"#);
    let doubled = r#""txn":[["r",1,1]],"type":"ping","txn":[["r",2,2]],"type":"txn""#;
    assert_eq!(answer(Typed, doubled), r#""type":"txn_ok","txn":[["r",2,2]]"#);
    assert_eq!(answer(TypedByTag, doubled), r#""type":"txn_ok","txn":[["r",2,2]]"#);
    let wrong = r#""type":"strict","key":1,"key":256"#;
    assert_eq!(fault(Typed, wrong), "body.key: expected an integer of 8 bits, not negative, found 256");
}

/// Returns the text of the error 12 that a request gets.
fn fault<H: Handler>(handler: H, members: &str) -> String {
    let answer = answer(handler, members);
    let text = answer.strip_prefix(r#""type":"error","code":12,"text":"#).expect(&answer);
    serde_json::from_str(text).unwrap()
}

#[test]
fn errors_have_the_path_of_the_wrong_value() {
    for (members, text) in [
        (
            r#""type":"txn","txn":[["r",1,2],["r","1",2]]"#,
            r#"body.txn[1][1]: expected an integer of 64 bits, not negative, found "1""#,
        ),
        (r#""type":"txn","txn":[["r",1,2],["r",2,3],[7,1,2]]"#, "body.txn[2][0]: expected a string, found 7"),
        (r#""type":"txn","txn":[["r",1,2.0]]"#, "body.txn[0][2]: expected an integer of 64 bits, found 2.0"),
        (
            r#""type":"txn","txn":[["r",1,9223372036854775808]]"#,
            "body.txn[0][2]: expected an integer of 64 bits, found 9223372036854775808",
        ),
        (r#""type":"txn","txn":[["r",1]]"#, r#"body.txn[0]: expected an array of 3 elements, found ["r",1]"#),
        (
            r#""type":"txn","txn":[["r",1,2,3]]"#,
            r#"body.txn[0]: expected an array of 3 elements, found ["r",1,2,3]"#,
        ),
        (r#""type":"txn","txn":{"r":1}"#, r#"body.txn: expected an array, found {"r":1}"#),
        (r#""type":"txn""#, "body.txn: expected a value, found nothing"),
        (r#""type":"note","text":null"#, "body.text: expected a string, found null"),
        (r#""type":"note","text":"\ud800""#, r#"body.text: expected a string, found "\ud800""#),
        (
            r#""type":"note","text":"","counts":{"1":128}"#,
            "body.counts.1: expected an integer of 8 bits, found 128",
        ),
        (
            r#""type":"note","text":"","counts":{"x":1}"#,
            "body.counts.x: expected an integer of 16 bits, not negative, found 1",
        ),
        (r#""type":"note","text":"","counts":[]"#, "body.counts: expected an object, found []"),
        (r#""type":"note","text":"","place":{"x":1}"#, "body.place.y: expected a value, found nothing"),
        (
            r#""type":"note","text":"","place":{"x":1,"y":true}"#,
            "body.place.y: expected a number, found true",
        ),
        (
            r#""type":"note","text":"","place":{"x":1,"y":1e400}"#,
            "body.place.y: expected a number, found 1e400",
        ),
        (
            r#""type":"strict","key":1,"more":[2]"#,
            "body.more: expected no field but `key`, `msg_id`, found [2]",
        ),
        (r#""type":"strict","key":-1"#, "body.key: expected an integer of 8 bits, not negative, found -1"),
    ] {
        assert_eq!(fault(Typed, members), text);
    }
}

/// serde reads an internally tagged enum into a buffer, so the path ends there.
#[test]
fn errors_in_a_tagged_enum_have_the_path_of_the_enum() {
    #[derive(Deserialize)]
    struct Outer {
        #[serde(rename = "inner")]
        _inner: Vec<Tagged>,
    }
    struct Reads;
    impl Handler for Reads {
        fn on_request(&mut self, request: &Request<'_>, _: &mut Context<'_, Self>) -> Result<(), RpcError> {
            request.parse::<Outer>().map(drop)
        }
    }
    for (txn, text) in [
        (r#"[["r","1",2]]"#, r#"body: expected an integer of 64 bits, not negative, found "1""#),
        ("[[7,1,2]]", "body: expected a string, found 7"),
        ("[[[],1,2]]", "body: expected a string, found an array"),
    ] {
        assert_eq!(fault(TypedByTag, &format!(r#""type":"txn","txn":{txn}"#)), text);
        let inner = format!(r#""type":"x","inner":[{{"type":"ping"}},{{"type":"txn","txn":{txn}}}]"#);
        assert_eq!(fault(Reads, &inner), text.replace("body", "body.inner[1]"));
    }
    let text = fault(TypedByTag, r#""type":"txn""#);
    assert!(text.starts_with("body: expected a field `txn`, found {"), "{text}");
}

#[test]
fn a_borrowed_value_cannot_be_read_from_the_buffer_of_a_tagged_enum() {
    #[derive(Deserialize)]
    #[serde(tag = "type", rename_all = "snake_case")]
    enum Borrowing<'a> {
        Kept {
            #[serde(borrow, rename = "value")]
            _value: Value<'a>,
        },
    }
    let reads = handler_fn(|request, _| request.parse::<Borrowing<'_>>().map(drop));
    let text = fault(reads, r#""type":"kept","value":1e2"#);
    assert!(
        text.contains("use `OwnedValue`; an enum that is the whole body of a message needs no `tag`"),
        "{text}"
    );
}

/// `serde_json` serializes raw values, and numbers with `arbitrary_precision`, as structs with a private name.
#[test]
fn numbers_and_raw_values_of_serde_json_are_json() {
    struct Echo;
    impl Handler for Echo {
        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            #[derive(Deserialize, Serialize)]
            struct Fields<'a> {
                #[serde(borrow)]
                borrowed: &'a serde_json::value::RawValue,
                owned: Box<serde_json::value::RawValue>,
                number: serde_json::Number,
            }
            cx.reply(request, "x").body(&request.parse::<Fields<'_>>()?).send()
        }
    }
    #[derive(Clone, Serialize)]
    #[serde(rename = "$serde_json::private::Number")]
    struct Number {
        #[serde(rename = "$serde_json::private::Number")]
        text: &'static str,
    }
    assert_eq!(written([Number { text: "5" }, Number { text: "1e2" }]), "[5,1e2]");
    assert_eq!(fault_of(Number { text: "5,6" }), 13, "no JSON");
    let raw = |text: &str| serde_json::value::RawValue::from_string(text.to_owned()).unwrap();
    assert_eq!(written(BTreeMap::from([("a", raw("{\"b\":\n[1.0]}"))])), r#"{"a":{"b": [1.0]}}"#);

    let fields = r#""type":"x","borrowed":{"b" : 1e2},"owned":"\u00e9","number":-7"#;
    assert_eq!(answer(Echo, fields), fields);
}

#[test]
fn a_type_without_a_variant_gets_error_10() {
    let expected =
        r#""type":"error","code":10,"text":"no request of type \"dance\" is supported here""#.to_owned();
    assert_eq!(answer(Typed, r#""type":"dance""#), expected);
    assert_eq!(answer(TypedByTag, r#""type":"dance""#), expected);
}

#[test]
fn values_with_the_maximum_nesting_are_read() {
    #[derive(Deserialize)]
    struct Nested(Vec<Nested>);
    let depth = |nested: &Nested| {
        let (mut depth, mut inner) = (1, nested);
        while let Some(next) = inner.0.first() {
            (depth, inner) = (depth + 1, next);
        }
        depth
    };
    let text = "[".repeat(1024) + &"]".repeat(1024);
    let value = OwnedValue::parse(&text).unwrap();
    assert_eq!(depth(&value.value().parse("it").unwrap()), 1024);
    let ignored: serde::de::IgnoredAny = value.value().parse("it").unwrap();
    assert_eq!(ignored, serde::de::IgnoredAny);
    assert!(OwnedValue::parse(&format!("[{text}]")).is_err());
}

/// Responds to each request in a wrong way.
struct Wrong;

#[derive(Serialize)]
#[serde(tag = "type", rename = "twice_ok")]
struct Twice {
    r#type: &'static str,
}

impl Handler for Wrong {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let numbered = HashMap::from([("type", json!("x")), ("msg_id", json!(1))]);
        let answering = HashMap::from([("type", json!("x")), ("in_reply_to", json!(1))]);
        let unkeyed = HashMap::from([([1], 1)]);
        match request.kind() {
            "no_type" => cx.reply_with(request, &Place { x: 1.0, y: 2.0 }),
            "no_object" => cx.reply_with(request, &[1]),
            "text" => cx.reply_with(request, "text"),
            "numbered" => cx.reply_with(request, &numbered),
            "answering" => cx.reply_with(request, &answering),
            "type_of_a_number" => cx.reply_with(request, &json!({"type": 1})),
            "typed_twice" => cx.reply_with(request, &Twice { r#type: "again" }),
            "no_key" => cx.reply(request, "x").field("map", &unkeyed).send(),
            "field_type" => cx.reply(request, "x").body(&numbered).send(),
            "twice" => {
                cx.reply_with(request, &ReplyBody::Pong)?;
                assert_eq!(cx.reply_with(request, &ReplyBody::Pong).unwrap_err().code, ErrorCode::CRASH);
                Ok(())
            }
            "later" => cx.wait(request, async |_| Ok(Answer::with(&Place { x: 0.0, y: 0.0 }))),
            "unknown_node" => {
                assert_eq!(
                    cx.message_with("n9", &ReplyBody::Pong).unwrap_err().code,
                    ErrorCode::NODE_NOT_FOUND
                );
                cx.reply_with(request, &ReplyBody::Pong)
            }
            kind => Err(RpcError::not_supported(kind)),
        }
    }
}

#[test]
fn an_invalid_body_becomes_error_13() {
    for kind in [
        "no_type",
        "no_object",
        "text",
        "numbered",
        "answering",
        "type_of_a_number",
        "typed_twice",
        "no_key",
        "field_type",
        "later",
    ] {
        let answer = answer(Wrong, &format!(r#""type":"{kind}""#));
        assert!(answer.starts_with(r#""type":"error","code":13"#), "{kind}: {answer}");
    }
    for kind in ["twice", "unknown_node"] {
        assert_eq!(answer(Wrong, &format!(r#""type":"{kind}""#)), r#""type":"pong""#);
    }
}

/// Sends typed bodies in calls, messages and responses.
struct Sender;

#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Between {
    Read { key: u8 },
    ReadOk { value: i64 },
    Note { value: i64 },
}

impl Handler for Sender {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "call" => {
                let later = cx.defer(request);
                cx.call_with("n2", &Between::Read { key: 1 }).then(|_, outcome, cx| {
                    match outcome.and_then(|reply| reply.parse()) {
                        Ok(Between::ReadOk { value }) => {
                            cx.answer_with(later, &Between::Note { value }).unwrap();
                        }
                        Ok(other) => panic!("{other:?}"),
                        Err(error) => cx.answer_error(later, &error.into()),
                    }
                })?;
                Ok(())
            }
            "wait" => cx.wait(request, async |node| {
                let Between::ReadOk { value } =
                    node.call_with("n2", &Between::Read { key: 2 }).await?.parse()?
                else {
                    return Err(RpcError::temporarily_unavailable("another answer"));
                };
                Ok(Answer::with(&Between::Note { value }))
            }),
            "send" => {
                cx.message_with("n2", &Between::Note { value: 3 })?;
                cx.call("n2", "read").body(&HashMap::from([("b", 2), ("a", 1), ("c", 3)])).forget()?;
                cx.reply(request, "send_ok").body(&Place { x: 0.5, y: 1.0 }).field("more", "x").send()
            }
            kind => Err(RpcError::not_supported(kind)),
        }
    }
}

#[test]
fn calls_and_their_replies_are_typed() {
    for (kind, key) in [("call", 1), ("wait", 2)] {
        let mut driven = n1(Sender, Config::default());
        driven.receive("c1", &json!({"type": kind, "msg_id": 7}));
        assert_eq!(driven.sent(), [(0, message("n2", &json!({"type": "read", "key": key, "msg_id": 1})))]);
        driven.receive("n2", &json!({"type": "read_ok", "value": 5, "in_reply_to": 1}));
        let answer = json!({"type": "note", "value": 5, "in_reply_to": 7, "msg_id": 2});
        assert_eq!(driven.sent(), [(0, message("c1", &answer))]);
        // An invalid reply is an error of the peer, so the client gets error 13 and not 12.
        driven.receive("c1", &json!({"type": kind, "msg_id": 8}));
        driven.receive("n2", &json!({"type": "read_ok", "value": [5], "in_reply_to": 3}));
        let (_, answer) = &driven.sent()[1];
        assert_eq!(answer["body"]["code"], 13);
        let text = "invalid reply: body.value: expected an integer of 64 bits, found [5]";
        assert_eq!(answer["body"]["text"], text);
    }
    let mut driven = n1(Sender, Config::default());
    driven.receive("c1", &json!({"type": "send", "msg_id": 7}));
    let expected = concat!(
        r#"{"src":"n1","dest":"n2","body":{"type":"note","value":3,"msg_id":1}}"#,
        "\n",
        r#"{"src":"n1","dest":"n2","body":{"type":"read","a":1,"b":2,"c":3,"msg_id":2}}"#,
        "\n",
        r#"{"src":"n1","dest":"c1","body":{"type":"send_ok","x":0.5,"y":1.0,"more":"x","in_reply_to":7,"msg_id":3}}"#,
        "\n",
    );
    assert_eq!(driven.lines(), expected);
}

/// Except for hash tables, which are sorted.
#[test]
fn values_are_written_as_by_serde_json() {
    #[derive(Serialize)]
    enum Each {
        Unit,
        New(u8),
        Tuple(u8, char),
        Struct { a: Option<u8>, b: () },
    }
    #[derive(Serialize)]
    struct Unit;
    #[derive(Serialize)]
    struct All {
        each: [Each; 4],
        unit: Unit,
        numbers: (i8, u64, i128, f32, f64, f64),
        text: &'static str,
        bytes: Box<[u8]>,
        keys: BTreeMap<i32, BTreeMap<bool, Option<char>>>,
        nan: f64,
    }
    let all = All {
        each: [Each::Unit, Each::New(1), Each::Tuple(2, 'é'), Each::Struct { a: None, b: () }],
        unit: Unit,
        numbers: (-128, u64::MAX, i128::MIN, 0.1, 1e300, -0.0),
        text: "\u{0}\u{1f}\"\\/\u{7f}é\u{2028}\u{1f600}",
        bytes: Box::new([0, 255]),
        keys: BTreeMap::from([
            (-1, BTreeMap::from([(true, Some('"')), (false, None)])),
            (2, BTreeMap::new()),
        ]),
        nan: f64::NAN,
    };
    let expected = serde_json::to_string(&all).unwrap().replace("1e+300", "1e300");
    assert_eq!(written(all), expected);
    let table = HashSet::from([3, 1, 2]);
    assert_eq!(written(Some(table.clone())), "[1,2,3]");
    assert_eq!(
        written([HashMap::from([("b", table.clone()), ("a", table)])]),
        r#"[{"a":[1,2,3],"b":[1,2,3]}]"#
    );
}

/// Returns the text of the value as a field of a message.
fn written(value: impl Serialize + 'static) -> String {
    struct Reply<T>(T);
    impl<T: Serialize + 'static> Handler for Reply<T> {
        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            cx.reply(request, "x").field("x", &self.0).send()
        }
    }
    answer(Reply(value), r#""type":"x""#).strip_prefix(r#""type":"x","x":"#).unwrap().to_owned()
}

/// Returns the code of the error that a request gets if the response has this value.
fn fault_of(value: impl Serialize + Clone + 'static) -> i64 {
    let answer = answer(
        handler_fn(move |request, cx| cx.reply(request, "x").field("x", value.clone()).send()),
        r#""type":"x""#,
    );
    serde_json::from_str::<serde_json::Value>(&format!("{{{answer}}}")).unwrap()["code"].as_i64().unwrap()
}

/// Each table has its own random order, so two with a hundred elements do not agree by chance.
#[test]
fn hash_tables_are_written_in_order() {
    #[derive(Clone, Serialize)]
    #[serde(transparent)]
    struct Transparent(HashMap<String, u8>);
    #[derive(Clone, Serialize)]
    struct Flat {
        first: u8,
        #[serde(flatten)]
        rest: HashMap<String, u8>,
        #[serde(flatten)]
        ordered: BTreeMap<String, u8>,
        last: u8,
    }
    fn map() -> HashMap<String, u8> {
        (0..100).map(|n| (format!("k {n:02}"), n)).collect()
    }
    let set = || map().into_keys().collect::<HashSet<_>>();
    let ordered = written(map().into_iter().collect::<BTreeMap<_, _>>());
    assert_eq!(written(Box::new(map())), ordered);
    assert_eq!(written(Rc::new(map())), ordered);
    assert_eq!(written(Arc::new(map())), ordered);
    assert_eq!(written(Cow::<'_, HashMap<String, u8>>::Owned(map())), ordered);
    assert_eq!(written(Transparent(map())), ordered);
    assert_eq!(written(Some(Box::new(set()))), written(set().into_iter().collect::<BTreeSet<_>>()));
    let flat = || Flat { first: 1, rest: map(), ordered: BTreeMap::from([("z".to_owned(), 2)]), last: 3 };
    let inner = ordered.trim_matches(['{', '}']);
    let members = format!(r#""first":1,{inner},"z":2,"last":3"#);
    assert_eq!(written(flat()), format!("{{{members}}}"));
    // As the fields of a message, and as a whole body.
    let handler = handler_fn(move |request, cx| cx.reply(request, "x").body(&flat()).send());
    assert_eq!(answer(handler, r#""type":"x""#), format!(r#""type":"x",{members}"#));
    let mut body = map();
    body.retain(|_, n| *n < 50);
    let whole = Arc::new(
        body.into_iter()
            .map(|(name, n)| (name, n.to_string()))
            .chain([("type".to_owned(), "x".to_owned())])
            .collect::<HashMap<_, _>>(),
    );
    let handler = handler_fn(move |request, cx| cx.reply_with(request, &whole));
    let members: Vec<_> = (0..50).map(|n| format!(r#""k {n:02}":"{n}""#)).collect();
    assert_eq!(answer(handler, r#""type":"x""#), format!(r#"{},"type":"x""#, members.join(",")));
}

/// `cas` compares stored values, so this order must stay: that of the texts, with 10 before 9.
#[test]
fn hash_sets_of_each_size_and_type_have_the_order_of_their_texts() {
    fn check<T: Serialize + std::hash::Hash + Eq + 'static>(element: fn(i64) -> T) {
        for count in [0, 1, 12, 13, 33, 300, 1200] {
            let set: HashSet<_> = (0..count).map(element).collect();
            let mut texts: Vec<_> = set.iter().map(|element| json!(element).to_string()).collect();
            texts.sort();
            assert_eq!(written(set), format!("[{}]", texts.join(",")));
        }
    }
    check(|n| n);
    check(|n| n - 1);
    check(|n| n.pow(5));
    check(|n| i64::MAX - n);
    check(|n| (n > 0).then_some(3 * n));
    check(|n| (n % 7, n));
    check(|n| format!("{}{}", n / 4, ["", " ", "\n", "é"][usize::try_from(n % 4).unwrap()]));
}

#[test]
fn a_hash_set_of_values_keeps_their_escapes() {
    for others in [0, 30] {
        let mut texts: Vec<_> = (0..others).map(|n| format!(r#""{n}""#)).collect();
        texts.extend([r#""caf\u00e9""#, r#""a\/b""#, r#""\u0061""#, r#""a""#].map(str::to_owned));
        texts.sort();
        let set: HashSet<_> = texts.iter().map(|text| OwnedValue::parse(text).unwrap()).collect();
        assert_eq!(written(set), format!("[{}]", texts.join(",")));
    }
}

#[test]
fn only_an_array_of_up_to_16384_entries_gives_its_length_as_a_hint() {
    for (count, is_exact) in [(16_384, true), (16_385, false)] {
        let array = OwnedValue::parse(&format!("[{}]", vec!["true"; count].join(","))).unwrap();
        let read: Vec<bool> = array.value().parse("array").unwrap();
        assert_eq!((read.len(), read.capacity() == count), (count, is_exact));
    }
}

#[test]
fn a_key_of_a_hash_map_comes_before_longer_keys() {
    let map = HashMap::from([("a b", HashMap::from([(9, 1), (10, 2), (-1, 3)])), ("a", HashMap::new())]);
    assert_eq!(written(map), r#"{"a":{},"a b":{"-1":3,"10":2,"9":1}}"#);
}

/// JSON texts that are likely to fit one of the types below.
fn text() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![
        3 => "-?[1-9][0-9]{0,2}|0",
        1 => "-?[1-9][0-9]{15,40}",
        1 => "-?(0|[1-9][0-9]{0,4})(\\.[0-9]{1,20})([eE][+-]?[0-9]{1,2})?",
        1 => "[1-9]e[0-9]{3}",
        2 => select(vec!["null", "true", "false", "[]", "{}", "\"x\"", "\"unit\"", "\"é\"", "\"\\u00e9\\n\"", "\"\\ud800\"", "\"7\""])
            .prop_map(str::to_owned),
    ];
    leaf.prop_recursive(3, 24, 4, |inner| {
        let key = select(vec![
            "x", "y", "z", "type", "kind", "unit", "new", "more", "1", "-2", "300", "\\u00e9", "true",
        ]);
        prop_oneof![
            vec(inner.clone(), 0..4).prop_map(|elements| format!("[{}]", elements.join(" , "))),
            (btree_map(key, inner.clone(), 0..4), option::of(inner)).prop_map(|(members, doubled)| {
                let member = |(key, value): (&&str, &String)| format!("\"{key}\" : {value}");
                let mut members: Vec<_> = members.iter().map(member).collect();
                if let (Some(value), Some(last)) = (doubled, members.last()) {
                    let (key, _) = last.split_once(':').unwrap();
                    members.insert(0, format!("{DOUBLED}{key}:{value}"));
                }
                format!("{{{}}}", members.join(","))
            }),
        ]
    })
}

/// Marks a member whose key is repeated later.
const DOUBLED: &str = "\t";

/// Removes the members whose key is repeated later.
fn without_doubled(text: &str) -> String {
    let mut text = text.to_owned();
    while let Some(start) = text.rfind(DOUBLED) {
        // The value has no repeated keys itself, so `serde_json` finds its end.
        let value = start + text[start..].find(':').unwrap() + 1;
        let mut values =
            serde_json::Deserializer::from_str(&text[value..]).into_iter::<serde::de::IgnoredAny>();
        values.next().unwrap().unwrap();
        let end = value + values.byte_offset();
        assert_eq!(text.as_bytes()[end], b',');
        text.replace_range(start..=end, "");
    }
    text
}

/// Checks that `parse` returns the same as `serde_json`.
fn agree<T: serde::de::DeserializeOwned + std::fmt::Debug + PartialEq>(text: &str) {
    let value = OwnedValue::parse(text).unwrap();
    let ours: Result<T, String> = value.value().parse("it").map_err(|error| error.to_string());
    let theirs: Result<T, String> =
        serde_json::from_str(&without_doubled(text)).map_err(|error| error.to_string());
    match (&ours, &theirs) {
        (Ok(ours), Ok(theirs)) => assert_eq!(ours, theirs, "{text}"),
        (Err(_), Err(_)) => {}
        _ => panic!("{text} as {}: {ours:?}, but {theirs:?}", std::any::type_name::<T>()),
    }
}

#[derive(Debug, Deserialize, PartialEq)]
#[serde(rename_all = "snake_case")]
enum Outside {
    Unit,
    New(i64),
    X(i64, i64),
    More { x: Option<i64>, y: bool },
}

#[derive(Debug, Deserialize, PartialEq)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Inside {
    Unit,
    X { x: f64, more: Option<Box<Inside>> },
    New(Place),
}

#[derive(Debug, Deserialize, PartialEq)]
#[serde(untagged)]
enum Either {
    Number(i64),
    Text(String),
    Pair(u8, char),
    Place(Place),
    Many(Vec<Either>),
}

#[derive(Debug, Deserialize, PartialEq)]
struct Flat {
    x: i128,
    #[serde(default, alias = "z")]
    y: Vec<u16>,
    #[serde(flatten)]
    rest: BTreeMap<String, serde_json::Value>,
}

#[derive(Debug, Deserialize, PartialEq)]
#[serde(deny_unknown_fields)]
struct Closed {
    x: (i64, Box<str>),
    more: Option<()>,
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn values_are_read_as_by_serde_json(text in text()) {
        agree::<i64>(&text);
        agree::<u8>(&text);
        agree::<u128>(&text);
        agree::<f64>(&text);
        agree::<bool>(&text);
        agree::<char>(&text);
        agree::<String>(&text);
        agree::<Option<i16>>(&text);
        agree::<(i64, Option<String>)>(&text);
        agree::<[i8; 2]>(&text);
        agree::<BTreeMap<String, Option<i64>>>(&text);
        agree::<BTreeMap<i16, serde_json::Value>>(&text);
        agree::<BTreeMap<bool, f64>>(&text);
        agree::<HashSet<u64>>(&text);
        agree::<Vec<Place>>(&text);
        agree::<Place>(&text);
        agree::<Closed>(&text);
        agree::<Flat>(&text);
        agree::<Outside>(&text);
        agree::<Vec<Outside>>(&text);
        agree::<Inside>(&text);
        agree::<Either>(&text);
        agree::<serde_json::Value>(&text);
        agree::<()>(&text);
    }
}

/// Uses a method of the library for each type of request.
#[derive(Default)]
struct Edges {
    ticks: u64,
    kept: Option<OwnedValue>,
}

#[derive(Clone, Debug, Deserialize, Serialize, PartialEq)]
struct Kept {
    count: u32,
    names: Vec<String>,
}

impl Handler for Edges {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        let started = cx.spawn(async |node| {
            for _ in 0..3 {
                node.sleep(Duration::from_millis(10)).await;
                // Async code can change the handler's state.
                node.with(|this: &mut Self, cx| {
                    this.ticks += 1;
                    cx.broadcast("tick").field("n", this.ticks).send()
                })
                .await?;
            }
            Err(RpcError::temporarily_unavailable("finished"))
        });
        started.unwrap();
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "each" => {
                for peer in cx.peers() {
                    cx.message(&peer, "note").field("op", ("append", 9, 1)).send()?;
                    cx.message_with(&peer, &Between::Note { value: 1 })?;
                }
                assert_eq!(cx.peers().len(), 2);
                cx.broadcast_with(&Between::Note { value: 2 })?;
                assert!(cx.broadcast("x").field("msg_id", 1).send().is_err());
                let exact = OwnedValue::parse(r#"["r", 1,null]"#).or_code(ErrorCode::CRASH)?;
                cx.reply(request, "each_ok").field("exact", exact).field("three", ("r", 1, None::<u8>)).send()
            }
            "pass_on" => cx.wait(request, async |node| {
                let reply = node.call("n2", "read").await?;
                Ok(Answer::forward(&reply.body()))
            }),
            "pass_back" => {
                let later = cx.defer(request);
                cx.call("n2", "read").then(move |_, outcome, cx| match outcome {
                    Ok(reply) => {
                        cx.answer(later, &reply.body.kind).fields_of(reply.body).send().unwrap();
                    }
                    Err(error) => cx.answer_error(later, &error.into()),
                })?;
                Ok(())
            }
            "foreign" => {
                let number: u8 = request.string("text")?.parse().or_code(ErrorCode::ABORT)?;
                cx.reply(request, "foreign_ok").field("number", number).send()
            }
            "field" => {
                let (place, counts): (Option<i16>, BTreeMap<u8, (i8, String)>) =
                    (request.field("place")?, request.field("counts")?);
                self.kept = Some(request.field("kept")?);
                cx.reply(request, "field_ok").field("place", place).field("counts", counts).send()
            }
            "update" => cx.wait(request, async |node| {
                let kv = Kv::<Lin, _>::new(&node);
                let none = Kept { count: 0, names: vec![] };
                let more = |kept: &Kept| Kept { count: kept.count + 1, ..kept.clone() };
                let kept = kv.update("k", none, more).await?;
                Ok(Answer::new("update_ok").body(&kept))
            }),
            kind => Err(RpcError::not_supported(kind)),
        }
    }
}

#[test]
fn messages_can_be_sent_in_a_loop_over_peers() {
    let mut driven = n1(Edges::default(), Config::default());
    driven.receive("c1", &json!({"type": "each", "msg_id": 7}));
    let sent: Vec<_> = driven.sent().into_iter().map(|(_, message)| message).collect();
    let note = |dest, mut body: serde_json::Value, id: u64| {
        body["msg_id"] = json!(id);
        message(dest, &body)
    };
    let op = json!({"type": "note", "op": ["append", 9, 1]});
    let value = |value: u64| json!({"type": "note", "value": value});
    let answer =
        json!({"type": "each_ok", "exact": ["r", 1, null], "three": ["r", 1, null], "in_reply_to": 7});
    assert_eq!(
        sent,
        [
            note("n2", op.clone(), 1),
            note("n2", value(1), 2),
            note("n3", op, 3),
            note("n3", value(1), 4),
            note("n2", value(2), 5),
            note("n3", value(2), 6),
            note("c1", answer, 7),
        ]
    );
}

/// Starts a task for each request.
struct Crowd;
impl Handler for Crowd {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        cx.spawn(async |node| {
            node.sleep(Duration::from_secs(1)).await;
            Ok(())
        })?;
        cx.reply(request, "x").send()
    }
}

#[test]
fn background_tasks_run_without_a_request_and_are_limited() {
    let mut driven = n1(Edges::default(), Config::default());
    assert!(driven.node.is_idle(), "the end of stdin does not wait for background tasks");
    driven.pass_ms(100);
    let ticks: Vec<_> =
        driven.sent().into_iter().map(|(at, message)| (at, message["body"]["n"].clone())).collect();
    let both = |at: u64, n: u64| [(at, json!(n)), (at, json!(n))];
    assert_eq!(ticks, [both(10, 1), both(20, 2), both(30, 3)].concat());
    assert!(driven.node.is_idle());
    // The third task exceeds the limit.
    let mut driven = n1(Crowd, Config { max_waiting: 2, ..Config::default() });
    for _ in 0..3 {
        driven.receive("c1", &json!({"type": "x", "msg_id": 7}));
    }
    let codes: Vec<_> = driven.bodies().into_iter().map(|body| body["code"].clone()).collect();
    assert_eq!(codes, [json!(null), json!(null), json!(11)]);
}

#[test]
fn a_reply_can_be_forwarded_unchanged() {
    for kind in ["pass_on", "pass_back"] {
        let mut driven = n1(Edges::default(), Config::default());
        driven.receive("c1", &json!({"type": kind, "msg_id": 7}));
        driven.lines();
        driven.receive_line(r#"{"src":"n2","dest":"n1","body":{"value":[1e2, -0],"msg_id":3,"type":"read_ok","in_reply_to":1,"x":"\u00e9"}}"#,
        );
        let line = r#"{"src":"n1","dest":"c1","body":{"type":"read_ok","value":[1e2, -0],"x":"\u00e9","in_reply_to":7,"msg_id":2}}"#;
        assert_eq!(driven.lines(), format!("{line}\n"));
    }
}

#[test]
fn errors_of_other_libraries_get_a_chosen_code() {
    let ok = answer(Edges::default(), r#""type":"foreign","text":"255""#);
    assert_eq!(ok, r#""type":"foreign_ok","number":255"#);
    let error = answer(Edges::default(), r#""type":"foreign","text":"256""#);
    assert_eq!(error, r#""type":"error","code":14,"text":"number too large to fit in target type""#);
}

#[test]
fn a_single_field_can_be_read_as_a_type() {
    let read = |place: &str, counts: &str| {
        answer(Edges::default(), &format!(r#""type":"field","kept":1e2,"place":{place},"counts":{counts}"#))
    };
    assert_eq!(read("null", "{}"), r#""type":"field_ok","place":null,"counts":{}"#);
    assert_eq!(read("-7", r#"{"7":[1,"x"]}"#), r#""type":"field_ok","place":-7,"counts":{"7":[1,"x"]}"#);
    for (place, counts, text) in [
        ("40000", "{}", "place: expected an integer of 16 bits, found 40000"),
        ("1", r#"{"7":[1,2]}"#, "counts.7[1]: expected a string, found 2"),
        (
            "1",
            r#"{"256":[1,"x"]}"#,
            r#"counts.256: expected an integer of 8 bits, not negative, found [1,"x"]"#,
        ),
        ("1", r#"{"1":[1]}"#, "counts.1: expected an array of 2 elements, found [1]"),
    ] {
        assert_eq!(read(place, counts), format!(r#""type":"error","code":12,"text":{}"#, json!(text)));
    }
}

#[test]
fn an_update_is_retried_if_the_value_has_changed() {
    let mut driven = n1(Edges::default(), Config::default());
    driven.receive("c1", &json!({"type": "update", "msg_id": 7}));
    driven.receive("lin-kv", &json!({"type": "error", "code": 20, "text": "no such key", "in_reply_to": 1}));
    let cas = |from: u32, id: u64| {
        let value = |count: u32| json!({"count": count, "names": []});
        let body = json!({"type": "cas", "key": "k", "from": value(from), "to": value(from + 1),
            "create_if_not_exists": true, "msg_id": id});
        (0, message("lin-kv", &body))
    };
    assert_eq!(driven.sent()[1], cas(0, 2));
    driven
        .receive("lin-kv", &json!({"type": "error", "code": 22, "text": "another value", "in_reply_to": 2}));
    driven
        .receive("lin-kv", &json!({"type": "read_ok", "value": {"count": 4, "names": []}, "in_reply_to": 3}));
    assert_eq!(driven.sent()[1], cas(4, 4));
    driven.receive("lin-kv", &json!({"type": "cas_ok", "in_reply_to": 4}));
    let answer = json!({"type": "update_ok", "count": 5, "names": [], "in_reply_to": 7, "msg_id": 5});
    assert_eq!(driven.sent(), [(0, message("c1", &answer))]);
    // An update that timed out is indeterminate, so it is not retried.
    driven.receive("c1", &json!({"type": "update", "msg_id": 8}));
    driven
        .receive("lin-kv", &json!({"type": "read_ok", "value": {"count": 5, "names": []}, "in_reply_to": 6}));
    driven.sent();
    driven.pass_ms(5000);
    assert_eq!(driven.bodies().last().unwrap()["code"], 0);
}

/// Counts calls of other threads.
#[derive(Default)]
struct Counted {
    remote: Option<Remote<Counted>>,
    count: u64,
}

impl Handler for Counted {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.remote = Some(cx.remote());
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        cx.reply(request, "count_ok").field("count", self.count).send()
    }
}

#[test]
fn a_turn_ends_although_commands_of_other_threads_remain() {
    /// Stands for a thread that refills the queue.
    fn refill(this: &mut Counted, cx: &mut Context<'_, Counted>) {
        this.count += 1;
        if this.count < 100 {
            cx.remote().run(refill).unwrap();
        }
    }

    let mut driven = n1(Counted::default(), Config::default());
    let now = driven.now;
    let node = &mut driven.node;
    node.handler().remote.as_ref().unwrap().run(refill).unwrap();
    for turn in 1..=3 {
        node.handle_timeout(now, &mut messenger::wire::out::OutBuffer::new());
        assert_eq!((node.handler().count, node.poll_timeout()), (turn, Some(now)));
    }
}

#[test]
fn other_threads_can_run_a_limited_number_of_callbacks() {
    let mut driven = n1(Counted::default(), Config { max_remote: 3, ..Config::default() });
    let remote = driven.node.handler().remote.clone().unwrap();
    assert_eq!(driven.node.poll_timeout(), None);
    let other = remote.clone();
    let outcomes = thread::spawn(move || {
        [(); 4].map(|()| {
            other.run(|this, cx| {
                this.count += 1;
                cx.broadcast("note").send().unwrap();
            })
        })
    });
    assert_eq!(outcomes.join().unwrap(), [Ok(()), Ok(()), Ok(()), Err(RemoteError::Full)]);
    assert_eq!(driven.node.poll_timeout(), Some(driven.now), "the callbacks are due at once");
    driven.pass_ms(0);
    assert_eq!((driven.node.handler().count, driven.bodies().len()), (3, 6));
    assert_eq!(driven.node.poll_timeout(), None);
    // A panic does not affect other callbacks.
    remote.run(|_, _| panic!("in a callback")).unwrap();
    remote.run(|this, _| this.count += 1).unwrap();
    driven.pass_ms(0);
    assert_eq!((driven.node.handler().count, driven.node.counters().panics), (4, 1));
    drop(driven);
    assert_eq!(remote.run(|_, _| ()), Err(RemoteError::Gone));
}

/// The types for Maelstrom's messages.
mod maelstrom {
    use messenger::{handler_fn, messages};

    use super::answer;

    /// Reads a request as this type, and responds with the same.
    macro_rules! again {
        ($type:ty) => {
            handler_fn(|request, cx| cx.reply_with(request, &request.parse::<$type>()?))
        };
    }

    #[test]
    fn transactions_are_written_as_by_maelstrom() {
        use messages::txn::{List, Register, Reply, Request};
        for txn in [r#"[["r",1,null],["w",2,3]]"#, "[]"] {
            for kind in ["txn", "txn_ok"] {
                let text = format!(r#""type":"{kind}","txn":{txn}"#);
                let again = if kind == "txn" { again!(Request<Register>) } else { again!(Reply<Register>) };
                assert_eq!(answer(again, &text), text);
            }
        }
        let text = r#""type":"txn","txn":[["r",1,null],["append",1,2],["r",1,[2,3]]]"#;
        assert_eq!(answer(again!(Request<List>), text), text);
    }
}
