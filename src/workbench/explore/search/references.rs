//! Where the user finds a seed's test again.

use serde::{Deserialize, Serialize};

/// The report of a seed, and the command that repeats its test. Both are `None` if the seed has no report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct References {
    pub(crate) command: Option<String>,
    /// The path of the report's page.
    pub(crate) report: Option<String>,
}
