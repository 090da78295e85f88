//! `g-counter` with Maelstrom's service `seq-kv` alone, as in the fourth Gossip Glomers exercise.
//!
//! Each node has a total under its own key, so no two nodes change the same key. Requests that arrive during a change are
//! combined into the next change.
//!
//! All nodes see the changes in the same order, but a node that only reads can get an old state. After a write, it gets the
//! newest state. So to handle a read, a node first changes its own total, and then reads all totals. Each written total has a
//! new mark, because the service can apply a write of the same value to an old state.

use std::mem;

use futures_util::future::try_join_all;

use super::{service_timeout, start_name};
use crate::json::value::Value;
use crate::kv::{Kv, Seq};
use crate::node::{Config, Context, Deferred, Handle, Handler, Request};
use crate::time::Duration;
use crate::wire::error::RpcError;

/// Maximum waiting requests. Further requests get error 11.
const WAITING_MAX: usize = 10_000;

/// The node: see the [module](self).
#[derive(Debug)]
pub struct SeqKvCounter {
    /// The timeout of a call to the service.
    timeout: Duration,
    /// The waiting additions, each with its delta.
    adds: Vec<(Deferred, i64)>,
    reads: Vec<Deferred>,
    /// The name of this start of the node, and the number of its changes. Together, they form the mark of a change.
    start_name: String,
    changes: u64,
}

/// Requests that one change handles.
struct Batch {
    adds: Vec<(Deferred, i64)>,
    reads: Vec<Deferred>,
    mark: String,
}

/// The total of a node, and the mark of its last change.
type Total = (i128, String);

impl SeqKvCounter {
    /// Creates a node that responds within this time, if each call to the service takes less than half of this time.
    #[inline]
    pub const fn new(answer_within: Duration) -> Self {
        Self {
            timeout: service_timeout(answer_within),
            adds: Vec::new(),
            reads: Vec::new(),
            start_name: String::new(),
            changes: 0,
        }
    }
}

/// Responds within the default time of a node.
impl Default for SeqKvCounter {
    #[inline]
    fn default() -> Self {
        Self::new(Config::default().answer_within)
    }
}

impl Handler for SeqKvCounter {
    #[inline]
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.start_name = start_name(cx);
        cx.spawn(Self::work).expect("no other task runs");
    }

    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        if self.adds.len() + self.reads.len() >= WAITING_MAX {
            let text = format!("{WAITING_MAX} requests wait, which is the maximum");
            return Err(RpcError::temporarily_unavailable(text));
        }

        match request.kind() {
            "add" => {
                let not_negative = |delta: Value<'_>| delta.as_i64().filter(|&delta| delta >= 0);
                let delta = request.typed("delta", "an integer of 64 bits, not negative", not_negative)?;
                self.adds.push((cx.defer(request), delta));
            }
            "read" => self.reads.push(cx.defer(request)),
            kind => return Err(RpcError::not_supported(kind)),
        }
        Ok(())
    }
}

impl SeqKvCounter {
    /// Handles the requests that wait, in batches.
    #[inline]
    async fn work(node: Handle<Self>) -> Result<(), RpcError> {
        let kv = Kv::<Seq, _>::new(&node).within(node.with(|this, _| this.timeout).await);
        let cluster = node.cluster();

        loop {
            node.until(|this| !this.adds.is_empty() || !this.reads.is_empty()).await;
            let Batch { adds, reads, mark } = node.with(Self::take_batch).await;

            let delta: i128 = adds.iter().map(|&(_, delta)| i128::from(delta)).sum();
            let add = |(total, _): &Total| (total + delta, mark.clone());
            let error = kv.update(key(cluster.id()), Total::default(), add).await.err().map(RpcError::from);
            let add_error = error.clone();
            node.with(move |_, cx| respond_to_adds(adds, add_error.as_ref(), cx)).await;

            let sum = match error {
                Some(error) => Err(error),
                None if reads.is_empty() => Ok(0),
                None => sum_of_totals(&kv, cluster.nodes()).await,
            };
            node.with(move |_, cx| respond_to_reads(reads, &sum, cx)).await;
        }
    }

    /// Takes the waiting requests, and a mark for their change.
    #[inline]
    fn take_batch(&mut self, _: &mut Context<'_, Self>) -> Batch {
        self.changes += 1;
        Batch {
            adds: mem::take(&mut self.adds),
            reads: mem::take(&mut self.reads),
            mark: format!("{} {}", self.start_name, self.changes),
        }
    }
}

#[inline]
async fn sum_of_totals(kv: &Kv<Seq, SeqKvCounter>, nodes: &[String]) -> Result<i128, RpcError> {
    let reads = nodes.iter().map(|node| kv.read_or(key(node), Total::default()));
    let totals = try_join_all(reads).await?;
    Ok(totals.iter().map(|(total, _)| total).sum())
}

#[inline]
fn respond_to_adds(adds: Vec<(Deferred, i64)>, error: Option<&RpcError>, cx: &mut Context<'_, SeqKvCounter>) {
    for (client, _) in adds {
        match error {
            // If the client has timed out, the response is dropped, which is no error.
            None => drop(cx.answer(client, "add_ok").send()),
            Some(error) => cx.answer_error(client, error),
        }
    }
}

#[inline]
fn respond_to_reads(reads: Vec<Deferred>, sum: &Result<i128, RpcError>, cx: &mut Context<'_, SeqKvCounter>) {
    for client in reads {
        match sum {
            Ok(sum) => drop(cx.answer(client, "read_ok").field("value", sum).send()),
            Err(error) => cx.answer_error(client, error),
        }
    }
}

#[inline]
fn key(node: &str) -> String {
    format!("total of {node}")
}
