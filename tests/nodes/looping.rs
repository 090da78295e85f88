//! A node whose handler loops at its first request.

use std::process::ExitCode;

use messenger::{Context, Handler, Request, RpcError};

#[derive(Default)]
struct Looping;

impl Handler for Looping {
    fn on_request(&mut self, _: &Request<'_>, _: &mut Context<'_, Self>) -> Result<(), RpcError> {
        println!("the handler loops");
        loop {
            std::thread::park();
        }
    }
}

fn main() -> ExitCode {
    messenger::main(Looping::default)
}
