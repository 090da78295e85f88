//! A node and its own workload. It has a bug: each node has a separate lock. `lock explore -w lock` finds it.

mod workload;

use std::process::ExitCode;

use messenger::cli::NodeProgram;
use messenger::{Context, ErrorCode, Request, RpcError, TypedHandler};
use serde::{Deserialize, Serialize};

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum LockRequest {
    Acquire,
    Release,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum LockResponse {
    AcquireOk,
    ReleaseOk,
}

#[derive(Default)]
struct SeparateLock {
    is_held: bool,
}

impl TypedHandler for SeparateLock {
    type Body<'a> = LockRequest;

    fn on_request(
        &mut self,
        body: LockRequest,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        match body {
            LockRequest::Acquire if self.is_held => {
                Err(RpcError::new(ErrorCode::TEMPORARILY_UNAVAILABLE, "a client holds the lock"))
            }
            LockRequest::Acquire => {
                self.is_held = true;
                cx.reply_with(request, &LockResponse::AcquireOk)
            }
            LockRequest::Release => {
                self.is_held = false;
                cx.reply_with(request, &LockResponse::ReleaseOk)
            }
        }
    }
}

fn main() -> ExitCode {
    NodeProgram::new(SeparateLock::default).workload(&workload::Lock).run()
}
