//! Runs tests, writes their reports and prints their results.

use std::cell::RefCell;
use std::ffi::OsString;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{io, iter};

use super::args::TestArgs;
use super::progress::Progress;
use super::replay::{Origin, Replay};
use crate::cli::interrupt::{Guard, Interrupts};
use crate::cli::outcome::{create_folder, link, publish, references, summary};
use crate::cli::own_node::OwnNode;
use crate::cli::shell::quoted;
use crate::cli::slow_start::{Starts, Stopwatch};
use crate::cli::terminal::{
    NO_VERDICT, invalid, print, print_error, print_note, print_styled, verdict_status,
};
use crate::cli::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::processes::{self, Ending, Program, interrupted};
use crate::workbench::report::junit::{Case, CaseOutcome};
use crate::workbench::report::{self, Report, last_line};
use crate::workbench::traced;
use crate::workbench::verdict::Results;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

pub(super) struct Runner<'a> {
    pub(super) args: &'a TestArgs,
    pub(super) own: OwnNode<'a>,
    pub(super) interrupts: Interrupts,
    pub(super) starts: RefCell<Starts>,
}

impl Runner<'_> {
    /// Runs tests until one is not valid, and returns the last exit status. Adds each test to `cases`.
    pub(super) fn run_all(&self, cases: &mut Vec<Case>) -> io::Result<u8> {
        // The plan is read once, because each test changes `store/latest`.
        let first = self.args.to_plan(self.own.workloads, fastrand::u64(..1 << 32))?;
        let origin = self.args.plan.as_deref().and_then(Origin::read);
        self.check_replay(&first, origin.as_ref())?;

        // The repetition of an unknown test is no regression test, so it keeps its verdict.
        let is_regression_test = !origin.is_some_and(|origin| origin.is_unknown());
        let planned_operations = first.operations.as_ref().map(Vec::len).filter(|_| is_regression_test);

        for (number, mut plan) in (0..self.args.test_count).zip(iter::repeat(first)) {
            plan.settings.seed = plan.settings.seed.wrapping_add(number);

            let status = self.run_one(plan, planned_operations, cases)?;
            if status != 0 {
                return Ok(status);
            }
        }
        Ok(0)
    }

    /// Runs one test, and returns its exit status.
    fn run_one(
        &self,
        plan: Plan,
        planned_operations: Option<usize>,
        cases: &mut Vec<Case>,
    ) -> io::Result<u8> {
        let args = self.args;
        let started = Instant::now();
        let workload = plan.workload;
        args.driver().check(&plan.settings)?;
        let mut world = World::of_plan(plan).map_err(|error| invalid(error.to_string()))?;
        self.check_nodes(workload.name())?;

        let own = self.own.for_test(workload.name(), world.settings());
        let tested = self.describe_nodes(own, workload.name());
        if !args.json {
            print_styled(&heading(&world, &tested))?;
        }

        let folder = create_folder(&args.store, workload)?;
        link(&args.store, "current", &folder);
        let ending = self.run_nodes(own, &mut world, &folder)?;

        // The recordings are written first, so that they exist if a signal interrupts a long check.
        let guard = self.exit_on_signal(&folder)?;
        let recorded = report::write_recordings(&world, &folder);
        let results = Results::of_command(&world, planned_operations);
        let command = command_line(std::env::args_os(), world.settings().seed);
        let report = Report {
            cut_short: ending.cut_short.as_deref(),
            hints: &ending.hints,
            last_words: &ending.last_words,
            command: Some(&command),
            ..Report::new(&world, &results, &tested)
        };

        // An error of stdout is returned later, because it must not prevent the report.
        let shown = if args.json { Ok(()) } else { print_styled(&summary(&report, args.sim)) };
        let written = recorded.and(report.write_judged(&folder));
        drop(guard);

        cases.push(junit_case(&report, started.elapsed()));
        if written.is_ok() {
            publish(&args.store, workload, &folder);
        }

        let page = folder.join("index.html");
        if args.json {
            print_json(&report, &page)?;
        }
        shown?;
        if let Err(error) = written {
            print_error(&format_args!("the report is incomplete: {error}"));
            return Ok(NO_VERDICT);
        }
        if !args.json {
            print_styled(&footer(&report, &folder, &self.own.command()))?;
        }

        let is_complete = ending.cut_short.is_none() && !has_crashed(&report, &ending);
        Ok(if is_complete { verdict_status(results.verdict) } else { NO_VERDICT })
    }

    fn describe_nodes(&self, own: OwnNode<'_>, workload: &str) -> String {
        let args = self.args;
        own.describe(args.bin.as_deref(), &args.args, workload, args.planted, args.sim)
    }

    /// Compares the options with the report that the plan of `--plan` belongs to.
    fn check_replay(&self, plan: &Plan, origin: Option<&Origin>) -> io::Result<()> {
        let args = self.args;
        let Some(path) = &args.plan else { return Ok(()) };

        let workload = plan.workload.name();
        let replay = Replay {
            plan: path,
            origin,
            tested: &self.describe_nodes(self.own.for_test(workload, &plan.settings), workload),
            selects_nodes: args.bin.is_some() || args.planted || self.own.other.is_some(),
            is_virtual: args.sim,
        };
        replay.check(self.own)
    }

    /// Checks that the options select nodes that can run this workload.
    fn check_nodes(&self, workload: &str) -> io::Result<()> {
        let args = self.args;
        args.nodes.check_own(args.bin.is_some() || args.planted)?;

        if args.bin.is_none() {
            self.own.check(workload, args.planted)?;
            if args.sim && !args.args.is_empty() {
                return Err(invalid("with --sim, arguments for the nodes need --bin"));
            }
        } else if args.sim {
            traced::check()
                .map_err(|reason| invalid(format!("--sim cannot run programs in virtual time: {reason}")))?;
        }
        Ok(())
    }

    /// Runs the nodes of a test, in this process or as processes.
    fn run_nodes(&self, own: OwnNode<'_>, world: &mut World, folder: &Path) -> io::Result<Ending> {
        if self.args.sim && self.args.bin.is_none() {
            world.event_log().shows_stderr = self.args.logging.log_stderr;
            own.simulate(world, self.args.planted);
            return Ok(Ending::default());
        }

        let program = self.program(own, world, folder)?;
        let mut progress = Progress::new(world.settings().time_limit);
        if self.args.sim {
            world.event_log().is_exact = true;
            let mut stopwatch = Stopwatch::start();
            let ending = progress.with_lines(|progress| {
                traced::run(world, &program, |world, now| {
                    stopwatch.update(world);
                    progress.update(world, now);
                })
            });
            drop(progress);

            if let Some(hint) = self.starts.borrow_mut().add(&stopwatch, &program) {
                print_note(&hint);
            }
            ending
        } else {
            self.interrupts
                .suspend(|| processes::run(world, &program, |world, now| progress.update(world, now)))
        }
    }

    /// Returns the program of `--bin`, or this program with the arguments that make it a node.
    fn program(&self, own: OwnNode<'_>, world: &World, folder: &Path) -> io::Result<Program> {
        let mut args = Vec::new();
        let path = if let Some(path) = &self.args.bin {
            path.clone()
        } else {
            args.extend(own.arguments(world.workload().name()));
            args.push("--answer-within".into());
            args.push(format!("{}ms", world.answer_within().as_millis()).into());
            std::env::current_exe()?
        };
        args.extend_from_slice(&self.args.args);

        Ok(Program {
            path,
            args,
            data: folder.join("data"),
            logs: folder.join("node-logs"),
            shows_stderr: self.args.logging.log_stderr,
        })
    }

    /// While the guard exists, a signal prints the folder of the recordings and ends the process.
    fn exit_on_signal(&self, folder: &Path) -> io::Result<Guard<'_>> {
        let folder = folder.display().to_string();
        self.interrupts.on_first_signal(move |signal| {
            let reason = interrupted(signal);
            print_error(&format_args!("{reason} before the verdict: the recordings are in {folder}"));
            std::process::exit(NO_VERDICT.into());
        })
    }
}

