//! The cause of a wrong result, with its evidence.

use crate::workbench::environment::journal::Entry;

/// The cause of a wrong result, and the messages and operations that prove it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Why {
    /// A description of the cause, without a full stop.
    pub sentence: String,
    /// The ids of the messages.
    pub messages: Vec<u64>,
    /// The indexes of the operations in the history.
    pub operations: Vec<usize>,
    /// What removes this cause, if the evidence shows that.
    pub(crate) remedy: Option<&'static str>,
    /// Whether the cause is a request that the network delivered twice.
    pub(crate) is_duplicate: bool,
}

/// The remedy for a write that a node has lost in a kill.
pub(super) const STORE: &str =
    "store and sync each write before the response, and read it again at the start";

/// The remedy for a lost update.
pub(super) const COMPARE_AND_SET: &str =
    "write with `cas` on the value that was read, and begin again if that fails";

/// The remedy for a response that has not waited for a successful write.
pub(super) const AWAIT_SUCCESS: &str =
    "respond only after the service has accepted the write, and retry if it refuses";

/// The remedy for a write that took effect twice.
pub(super) const APPLY_ONCE: &str =
    "a call can take effect twice: give each write an id, and apply each id once";

/// Follows each cause that is a duplicate.
pub(crate) const NO_DUPLICATES: &str = "Maelstrom never duplicates a message: to omit this fault, choose faults without \
     `duplicate`, such as `--nemesis partition`";

impl Why {
    pub(super) fn new(sentence: String, messages: &[&Entry], operations: &[usize]) -> Self {
        let messages = messages.iter().map(|entry| entry.id).collect();
        Self { sentence, messages, operations: operations.to_vec(), remedy: None, is_duplicate: false }
    }

    /// Marks a duplicate as the cause, and adds that a node for Maelstrom need not tolerate it.
    pub(super) fn caused_by_duplicate(self) -> Self {
        let sentence = format!("{}. {NO_DUPLICATES}", self.sentence);
        Self { sentence, remedy: Some(APPLY_ONCE), is_duplicate: true, ..self }
    }

    pub(super) fn with_remedy(self, remedy: impl Into<Option<&'static str>>) -> Self {
        Self { remedy: remedy.into(), ..self }
    }
}
