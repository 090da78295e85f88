//! `unique-ids` from a counter that only the holder of a lease changes. The lease ends at a date, so the node is wrong if
//! the clocks differ, or if the holder pauses before its write.

use std::process::ExitCode;
use std::time::UNIX_EPOCH;

use messenger::kv::{Cas, Kv, Lin};
use messenger::messages::unique_ids;
use messenger::{Answer, Context, Duration, Handle, Request, RpcError, TypedHandler};
use serde::Serialize;

const LEASE: Duration = Duration::from_secs(1);

/// `messages::unique_ids::Reply` has a string as its id.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    GenerateOk { id: u64 },
}

#[derive(Default)]
struct Holder {
    is_busy: bool,
    /// The date at which the lease of this node ends.
    until: Duration,
}

impl TypedHandler for Holder {
    type Body<'a> = unique_ids::Request;

    fn on_request(
        &mut self,
        _: unique_ids::Request,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        cx.wait(request, async |node| {
            node.until(|this| !this.is_busy).await;
            node.state(|this| this.is_busy = true);
            let id = next_id(&node).await;
            node.state(|this| this.is_busy = false);
            Ok(Answer::with(&Response::GenerateOk { id: id? }))
        })
    }
}

async fn next_id(node: &Handle<Holder>) -> Result<u64, RpcError> {
    let kv = Kv::<Lin, _>::new(node);
    let until = node.state(|this| this.until);
    let now = Duration::from(node.date().duration_since(UNIX_EPOCH).unwrap_or_default());
    if until < now + LEASE / 2 {
        take_lease(&kv, node.cluster().id(), now).await?;
        node.state(|this| this.until = now + LEASE);
    }

    let id = kv.read_or("counter", 0).await?;
    kv.write("counter", id + 1).await?;
    Ok(id)
}

async fn take_lease(kv: &Kv<Lin, Holder>, own_id: &str, now: Duration) -> Result<(), RpcError> {
    let (holder, until): (String, u64) = kv.read_or("lease", Default::default()).await?;
    let is_free = holder == own_id || until < now.as_micros();
    let new_lease = (own_id, (now + LEASE).as_micros());
    if is_free && kv.try_cas_or_create("lease", (holder, until), new_lease).await? == Cas::Swapped {
        return Ok(());
    }
    Err(RpcError::temporarily_unavailable("another node has the lease"))
}

fn main() -> ExitCode {
    messenger::main(Holder::default)
}
