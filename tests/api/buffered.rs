//! Bodies that serde buffers: types with `tag`, `flatten` or `untagged`.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use messenger::node::Node;
use messenger::store::parse_record;
use messenger::{Config, Context, Instant, Request, RpcError, TypedHandler, handler_fn};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Responds with the body that it has read.
struct Mirror<T>(PhantomData<T>);

impl<T: DeserializeOwned + Serialize + 'static> TypedHandler for Mirror<T> {
    type Body<'a> = T;

    fn on_request(
        &mut self,
        body: T,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        cx.reply(request, "ok").field("text", body).send()
    }
}

const INIT: &str = r#"{"type":"init","node_id":"n1","node_ids":["n1"]}"#;

fn line(body: &str) -> Vec<u8> {
    format!("{{\"src\":\"n1\",\"dest\":\"n1\",\"body\":{body}}}\n").into()
}

/// Returns the body as `T` has read it, or the text of the error. The second line uses the result of the probe.
fn read<T: DeserializeOwned + Serialize + 'static>(body: &str) -> Value {
    let mut node = Node::new(Mirror::<T>(PhantomData), Config::default());
    node.handle_bytes(Instant::START, &line(INIT));
    let [first, second] = [(); 2].map(|()| {
        let response: Value = serde_json::from_slice(node.handle_bytes(Instant::START, &line(body))).unwrap();
        response["body"]["text"].clone()
    });
    assert_eq!(first, second);
    first
}

fn assert_like_serde_json<T: DeserializeOwned + Serialize + 'static>(body: &str) {
    assert_eq!(read::<T>(body), json!(serde_json::from_str::<T>(body).unwrap()), "{body}");
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Tagged {
    Generate,
    Add { delta: i64 },
    Required { msg_id: u64 },
    Optional { msg_id: Option<u64> },
    Inner(Ids),
    Replicate { registers: BTreeMap<u64, i64> },
    Any(BTreeMap<String, Value>),
}

#[derive(Debug, Deserialize, Serialize)]
struct Ids {
    #[serde(rename = "msg_id")]
    id: Option<u64>,
    in_reply_to: Option<u64>,
}

#[derive(Deserialize, Serialize)]
struct Flattened<P> {
    msg_id: Option<u64>,
    #[serde(flatten)]
    payload: P,
}

#[derive(Deserialize, Serialize)]
struct Both<A, B> {
    #[serde(flatten)]
    first: A,
    #[serde(flatten)]
    second: B,
}

#[derive(Deserialize, Serialize)]
#[serde(untagged)]
enum Untagged {
    Known(Tagged),
    Other {},
}

