//! Requirements of an exercise that the checker of its workload does not have.
//!
//! A test has Maelstrom's verdicts, which some nodes get without solving the exercise. A requirement fails these nodes. It
//! tolerates stale responses, because the exercises allow them.

mod commits;
#[cfg(test)]
mod tests;
mod writes;

use serde::Deserialize;

use crate::workbench::history::{Invocation, Names};

/// A value of a task's `require`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Requirement {
    StoresWrites,
    StoresCommits,
}

impl Requirement {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::StoresWrites => "stores-writes",
            Self::StoresCommits => "stores-commits",
        }
    }

    /// The workload whose histories the requirement can check.
    pub(crate) const fn workload(self) -> &'static str {
        match self {
            Self::StoresWrites => "txn-rw-register",
            Self::StoresCommits => "kafka",
        }
    }

    /// Returns why a history fails the requirement. `None` if it passes.
    pub(crate) fn judge(self, history: &[Invocation], names: &Names) -> Option<String> {
        match self {
            Self::StoresWrites => writes::judge(history, names),
            Self::StoresCommits => commits::judge(history, names),
        }
    }
}
