//! Requests that cause a call to each peer: a join, a quorum and gossip.

use std::cell::Cell;
use std::hint::black_box;
use std::rc::Rc;

use futures_util::future::try_join_all;
use messenger::node::Deferred;
use messenger::{Answer, Duration, Policy, Request, Result};

use crate::Cx;
use crate::messages::{Ballot, Number, Outgoing};

const RETRY: Policy = Policy::backoff(100, Duration::from_secs(2), Duration::from_secs(8));

/// Responds with the sum of the values of all peers.
pub fn join(request: &Request, cx: &mut Cx) -> Result {
    let peers = cx.peers();
    cx.wait(request, async move |node| {
        let calls = peers.map(|peer| node.call_with(&peer, &Outgoing::Get).into_future());
        let mut value = 0;
        for reply in try_join_all(calls).await? {
            value += reply.parse::<Number>()?.value;
        }
        Ok(Answer::with(&Outgoing::TotalOk { value }))
    })
}

/// The state that the callbacks of one join share.
struct Join {
    later: Cell<Option<Deferred>>,
    sum: Cell<i64>,
    missing: Cell<usize>,
}

impl Join {
    /// Adds the value of one peer, and responds after the last one.
    fn add(&self, value: i64, cx: &mut Cx) {
        self.sum.set(self.sum.get() + value);
        self.missing.set(self.missing.get() - 1);
        if self.missing.get() == 0 {
            let later = self.later.take().expect("only one value is the last");
            cx.answer_with(later, &Outgoing::TotalOk { value: self.sum.get() }).expect("it is JSON");
        }
    }
}

pub fn join_with_callbacks(request: &Request, cx: &mut Cx) -> Result {
    let later = Cell::new(Some(cx.defer(request)));
    let join = Rc::new(Join { later, sum: Cell::new(0), missing: Cell::new(cx.peers().len()) });
    for peer in cx.peers() {
        let join = Rc::clone(&join);
        cx.call_with(&peer, &Outgoing::Get).then(move |_, outcome, cx| {
            if let Ok(Number { value }) = outcome.and_then(|reply| reply.parse()) {
                join.add(value, cx);
            }
        })?;
    }
    Ok(())
}

/// Responds when a majority, including this node, has granted its vote.
pub fn quorum(value: i64, request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        let cluster = node.cluster();
        let call =
            node.quorum_with(&Outgoing::Vote { value }).to(cluster.peers()).needs(cluster.majority() - 1);
        black_box(call.accept(|reply| matches!(reply.parse(), Ok(Ballot { granted: true }))).await?);
        Ok(Answer::with(&Outgoing::WriteOk))
    })
}

pub fn quorum_with_callback(value: i64, request: &Request, cx: &mut Cx) {
    let (later, peers, needed) = (cx.defer(request), cx.peers(), cx.cluster().majority() - 1);
    cx.quorum_with(&Outgoing::Vote { value })
        .to(peers)
        .needs(needed)
        .accept(|reply| matches!(reply.parse(), Ok(Ballot { granted: true })))
        .then(move |_, votes, cx| match votes {
            Ok(_) => cx.answer_with(later, &Outgoing::WriteOk).expect("it is JSON"),
            Err(error) => cx.answer_error(later, &error.into()),
        });
}

/// Responds at once, and spawns a task for the retried call to each peer.
pub fn gossip(message: i64, request: &Request, cx: &mut Cx) -> Result {
    for peer in cx.peers() {
        cx.spawn(async move |node| {
            node.call_with(&peer, &Outgoing::Gossip { message }).policy(RETRY).await?;
            Ok(())
        })?;
    }
    cx.reply_with(request, &Outgoing::BroadcastOk)
}

pub fn gossip_without_tasks(message: i64, request: &Request, cx: &mut Cx) -> Result {
    for peer in cx.peers() {
        cx.call_with(&peer, &Outgoing::Gossip { message }).policy(RETRY).forget()?;
    }
    cx.reply_with(request, &Outgoing::BroadcastOk)
}
