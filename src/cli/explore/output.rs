//! What a running search writes: reports, a line of JSON for each seed, and its progress.

use std::io;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;

use super::args::{ExploreArgs, screen};
use super::lines;
use super::summary::{self, Stage};
use crate::cli::job::tested::Tested;
use crate::cli::outcome::{self, create_folder, publish};
use crate::cli::print::brief;
use crate::cli::print::screen::Screen;
use crate::cli::print::terminal::{print, print_note};
use crate::cli::print::text::Text;
use crate::workbench::driver::subject::Subject;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::search::{EndedSeed, Findings, Observer, References, Run};
use crate::workbench::report::{Report, write_recordings};

/// Time after which the next seed updates the file of `--summary`.
///
/// The file is also written at the start, at each new kind of failure, and at the end.
const SUMMARY_INTERVAL: Duration = Duration::from_secs(2);

/// Rows above the summary of a test that is not reduced, for the lines that say why.
const PREFACE_ROWS: usize = 4;

/// Whether a test is that of a seed, or the result of a reduction.
#[derive(Clone, Copy)]
pub(super) enum Size<'a> {
    Original,
    /// The test of a seed again, with the page of its first report.
    Unreduced(Option<&'a str>),
    /// A smaller test, with the page of the seed's first report.
    Reduced(Option<&'a str>),
}

pub(super) struct Output<'a> {
    pub(super) args: &'a ExploreArgs,
    pub(super) tested: Tested<'a>,
    subject: &'a Subject<'a>,
    pub(super) progress: ProgressBar,
    pub(super) started: Instant,
    /// When the file of `--summary` was last written.
    summarized: Mutex<Instant>,
}

impl<'a> Output<'a> {
    pub(super) fn new(args: &'a ExploreArgs, tested: Tested<'a>, subject: &'a Subject<'a>) -> Self {
        let style = ProgressStyle::with_template("{msg}").expect("the template is well formed");
        let progress = ProgressBar::new_spinner().with_style(style).with_message("running the first seeds");
        Self {
            args,
            tested,
            subject,
            progress,
            started: Instant::now(),
            summarized: Mutex::new(Instant::now()),
        }
    }

    /// Writes the report of a test, with the stderr of its nodes. Returns where it is, and its summary.
    pub(super) fn report(&self, run: &Run, size: Size<'_>) -> io::Result<(References, Text)> {
        let screen = screen(self.args).map(|screen| screen.clone().with_rows(screen.rows() - PREFACE_ROWS));
        self.report_on(screen, run, size)
    }

    /// Like [`report`](Self::report). With a screen, the summary is short and follows the parts of that screen.
    pub(super) fn report_on(
        &self,
        screen: Option<Screen>,
        run: &Run,
        size: Size<'_>,
    ) -> io::Result<(References, Text)> {
        let (store, workload) = (&self.args.store, self.tested.workload);
        let folder = create_folder(store, workload)?;
        let command = self.tested.command_for(&folder.join("plan.json"));
        let description = self.tested.describe();

        let report = Report { command: Some(&command), ..run.report(&description) };
        run.copy_logs(&folder.join("node-logs"))?;
        let mut results = self.tested.results(&report);
        if let Size::Reduced(_) = size {
            results["reduced"] = true.into();
        }
        if let Size::Reduced(Some(page)) | Size::Unreduced(Some(page)) = size {
            // The name of the folder stands before that of the page.
            results["original"] = page.rsplit('/').nth(1).into();
        }
        write_recordings(&run.world, &folder).and(report.write_in_store(&folder, &results))?;
        publish(store, workload, &folder);

        let program = self.tested.own.command();
        let summary = if let Some(mut screen) = screen {
            brief::add(&mut screen, &report, &folder, &program, true);
            screen.finish()
        } else {
            let mut summary = outcome::summary(&report, true);
            summary.append(&Text::from_iter(outcome::references(&report, &folder, &program)));
            summary
        };
        let page = folder.join("index.html");
        self.args.browser.offer(run.results.verdict, &page);
        Ok((References { command: Some(command), report: Some(page.display().to_string()) }, summary))
    }

    /// Prints a hint if a launcher has taken most of the time.
    pub(super) fn note_slow_start(&self) {
        if let Some(hint) = self.subject.take_slow_start_hint() {
            self.progress.suspend(|| print_note(&hint));
        }
    }
}

impl Observer for Output<'_> {
    type Summary = Text;

    fn write_report(&self, run: &Run) -> (References, Text) {
        self.report(run, Size::Original)
            .unwrap_or_else(|error| (References::default(), Text::from_line(error)))
    }

    fn on_seed(&self, seed: &EndedSeed<'_>, findings: &Findings) -> io::Result<()> {
        self.note_slow_start();
        self.progress.set_message(lines::progress(findings, self.started.elapsed()));
        if self.args.json {
            print(format!("{}\n", json(seed)).as_bytes())?;
        }
        // A scheduler can kill a long search at any time, and its results must not be lost then.
        let mut summarized = self.summarized.lock().expect("no thread panicked");
        let is_due = summarized.elapsed() >= SUMMARY_INTERVAL && summary::is_replaced(self.args);
        if seed.is_new_failure || is_due {
            *summarized = Instant::now();
            summary::write(self.args, findings, Stage::Running)?;
        }
        Ok(())
    }
}

/// Returns the object that `--json` prints for a seed.
fn json(seed: &EndedSeed<'_>) -> serde_json::Value {
    let EndedSeed { tried, difference, references, .. } = seed;
    let Settings { nodes, workers, rate, latency, faults, fault_interval, .. } = &tried.settings;
    json!({
        "seed": tried.seed,
        "verdict": tried.verdict.name(),
        "failure": tried.failure.as_ref().map(|failure| &failure.signature),
        "difference": difference,
        "report": references.report,
        "settings": {
            "nodes": nodes,
            "workers": workers,
            "rate": rate,
            "latency_us": latency.mean.as_micros(),
            "latency_dist": latency.spread.name(),
            "nemesis": faults.iter().map(|fault| fault.name()).collect::<Vec<_>>(),
            "nemesis_interval_us": fault_interval.as_micros(),
        },
        "simulated_us": tried.simulated.as_micros(),
        "operations": tried.operations,
        "messages": tried.messages,
        "faults": tried.faults,
        "effects": tried.effects,
        "sometimes": tried.sometimes,
    })
}
