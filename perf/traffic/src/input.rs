//! Generates the lines that a node reads.

use std::fmt::Write as _;

use fastrand::Rng;

use crate::forms::Form;

/// The first line of all inputs.
pub const INIT: &str =
    r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1"],"msg_id":1}}"#;

/// A kind of traffic.
pub struct Kind {
    /// The name on the command line.
    pub name: &'static str,
    /// The handler for its requests.
    pub handler: Handler,
    /// Number of requests in a short run.
    pub requests: usize,
    /// What the node does in addition to its defaults.
    pub extra: Option<Extra>,
    lines: Box<dyn Fn(usize) -> String>,
}

/// The handlers of this crate's node.
#[derive(Clone, Copy)]
pub enum Handler {
    /// [`State`](crate::state::State).
    Exercises,
    /// [`Store`](crate::store::Store).
    Store,
    /// [`Untagged`](crate::store::Untagged).
    Untagged,
}

/// Work that a node does not do by default.
#[derive(Clone, Copy)]
pub enum Extra {
    /// It caches its responses, as with `--dedup`.
    Dedup,
    /// It draws faults for its messages, as with `--chaos`.
    Chaos,
    /// It writes a trace, as with `--trace`.
    Trace,
    /// It has a pending timer.
    Timer,
}

impl Kind {
    /// Returns all kinds without an [`Extra`].
    pub fn all() -> Vec<Self> {
        let drawn = |name, handler, requests, generate: Generate| Self {
            name,
            handler,
            requests,
            extra: None,
            lines: Box::new(move |count| lines(generate, count)),
        };
        let calling = |name, requests, kind, burst| Self {
            name,
            handler: Handler::Exercises,
            requests,
            extra: None,
            lines: Box::new(move |count| calls(kind, burst, count)),
        };

        let mut kinds: Vec<_> = EXERCISES
            .iter()
            .map(|&(name, generate)| drawn(name, Handler::Exercises, 2000, generate))
            .collect();
        kinds.extend([
            drawn("fields-13", Handler::Store, 2000, |rng| query(rng, 12, |_| true)),
            drawn("optional-10", Handler::Store, 50_000, |rng| query(rng, 10, Rng::bool)),
            drawn("rows-20000", Handler::Store, 4, |rng| {
                body("rows", [("rows", array(20_000, || row(rng)))])
            }),
            drawn("untagged", Handler::Untagged, 2000, client_or_leader),
            calling("calls-100000", BURST, "fetch", BURST),
            Self {
                name: "timers-100000",
                handler: Handler::Store,
                requests: 2 * BURST,
                extra: None,
                lines: Box::new(timers),
            },
            calling("calls-100", 2000, "fetch", PENDING),
            calling("calls-100-async", 2000, "fetch_async", PENDING),
            Self { lines: Box::new(calls_in_any_order), ..calling("calls-any-order", 4000, "fetch", 0) },
            Self {
                lines: Box::new(|count| lines_of_clients(echo, count, |rng| rng.u32(..CLIENTS_MANY))),
                ..drawn("echo-5000-clients", Handler::Exercises, 20_000, echo)
            },
        ]);
        kinds.extend(IN_FORMS.iter().map(|&(name, generate, form)| Self {
            lines: Box::new(move |count| form.rewrite(&lines(generate, count))),
            ..drawn(name, Handler::Exercises, 2000, generate)
        }));
        kinds
    }

    /// Returns all kinds, and an echo with each [`Extra`].
    pub fn with_extras() -> Vec<Self> {
        let echo = |name, requests, extra| Self {
            name,
            handler: Handler::Exercises,
            requests,
            extra: Some(extra),
            lines: Box::new(|count| lines(echo, count)),
        };

        let mut kinds = Self::all();
        kinds.extend([
            // A short run fills the cache, so each further request removes an entry.
            echo("echo-dedup", 20_000, Extra::Dedup),
            echo("echo-chaos", 2000, Extra::Chaos),
            echo("echo-trace", 2000, Extra::Trace),
            echo("echo-timer", 2000, Extra::Timer),
        ]);
        kinds
    }

    /// Returns the kind with this name.
    ///
    /// # Errors
    /// If there is none.
    pub fn named(name: &str) -> Result<Self, String> {
        Self::with_extras().into_iter().find(|kind| kind.name == name).ok_or_else(|| {
            let names: Vec<_> = Self::with_extras().iter().map(|kind| kind.name).collect();
            format!("unknown kind: found {name}, expected one of {}", names.join(" "))
        })
    }

    /// Returns `count` requests, and the replies to the calls that they cause. They follow [`INIT`].
    pub fn lines(&self, count: usize) -> String {
        (self.lines)(count)
    }
}

/// Number of calls or timers that are pending at once.
const BURST: usize = 100_000;

/// Number of pending calls at a usual load. `perf/traffic/run` passes this many lines at a time.
const PENDING: usize = 100;

/// Number of pending calls whose responses can overtake each other.
const PENDING_IN_ANY_ORDER: usize = 1000;

/// More clients than any cache of the node has entries.
const CLIENTS_MANY: u32 = 5000;

/// Returns the members of a body, without `msg_id`.
type Generate = fn(&mut Rng) -> Vec<String>;

