//! Checks that the parser accepts the same lines and reads the same values as `serde_json`.
//!
//! For the property tests and the fuzz target. `serde_json` lacks three rules, which are here: the limit of nesting, lone
//! surrogates are copied and not decoded, and the last of equal keys counts.

#[path = "typed_oracle.rs"]
mod typed;

use std::borrow::Cow;
use std::fmt;

use messenger::internals::MAX_DEPTH;
use messenger::internals::{Envelope, Parser, UncheckedEnvelope};
use messenger::json::value::{Integer, Value};
use messenger::node::{Config, Node};
use messenger::nodes::course::Messenger;
use messenger::time::Instant;
use messenger::wire::lines::Line;
use messenger::wire::lines::{LineBuffer, NextLine};
use messenger::wire::out::OutBuffer;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

/// Checks the first line of `input` and variations of it.
///
/// Each further line is an edit: a position, a number of bytes to remove, and the bytes to insert.
pub fn check_similar_lines(input: &[u8]) {
    let mut lines = input.split(|&byte| byte == b'\n');
    let original = lines.next().unwrap_or_default();
    let mut stream = [original, b"\n"].concat();
    for edit in lines.take(8) {
        let [position, removed, inserted @ ..] = edit else { continue };
        let start = usize::from(*position) % (original.len() + 1);
        let end = original.len().min(start + usize::from(removed % 16));
        stream.extend([&original[..start], inserted, &original[end..], b"\n"].concat());
    }
    stream.extend([original, b"\n"].concat());
    check_stream(&stream, stream.len());
}

/// Checks the first line of `input` as the last element of an array.
///
/// The number of `earlier` elements decides its place in simd-json's blocks.
pub fn check_element(input: &[u8], earlier: usize) {
    let line = |array: &[u8]| {
        [br#"{"src":"c","dest":"n","body":{"type":"echo","echo":"#, array, br#","msg_id":1}}"#].concat()
    };
    let element = input.split(|&byte| byte == b'\n').next().unwrap_or_default();
    let array = [b"[", b"-1,".repeat(earlier).as_slice(), element, b"]"].concat();
    let (known, line) = (line(b"[]"), line(&array));
    let stream = [&known, &line, b" ".repeat(64).as_slice()].join(&b'\n');
    check_stream(&stream, stream.len());
}

/// Checks all lines of `input`, which arrive in reads of `step` bytes.
pub fn check_stream(input: &[u8], step: usize) {
    let (mut node, mut out) = node();
    let (mut of_bytes, _) = self::node();
    let mut path = LinePath::new();
    let mut lines = LineBuffer::new(1 << 20);
    let mut expected = input.split(|&x| x == b'\n');
    let mut rest = input;
    while !rest.is_empty() {
        let space = lines.space();
        let (chunk, after) = rest.split_at(rest.len().min(step.max(1)).min(space.len()));
        space[..chunk.len()].copy_from_slice(chunk);
        lines.filled(chunk.len());
        rest = after;
        let mut answers = Vec::new();
        for line in lines.clone().lines() {
            let NextLine::Line(line) = line else { continue };
            assert_eq!(Some(line.bytes()), expected.next());
            answers.append(&mut path.check(line));
        }
        let output = of_bytes.handle_bytes(Instant::START, chunk);
        assert_eq!(String::from_utf8_lossy(output), String::from_utf8_lossy(&answers));

        // The node reads all lines together.
        let mut is_done = false;
        while !is_done {
            is_done = node.handle_lines(Instant::START, &mut lines, &mut out);
            let answer: Vec<u8> = answers.drain(..out.len()).collect();
            assert_eq!(String::from_utf8_lossy(out.waiting()), String::from_utf8_lossy(&answer));
            out.consume(out.len());
        }
        assert!(answers.is_empty());
    }
    if let Some(NextLine::Line(line)) = lines.last_line() {
        assert_eq!(Some(line.bytes()), expected.next());
        path.check(line);
    }
    assert!(expected.next().is_none_or(<[u8]>::is_empty));
}

struct LinePath {
    parser: Parser,
    node: Node<Messenger>,
    out: OutBuffer,
}

/// Starts a node named n.
fn node() -> (Node<Messenger>, OutBuffer) {
    let (mut node, mut out) = (Node::new(Messenger::default(), Config::default()), OutBuffer::new());
    let init =
        br#"{"src":"c","dest":"n","body":{"type":"init","msg_id":1,"node_id":"n","node_ids":[]}}"#.as_slice();
    node.handle_line(Instant::START, Line::new(init), &mut out);
    out.consume(out.len());
    (node, out)
}

impl LinePath {
    fn new() -> Self {
        let (node, out) = node();
        Self { parser: Parser::new(), node, out }
    }

    /// Checks a line. Returns the node's response.
    fn check(&mut self, line: Line<'_>) -> Vec<u8> {
        let text = line.bytes().to_vec();
        let reference = Reference::read(&text);
        check_unchecked(&mut self.parser, line, &reference);
        check_envelope(&mut self.parser, line, &reference);

        self.node.handle_line(Instant::START, line, &mut self.out);
        let answers = std::str::from_utf8(self.out.waiting()).unwrap().to_owned();
        for answer in answers.lines() {
            serde_json::from_str::<&RawValue>(answer).unwrap();
        }
        if let Reference::Parts(Some(parts)) = reference
            && let Some(echo) = parts.echo_request()
        {
            let expected = format!(r#""body":{{"type":"echo_ok","echo":{echo},"in_reply_to":"#);
            assert!(
                answers.contains(&expected),
                "{} was answered with {answers}",
                String::from_utf8_lossy(&text)
            );
        }
        self.out.consume(self.out.len());
        answers.into_bytes()
    }
}

/// Checks the fields of a line that is a message.
fn check_envelope<'a>(parser: &'a mut Parser, line: Line<'a>, reference: &Reference<'_>) {
    let Ok(unchecked) = UncheckedEnvelope::parse(parser, line) else { return };
    let Ok(Envelope { src, dest, body, .. }) = unchecked.check() else { return };
    let shown = String::from_utf8_lossy(line.bytes());
    let Reference::Parts(Some(parts)) = reference else { return };
    assert_eq!(Some(src), string(parts.top("src")).as_ref(), "{shown}");
    assert_eq!(Some(dest), string(parts.top("dest")).as_ref(), "{shown}");
    assert_eq!(Some(&body.kind), string(parts.in_body("type")).as_ref(), "{shown}");
    assert_eq!(body.msg_id.map(Integer::as_str), parts.in_body("msg_id"), "{shown}");
    assert_eq!(body.in_reply_to.map(Integer::as_str), parts.in_body("in_reply_to"), "{shown}");
    let members = parts.body.as_ref().expect("the body is an object");
    let copy = body.detach();
    for body in [body, &copy.body()] {
        check_body(body.value(), members, &shown);
        for (name, _) in members {
            assert_eq!(body.get(name).map(Value::raw), parts.in_body(name), "{shown}");
        }
        assert_eq!(body.get("no such name"), None);
        typed::check_typed(body);
    }
}

fn check_body(body: Value<'_>, members: &[(Cow<'_, str>, &RawValue)], shown: &str) {
    let got: Vec<_> = body.as_object().unwrap().collect();
    assert_eq!(got.len(), members.len(), "{shown}");
    for ((key, value), (expected_key, expected)) in got.into_iter().zip(members) {
        assert_eq!(key.as_str().as_ref(), Some(expected_key), "{shown}");
        check_value(value, expected.get());
    }
}

