//! The nodes that are measured: `node` for the course's messages, `node echo` and `node typed` for echoes as the
//! documentation writes them. They have the library alone, as users' nodes do.
//!
//! With `--untimed` as its last argument, a slow node does the same work as a fast one.

use messenger::messages::echo;
use messenger::nodes::course::Messenger;
use messenger::{Config, Context, Duration, Handler, Options, Request, RpcError};

struct Echo;

impl Handler for Echo {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "echo" => cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send(),
            kind => Err(RpcError::not_supported(kind)),
        }
    }
}

struct Typed;

impl Handler for Typed {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let echo::Request::Echo { echo } = request.parse()?;
        cx.reply_with(request, &echo::Reply::EchoOk { echo })
    }
}

fn main() -> std::io::Result<()> {
    // `perf/flood` has to know the numbers of calls.
    let mut config = Config { first_call_id: Some(0), ..Config::default() };
    let mut options = Options { log_level: None, ..Options::default() };
    if std::env::args().any(|argument| argument == "--untimed") {
        config.answer_within = Duration::from_secs(600);
        options.stats_interval = Duration::MAX;
    }
    match std::env::args().nth(1).as_deref() {
        Some("echo") => messenger::run_with(Echo, config, &options),
        Some("typed") => messenger::run_with(Typed, config, &options),
        _ => messenger::run_with(Messenger::default(), config, &options),
    }
}
