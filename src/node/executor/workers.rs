//! The state of a node for closures that block: see [`Handle::blocking`](crate::node::Handle::blocking).

use std::io;
use std::sync::Arc;

use fastrand::Rng;

/// Code for another thread.
pub(crate) type Job = Box<dyn FnOnce() + Send>;

/// Runs a job on another thread, or fails if there is no thread.
type Spawn = Box<dyn FnMut(Job) -> io::Result<()>>;

pub(in crate::node) struct Workers {
    /// `None` in a simulation.
    pub(in crate::node) spawn: Option<Spawn>,
    /// Each closure has a clone until it ends, so the count of references is their number plus one.
    pub(super) in_progress: Arc<()>,
    /// Draws simulated times. With the handler's generator, a handler would get other numbers than in a process.
    pub(in crate::node) rng: Rng,
}

impl Workers {
    pub(in crate::node) fn new(seed: u64) -> Self {
        Self { spawn: None, in_progress: Arc::default(), rng: Rng::with_seed(!seed) }
    }
}
