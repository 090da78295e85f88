//! Generates the lines that a node reads.

use std::fmt::Write as _;

use fastrand::Rng;

/// The first line of all inputs.
pub const INIT: &str =
    r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1"],"msg_id":1}}"#;

/// Returns the members of a body, without `msg_id`.
pub type Generate = fn(&mut Rng) -> Vec<String>;

/// The kinds of traffic. The last one draws from all others.
pub const KINDS: &[(&str, Generate)] = &[
    ("echo", |rng| body("echo", [("echo", format!(r#""Please echo {}""#, number(rng, 128)))])),
    ("echo-escapes", |_| body("echo", [("echo", r#""a \"quote\",\na caf\u00e9 and a tab\t""#.to_owned())])),
    ("cas", |rng| body("cas", [("key", number(rng, 100)), ("from", number(rng, 5)), ("to", number(rng, 5))])),
    ("txn", |rng| body("txn", [("txn", array(rng.usize(1..5), || micro_operation(rng)))])),
    ("poll", |rng| body("poll", [("offsets", offsets(rng))])),
    ("poll-hash-map", |rng| body("poll_hash_map", [("offsets", offsets(rng))])),
    ("commit", |rng| body("commit_offsets", [("offsets", offsets(rng))])),
    ("heartbeat", |rng| append_entries(rng, 0)),
    ("append-1", |rng| append_entries(rng, 1)),
    ("append-20", |rng| append_entries(rng, 20)),
    ("append-1-any-order", |rng| {
        let mut members = append_entries(rng, 1);
        rng.shuffle(&mut members);
        members
    }),
    ("gossip-5", |rng| body("gossip", [("messages", array(5, || number(rng, 2000)))])),
    ("gossip-200", |rng| body("gossip", [("messages", array(200, || number(rng, 2000)))])),
    ("gossip-signed-50", |rng| body("gossip", [("messages", array(50, || rng.i16(..).to_string()))])),
    ("topology-25", |rng| body("topology", [("topology", topology(rng))])),
    ("record-floats-10", |rng| {
        body("record", [("samples", array(10, || format!("{:.3}", 100.0 * rng.f64())))])
    }),
    ("read-floats-10", |_| body("read_floats", [])),
    ("read-vec-500", |_| body("read", [])),
    ("read-hash-set-500", |_| body("read_set", [])),
    ("read-sparse-set-500", |_| body("read_sparse_set", [])),
    ("read-string-set-100", |_| body("read_names", [])),
    ("read-hash-map-5", |_| body("read_counters", [])),
    ("call", |rng| body("fetch", [("key", number(rng, 100))])),
    ("call-async", |rng| body("fetch_async", [("key", number(rng, 100))])),
    ("mixed", |rng| KINDS[rng.usize(..KINDS.len() - 1)].1(rng)),
];

/// Returns `count` requests of five clients, and the replies to the calls that they cause. They follow [`INIT`].
pub fn lines(generate: Generate, count: usize) -> String {
    let mut rng = Rng::with_seed(1);
    let mut lines = String::new();
    // The node sends one message for each line, so the number of a line is the `msg_id` of the call that it causes.
    let mut line_number = 0;
    for msg_id in 1..=count {
        line_number += 1;
        let client = format!("c{}", rng.u8(10..15));
        let members = generate(&mut rng).join(",");
        push_line(&mut lines, line_number, &client, &format!(r#"{members},"msg_id":{msg_id}"#));

        if members.starts_with(r#""type":"fetch"#) {
            let reply = format!(r#""type":"read_ok","value":{},"in_reply_to":{line_number}"#, rng.u8(..));
            line_number += 1;
            push_line(&mut lines, line_number, "lin-kv", &reply);
        }
    }
    lines
}

fn push_line(lines: &mut String, id: u64, src: &str, members: &str) {
    writeln!(lines, r#"{{"id":{id},"src":"{src}","dest":"n1","body":{{{members}}}}}"#)
        .expect("a string takes it");
}

fn body<const N: usize>(kind: &str, fields: [(&str, String); N]) -> Vec<String> {
    let mut members = vec![format!(r#""type":"{kind}""#)];
    members.extend(fields.map(|(name, value)| format!(r#""{name}":{value}"#)));
    members
}

fn number(rng: &mut Rng, end: u32) -> String {
    rng.u32(..end).to_string()
}

fn array(length: usize, element: impl FnMut() -> String) -> String {
    let elements: Vec<_> = std::iter::repeat_with(element).take(length).collect();
    format!("[{}]", elements.join(","))
}

fn object(members: impl Iterator<Item = (String, String)>) -> String {
    let members: Vec<_> = members.map(|(key, value)| format!(r#""{key}":{value}"#)).collect();
    format!("{{{}}}", members.join(","))
}

fn micro_operation(rng: &mut Rng) -> String {
    let key = number(rng, 100);
    if rng.bool() { format!(r#"["r",{key},null]"#) } else { format!(r#"["w",{key},{}]"#, number(rng, 100)) }
}

fn offsets(rng: &mut Rng) -> String {
    let first = rng.u32(..100);
    let keys = first..first + rng.u32(1..5);
    object(keys.map(|key| (key.to_string(), number(rng, 500))))
}

fn topology(rng: &mut Rng) -> String {
    object((0..25).map(|node| (format!("n{node}"), array(3, || format!(r#""n{}""#, number(rng, 25))))))
}

fn append_entries(rng: &mut Rng, count: usize) -> Vec<String> {
    let entries = array(count, || {
        format!(r#"{{"term":3,"op":{{"f":"w","key":{},"value":{}}}}}"#, number(rng, 100), number(rng, 5))
    });
    let fields = [
        ("term", number(rng, 10)),
        ("prev_log_index", number(rng, 10_000)),
        ("prev_log_term", number(rng, 10)),
        ("leader_commit", number(rng, 10_000)),
        ("entries", entries),
    ];
    body("append_entries", fields)
}
