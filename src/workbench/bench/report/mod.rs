//! The result of a benchmark as text, as JSON and as a page.

mod chart;
mod page;

use std::io;
use std::path::Path;

use serde_json::{Value, json};

use super::error::Failure;
use super::figures::ProgramFigures;
use super::settings::Settings;
use super::text;
use super::traffic::Mix;
use crate::workbench::checker::Verdict;
use crate::workbench::report::checksums;
use crate::workbench::report::files::write_texts;
use crate::workbench::text::format::thousands;

pub(crate) struct Report<'a> {
    pub settings: &'a Settings,
    pub outcome: Result<Vec<ProgramFigures>, Failure>,
}

impl Report<'_> {
    pub(crate) const fn verdict(&self) -> Verdict {
        if self.outcome.is_ok() { Verdict::Valid } else { Verdict::Invalid }
    }

    /// Returns the report for a terminal with this number of columns.
    pub(crate) fn text(&self, columns: usize) -> String {
        text::report(&self.title(), self.outcome.as_deref(), columns)
    }

    /// Returns the names of the flamegraphs in the folder of the report.
    pub(crate) fn flamegraphs(&self) -> impl Iterator<Item = &str> {
        self.outcome.iter().flatten().filter_map(|program| program.flamegraph.as_ref()?.file.as_deref())
    }

    /// Returns the contents of `results.json`. It shares the keys that the store's index reads with a test.
    pub(crate) fn json(&self) -> Value {
        let mut json = json!({
            "kind": "bench",
            "messenger_version": env!("CARGO_PKG_VERSION"),
            "workload": { "name": self.settings.mix.workload().name() },
            "echo_bytes": self.echo_size(),
            "rounds": self.settings.rounds,
            "time_limit_ms": self.settings.time_limit.as_millis(),
            "valid": self.outcome.is_ok(),
        });
        match &self.outcome {
            Ok(programs) => {
                json["verdict"] = json!("valid");
                json["program"] = json!(programs[0].program);
                json["programs"] = json!(programs);
            }
            Err(failure) => {
                json["verdict"] = json!("invalid");
                json["program"] = json!(failure.program);
                json["explanations"] = json!([failure.error.to_string()]);
                json["stderr"] = json!(failure.stderr);
            }
        }
        json
    }

    /// Writes `index.html` and `results.json` into an existing folder.
    pub(crate) fn write(&self, folder: &Path) -> io::Result<()> {
        let workload = self.settings.mix.workload().name();
        let page = page::page(&self.title(), workload, self.outcome.as_deref()).into_string();
        let json = format!("{:#}\n", self.json());
        write_texts(folder, [("results.json", &*json)]).and(checksums::write_with_page(folder, &page))
    }

    fn title(&self) -> String {
        let workload = self.settings.mix.workload().name();
        match self.echo_size() {
            Some(size) => format!("{workload} of {} bytes", thousands(size)),
            None => workload.to_owned(),
        }
    }

    fn echo_size(&self) -> Option<usize> {
        (self.settings.mix == Mix::Echo).then_some(self.settings.echo_size)
    }
}
