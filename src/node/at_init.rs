//! A handler that is created when the node has its id.

use std::{fmt, mem};

use super::cluster::Cluster;
use super::config::Config;
use super::context::{Backlog, Context};
use super::dispatch::{dispatch, recover, run_ready_tasks};
use super::handler::{Handler, Input, unexpected_record};
use super::request::Request;
use super::running::{HandlerBox, Running};
use crate::assertions::fail_test;
use crate::store::{BadRecord, Records};
use crate::wire::error::RpcError;

/// Creates a node's handler when `init` arrives, so its state can depend on the node's id and peers.
///
/// The result is a [`Handler`], for [`run`](crate::run), `main`, `simulate` and `TestCluster`. The new handler gets its
/// records, and then [`on_init`](Handler::on_init). Until then, the records stay in memory.
///
/// ```no_run
/// use messenger::{Cluster, Context, Handler, Request, RpcError};
///
/// struct Follower {
///     leader: String,
/// }
///
/// impl Follower {
///     fn new(cluster: &Cluster) -> Self {
///         Self { leader: cluster.nodes()[0].clone() }
///     }
/// }
///
/// impl Handler for Follower {
///     fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
///         cx.reply(request, "leader_ok").field("leader", &self.leader).send()
///     }
/// }
///
/// fn main() -> std::io::Result<()> {
///     messenger::run(messenger::at_init(Follower::new))
/// }
/// ```
pub fn at_init<H: Handler>(new: impl FnOnce(&Cluster) -> H + 'static) -> AtInit<H> {
    AtInit { new: Some(Box::new(new)), records: Records::default(), accepts_copies: false, running: None }
}

/// A handler of type `H` that exists from `init` on: see [`at_init`].
pub struct AtInit<H> {
    new: Option<Constructor<H>>,
    records: Records,
    accepts_copies: bool,
    /// The callbacks of `H` have other types than those of `AtInit<H>`, so the node cannot store them.
    running: Option<Running<H>>,
}

type Constructor<H> = Box<dyn FnOnce(&Cluster) -> H>;

impl<H> AtInit<H> {
    /// The handler, or `None` before `init`.
    pub fn get(&self) -> Option<&H> {
        self.running.as_ref().map(|running| running.handler.get())
    }

    /// Lets the node start with a copy of a data folder. [`Handler::accepts_copied_data`] of `H` has no effect, because
    /// the folder is opened before `init`.
    #[must_use]
    pub fn accepting_copied_data(self) -> Self {
        Self { accepts_copies: true, ..self }
    }
}

impl<H> Running<H> {
    /// Returns the handler, and the same turn for its type.
    fn enter<'a>(
        &'a mut self,
        cx: &'a mut Context<'_, AtInit<H>>,
    ) -> (&'a mut HandlerBox<H>, Context<'a, H>) {
        (&mut self.handler, Context { core: cx.core, continuations: &mut self.continuations, out: cx.out })
    }
}

impl<H: Handler> Handler for AtInit<H> {
    fn config() -> Config {
        H::config()
    }

    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        let Some(new) = self.new.take() else { return };
        let mut handler = new(cx.cluster());

        for (record, number) in mem::take(&mut self.records).iter().zip(1..) {
            if let Err(error) = recover(&mut handler, record) {
                fail_test(format!("the node can read its log; record {number}: {error}"));
                cx.core.bad_record = Some((number, error));
                return;
            }
        }

        let running = self.running.insert(Running::new(handler, &cx.core.config));
        if let Some(wake) = cx.continuations.inbox.wake.clone() {
            running.continuations.set_wake(wake);
        }

        let (handler, mut cx) = running.enter(cx);
        handler.on_init(&mut cx);
        run_ready_tasks(handler, &mut cx);
    }

    /// Gets requests only if the constructor has panicked or a record was unreadable.
    fn on_request(&mut self, _: &Request<'_>, _: &mut Context<'_, Self>) -> Result<(), RpcError> {
        Err(RpcError::temporarily_unavailable("this node could not start: see its log"))
    }

    fn accepts_copied_data(&self) -> bool {
        self.accepts_copies
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        if self.new.is_none() {
            // The constructor has panicked.
            return Err(unexpected_record(record));
        }
        self.records.push(record);
        Ok(())
    }

    #[inline(always)]
    fn __delegate(&mut self, input: Input<'_>, cx: &mut Context<'_, Self>) -> Option<bool> {
        let (handler, mut cx) = self.running.as_mut()?.enter(cx);
        Some(dispatch(handler, input, &mut cx))
    }

    fn __backlog(&self) -> Option<Backlog> {
        let Running { handler, continuations } = self.running.as_ref()?;
        Some(handler.__backlog().unwrap_or_else(|| continuations.backlog()))
    }
}

impl<H: fmt::Debug> fmt::Debug for AtInit<H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AtInit").field("handler", &self.get()).finish_non_exhaustive()
    }
}
