//! When and where an operation happened, and whether it took effect.

use std::fmt;

use crate::time::Instant;
use crate::workbench::text::format::Seconds;

/// The result of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Completion {
    /// The operation took effect.
    Ok,
    /// The operation did not take effect.
    Fail,
    /// The operation is indeterminate: it can have taken effect, or can take effect at any later time.
    Info,
}

/// The times of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Interval {
    /// The time of the request.
    pub invoked: Instant,
    /// The time of the response or the timeout.
    pub completed: Instant,
}

/// A node and a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Place {
    /// The number in the node's name.
    pub node: usize,
    /// The time, usually the time of a response.
    pub at: Instant,
}

/// The node number in histories that do not name the node.
pub const UNKNOWN_NODE: usize = usize::MAX;

/// Formats a place as `n2 at 1.203 s`.
impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.node == UNKNOWN_NODE {
            return write!(f, "a node at {}", Seconds(self.at));
        }
        write!(f, "n{} at {}", self.node, Seconds(self.at))
    }
}
