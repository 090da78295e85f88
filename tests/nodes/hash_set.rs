//! A node that responds with a `HashSet` of the numbers below 100.

use std::collections::HashSet;
use std::process::ExitCode;

use messenger::handler_fn;
use serde::Serialize;

#[derive(Serialize)]
#[serde(tag = "type", rename = "read_ok")]
struct ReadOk {
    set: HashSet<u64>,
}

fn main() -> ExitCode {
    messenger::main(|| handler_fn(|request, cx| cx.reply_with(request, &ReadOk { set: (0..100).collect() })))
}
