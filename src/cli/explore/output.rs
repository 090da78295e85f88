//! What a running search writes: reports, a line of JSON for each seed, and its progress.

use std::io;
use std::path::{self, Path};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;

use super::lines;
use super::print::screen;
use super::summary::{Stage, SummaryFile};
use crate::cli::job::command_line::CommandLine;
use crate::cli::job::further_tests::command_for;
use crate::cli::job::last;
use crate::cli::job::program::Program;
use crate::cli::job::recorded::RecordedTest;
use crate::cli::job::search::Search;
use crate::cli::job::search_args::ExploreArgs;
use crate::cli::print::screen::Screen;
use crate::cli::print::summary::Summary;
use crate::cli::print::terminal::{print, print_note};
use crate::cli::print::text::Text;
use crate::cli::store::Store;
use crate::workbench::driver::subject::Subject;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::search::{
    EndedSeed, Findings, Observer, PREPARATION_SEED, References, Run, Seeds,
};
use crate::workbench::report::outcome::{Outcome, Status};
use crate::workbench::report::{Report, origin, write_recordings};
use crate::workbench::text::format::Seconds;
use crate::workbench::verdict::gap::Gaps;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// Time after which the next seed updates the file of `--summary`.
///
/// The file is also written at the start, at each new kind of failure, and at the end.
const SUMMARY_INTERVAL: Duration = Duration::from_secs(2);

/// Whether a test is that of a seed, or the result of a reduction.
#[derive(Clone, Copy)]
pub(super) enum Size<'a> {
    Original,
    /// The test of a seed again, with the page of its first report.
    Unreduced(Option<&'a str>),
    /// The test of a reduced or saved plan, with the file of `--regressions` and the page of the seed's first report.
    Reduced {
        plan: &'a Plan,
        saved: Option<&'a Path>,
        original: Option<&'a str>,
    },
}

pub(super) struct Output<'a> {
    pub(super) args: &'a ExploreArgs,
    pub(super) line: &'a CommandLine<'a>,
    pub(super) program: &'a Program<'a>,
    pub(super) subject: Subject<'a>,
    pub(super) store: &'a Store,
    summary: &'a SummaryFile<'a>,
    pub(super) search: &'a Search,
    /// The failure of `--last`.
    pub(super) last: Option<&'a RecordedTest>,
    /// Whether the test of `--last` has not repeated its failure, as after a typo in the node.
    has_other_failure: AtomicBool,
    draws_latency: bool,
    pub(super) progress: ProgressBar,
    pub(super) started: Instant,
    /// When the file of `--summary` was last written.
    summarized: Mutex<Instant>,
    /// The next step of the last invalid report.
    help: Mutex<Option<String>>,
}

impl<'a> Output<'a> {
    pub(super) fn new(
        search: &'a Search,
        line: &'a CommandLine<'a>,
        program: &'a Program<'a>,
        store: &'a Store,
        summary: &'a SummaryFile<'a>,
        seeds: &Seeds,
    ) -> io::Result<Self> {
        let subject = program.subject(&seeds.swarm.fixed, None)?;
        let style = ProgressStyle::with_template("{prefix}{msg}").expect("the template is well formed");
        let progress = ProgressBar::new_spinner().with_style(style).with_message("running the first seeds");
        let started = Instant::now();
        Ok(Self {
            search,
            args: &search.args,
            last: search.last.as_ref(),
            has_other_failure: AtomicBool::default(),
            draws_latency: seeds.swarm.drawn.latency,
            line,
            program,
            subject,
            store,
            summary,
            progress,
            started,
            summarized: started.into(),
            help: Mutex::default(),
        })
    }

    /// Shows how far a test that takes long has come. `None` removes that text.
    pub(super) fn show_long_test(&self, world: Option<&World>) {
        let text = |world: &World| match world.settings().seed {
            PREPARATION_SEED => format!("a test before the seeds is at {}; ", Seconds(world.now())),
            seed => format!("seed {seed} is at {}; ", Seconds(world.now())),
        };
        self.progress.set_prefix(world.map(text).unwrap_or_default());
    }

    /// Returns the line about the latency of a test, if the user has not chosen it. A reduction removes a needless one.
    pub(super) fn drawn_latency(&self, plan: &Plan) -> Option<String> {
        if self.draws_latency { plan.settings.latency.describe_drawn() } else { None }
    }

    pub(super) fn help(&self) -> Option<String> {
        self.help.lock().expect("no thread panicked").clone()
    }

    /// Returns the command that runs a plan with the nodes of the search.
    pub(super) fn command_for(&self, plan: &Path) -> String {
        command_for(plan, self.program, self.line)
    }

    /// Writes the report of a test, with the stderr of its nodes. Returns where it is, and its summary.
    pub(super) fn report(&self, run: &Run, size: Size<'_>) -> io::Result<(References, Text)> {
        self.report_on(screen(self.args), run, size)
    }

