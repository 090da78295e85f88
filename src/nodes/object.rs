//! `bank`, `queue` and `counter`: a value under one key of Maelstrom's service `lin-kv`, which all nodes share.
//!
//! Each change is a compare-and-set of the whole value, so it takes effect at one moment. After a timeout, the node does not
//! retry the change, and the client gets error 0: the change may have taken effect.

use std::collections::BTreeMap;

use super::service_timeout;
use crate::json::value::Value;
use crate::kv::{Kv, Lin};
use crate::node::{Answer, Context, Handle, Handler, Request};
use crate::time::Duration;
use crate::wire::error::{ErrorCode, RpcError};

/// The initial balance of each account in a bank.
const BALANCES: [i64; 8] = [10; 8];

/// The object that the nodes share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Accounts with a constant total.
    Bank,
    /// A queue. Each element is dequeued at most once.
    Queue,
    /// A counter.
    Counter,
}

/// A node for one kind of object: see the [module](self).
#[derive(Debug)]
pub struct Object {
    kind: Kind,
    timeout: Duration,
}

impl Object {
    /// A node that responds within this time.
    #[inline]
    pub const fn new(kind: Kind, answer_within: Duration) -> Self {
        Self { kind, timeout: service_timeout(answer_within) }
    }
}

impl Handler for Object {
    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match (self.kind, request.kind()) {
            (Kind::Bank, "transfer") => self.transfer(request, cx),
            (Kind::Bank, "read") => self.read_balances(request, cx),
            (Kind::Queue, "enqueue") => self.enqueue(request, cx),
            (Kind::Queue, "dequeue") => self.dequeue(request, cx),
            (Kind::Counter, "add") => self.add(request, cx),
            (Kind::Counter, "read") => self.read_sum(request, cx),
            (_, kind) => Err(RpcError::not_supported(kind)),
        }
    }
}

impl Object {
    #[inline]
    fn transfer(&self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let from = request.typed("from", "an account from 0 to 7", account)?;
        let to = request.typed("to", "an account from 0 to 7", account)?;
        let amount = request
            .typed("amount", "a positive integer", |value| value.as_i64().filter(|&amount| amount > 0))?;

        let timeout = self.timeout;
        cx.wait(request, async move |node| {
            let mut is_covered = false;
            let transfer = |balances: &Vec<i64>| {
                let mut balances = balances.clone();
                is_covered = balances[from] >= amount;
                if is_covered {
                    balances[from] -= amount;
                    balances[to] += amount;
                }
                balances
            };
            service(&node, timeout).update("balances", BALANCES.to_vec(), transfer).await?;

            if !is_covered {
                let text = format!("account {from} has less than {amount}");
                return Err(RpcError::new(ErrorCode::PRECONDITION_FAILED, text));
            }
            Ok(Answer::new("transfer_ok"))
        })
    }

    #[inline]
    fn read_balances(&self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let timeout = self.timeout;
        cx.wait(request, async move |node| {
            let balances = service(&node, timeout).read_or("balances", BALANCES.to_vec()).await?;
            let names = (0..).map(|account: usize| account.to_string());
            let balances: BTreeMap<String, i64> = names.zip(balances).collect();
            Ok(Answer::new("read_ok").field("balances", balances))
        })
    }

    #[inline]
    fn enqueue(&self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let element = request.typed("element", "an integer of 64 bits", Value::as_i64)?;
        let timeout = self.timeout;
        cx.wait(request, async move |node| {
            let enqueue = |queue: &Vec<i64>| [&queue[..], &[element]].concat();
            service(&node, timeout).update("queue", Vec::new(), enqueue).await?;
            Ok(Answer::new("enqueue_ok"))
        })
    }

    #[inline]
    fn dequeue(&self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let timeout = self.timeout;
        cx.wait(request, async move |node| {
            let mut first = None;
            let dequeue = |queue: &Vec<i64>| {
                first = queue.first().copied();
                queue.iter().skip(1).copied().collect()
            };
            service(&node, timeout).update("queue", Vec::new(), dequeue).await?;
            Ok(Answer::new("dequeue_ok").field("element", first))
        })
    }

    #[inline]
    fn add(&self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let delta = request.typed("delta", "an integer of 64 bits", Value::as_i64)?;
        let timeout = self.timeout;
        cx.wait(request, async move |node| {
            service(&node, timeout).update("sum", 0_i64, |sum| sum.saturating_add(delta)).await?;
            Ok(Answer::new("add_ok"))
        })
    }

    #[inline]
    fn read_sum(&self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let timeout = self.timeout;
        cx.wait(request, async move |node| {
            let sum = service(&node, timeout).read_or("sum", 0_i64).await?;
            Ok(Answer::new("read_ok").field("value", sum))
        })
    }
}

#[inline]
fn service(node: &Handle<Object>, timeout: Duration) -> Kv<Lin, Object> {
    Kv::new(node).within(timeout)
}

/// Parses the number of an account.
#[inline]
fn account(value: Value<'_>) -> Option<usize> {
    usize::try_from(value.as_i64()?).ok().filter(|&account| account < BALANCES.len())
}
