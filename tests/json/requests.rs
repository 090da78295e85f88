//! Which lines reach a `TypedHandler`. The oracle also checks that their neighbours in a read change nothing.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use fastrand::Rng;
use messenger::boundary::dedup::DedupConfig;
use messenger::internals::MAX_DEPTH;
use messenger::node::Node;
use messenger::wire::lines::LineBuffer;
use messenger::wire::out::{HIGH_WATER, OutBuffer};
use messenger::{Config, Context, Handler, Instant, Request, RpcError, TypedHandler, at_init};
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};

use crate::bodies_oracle::{Enum, INIT, Typed, check, compare};
use crate::recorded::Counting;
use crate::sample::sample;

const READ: &str = r#"{"type":"read","msg_id":1}"#;

const NESTED: &str = r#"{"type":"read","x":{},"msg_id":1}"#;

/// The contents of the files in a folder of `tests`, by their names.
fn files(folder: &str, ending: &str) -> Vec<String> {
    let entries = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(folder)).unwrap();
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.to_str().unwrap().ends_with(ending));
    paths.sort();
    assert!(paths.len() > 5);
    paths.iter().map(|path| fs::read_to_string(path).unwrap()).collect()
}

fn bodies() -> Vec<String> {
    files(".fuzz/corpus/bodies", "")
}

fn line(body: &str) -> String {
    format!("{{\"id\":7,\"src\":\"c1\",\"dest\":\"n1\",\"body\":{body}}}\n")
}

fn accepted(lines: &str) -> usize {
    check(lines.as_bytes())
}

fn after<H: Handler>(mut node: Node<H>, lines: &str) -> Node<H> {
    node.handle_bytes(Instant::START, lines.as_bytes());
    node
}

fn counting() -> Node<Counting> {
    Node::new(Counting::default(), Config::default())
}

#[test]
fn each_usual_body_is_accepted() {
    let lines: Vec<_> = bodies().iter().map(|body| line(body)).collect();
    for line in &lines {
        assert_eq!(accepted(line), 1, "{line}");
    }
    assert_eq!(accepted(&lines.concat()), lines.len());
}

#[test]
fn all_requests_in_the_recordings_of_maelstrom_are_accepted() {
    for recording in files("data", ".jsonl") {
        let recording: String =
            recording.split_inclusive('\n').filter(|line| !line.contains("in_reply_to")).collect();
        let node = after(counting(), &recording);
        let requests = recording.lines().count() - 1;
        assert_eq!(node.handler().requests, requests, "{}", recording.lines().last().unwrap());
    }
}

