//! Why a node must not use its log any further.

use std::fmt;

/// Why a node has halted: it commits no further record, and sends no further message.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Halt {
    /// A node that uses its log has panicked with this text. Its state can be half changed.
    Panic(String),
    /// The node has persisted a record, but has no data folder, and memory was not chosen.
    NoFolder,
    /// A record was refused with this text, and a response of its turn can depend on it: the record failed in
    /// `on_turn_end`, or a handler returned its error after the response.
    RefusedRecord(String),
}

impl fmt::Display for Halt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Panic(text) => write!(
                f,
                "the node halts, because its state after a panic must not become durable. With a data folder, a restart \
                 recovers the last commit. The panic: {text}"
            ),
            Self::RefusedRecord(text) => {
                write!(f, "the node halts, because its responses would acknowledge what is not stored: {text}")
            }
            Self::NoFolder => f.write_str(
                "no data folder for a record: set MESSENGER_DATA to a folder, or set MESSENGER_DATA=:memory: to \
                 lose the records at the exit",
            ),
        }
    }
}

impl std::error::Error for Halt {}
