//! The report of a seed, and the command that repeats its test.

use serde::{Deserialize, Serialize};

use crate::cli::outcome::REPORT_LABEL;
use crate::cli::text::Text;

const COMMAND_LABEL: &str = "  repeat with: ";

#[derive(Clone, Default, Deserialize, Serialize)]
pub(super) struct References {
    pub(super) command: Option<String>,
    /// The path of the report's page.
    pub(super) report: Option<String>,
}

impl References {
    /// Takes the references from the summary of a report.
    pub(super) fn of(summary: &Text) -> Self {
        let [command, report] =
            [COMMAND_LABEL, REPORT_LABEL].map(|label| summary.after(label).map(str::to_owned));
        Self { command, report }
    }

    /// Returns the lines for below an entry of a list.
    pub(super) fn lines(&self) -> impl Iterator<Item = String> {
        let labelled = [(COMMAND_LABEL, &self.command), (REPORT_LABEL, &self.report)];
        labelled.into_iter().filter_map(|(label, text)| Some(format!("  {label}{}", text.as_ref()?)))
    }
}
