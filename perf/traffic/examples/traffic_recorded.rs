//! `traffic_recorded FILE...` passes recordings of Maelstrom, such as `tests/data/*.jsonl`, to a node in memory.
//!
//! For each file, it prints the share of requests that a `TypedHandler` reads in one pass, and the time per line beside
//! that of `request.parse()`. The times include the responses in the file.

#[path = "../../../tests/support/recorded.rs"]
mod recorded;

use std::error::Error;
use std::hint::black_box;
use std::path::PathBuf;
use std::{env, fs, time};

use messenger::node::Node;
use messenger::{Config, Context, Handler, Instant, Request, RpcError};

use crate::recorded::{Body, Counting};

/// Number of runs of each node. The fastest one of each counts.
const RUNS: usize = 3000;

struct Parsing;

impl Handler for Parsing {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        black_box(&request.parse::<Body<'_>>()?);
        cx.reply(request, "ok").send()
    }
}

fn started<H: Handler>(handler: H, recording: &str) -> Node<H> {
    let mut node = Node::new(handler, Config::default());
    node.handle_bytes(Instant::START, recording.as_bytes());
    assert_eq!(node.counters().errors, 0, "the type has all requests");
    node
}

fn nanoseconds<H: Handler>(node: &mut Node<H>, lines: &str) -> u128 {
    let start = time::Instant::now();
    black_box(node.handle_bytes(Instant::START, lines.as_bytes()));
    start.elapsed().as_nanos()
}

fn main() -> Result<(), Box<dyn Error>> {
    println!(
        "| recording | requests | in one pass | ns per line | with request.parse() |\n| --- | --- | --- | --- | --- |"
    );
    for path in env::args_os().skip(1).map(PathBuf::from) {
        let recording = fs::read_to_string(&path)?;
        let (mut typed, mut parsing) =
            (started(Counting::default(), &recording), started(Parsing, &recording));
        let &Counting { requests, in_one_pass } = typed.handler();

        let (_, lines) = recording.split_once('\n').ok_or("expected init in the first line")?;
        let runs = (0..RUNS).map(|_| [nanoseconds(&mut typed, lines), nanoseconds(&mut parsing, lines)]);
        let fastest = runs.fold([u128::MAX; 2], |[a, b], [c, d]| [a.min(c), b.min(d)]);
        let [typed, parsing] = fastest.map(|time| time / lines.lines().count().max(1) as u128);
        let name = path.file_stem().unwrap_or_default().display();
        println!("| {name} | {requests} | {} % | {typed} | {parsing} |", 100 * in_one_pass / requests.max(1));
    }
    Ok(())
}
