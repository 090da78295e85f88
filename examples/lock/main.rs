//! A node and its own workload. It has a bug: each node has a separate lock. `lock explore -w lock` finds it.

mod workload;

use std::process::ExitCode;

use messenger::cli::NodeProgram;
use messenger::{Context, ErrorCode, Handler, Request, RpcError};

#[derive(Default)]
struct SeparateLock {
    is_held: bool,
}

impl Handler for SeparateLock {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "acquire" if self.is_held => {
                Err(RpcError::new(ErrorCode::TEMPORARILY_UNAVAILABLE, "a client holds the lock"))
            }
            "acquire" => {
                self.is_held = true;
                cx.reply(request, "acquire_ok").send()
            }
            "release" => {
                self.is_held = false;
                cx.reply(request, "release_ok").send()
            }
            kind => Err(RpcError::not_supported(kind)),
        }
    }
}

fn main() -> ExitCode {
    NodeProgram::new(SeparateLock::default).workload(&workload::Lock).run()
}