    /// Like [`report`](Self::report). With a screen, the summary is short and follows the text of that screen.
    pub(super) fn report_on(
        &self,
        screen: Option<Screen>,
        run: &Run,
        size: Size<'_>,
    ) -> io::Result<(References, Text)> {
        let folder = self.store.create_report(run.world.workload().name())?;
        let command = self.command_for(&folder.join("plan.json"));
        let description = self.program.describe();

        let report = Report { command: Some(&command), ..run.report(&description) };
        run.copy_logs(&folder.join("node-logs"))?;
        let mut outcome = Outcome::of(&report);
        outcome.subject = Some(self.program.record());
        let task = self.search.task.as_ref().map(|task| &*task.name);
        outcome.searched_task = task.or_else(|| self.last?.exercise()).map(str::to_owned);
        if let (Some(last), Size::Original, None) = (self.last, size, report.cut_short) {
            let is_other = last.finding().is_some_and(|name| outcome.finding.as_deref() != Some(name));
            let is_other = is_other || outcome.verdict != Status::Invalid || run.world.history().is_empty();
            self.has_other_failure.store(is_other, Ordering::Relaxed);
        }
        // `--last` ignores reports that are marked as repetitions. So a different result, as after a typo in
        // the node, does not replace the failure that the user is reducing.
        outcome.is_repetition = self.has_other_failure.load(Ordering::Relaxed);
        outcome.is_generated = outcome.failure.is_some() && run.world.generates_operations();
        outcome.reduced = matches!(size, Size::Reduced { .. });
        if let Size::Reduced { plan: Plan { seed_counts: Some(_), .. }, saved: Some(file), .. } = size {
            // `--last` can run in another folder.
            outcome.saved = Some(path::absolute(file)?.to_string_lossy().into_owned());
        }
        if let Size::Reduced { original: Some(page), .. } | Size::Unreduced(Some(page)) = size {
            // `page` ends with `FOLDER/index.html`, and the outcome stores only `FOLDER`.
            outcome.original = page.rsplit('/').nth(1).map(str::to_owned);
        }
        let given = if let Size::Reduced { plan, .. } = size { Some(plan) } else { None };
        write_recordings(&run.world, &folder)
            .and(origin::record(&run.world, &outcome, given, &folder))
            .and(report.write_in_store(&folder, &outcome))?;
        self.store.publish(&folder);
        if outcome.verdict == Status::Invalid {
            *self.help.lock().expect("no thread panicked") =
                outcome.lines.leads().reduce(|text, line| format!("{text}\n{line}"));
        }

        // A reduction can remove the successes that its original had.
        if !matches!(size, Size::Reduced { original: Some(_), .. })
            && let Some(note) = self.line.programs().fallback_note(&outcome)
        {
            self.progress.suspend(|| print_note(&note));
        }

        let program = self.program.own.command();
        // A seed's first report is followed by that of its reduction, and `--keep-going` can add further
        // failures. `test --last` repeats only the newest.
        let is_final = !self.args.keep_going && !matches!(size, Size::Original);
        let is_last_failure = screen.is_some() && is_final && last::repeats(&folder, self.store, self.line);
        let summary =
            Summary { outcome: &outcome, folder: Some(&folder), program: &program, is_last_failure };
        let summary = screen.map_or_else(
            || summary.full(),
            |mut screen| {
                summary.add_to(&mut screen);
                screen.finish()
            },
        );
        let page = folder.join("index.html");
        self.args.output.browser.offer(run.results.verdict, &page);
        Ok((References { command: Some(command), report: Some(page.display().to_string()) }, summary))
    }

    /// Prints what has made the tests slow.
    pub(super) fn print_speed_hints(&self) {
        for hint in self.subject.take_speed_hints() {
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
        self.print_speed_hints();
        self.progress.set_message(lines::progress(findings, self.started.elapsed()));
        if self.args.json {
            print(format!("{}\n", json(seed, &findings.tally.gaps)).as_bytes())?;
        }
        // A scheduler can kill a long search at any time, and its results must not be lost then.
        let mut summarized = self.summarized.lock().expect("no thread panicked");
        let is_due = summarized.elapsed() >= SUMMARY_INTERVAL && self.summary.is_replaced();
        if seed.is_new_failure || is_due {
            *summarized = Instant::now();
            self.summary.write(findings, Stage::Running)?;
        }
        Ok(())
    }
}

/// Returns the object that `--json` prints for a seed. `gaps` are those of the search so far.
fn json(seed: &EndedSeed<'_>, gaps: &Gaps) -> serde_json::Value {
    let EndedSeed { tried, difference, references, .. } = seed;
    let Settings { nodes, workers, rate, latency, faults, fault_interval, search, .. } = &tried.settings;
    json!({
        "seed": tried.seed,
        "scenario": search.scenario.name,
        "verdict": seed.verdict.name(),
        "failure": tried.failure.as_ref().map(|failure| &failure.signature),
        "difference": difference,
        "gaps": gaps.sentences(),
        "report": references.report,
        "settings": {
            "nodes": nodes,
            "workers": workers,
            "rate": rate,
            "latency_us": latency.mean.as_micros(),
            "latency_dist": latency.spread.name(),
            "nemesis": faults.iter().map(|fault| fault.name()).collect::<Vec<_>>(),
            "nemesis_interval_us": fault_interval.as_micros(),
            "time_scale": search.time_scale.0,
        },
        "simulated_us": tried.simulated.as_micros(),
        "operations": tried.operations,
        "messages": tried.messages,
        "faults": tried.faults,
        "effects": tried.effects,
        "sometimes": tried.sometimes,
    })
}
