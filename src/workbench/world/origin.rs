//! The facts about the test that wrote a plan, as far as they change the verdict or the gaps of that plan.

use serde::{Deserialize, Serialize};

/// Where a plan comes from. The default is a whole test, or a plan that a user has written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct Origin {
    /// The settings in a file show its writer, so no field states it.
    #[serde(skip)]
    pub(crate) writer: Writer,
    /// Whether the file states even a default origin, because its report would suggest another one.
    #[serde(skip)]
    pub(crate) overrides_report: bool,
    pub(crate) extent: Extent,
    /// Whether a reduction has removed all operations of a test. The plan then needs none, like that of a search.
    #[serde(rename = "emptied", skip_serializing_if = "std::ops::Not::not")]
    pub(crate) was_emptied: bool,
    /// Whether the verdict was unknown. The plan is then judged as strictly as any test, even if it is short.
    #[serde(rename = "unknown", skip_serializing_if = "std::ops::Not::not")]
    pub(crate) was_unknown: bool,
    /// Whether the failure was a data race, which only some builds report.
    #[serde(rename = "data_race", skip_serializing_if = "std::ops::Not::not")]
    pub(crate) was_data_race: bool,
    /// Whether a search has saved the plan as a failure of a user's program.
    #[serde(rename = "saved", skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_saved: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) failed_task: Option<FailedTask>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Writer {
    /// A user, a test, or a search without a check of the recovery.
    #[default]
    Other,
    Search,
}

/// How much of its test a plan contains, from the most to the least.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Extent {
    #[default]
    Whole,
    /// The test of a task got a lower time limit, because it had already failed.
    Shortened,
    /// A node or a signal ended the test.
    Cut,
}

/// The task whose limit a valid test has missed.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FailedTask {
    /// The words of `messenger test` that name the task, and those that changed it. They never select a program.
    pub(crate) flags: Vec<String>,
    pub(crate) reason: String,
}

impl Origin {
    /// Whether the file has the field `origin`.
    pub(crate) fn is_stated(&self) -> bool {
        *self != Self { writer: self.writer, ..Self::default() }
    }

    pub(crate) fn is_from_search(&self) -> bool {
        self.writer == Writer::Search
    }

    /// Whether a plan without operations has a gap.
    pub(crate) fn needs_operation(&self) -> bool {
        !self.is_from_search() && !self.was_emptied
    }
}
