//! An echo node that prints a line with `eprintln!` for each request.

use messenger::handler_fn;

fn main() -> std::io::Result<()> {
    messenger::run(handler_fn(|request, cx| {
        eprintln!("{}", "#".repeat(60));
        cx.reply(request, "echo_ok").send()
    }))
}
