//! A node without a drain timeout, which keeps the program's panic hook and logger.

use messenger::{Config, Duration, Options, RpcError, handler_fn};

fn main() -> std::io::Result<()> {
    std::panic::set_hook(Box::new(|_| eprintln!("the program's own hook")));
    let handler = handler_fn(|request, cx| match request.kind() {
        "echo" => cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send(),
        "panic" => panic!("on request"),
        kind => Err(RpcError::not_supported(kind)),
    });
    let options =
        Options { drain_timeout: Duration::MAX, log_level: None, log_panics: false, ..Options::default() };
    messenger::run_with(handler, Config::default(), &options)
}
