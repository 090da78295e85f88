//! Builds a call to several nodes that needs only some responses.

use std::fmt;
use std::pin::Pin;

use serde_core::Serialize;

use super::table::Caller;
use super::tally::Tally;
use super::votes::{NoQuorum, Votes};
use crate::label::Label;
use crate::node::call::outcome::Reply;
use crate::node::context::Context;
use crate::node::executor::awaited::{Awaited, NewWork};
use crate::node::executor::handle::Handle;
use crate::node::executor::shared::{Command, Shared};
use crate::node::executor::waiters::{Completion, WaiterKey};
use crate::node::output::fields::{NewBody, builder};
use crate::rpc::retry::Policy;

/// A quorum call that is being built: see [`Handle::quorum_with`]. `S` is the handle or the context.
///
/// The call sends one body to each receiver. It ends when enough of them have given an accepted response, or when that is
/// impossible. Then it stops retrying and ignores further responses, but the other receivers can still handle the request.
///
/// The request to the node itself is an ordinary message, through stdout and the network.
#[must_use = "a quorum call is sent by `then` or `.await`"]
pub struct QuorumCall<S> {
    sender: S,
    tally: Box<Tally>,
}

impl<H: 'static> Handle<H> {
    /// Starts a call to all nodes that needs a majority: add its fields, then `.await` the [`Votes`].
    ///
    /// Alternative to [`quorum_with`](Self::quorum_with): choose it if you do not derive serde's traits, or for a `type`
    /// that is known only at run time.
    pub fn quorum(&self, kind: &str) -> QuorumCall<Self> {
        QuorumCall { tally: new_tally(&self.shared, |body| body.fill_with_kind(kind)), sender: self.clone() }
    }

    /// Calls all nodes, this one included, and waits for a majority. `.await` the [`Votes`].
    ///
    #[cfg_attr(feature = "serde", doc = "```")]
    #[cfg_attr(not(feature = "serde"), doc = "```ignore")]
    /// # #[derive(serde::Serialize)]
    /// # #[serde(rename_all = "snake_case")]
    /// # enum PeerMessage { Vote { term: u64 } }
    /// # #[derive(serde::Deserialize)]
    /// # struct Ballot { granted: bool, term: u64 }
    /// # let _ = messenger::handler_fn(|request, cx| cx.wait(request, async |node| {
    /// let call = node.quorum_with(&PeerMessage::Vote { term: 7 });
    /// let votes = call.accept(|reply| matches!(reply.parse(), Ok(Ballot { granted: true, .. }))).await?;
    /// for (voter, reply) in &votes.accepted {
    ///     eprintln!("{voter} is in term {}", reply.parse::<Ballot>()?.term);
    /// }
    /// # Ok(messenger::Answer::new("done"))
    /// # }));
    /// ```
    pub fn quorum_with(&self, body: &(impl Serialize + ?Sized)) -> QuorumCall<Self> {
        QuorumCall { tally: new_tally(&self.shared, |new| new.fill_with_value(body)), sender: self.clone() }
    }
}

impl<H> Context<'_, H> {
    /// Starts a call to all nodes, this one included, that needs a majority. Add fields, then send it with
    /// [`then`](QuorumCall::then).
    ///
    /// Alternative to [`quorum_with`](Self::quorum_with): choose it if you do not derive serde's traits, or for a `type`
    /// that is known only at run time.
    ///
    /// The call borrows `cx`, so put `cx.peers()` and `cx.cluster().majority()` into variables first.
    pub fn quorum(&mut self, kind: &str) -> QuorumCall<Context<'_, H>> {
        let tally = new_tally(&self.continuations.tasks.shared, |body| body.fill_with_kind(kind));
        QuorumCall { sender: self.reborrow(), tally }
    }

    /// Starts a quorum call with a body: see [`quorum`](Self::quorum).
    ///
    /// Alternative to [`Handle::quorum_with`]: choose it in a state machine such as Raft, whose
    /// [callback](QuorumCall::then) needs the state at once.
    pub fn quorum_with(&mut self, body: &(impl Serialize + ?Sized)) -> QuorumCall<Context<'_, H>> {
        let tally = new_tally(&self.continuations.tasks.shared, |new| new.fill_with_value(body));
        QuorumCall { sender: self.reborrow(), tally }
    }
}

/// `fill` gets a body without members, and has to set its type.
#[inline(always)]
fn new_tally<H, C>(shared: &Shared<H, C>, fill: impl FnOnce(&mut NewBody)) -> Box<Tally> {
    let mut tally = shared.waiters.borrow_mut().new_tally();
    fill(&mut tally.body);
    tally
}

