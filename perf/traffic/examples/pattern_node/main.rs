//! `pattern_node kv|direct|state|timeout|callbacks` handles requests with common patterns of async code.
//!
//! The argument selects the form of the counter. With `callbacks`, the join, the quorum and the gossip use callbacks too.

mod counter;
mod fan_out;
mod log;
mod messages;

use std::error::Error;

use messenger::{Config, Context, Duration, Options, Request, Result, TypedHandler, run_with};

use crate::messages::Incoming;

#[derive(Clone, Copy)]
enum Form {
    Kv,
    Direct,
    State,
    Timeout,
    Callbacks,
}

struct Patterns {
    form: Form,
    /// The last sum that this node wrote, in [`Form::State`].
    cache: i64,
}

type Cx<'a> = Context<'a, Patterns>;

impl TypedHandler for Patterns {
    type Body<'a> = Incoming;

    fn on_request(&mut self, body: Incoming, request: &Request, cx: &mut Context<Self>) -> Result {
        use Incoming::{Add, Broadcast, Poll, Read, Send, Total, Write};

        match (body, self.form) {
            (Add { delta }, Form::Kv) => counter::add(delta, request, cx),
            (Add { delta }, Form::Direct) => counter::add_directly(delta, request, cx),
            (Add { delta }, Form::State) => counter::add_with_state(delta, request, cx),
            (Add { delta }, Form::Timeout) => counter::add_with_timeout(delta, request, cx),
            (Add { delta }, Form::Callbacks) => counter::with_callbacks(Some(delta), cx.defer(request), cx),
            (Read, Form::Kv) => counter::read(request, cx),
            (Read, Form::Direct) => counter::read_directly(request, cx),
            (Read, Form::State) => counter::read_with_state(request, cx),
            (Read, Form::Timeout) => counter::read_with_timeout(request, cx),
            (Read, Form::Callbacks) => counter::with_callbacks(None, cx.defer(request), cx),
            (Send { key, msg }, _) => log::send(key, msg, request, cx),
            (Poll { offsets }, _) => log::poll(offsets, request, cx),
            (Total, Form::Callbacks) => fan_out::join_with_callbacks(request, cx),
            (Total, _) => fan_out::join(request, cx),
            (Write { value }, Form::Callbacks) => {
                fan_out::quorum_with_callback(value, request, cx);
                Ok(())
            }
            (Write { value }, _) => fan_out::quorum(value, request, cx),
            (Broadcast { message }, Form::Callbacks) => fan_out::gossip_without_tasks(message, request, cx),
            (Broadcast { message }, _) => fan_out::gossip(message, request, cx),
        }
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let form = match std::env::args().nth(1).as_deref() {
        Some("kv") => Form::Kv,
        Some("direct") => Form::Direct,
        Some("state") => Form::State,
        Some("timeout") => Form::Timeout,
        Some("callbacks") => Form::Callbacks,
        _ => return Err("expected kv, direct, state, timeout or callbacks".into()),
    };
    // The prepared responses need known ids, of the length that `messenger::run` draws.
    let config = Config { first_call_id: Some(1_000_000_000_000_001), ..Config::default() };
    let options = Options { log_level: None, stats_interval: Duration::MAX, ..Options::default() };
    Ok(run_with(Patterns { form, cache: 0 }, config, &options)?)
}
