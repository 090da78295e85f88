//! The result of a benchmark as text, as JSON and as a page.

mod chart;
mod hgrm;
mod page;

use std::io;
use std::path::Path;

use serde_json::{Value, json};

use self::hgrm::{Hgrm, latency_files};
use self::page::{Page, Section};
use super::comparison::{Comparison, compare, conclusion};
use super::error::Failure;
use super::figures::ProgramFigures;
use super::mix::Mix;
use super::settings::{Candidate, Observer, Settings, Source};
use super::slowdown::MaxSlowdown;
use super::{flamegraph, rounds, text};
use crate::workbench::checker::Verdict;
use crate::workbench::report::checksums;
use crate::workbench::report::files::write_texts;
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
        let sections = self.ratios().into_iter().chain(self.conclusion());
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
            "workload": { "name": self.settings.name() },
            "echo_bytes": self.echo_size(),
            "node_count": self.settings.node_count(),
            "rounds": self.settings.rounds,
            "time_limit_ms": self.settings.time_limit.as_millis(),
            "valid": self.verdict().json(),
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
        match (self.max_slowdown, self.conclusion()) {
            (Some(limit), Some(section)) => {
                json["max_slowdown_percent"] = json!(limit.percent);
                json["explanations"] = json!(section.sentences);
            }
            (None, Some(section)) => json["conclusion"] = json!(section.sentences[0]),
            (_, None) => {}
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
            workload: self.settings.name(),
            verdict: self.verdict(),
            sections: self.conclusion().into_iter().chain(self.ratios()).collect(),
            outcome: self.outcome.as_deref(),
        };
        written.and(checksums::write_with_page(folder, &page::render(&page).into_string()))
    }

    /// Returns a section for each further program.
    fn ratios(&self) -> Vec<Section> {
        let Some(first) = self.outcome.iter().flatten().next() else { return Vec::new() };
        let section = |comparisons: &[Comparison]| Section {
            heading: format!("compared with {}", comparisons[0].program),
            sentences: comparisons
                .iter()
                .flat_map(|one| one.sentences(&first.program, first.unit()))
                .collect(),
        };
        self.comparisons.chunk_by(|a, b| a.number == b.number).map(section).collect()
    }

    fn conclusion(&self) -> Option<Section> {
        let first = &self.outcome.as_ref().ok().filter(|programs| programs.len() > 1)?[0].program;
        let Some(limit) = self.max_slowdown else {
            let sentences = vec![conclusion(first, &self.comparisons)];
            return Some(Section { heading: "conclusion".to_owned(), sentences });
        };
        let sentence = |comparison| limit.sentence(first, comparison, self.comparisons.len());
        let heading = format!("with --max-slowdown {}", limit.percent);
        Some(Section { heading, sentences: self.comparisons.iter().map(sentence).collect() })
    }

    fn title(&self) -> String {
        let detail = match (&self.settings.source, self.echo_size()) {
            (Source::File(script), _) => format!(" of {}", script.name),
            (_, Some(size)) => format!(" of {} bytes", thousands(size)),
            (Source::Task, None) if self.settings.mix == Mix::Broadcast => " with half reads".to_owned(),
            (Source::Mix | Source::Task, None) => String::new(),
        };
        match (self.settings.name(), self.settings.node_count()) {
            (name, 1) => format!("{name}{detail}"),
            (name, count) => format!("{name}{detail} on {count} nodes"),
        }
    }

    fn echo_size(&self) -> Option<usize> {
        let is_echo = self.settings.mix == Mix::Echo && !matches!(self.settings.source, Source::File(_));
        is_echo.then_some(self.settings.echo_size)
    }
}
