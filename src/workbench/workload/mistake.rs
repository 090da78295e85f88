//! The error of a workload program.

use std::{error, fmt, io};

use serde::{Deserialize, Serialize};

/// A mistake of a workload program. It is never a verdict about the nodes.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Mistake {
    pub(crate) problem: String,
    /// Lines with the call, and its results or stderr.
    pub(crate) evidence: Vec<String>,
}

impl Mistake {
    /// Returns the mistake that an error was made from.
    pub(crate) fn of(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.problem)
    }
}

impl error::Error for Mistake {}

impl From<Mistake> for io::Error {
    fn from(mistake: Mistake) -> Self {
        Self::other(mistake)
    }
}
