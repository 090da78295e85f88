//! The handlers of named requests that wait, or whose results wait for a commit.

use std::collections::HashMap;

use foldhash::fast::FixedState;

use super::journal::State;
use super::received::Run;
use crate::rpc::effects::Origin;

/// The handlers of named requests whose results are not durable.
#[derive(Debug, Default)]
pub(in crate::node) struct Waiting {
    pub(super) deferred: HashMap<Origin, Handler, FixedState>,
    /// The deferred ones that have used the state since the last records.
    pub(super) unsaved: Vec<Origin>,
    /// The handlers that have ended since the last commit has started.
    pub(in crate::node) uncommitted: Vec<(Origin, Run)>,
}

#[derive(Debug)]
pub(super) struct Handler {
    pub(super) run: Run,
    pub(super) has_used_state: bool,
    /// The state of its call in the log: running or awaited.
    pub(super) saved: State,
}

impl Waiting {
    pub(in crate::node) fn run_of(&self, origin: Origin) -> Option<Run> {
        self.deferred.get(&origin).map(|handler| handler.run)
    }

    /// The calls that the log has as running.
    pub(super) fn saved_runs(&self) -> impl Iterator<Item = Run> {
        self.deferred.values().filter(|handler| handler.saved == State::Running).map(|handler| handler.run)
    }
}