#[test]
fn a_field_for_an_id_is_read() {
    #[derive(Deserialize, Serialize)]
    #[serde(rename_all = "snake_case")]
    enum Plain {
        Add(Flattened<Tagged>),
    }

    for kind in ["generate", "add", "required", "optional", "inner"] {
        let body = format!(r#"{{"msg_id":41,"delta":1,"type":"{kind}"}}"#);
        assert_like_serde_json::<Tagged>(&body);
        assert_like_serde_json::<Untagged>(&body);
    }
    let add = r#"{"type":"add","delta":1,"msg_id":41}"#;
    assert_like_serde_json::<Flattened<Tagged>>(add);
    assert_like_serde_json::<Flattened<BTreeMap<String, Value>>>(add);
    assert_eq!(read::<Plain>(add)["add"]["msg_id"], 41);
}

#[test]
fn deleting_the_tag_changes_no_result() {
    #[derive(Deserialize, Serialize)]
    struct Counts {
        key: String,
        #[serde(flatten)]
        counts: BTreeMap<String, i64>,
    }

    macro_rules! protocol {
        ($name:ident $(, $tag:meta)?) => {
            #[derive(Deserialize, Serialize)]
            #[serde(rename_all = "snake_case" $(, $tag)?)]
            enum $name {
                Rest {
                    key: String,
                    #[serde(flatten)]
                    rest: BTreeMap<String, Value>,
                },
                Counts(Counts),
                WithId(Flattened<Counts>),
                Map(BTreeMap<String, Value>),
                Any(Value),
            }
        };
    }
    protocol!(WithTag, tag = "type");
    protocol!(WithoutTag);

    for kind in ["rest", "counts", "with_id", "map", "any"] {
        for body in [
            format!(r#"{{"type":"{kind}","key":"k","n1":7,"msg_id":41}}"#),
            format!(r#"{{"msg_id":41,"key":"k","type":"{kind}","n1":7}}"#),
        ] {
            let mut expected = read::<WithTag>(&body);
            assert_eq!(expected.as_object_mut().unwrap().remove("type").unwrap(), kind);
            assert_eq!(read::<WithoutTag>(&body), json!({kind: expected}), "{body}");
        }
    }
}

#[test]
fn a_flattened_part_of_a_variant_can_have_a_field_for_the_type() {
    #[derive(Deserialize, Serialize)]
    struct Header {
        r#type: Option<String>,
    }

    #[derive(Deserialize, Serialize)]
    #[serde(rename_all = "snake_case")]
    enum Plain {
        Inner(Flattened<Header>),
        Required {
            msg_id: u64,
            #[serde(flatten)]
            header: Header,
        },
    }

    for kind in ["inner", "required"] {
        let body = format!(r#"{{"type":"{kind}","msg_id":41}}"#);
        assert_eq!(read::<Plain>(&body), json!({kind: {"type": kind, "msg_id": 41}}));
    }
}

#[test]
fn a_variant_that_fails_without_the_type_gets_it() {
    #[derive(Deserialize, Serialize)]
    #[serde(tag = "op")]
    enum Operation {
        Ping,
        Log { r#type: String },
    }

    #[derive(Deserialize, Serialize)]
    #[serde(try_from = "Value")]
    struct Converted(Value);

    impl TryFrom<Value> for Converted {
        type Error = &'static str;

        fn try_from(body: Value) -> Result<Self, Self::Error> {
            body.get("type").cloned().map(Self).ok_or("no type")
        }
    }

    #[derive(Deserialize, Serialize)]
    #[serde(rename_all = "snake_case")]
    enum Plain {
        Admin(Flattened<Operation>),
        Converted(Converted),
        Counts(BTreeMap<String, u8>),
    }

    assert_eq!(read::<Plain>(r#"{"type":"admin","op":"Ping","msg_id":1}"#)["admin"]["op"], "Ping");
    assert_eq!(read::<Plain>(r#"{"type":"admin","op":"Log","msg_id":1}"#)["admin"]["type"], "admin");
    assert_eq!(read::<Plain>(r#"{"type":"converted","msg_id":1}"#)["converted"], "converted");

    let error = read::<Plain>(r#"{"type":"counts","n1":true,"msg_id":1}"#).to_string();
    assert!(error.contains("body.n1"), "{error}");
}

#[test]
fn an_earlier_message_hides_no_id() {
    #[derive(Deserialize, Serialize)]
    struct Set {
        mode: Result<u8, u8>,
    }

    #[derive(Deserialize, Serialize)]
    #[serde(untagged)]
    enum ByKeys {
        A { a: u8 },
        B { b: u8, msg_id: Option<u64> },
    }

    assert_like_serde_json::<ByKeys>(r#"{"type":"t","a":1,"msg_id":41}"#);
    assert_like_serde_json::<ByKeys>(r#"{"type":"t","b":1,"msg_id":41}"#);

    assert!(read::<Both<Set, Ids>>(r#"{"type":"t","mode":{"No":1},"msg_id":41}"#).is_string());
    assert_like_serde_json::<Both<Set, Ids>>(r#"{"type":"t","mode":{"Ok":1},"msg_id":41}"#);

    assert!(read::<Both<Tagged, Ids>>(r#"{"type":"add","msg_id":41}"#).is_string());
    assert_like_serde_json::<Both<Tagged, Ids>>(r#"{"type":"add","delta":1,"msg_id":41}"#);
}

#[test]
fn the_values_of_an_earlier_message_hide_no_id() {
    #[derive(Deserialize, Serialize)]
    #[serde(untagged)]
    enum ByValues {
        Number { a: u8 },
        Text { a: String, msg_id: Option<u64> },
    }

    for body in [r#"{"type":"t","a":1,"msg_id":41}"#, r#"{"type":"t","a":"1","msg_id":41}"#] {
        assert_like_serde_json::<ByValues>(body);
        assert_like_serde_json::<Both<(), ByValues>>(body);
    }
}

#[test]
fn an_enum_inside_an_untagged_enum_gets_the_ids_that_it_declares() {
    #[derive(Deserialize, Serialize)]
    #[serde(rename_all = "snake_case", deny_unknown_fields)]
    enum First {
        Optional { msg_id: Option<u64> },
        Required { msg_id: u64 },
        Strict { a: u8 },
        Map(BTreeMap<String, u8>),
    }

    #[derive(Deserialize, Serialize)]
    #[serde(rename_all = "snake_case")]
    enum Second {
        Unit,
        Flat(Both<(), Ids>),
        Text { a: String, msg_id: Option<u64> },
    }

    #[derive(Deserialize, Serialize)]
    #[serde(untagged)]
    enum Any {
        First(First),
        Second(Second),
    }

    for (kind, fields, expected) in [
        ("optional", "", json!({"msg_id": 41})),
        ("required", "", json!({"msg_id": 41})),
        ("strict", r#""a":1,"#, json!({"a": 1})),
        ("map", r#""a":1,"#, json!({"a": 1})),
        ("flat", "", json!({"msg_id": 41, "in_reply_to": null})),
        ("text", r#""a":"1","#, json!({"a": "1", "msg_id": 41})),
    ] {
        let body = format!(r#"{{"type":"{kind}",{fields}"msg_id":41}}"#);
        assert_eq!(read::<Any>(&body), json!({kind: expected}));
    }
    assert_eq!(read::<Any>(r#"{"type":"unit","msg_id":41}"#), "unit");
}

#[test]
fn a_reply_shows_both_ids() {
    let handler = handler_fn(|_, cx| {
        Ok(cx.call("n1", "read").then(|_, outcome, cx| {
            let reply: Tagged = outcome.unwrap().parse().unwrap();
            cx.message("n1", "got").field("reply", reply).send().unwrap();
        })?)
    });
    let mut node = Node::new(handler, Config::default());
    node.handle_bytes(Instant::START, &[line(INIT), line(r#"{"type":"go"}"#)].concat());
    let reply = r#"{"type":"inner","msg_id":7,"in_reply_to":0}"#;
    assert!(String::from_utf8_lossy(node.handle_bytes(Instant::START, &line(reply))).contains(reply));
}

#[test]
fn a_type_without_such_a_field_gets_no_id() {
    #[derive(Deserialize, Serialize)]
    #[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
    enum Strict {
        Any { key: String },
        Reply { in_reply_to: Option<u64> },
    }

    let body = r#"{"type":"any","key":"old","key":"k","msg_id":41}"#;
    let expected = json!({"type": "any", "key": "k"});
    assert_eq!(read::<Strict>(body), expected);
    assert_eq!(read::<Tagged>(body), expected);
    assert_eq!(read::<Both<(), BTreeMap<String, String>>>(body), expected);
    assert_eq!(read::<Value>(body), expected);
    assert_eq!(
        read::<Strict>(r#"{"type":"reply","msg_id":41}"#),
        json!({"type": "reply", "in_reply_to": null})
    );
}

#[test]
fn an_error_for_an_integer_key_names_the_tag() {
    let body = r#"{"type":"replicate","registers":{"4" :10},"more":null,"msg_id":1}"#;
    let errors = [
        read::<Tagged>(body).to_string(),
        read::<Flattened<Tagged>>(body).to_string(),
        parse_record::<Tagged>(body.as_bytes()).unwrap_err().0,
        parse_record::<Vec<Tagged>>(format!("[{body}]").as_bytes()).unwrap_err().0,
    ];
    for error in errors {
        assert!(error.contains("`#[serde(tag)]` and `flatten` cannot read integer keys"), "{error}");
    }
    let wrong_value = read::<Tagged>(r#"{"type":"add","delta":"4","4":0,"msg_id":1}"#);
    assert_eq!(wrong_value, r#"body: expected an integer of 64 bits, found "4""#);
}
