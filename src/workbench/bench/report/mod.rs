//! The result of a benchmark as text, as JSON and as a page.

mod chart;
mod hgrm;
mod page;

use std::io;
use std::path::Path;

use serde_json::{Value, json};

use self::hgrm::{Hgrm, latency_files};
use self::page::{Page, Section};
use super::comparison::{Comparison, compare};
use super::error::Failure;
use super::figures::ProgramFigures;
use super::mix::Mix;
use super::settings::{Candidate, Observer, Settings};
use super::slowdown::MaxSlowdown;
use super::{flamegraph, rounds, text};
use crate::workbench::checker::Verdict;
use crate::workbench::report::checksums;
use crate::workbench::report::files::write_texts;
use crate::workbench::report::outcome::verdict_json;
use crate::workbench::text::format::thousands;

pub(crate) struct Report<'a> {
    settings: &'a Settings,
    /// The names of all programs, also of those without figures.
    names: Vec<String>,
    max_slowdown: Option<MaxSlowdown>,
    outcome: Result<Vec<ProgramFigures>, Failure>,
    comparisons: Vec<Comparison>,
}

impl<'a> Report<'a> {
    /// Runs a benchmark. Flamegraphs are written into `folder`.
    pub(crate) fn measure(
        candidates: &[Candidate],
        settings: &'a Settings,
        max_slowdown: Option<MaxSlowdown>,
        folder: &Path,
        observer: &dyn Observer,
    ) -> io::Result<Self> {
        let mut outcome = rounds::run(candidates, settings, observer, |programs| {
            max_slowdown.is_some_and(|limit| limit.needs_more(&compare(programs), settings.rounds))
        })?;
        if let Ok(programs) = &mut outcome {
            flamegraph::draw_differences(programs, folder)?;
        }
        let comparisons = outcome.as_deref().map(compare).unwrap_or_default();
        let names = candidates.iter().map(|candidate| candidate.name.clone()).collect();
        Ok(Self { settings, names, max_slowdown, outcome, comparisons })
    }

    pub(crate) fn verdict(&self) -> Verdict {
        match (&self.outcome, self.max_slowdown) {
            (Err(_), _) => Verdict::Invalid,
            (Ok(_), Some(limit)) => limit.verdict(&self.comparisons),
            (Ok(_), None) => Verdict::Valid,
        }
    }

    /// Returns the report for a terminal with this number of columns.
    pub(crate) fn text(&self, columns: usize) -> String {
        let mut text = text::report(&self.title(), self.outcome.as_deref(), columns);
        let sections = self.ratios().into_iter().chain(self.slowdowns());
        text.extend(sections.map(|section| text::section(&section.heading, &section.sentences)));
        text
    }

    /// Returns the names of the flamegraphs in the folder of the report.
    pub(crate) fn flamegraphs(&self) -> impl Iterator<Item = &String> {
        let flamegraphs = self.outcome.iter().flatten().filter_map(|program| program.flamegraph.as_ref());
        flamegraphs.flat_map(|flamegraph| flamegraph.file.iter().chain(&flamegraph.differential_file))
    }

    /// Returns the contents of `results.json`. It shares the keys that the store's index reads with a test.
    pub(crate) fn json(&self) -> Value {
        let mut json = json!({
            "kind": "bench",
            "messenger_version": env!("CARGO_PKG_VERSION"),
            "workload": { "name": self.settings.mix.workload().name() },
            "echo_bytes": self.echo_size(),
            "node_count": self.settings.node_count(),
            "rounds": self.settings.rounds,
            "time_limit_ms": self.settings.time_limit.as_millis(),
            "valid": verdict_json(self.verdict()),
            "verdict": self.verdict().name(),
        });
        match &self.outcome {
            Ok(programs) => {
                json["program"] = json!(programs[0].program);
                json["programs"] = json!(programs);
                json["rounds"] = json!(programs[0].loads[0].rounds.len());
                json["comparisons"] = json!(self.comparisons);
                for (number, program) in programs.iter().enumerate() {
                    for (index, file) in latency_files(number, program).enumerate() {
                        json["programs"][number]["loads"][index]["latency_file"] = json!(file);
                    }
                }
            }
            Err(failure) => {
                json["program"] = json!(failure.program);
                json["explanations"] = json!([failure.explanation]);
                json["stderr"] = json!(failure.stderr);
                if self.names.len() > 1 {
                    json["compared"] = json!(self.names);
                }
            }
        }
        if let Some((limit, section)) = self.max_slowdown.zip(self.slowdowns()) {
            json["max_slowdown_percent"] = json!(limit.percent);
            json["explanations"] = json!(section.sentences);
        }
        json
    }

    /// Writes `index.html`, `results.json` and the latencies into an existing folder.
    pub(crate) fn write(&self, folder: &Path) -> io::Result<()> {
        let mut files = vec![("results.json".to_owned(), format!("{:#}\n", self.json()))];
        for (number, program) in self.outcome.iter().flatten().enumerate() {
            let texts = program.loads.iter().map(|figures| Hgrm(&figures.latency_nanos).to_string());
            files.extend(latency_files(number, program).zip(texts));
        }
        let written = write_texts(folder, files.iter().map(|(name, text)| (&**name, &**text)));
        let page = Page {
            title: self.title(),
            workload: self.settings.mix.workload().name(),
            verdict: self.verdict(),
            sections: self.slowdowns().into_iter().chain(self.ratios()).collect(),
            outcome: self.outcome.as_deref(),
        };
        written.and(checksums::write_with_page(folder, &page::render(&page).into_string()))
    }

    fn ratios(&self) -> Option<Section> {
        let first = self.outcome.as_ref().ok().filter(|_| !self.comparisons.is_empty())?.first()?;
        Some(Section {
            heading: format!("compared with {}", first.program),
            sentences: self
                .comparisons
                .iter()
                .flat_map(|comparison| comparison.sentences(first.unit()))
                .collect(),
        })
    }

    fn slowdowns(&self) -> Option<Section> {
        let (limit, first) = (self.max_slowdown?, self.outcome.as_ref().ok()?.first()?);
        Some(Section {
            heading: format!("with --max-slowdown {}", limit.percent),
            sentences: self
                .comparisons
                .iter()
                .map(|comparison| limit.sentence(&first.program, comparison))
                .collect(),
        })
    }

    fn title(&self) -> String {
        let workload = self.settings.mix.workload().name();
        let size = self.echo_size().map(|size| format!(" of {} bytes", thousands(size))).unwrap_or_default();
        match self.settings.node_count() {
            1 => format!("{workload}{size}"),
            count => format!("{workload}{size} on {count} nodes"),
        }
    }

    fn echo_size(&self) -> Option<usize> {
        (self.settings.mix == Mix::Echo).then_some(self.settings.echo_size)
    }
}
