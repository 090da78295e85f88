//! Commands from other threads.

use std::fmt;
use std::sync::{Arc, Weak};

use super::context::{Context, RemoteCommand};
use super::inbox::{Inbox, Queue, WakeNode, lock};

/// Why a node does not accept a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RemoteError {
    /// The queue is full: see [`Config::max_remote`](super::Config::max_remote).
    Full,
    /// The node has ended.
    Gone,
}

impl fmt::Display for RemoteError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Full => "the node's queue of commands is full",
            Self::Gone => "the node has ended",
        })
    }
}

impl std::error::Error for RemoteError {}

/// Runs code in the node from other threads. The handle can be cloned: see [`Context::remote`].
pub struct Remote<H> {
    queue: Weak<Queue<RemoteCommand<H>>>,
    limit: usize,
    wake: Option<WakeNode>,
}

impl<H> Remote<H> {
    /// Runs `command` soon on the node's thread, with exclusive access to the handler and the node.
    ///
    /// # Errors
    /// If the queue is full or the node has ended. `command` is dropped then.
    pub fn run(
        &self,
        command: impl FnOnce(&mut H, &mut Context<'_, H>) + Send + 'static,
    ) -> Result<(), RemoteError> {
        let queue = self.queue.upgrade().ok_or(RemoteError::Gone)?;
        let mut commands = lock(&queue);
        if commands.len() >= self.limit {
            return Err(RemoteError::Full);
        }
        commands.push_back(Box::new(command));
        drop(commands);

        if let Some(wake) = &self.wake {
            wake();
        }
        Ok(())
    }
}

impl<H> Clone for Remote<H> {
    fn clone(&self) -> Self {
        Self { queue: Weak::clone(&self.queue), limit: self.limit, wake: self.wake.clone() }
    }
}

impl<H> fmt::Debug for Remote<H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Remote").field("limit", &self.limit).finish_non_exhaustive()
    }
}

impl<H> Context<'_, H> {
    /// Returns a handle for other threads, which runs code in this node. The queue holds up to
    /// [`Config::max_remote`](super::Config::max_remote) commands.
    ///
    /// Alternative to [`Handle::blocking`](super::Handle::blocking): choose it for a thread that you start yourself, and
    /// that runs code in the node repeatedly.
    ///
    /// A simulation does not wait for your threads, so missing responses make its verdict unknown. Missing values also make
    /// it unknown, unless the test has killed a node. Test such a program with `--bin`.
    ///
    /// ```
    /// # use messenger::{Context, Handler, Request, RpcError};
    /// # struct Counter { ticks: u64 }
    /// # impl Handler for Counter {
    /// fn on_init(&mut self, cx: &mut Context<'_, Self>) {
    ///     let remote = cx.remote();
    ///     std::thread::spawn(move || {
    ///         // Code that blocks.
    ///         while remote.run(|this, _| this.ticks += 1).is_ok() {
    ///             std::thread::sleep(std::time::Duration::from_secs(1));
    ///         }
    ///     });
    /// }
    /// # fn on_request(&mut self, _: &Request<'_>, _: &mut Context<'_, Self>) -> Result<(), RpcError> { Ok(()) }
    /// # }
    /// ```
    pub fn remote(&mut self) -> Remote<H> {
        let Inbox { queue, wake, .. } = &mut self.continuations.inbox;
        let queue = Arc::downgrade(queue.get_or_insert_default());
        Remote { queue, limit: self.core.config.max_remote, wake: wake.clone() }
    }
}
