//! An event of a test.

use crate::time::Instant;

/// An item of a test's list of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Event<'a> {
    pub(crate) at: Instant,
    pub(crate) kind: EventKind<'a>,
}

/// `operation` is an index into the history, `message` into the journal's entries, and `fault` into the faults.
///
/// A message between a client and a node takes no time, so only the node's side of it is an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EventKind<'a> {
    Invoke {
        operation: usize,
    },
    Complete {
        operation: usize,
    },
    Send {
        message: usize,
    },
    Receive {
        message: usize,
    },
    Drop {
        message: usize,
        cause: Dropped,
        fault: Option<usize>,
    },
    FaultStart {
        fault: usize,
    },
    FaultEnd {
        fault: usize,
    },
    /// A line of a node, without its newline and without escapes.
    Stderr {
        node: usize,
        text: &'a str,
    },
    /// A sentence of the workbench: a node has failed, a file has lost data, or the list has reached a limit.
    Note {
        node: Option<usize>,
        text: &'a str,
    },
}

/// Why a message was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Dropped {
    /// A loss fault.
    Loss,
    /// A partition that was active when the message arrived.
    Partition,
    /// The receiver had been killed.
    DeadReceiver,
}

impl Dropped {
    /// The name of this cause in the journal's file.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Loss => "loss",
            Self::Partition => "partition",
            Self::DeadReceiver => "dead receiver",
        }
    }
}