#[test]
fn keys_can_have_any_order() {
    let mut rng = Rng::with_seed(1);
    for _ in sample(0..500) {
        let mut fields = [r#""type":"numbers""#, r#""msg_id":1"#, r#""a":2"#, r#""b":-3"#, r#""by":[4]"#];
        rng.shuffle(&mut fields);
        let body = format!(r#""body":{{{}}}"#, fields.join(","));
        let mut members = [r#""id":7"#, r#""src":"c1""#, r#""dest":"n1""#, &body];
        rng.shuffle(&mut members);
        let line = format!("{{{}}}\n", members.join(","));
        assert_eq!(accepted(&line), 1, "{line}");
        assert_eq!(accepted(&line.replace(',', ", ").replace(':', ": ")), 1, "{line}");
    }
}

#[test]
fn the_last_of_repeated_keys_counts() {
    let body = r#""type":"numbers","a":1,"msg_id":2"#;
    for (member, as_last) in [
        (r#""type":"read""#, 1),
        (r#""type":1"#, 0),
        (r#""t\u0079pe":"none""#, 0),
        (r#""a":3"#, 1),
        (r#""a":"x""#, 0),
        (r#""msg_id":4"#, 1),
    ] {
        assert_eq!(accepted(&line(&format!("{{{member},{body}}}"))), 1, "{member}");
        assert_eq!(accepted(&line(&format!("{{{body},{member}}}"))), as_last, "{member}");
    }
    for (member, as_last) in [(r#""src":"c2""#, 1), (r#""dest":"n2""#, 0), (r#""body":{"type":"none"}"#, 0)] {
        assert_eq!(accepted(&line(&format!("{READ},{member}"))), as_last, "{member}");
        assert_eq!(accepted(&line(READ).replacen('{', &format!("{{{member},"), 1)), 1, "{member}");
    }
}

#[test]
fn a_type_in_a_value_selects_no_variant() {
    for value in
        [r#"{"type":"read"}"#, r#"[{"type":"read"}]"#, r#""\"type\":\"read\"""#, r#"{"\"type":"read"}"#]
    {
        assert_eq!(accepted(&line(&format!(r#"{{"echo":{value},"type":"echo","msg_id":1}}"#))), 1, "{value}");
        assert_eq!(accepted(&line(&format!(r#"{{"msg_id":1,"type":"echo","echo":{value}}}"#))), 1, "{value}");
        accepted(&line(&format!(r#"{{"x":{value},"type":"echo","echo":{value},"msg_id":1}}"#)));
        assert_eq!(accepted(&line(&format!(r#"{{"echo":{value},"msg_id":1}}"#))), 0, "{value}");
    }
    assert_eq!(accepted("{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{\"a\":1\n\"type\":\"read\"}}\n"), 0);
}

#[test]
fn a_type_can_panic_ignore_an_error_or_read_nothing() {
    for (field, count) in [
        (r#""b":1"#, 0),
        (r#""b":1,]"#, 0),
        (r#""a":[1,256]"#, 1),
        (r#""a":[1,"x"],"d":2"#, 1),
        (r#""a":"x""#, 1),
        (r#""c":1"#, 1),
        (r#""c":"#, 0),
        (r#""e":"x""#, 1),
        (r#""f":{"a":1}"#, 1),
    ] {
        assert_eq!(accepted(&line(&format!(r#"{{"type":"odd",{field},"msg_id":1}}"#))), count, "{field}");
    }
    assert_eq!(accepted(&line(r#"{"type":"odd","b":1,"in_reply_to":1}"#)), 0);
    assert_eq!(accepted(&line(r#"{"type":"lists","a":"x","msg_id":1}"#)), 0);
    assert_eq!(accepted(&line(r#"{"a":"type":"read"}"#)), 0);
}

#[test]
fn chaos_applies_from_the_next_request_of_the_same_read() {
    let lines = [INIT, &line(READ), &line(r#"{"type":"read","chaos":1}"#), &line(READ)].concat();
    let mut node = Node::new(Typed::<Enum<'_>>::default(), Config::default());
    let output = String::from_utf8(node.handle_bytes(Instant::START, lines.as_bytes()).to_vec()).unwrap();
    assert_eq!((node.handler().accepted, output.matches(r#""type":"done""#).count()), (3, 1), "{output}");
}

#[test]
fn a_number_of_any_length_is_accepted_if_it_fits_its_type() {
    let digits = (1..=21).map(|length| "987654321098765432109"[..length].to_owned());
    let others = [
        "0",
        "00",
        "01",
        "",
        "1.",
        "1.50",
        "0.12345678",
        "0.123456789",
        "12345678.9",
        "1e2",
        "1.5e1",
        "1.5.5",
    ];
    for number in digits.chain(others.map(String::from)) {
        for sign in ["", "-"] {
            let text = format!("{sign}{number}");
            let is_json = serde_json::from_str::<IgnoredAny>(&text).is_ok();
            let integer = text.parse::<i128>().ok().filter(|_| is_json);
            for (key, fits) in [
                ("b", integer.is_some_and(|integer| i64::try_from(integer).is_ok())),
                ("c", integer.is_some_and(|integer| u64::try_from(integer).is_ok())),
                ("d", is_json),
                ("e", is_json),
                ("f", integer.is_some()),
                ("msg_id", integer.is_some()),
                ("other", is_json),
            ] {
                let line = line(&format!(r#"{{"type":"numbers","a":1,"{key}":{text}}}"#));
                assert_eq!(compare::<Enum<'_>>(line.as_bytes()), usize::from(fits), "{line}");
            }
        }
    }
}

#[test]
fn nesting_has_its_limit_inside_any_type() {
    for trees in [1, 63, 64] {
        for extra in [0, 1] {
            let levels = MAX_DEPTH - 2 - trees + extra;
            let leaf = format!(r#"{{"b":{}{}}}"#, "[".repeat(levels), "]".repeat(levels));
            let tree = r#"{"a":"#.repeat(trees - 1) + &leaf + &"}".repeat(trees - 1);
            let line = line(&format!(r#"{{"type":"maps","a":{{}},"c":{tree},"msg_id":1}}"#));
            assert_eq!(compare::<Enum<'_>>(line.as_bytes()), usize::from(extra == 0), "{trees}");
        }
    }
}

#[test]
fn changed_lines_have_the_same_effects() {
    const PIECES: &str = r#"{ } [ ] , : " \ \" \u0061 - 0 1 . e null true "type": "type":"read", "a":1, "msg_id": "in_reply_to":1, é"#;
    let pieces: Vec<_> = PIECES
        .split(' ')
        .chain([" ", "\t", "\r", "\n", "", ""])
        .map(str::as_bytes)
        .chain([&[0xff][..]])
        .collect();
    let bodies = bodies();
    let (mut lines, mut taken) = (0, 0);
    for seed in sample(0..20_000) {
        let mut rng = Rng::with_seed(seed);
        let mut line = line(&bodies[rng.usize(..bodies.len())]).into_bytes();
        for _ in 0..rng.u8(1..3) {
            let start = rng.usize(..line.len());
            let end = (start + rng.usize(..3).pow(2)).min(line.len() - 1);
            line.splice(start..end, pieces[rng.usize(..pieces.len())].iter().copied());
        }
        lines += 1;
        taken += check(&[&line, self::line(READ).as_bytes()].concat()) - 1;
    }
    assert!(taken > lines / 20 && taken < lines / 2, "{taken} of {lines}");
}

#[test]
fn a_response_is_not_read_as_a_request() {
    static ATTEMPTS: AtomicUsize = AtomicUsize::new(0);
    struct Attempt;

    impl<'de> Deserialize<'de> for Attempt {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            ATTEMPTS.fetch_add(1, Ordering::Relaxed);
            <()>::deserialize(deserializer).map(|()| Self)
        }
    }

    impl TypedHandler for Attempt {
        type Body<'a> = Self;

        fn on_request(
            &mut self,
            _: Self,
            _: &Request<'_>,
            _: &mut Context<'_, Self>,
        ) -> Result<(), RpcError> {
            unreachable!("a response is no request")
        }
    }

    let responses = line(r#"{"type":"read_ok","in_reply_to":1}"#).repeat(5);
    let node = after(Node::new(Attempt, Config::default()), &(INIT.to_owned() + &responses));
    assert_eq!((ATTEMPTS.load(Ordering::Relaxed), node.counters().panics), (0, 0));
}

#[test]
fn init_and_lines_for_other_nodes_reach_no_handler() {
    assert_eq!(accepted(&(INIT.to_owned() + &line(READ).replace("n1", "n2") + &line(NESTED))), 1);
}

#[test]
fn a_refused_request_does_not_affect_a_similar_one() {
    let key = |key: &str| line(&format!(r#"{{"type":"read","key":{key},"y":{{}},"msg_id":1}}"#));
    let node = after(counting(), &[INIT, &key("1.5"), &key("1"), &line(NESTED)].concat());
    assert_eq!(node.handler().requests, 2);
}

#[test]
fn a_request_is_accepted_beside_invalid_bytes_but_not_before_init() {
    let mut node = after(counting(), &(line(READ) + INIT));
    node.handle_bytes(Instant::START, &[line(READ).as_bytes(), b"\xff\n"].concat());
    assert_eq!(after(node, &line(READ)).handler().requests, 2);
}

#[test]
fn a_handler_from_at_init_gets_its_requests() {
    let node = after(
        Node::new(at_init(|_| Counting::default()), Config::default()),
        &(INIT.to_owned() + &line(READ)),
    );
    assert_eq!(node.handler().get().unwrap().requests, 1);
}

#[test]
fn a_duplicate_reaches_no_handler() {
    let node =
        Node::new(Counting::default(), Config { dedup: Some(DedupConfig::default()), ..Config::default() });
    assert_eq!(after(node, &(INIT.to_owned() + &line(READ).repeat(2))).handler().requests, 1);
}

fn buffer(text: &str, limit: usize) -> LineBuffer {
    let mut lines = LineBuffer::new(limit);
    lines.space()[..text.len()].copy_from_slice(text.as_bytes());
    lines.filled(text.len());
    lines
}

#[test]
fn a_line_beyond_the_limit_is_skipped() {
    let line = line(READ);
    for (limit, requests) in [(line.len() - 1, 1), (line.len() - 2, 0)] {
        let mut node = after(counting(), INIT);
        assert!(node.handle_lines(Instant::START, &mut buffer(&line, limit), &mut OutBuffer::new()));
        assert_eq!((node.handler().requests, node.counters().too_long), (requests, 1 - requests as u64));
    }
}

#[test]
fn lines_stay_in_the_buffer_when_the_output_is_full() {
    let mut node = after(counting(), INIT);
    let (text, mut out) = (line(READ).repeat(500), OutBuffer::new());
    let mut sent = 0;
    let mut lines = loop {
        let mut lines = buffer(&text, 1000);
        sent += 500;
        if !node.handle_lines(Instant::START, &mut lines, &mut out) {
            break lines;
        }
    };
    assert!((HIGH_WATER..HIGH_WATER + 100).contains(&out.len()));

    out.consume(out.len());
    assert!(node.handle_lines(Instant::START, &mut lines, &mut out));
    assert_eq!(node.handler().requests, sent);
}