impl<S> QuorumCall<S> {
    /// Sets the receivers. A repeated name counts once. The default is all nodes.
    ///
    /// The call still [needs](Self::needs) a majority of the whole cluster. A node that has voted for itself needs one less:
    ///
    #[cfg_attr(feature = "serde", doc = "```")]
    #[cfg_attr(not(feature = "serde"), doc = "```ignore")]
    /// # #[derive(serde::Serialize)]
    /// # #[serde(rename_all = "snake_case")]
    /// # enum PeerMessage { Vote }
    /// # let _ = messenger::handler_fn(|request, cx| cx.wait(request, async |node| {
    /// let cluster = node.cluster();
    /// let votes = node.quorum_with(&PeerMessage::Vote).to(cluster.peers()).needs(cluster.majority() - 1).await?;
    /// # Ok(messenger::Answer::new("done"))
    /// # }));
    /// ```
    pub fn to(mut self, nodes: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let Tally { rules, receivers, .. } = &mut *self.tally;
        rules.has_receivers = true;
        receivers.clear();
        for node in nodes {
            let name = node.as_ref();
            if !receivers.iter().any(|known| known.is(name)) {
                receivers.push(Label::new(name));
            }
        }
        self
    }

    /// Sets the number of accepted responses that the call needs. The default is [`Cluster::majority`].
    ///
    /// If there are fewer receivers, the call fails and sends nothing.
    ///
    /// [`Cluster::majority`]: crate::node::Cluster::majority
    pub const fn needs(mut self, count: usize) -> Self {
        self.tally.rules.needed = Some(count);
        self
    }

    /// Counts only responses for which `accepts` returns `true`. An error never counts. By default, all others do.
    ///
    /// If `accepts` panics, the response is rejected. A second call of this method replaces the first condition.
    pub fn accept(mut self, accepts: impl FnMut(&Reply<'_>) -> bool + 'static) -> Self {
        self.tally.rules.accepts = Some(Box::new(accepts));
        self
    }

    /// Sets the attempts and timeouts for each receiver. The default is one attempt of 1 s.
    pub const fn policy(mut self, policy: Policy) -> Self {
        self.tally.rules.policy = Some(policy);
        self
    }

    /// Makes the request take effect at most once at each receiver: see [`Call::exactly_once`](crate::node::Call::exactly_once).
    pub const fn exactly_once(mut self) -> Self {
        self.tally.rules.is_once = true;
        self
    }
}

impl<H: 'static> QuorumCall<Context<'_, H>> {
    /// Sends the requests. `callback` gets the result once, after the calling code has returned, also if no request could be sent.
    ///
    /// Alternative to [`Handle::quorum_with`]: choose it in a state machine such as Raft, whose callback needs the state at
    /// once.
    pub fn then(
        mut self,
        callback: impl FnOnce(&mut H, Result<Votes, NoQuorum>, &mut Context<'_, H>) + 'static,
    ) {
        self.sender.start_quorum(self.tally, Caller::Callback(Box::new(callback)));
    }
}

/// If the future is dropped, the call is cancelled.
impl<H: 'static> IntoFuture for QuorumCall<Handle<H>> {
    type Output = Result<Votes, NoQuorum>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output>>>;

    fn into_future(self) -> Self::IntoFuture {
        let mut awaited = Awaited::new(self.sender.shared, self.tally);
        Box::pin(async move {
            let Completion::Votes(mut tally) = (&mut awaited).await else {
                unreachable!("the work is a quorum call")
            };

            let result = tally.take_result();
            awaited.shared.waiters.borrow_mut().recycle_tally(tally);
            result
        })
    }
}

impl NewWork for Box<Tally> {
    fn queue<H, C>(mut self, waiter: WaiterKey, shared: &Shared<H, C>) {
        self.origin = shared.origin.get();
        self.cancellation.clone_from(&shared.current.borrow());
        shared.push(Command::SendQuorum(waiter, self));
    }
}

impl<S> fmt::Debug for QuorumCall<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Tally { rules, receivers, .. } = &*self.tally;
        let names: Vec<_> = receivers.iter().map(Label::as_str).collect();
        f.debug_struct("QuorumCall")
            .field("receivers", &rules.has_receivers.then_some(names))
            .field("needed", &rules.needed)
            .finish_non_exhaustive()
    }
}

builder! { [S] QuorumCall<S>, tally }
