//! A node for unique ids that logs each id. It counts from 0 again after a restart.

use std::process::ExitCode;

use log::info;
use messenger::{Context, Handler, Request, RpcError};

#[derive(Default)]
struct Logging {
    count: u64,
}

impl Handler for Logging {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let id = format!("{}-{}", cx.id(), self.count);
        self.count += 1;
        info!("generated {id}");
        cx.reply(request, "generate_ok").field("id", id).send()
    }
}

fn main() -> ExitCode {
    messenger::main(Logging::default)
}