fn check_unchecked<'a>(parser: &'a mut Parser, line: Line<'a>, reference: &Reference<'_>) {
    let shown = String::from_utf8_lossy(line.bytes());
    let unchecked = UncheckedEnvelope::parse(parser, line);
    let (unchecked, reference) = match (unchecked, reference) {
        (Err(_), Reference::Refused) | (Ok(_), Reference::Parts(None)) => return,
        (Ok(unchecked), Reference::Parts(Some(parts))) => (unchecked, parts),
        (unchecked, reference) => panic!("{shown}: read as {unchecked:?}, expected {reference:?}"),
    };
    assert_eq!(unchecked.src().ok(), string(reference.top("src")), "{shown}");
    assert_eq!(unchecked.dest().ok(), string(reference.top("dest")), "{shown}");
    assert_eq!(unchecked.kind().ok(), string(reference.in_body("type")), "{shown}");
    for (name, got) in [("msg_id", unchecked.msg_id()), ("in_reply_to", unchecked.in_reply_to())] {
        let raw = reference.in_body(name);
        let is_integer = |raw: &str| raw.bytes().all(|x| x == b'-' || x.is_ascii_digit());
        match got {
            Ok(None) => assert_eq!(raw, None, "{shown}"),
            Ok(Some(integer)) => assert_eq!(raw, Some(integer.as_str()), "{shown}"),
            Err(_) => assert!(!is_integer(raw.unwrap()), "{shown}"),
        }
    }
    match (unchecked.body(), &reference.body) {
        (Ok(body), Some(members)) => {
            check_body(body, members, &shown);
            typed::check_typed(&unchecked.loose_body().unwrap());
        }
        (Err(_), None) => {}
        (got, expected) => panic!("{shown}: body is {got:?}, expected {expected:?}"),
    }
}