/// The kinds that solutions of the exercises receive. The last one draws from all others.
const EXERCISES: &[(&str, Generate)] = &[
    ("echo", echo),
    ("echo-escapes", |_| body("echo", [("echo", r#""a \"quote\",\na caf\u00e9 and a tab\t""#.to_owned())])),
    ("cas", |rng| body("cas", [("key", number(rng, 100)), ("from", number(rng, 5)), ("to", number(rng, 5))])),
    ("txn", txn),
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
    ("mixed", |rng| EXERCISES[rng.usize(..EXERCISES.len() - 1)].1(rng)),
];

/// Three of these kinds, as other programs write them.
const IN_FORMS: &[(&str, Generate, Form)] = &[
    ("echo-maelstrom", echo, Form::Maelstrom),
    ("echo-go", echo, Form::Go),
    ("echo-python", echo, Form::Python),
    ("txn-maelstrom", txn, Form::Maelstrom),
    ("txn-go", txn, Form::Go),
    ("txn-python", txn, Form::Python),
    ("append-20-maelstrom", |rng| append_entries(rng, 20), Form::Maelstrom),
    ("append-20-go", |rng| append_entries(rng, 20), Form::Go),
    ("append-20-python", |rng| append_entries(rng, 20), Form::Python),
];

/// Returns `count` requests of five clients. The reply to a call follows its request.
fn lines(generate: Generate, count: usize) -> String {
    lines_of_clients(generate, count, |rng| rng.u8(10..15).into())
}

/// Like [`lines`], but `client` draws the number of each request's client.
fn lines_of_clients(generate: Generate, count: usize, client: fn(&mut Rng) -> u32) -> String {
    let mut rng = Rng::with_seed(1);
    let mut lines = String::new();
    // The node sends one message for each line, so the number of a line is the `msg_id` of the call that it causes.
    let mut line_number = 0;
    for msg_id in 1..=count {
        line_number += 1;
        let client = format!("c{}", client(&mut rng));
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

/// Returns bursts of requests that cause a call. The replies follow each burst, in random order.
fn calls(kind: &str, burst: usize, count: usize) -> String {
    bursts(
        count,
        burst,
        |line| ("c10", format!(r#""type":"{kind}","key":{},"msg_id":{line}"#, line % 100)),
        |first| ("lin-kv", format!(r#""type":"read_ok","value":7,"in_reply_to":{first}"#)),
    )
}

/// Returns requests that cause a call. When enough calls are pending, a random one gets its response after each request.
fn calls_in_any_order(count: usize) -> String {
    let mut rng = Rng::with_seed(1);
    let (mut lines, mut pending, mut requests) = (String::new(), Vec::new(), 0);
    for line in 1..=2 * count as u64 {
        if requests < count && pending.len() < PENDING_IN_ANY_ORDER {
            requests += 1;
            pending.push(line);
            push_line(
                &mut lines,
                line,
                "c10",
                &format!(r#""type":"fetch","key":{},"msg_id":{line}"#, line % 100),
            );
        } else {
            let call = pending.swap_remove(rng.usize(..pending.len()));
            push_line(
                &mut lines,
                line,
                "lin-kv",
                &format!(r#""type":"read_ok","value":7,"in_reply_to":{call}"#),
            );
        }
    }
    lines
}

/// Returns bursts of requests that start a timer. As many requests cancel them, in random order.
fn timers(count: usize) -> String {
    bursts(
        count / 2,
        BURST,
        |line| ("c10", format!(r#""type":"lease","key":{line},"msg_id":{line}"#)),
        |first| ("c11", format!(r#""type":"release","key":{first},"msg_id":{first}"#)),
    )
}

/// The sender and the fields of a message.
type Half = (&'static str, String);

/// Returns `count` pairs of lines. The second lines follow after `size` first lines.
///
/// `first` and `second` get the number of the first line of their pair.
fn bursts(count: usize, size: usize, first: impl Fn(u64) -> Half, second: impl Fn(u64) -> Half) -> String {
    let mut rng = Rng::with_seed(1);
    let mut lines = String::new();
    let mut line_numbers = 1..;
    for start in (0..count).step_by(size) {
        let mut burst: Vec<u64> = line_numbers.by_ref().take(size.min(count - start)).collect();
        for &line_number in &burst {
            let (src, members) = first(line_number);
            push_line(&mut lines, line_number, src, &members);
        }

        rng.shuffle(&mut burst);
        for (first_line, line_number) in burst.into_iter().zip(&mut line_numbers) {
            let (src, members) = second(first_line);
            push_line(&mut lines, line_number, src, &members);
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

fn echo(rng: &mut Rng) -> Vec<String> {
    body("echo", [("echo", format!(r#""Please echo {}""#, number(rng, 128)))])
}

fn txn(rng: &mut Rng) -> Vec<String> {
    body("txn", [("txn", array(rng.usize(1..5), || micro_operation(rng)))])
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

fn client_or_leader(rng: &mut Rng) -> Vec<String> {
    match rng.usize(..5) {
        0 => body("read", [("key", number(rng, 100))]),
        1 => body("cas", [("key", number(rng, 100)), ("from", number(rng, 5)), ("to", number(rng, 5))]),
        count => append_entries(rng, count - 2),
    }
}

/// Returns a query with some of the first `count` optional fields.
fn query(rng: &mut Rng, count: usize, is_present: fn(&mut Rng) -> bool) -> Vec<String> {
    const NAMES: &str = "limit after before ttl version owner shard epoch lease priority attempt deadline";

    let mut members = body("query", [("key", number(rng, 100))]);
    for name in NAMES.split(' ').take(count) {
        if is_present(rng) {
            members.push(format!(r#""{name}":{}"#, number(rng, 1000)));
        }
    }
    members
}

fn row(rng: &mut Rng) -> String {
    let word = |rng: &mut Rng| -> String { (0..rng.usize(2..9)).map(|_| rng.lowercase()).collect() };
    let name = [word(rng), word(rng)].join(" ");
    let tags = array(rng.usize(..3), || format!("{:?}", word(rng)));
    let score = if rng.bool() { number(rng, 1000) } else { "null".to_owned() };
    format!(r#"{{"id":{},"name":"{name}","tags":{tags},"score":{score}}}"#, number(rng, 1_000_000))
}