/// Whether a node has exited, or has failed before its response to `init`.
fn has_crashed(report: &Report<'_>, ending: &Ending) -> bool {
    let has_failed_at_start =
        report.results.failure.as_ref().is_some_and(|failure| {
            failure.verdict == Verdict::Invalid && report.world.awaits_init(failure.node)
        });
    ending.has_exited || has_failed_at_start
}

/// Returns the lines that are printed before a test.
fn heading(world: &World, tested: &str) -> Text {
    let settings = world.settings();
    let mut text = Text::from_line(format_args!("testing {tested}"));
    for (number, name) in settings.node_numbers().zip(&settings.node_names) {
        text.push(format_args!("  n{number} is {name}"));
    }
    text
}

/// Returns the lines that are printed after the report is written.
fn footer(report: &Report<'_>, folder: &Path, command: &str) -> Text {
    let mut text = Text::from_iter(references(report, folder, command));
    if report.cut_short.is_none() {
        text.push("");
        text.push(last_line(report.results.verdict));
    }
    text
}

fn print_json(report: &Report<'_>, page: &Path) -> io::Result<()> {
    let mut json = report.json();
    json["report"] = page.to_string_lossy().into();
    print(format!("{json}\n").as_bytes())
}

fn junit_case(report: &Report<'_>, took: Duration) -> Case {
    let reason = report.explain().into_iter().next().unwrap_or_default();
    let outcome = match (report.cut_short, report.results.verdict) {
        (None, Verdict::Valid) => CaseOutcome::Passed,
        (None, Verdict::Invalid) => CaseOutcome::Failed(reason),
        _ => CaseOutcome::Error(format!("{}: {reason}", report.verdict())),
    };

    let name = format!("{} with seed {}", report.world.workload().name(), report.world.settings().seed);
    Case { name, took, outcome }
}

/// Returns the command that repeats this test with its seed, quoted for a shell.
fn command_line(mut given: impl Iterator<Item = OsString>, seed: u64) -> String {
    let mut words = Vec::new();
    let mut node_args = Vec::new();
    while let Some(word) = given.next() {
        match &*word.to_string_lossy() {
            "--seed" | "--test-count" => {
                // Skip the value as well.
                given.next();
            }
            word if word.starts_with("--seed=") || word.starts_with("--test-count=") => {}
            "--" => {
                node_args.push("--".to_owned());
                node_args.extend(given.by_ref().map(|word| quoted(&word)));
            }
            _ => words.push(quoted(&word)),
        }
    }

    words.push(format!("--seed {seed}"));
    words.extend(node_args);
    words.join(" ")
}