/// Checks a value and all nested values.
fn check_value(value: Value<'_>, expected: &str) {
    assert_eq!(value.raw(), expected);
    if let Some(elements) = value.as_array() {
        let expected: Vec<&RawValue> = serde_json::from_str(expected).unwrap();
        let got: Vec<_> = elements.collect();
        assert_eq!(got.len(), expected.len());
        // Skip deeply nested arrays: `serde_json` reads each level again, which is slow.
        if expected.len() > 1 || value.raw().len() < 100 {
            got.into_iter().zip(expected).for_each(|(got, expected)| check_value(got, expected.get()));
        }
    } else if let Some(members) = value.as_object() {
        let got: Vec<_> = members.collect();
        let Ok(Members(expected)) = serde_json::from_str(expected) else { return };
        assert_eq!(got.len(), expected.len());
        for ((key, value), (expected_key, expected)) in got.into_iter().zip(expected) {
            assert_eq!(key.as_str(), Some(expected_key));
            check_value(value, expected.get());
        }
    } else {
        assert_eq!(value.as_str(), serde_json::from_str::<String>(expected).ok().map(Cow::Owned));
        // `serde_json` reads -0 as a float.
        if expected != "-0" {
            assert_eq!(value.as_i64(), serde_json::from_str::<i64>(expected).ok());
        }
        assert_eq!(value.as_bool(), serde_json::from_str::<bool>(expected).ok());
        assert_eq!(value.as_f64(), serde_json::from_str::<f64>(expected).ok());
    }
}

/// The result of reading a line with `serde_json`.
#[derive(Debug)]
enum Reference<'a> {
    Refused,
    /// `None` if a key has a lone surrogate, which `serde_json` accepts only in a `RawValue`.
    Parts(Option<Parts<'a>>),
}

impl<'a> Reference<'a> {
    fn read(text: &'a [u8]) -> Self {
        match serde_json::from_slice::<&RawValue>(text) {
            Ok(raw) if raw.get().starts_with('{') && depth(raw.get()) <= MAX_DEPTH => {
                Self::Parts(Parts::read(raw.get()))
            }
            _ => Self::Refused,
        }
    }
}

#[derive(Debug)]
struct Parts<'a> {
    top: Vec<(Cow<'a, str>, &'a RawValue)>,
    /// Members of the last `body`, if that is an object.
    body: Option<Vec<(Cow<'a, str>, &'a RawValue)>>,
}

impl<'a> Parts<'a> {
    fn read(text: &'a str) -> Option<Self> {
        let Members(top) = serde_json::from_str(text).ok()?;
        let body = top.iter().rev().find(|(key, _)| key == "body").map(|(_, value)| value.get());
        let body = match body.filter(|body| body.starts_with('{')) {
            Some(body) => Some(serde_json::from_str::<Members<'_>>(body).ok()?.0),
            None => None,
        };
        Some(Self { top, body })
    }

    fn top(&self, name: &str) -> Option<&'a str> {
        self.top.iter().rev().find(|(key, _)| key == name).map(|(_, value)| value.get())
    }

    fn in_body(&self, name: &str) -> Option<&'a str> {
        self.body.as_ref()?.iter().rev().find(|(key, _)| key == name).map(|(_, value)| value.get())
    }

    /// The value to echo, if this is an echo request to node n.
    fn echo_request(&self) -> Option<&'a str> {
        let is_echo = string(self.in_body("type"))? == "echo" && string(self.top("dest"))? == "n";
        let is_integer = |raw: &&str| raw.bytes().all(|x| x == b'-' || x.is_ascii_digit());
        string(self.top("src"))?;
        self.in_body("msg_id").filter(is_integer)?;
        if is_echo && self.in_body("in_reply_to").is_none() { self.in_body("echo") } else { None }
    }
}

fn string(raw: Option<&str>) -> Option<Cow<'static, str>> {
    serde_json::from_str::<String>(raw?).ok().map(Cow::Owned)
}

fn depth(text: &str) -> usize {
    let (mut depth, mut deepest, mut in_string, mut escaped) = (0, 0, false, false);
    for byte in text.bytes() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if in_string => escaped = true,
            b'"' => in_string = !in_string,
            b'[' | b'{' if !in_string => {
                depth += 1;
                deepest = deepest.max(depth);
            }
            b']' | b'}' if !in_string => depth -= 1,
            _ => {}
        }
    }
    deepest
}

/// The members of an object in their order, with duplicates.
struct Members<'a>(Vec<(Cow<'a, str>, &'a RawValue)>);

impl<'de> Deserialize<'de> for Members<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct InOrder;
        impl<'de> Visitor<'de> for InOrder {
            type Value = Members<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut members = Vec::new();
                while let Some((key, value)) = map.next_entry::<String, &'de RawValue>()? {
                    members.push((Cow::Owned(key), value));
                }
                Ok(Members(members))
            }
        }
        deserializer.deserialize_map(InOrder)
    }
}
