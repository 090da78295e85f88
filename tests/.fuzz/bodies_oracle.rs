//! Checks that a `TypedHandler` that gets all lines in one read does the same as a `Handler` that gets them one by one.
//!
//! For the seeded tests and the fuzz target.
#![allow(dead_code, reason = "the fields are only printed")]

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::marker::PhantomData;
use std::panic::resume_unwind;

use messenger::node::Node;
use messenger::{Config, Context, Handler, Instant, OwnedValue, Request, RpcError, TypedHandler, Value};
use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

pub const INIT: &str = "{\"src\":\"c0\",\"dest\":\"n1\",\"body\":{\"type\":\"init\",\"node_id\":\"n1\",\"node_ids\":[\"n1\"]}}\n";

/// Passes lines to both handlers, for each type of body. Returns how many requests an [`Enum`] has accepted.
pub fn check(lines: &[u8]) -> usize {
    compare::<Struct>(lines);
    compare::<Tagged>(lines);
    compare::<Untagged>(lines);
    compare::<Flattened>(lines);
    compare::<Lenient<Struct>>(lines);
    compare::<Lenient<Tagged>>(lines);
    compare::<Keys>(lines);
    compare::<Enum<'_>>(lines)
}

/// A type of body, for each lifetime.
pub trait Family: 'static {
    type Body<'a>: Deserialize<'a> + Debug;
}

macro_rules! owned_families {
    ($($owned:ty),*) => {$(
        impl Family for $owned {
            type Body<'a> = Self;
        }
    )*};
}

owned_families! { Struct, Tagged, Untagged, Flattened, Lenient<Struct>, Lenient<Tagged>, Keys }

impl Family for Enum<'static> {
    type Body<'a> = Enum<'a>;
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Enum<'a> {
    Read,
    Init,
    Echo {
        #[serde(borrow)]
        echo: Value<'a>,
    },
    Numbers {
        a: u8,
        b: Option<i64>,
        c: Option<u64>,
        d: Option<f64>,
        e: Option<f32>,
        f: Option<i128>,
    },
    Texts {
        a: &'a str,
        #[serde(borrow)]
        b: Option<Cow<'a, str>>,
        c: Option<char>,
        d: Option<bool>,
        e: Option<()>,
        #[serde(borrow)]
        f: Option<&'a RawValue>,
    },
    Lists {
        a: Vec<i64>,
        b: Option<Vec<(Shape, u64, Option<Either>)>>,
        c: Option<[f64; 2]>,
    },
    Maps {
        a: BTreeMap<String, Vec<Id>>,
        b: Option<BTreeMap<i32, OwnedValue>>,
        c: Option<Tree>,
    },
    Strict(Strict),
    Own(Struct),
    Odd {
        a: Option<Lenient<Vec<u8>>>,
        b: Option<Fussy>,
        c: Option<Unread>,
        d: Option<IgnoredAny>,
        e: Option<Lenient<Either>>,
        f: Option<Keys>,
    },
}

#[derive(Debug, Deserialize)]
pub struct Id(u32);

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Shape {
    R,
    W(u8),
    Line { length: u8 },
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub enum Either {
    One(i64),
    All(Vec<i64>),
}

#[derive(Debug, Deserialize)]
pub struct Tree {
    r#type: Option<String>,
    a: Option<Box<Tree>>,
    b: Option<OwnedValue>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Strict {
    #[serde(alias = "b")]
    a: u8,
}

/// It has the fields that the node sets.
#[derive(Debug, Deserialize)]
pub struct Struct {
    r#type: String,
    msg_id: Option<u64>,
    in_reply_to: Option<u64>,
    a: Option<u8>,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Tagged {
    Read,
    Echo { echo: OwnedValue },
    Lists { a: Vec<i64> },
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Strict(Strict),
    Shape(Shape),
    Tagged(Tagged),
}

#[derive(Debug, Deserialize)]
struct Flattened {
    a: u8,
    #[serde(flatten)]
    others: BTreeMap<String, OwnedValue>,
}

/// Keeps the text of an error, and goes on.
#[derive(Debug)]
pub struct Lenient<T>(Result<T, String>);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Lenient<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(T::deserialize(deserializer).map_err(|error| error.to_string())))
    }
}

/// Panics at an odd number. It skips the panic hook, which ends the fuzzer.
#[derive(Debug)]
pub struct Fussy;

impl<'de> Deserialize<'de> for Fussy {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if u64::deserialize(deserializer)? % 2 == 1 {
            resume_unwind(Box::new("the number is odd"));
        }
        Ok(Self)
    }
}

/// Does not use its deserializer.
#[derive(Debug)]
pub struct Unread;

impl<'de> Deserialize<'de> for Unread {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Ok(Self)
    }
}

/// Reads the keys of an object, and none of its values.
#[derive(Debug)]
pub struct Keys(Vec<String>);

impl<'de> Deserialize<'de> for Keys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Keys {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(key) = map.next_key()? {
            self.0.push(key);
        }
        Ok(self)
    }
}

pub struct Typed<F> {
    pub accepted: usize,
    family: PhantomData<F>,
}

impl<F> Default for Typed<F> {
    fn default() -> Self {
        Self { accepted: 0, family: PhantomData }
    }
}

impl<F: Family> TypedHandler for Typed<F> {
    type Body<'a> = F::Body<'a>;

    fn on_request(
        &mut self,
        body: Self::Body<'_>,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        self.accepted += 1;
        describe(&body, request, cx)
    }
}

struct Parsing<F>(PhantomData<F>);

impl<F: Family> Handler for Parsing<F> {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        describe(&request.parse::<F::Body<'_>>()?, request, cx)
    }
}

/// Responds with all that a handler can see.
fn describe<H>(body: &dyn Debug, request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
    let names: Vec<_> = request.names().collect();
    let copy = request.detach();
    if request.get("chaos").is_some() {
        cx.chaos().switch_on("drop=1".parse().unwrap());
    }
    let seen = (body, request.kind(), names, request.get("a").map(Value::raw), copy.body().value().raw());
    cx.message("n1", "seen").field("text", format!("{seen:?}")).send()?;
    cx.reply(request, "done").field("body", request.value()).send()
}

/// Returns the output, the counters and the trace of a node, and then the node.
fn run<'a, H: Handler>(handler: H, reads: impl Iterator<Item = &'a [u8]>) -> ([String; 3], Node<H>) {
    let mut node = Node::new(handler, Config::default());
    node.start_trace();
    node.handle_bytes(Instant::START, INIT.as_bytes());
    let output =
        reads.map(|read| String::from_utf8_lossy(node.handle_bytes(Instant::START, read)).into_owned());
    let output: String = output.collect();
    let mut trace = String::new();
    node.take_trace(|lines, _| {
        trace = String::from_utf8_lossy(lines).into_owned();
        0
    });
    ([output, format!("{:?}", node.counters()), trace], node)
}

/// Like [`check`], for one type of body.
pub fn compare<F: Family>(lines: &[u8]) -> usize {
    let (expected, _) = run(Parsing::<F>(PhantomData), lines.split_inclusive(|&byte| byte == b'\n'));
    let (found, node) = run(Typed::<F>::default(), [lines].into_iter());
    assert_eq!(found, expected, "{}: {}", std::any::type_name::<F>(), String::from_utf8_lossy(lines));
    node.handler().accepted
}
