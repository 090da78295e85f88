//! Runs tests, writes their reports and prints their results.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{io, iter};

use super::args::TestArgs;
use super::progress::Progress;
use super::replay::{self, Origin};
use crate::cli::interrupt::{HANDLER_TIME_MAX, catch_signals, check_signal, with_deadline};
use crate::cli::job::command_line::{self, after_build};
use crate::cli::job::exercise::unmet_requirement;
use crate::cli::job::faults::check_driver;
use crate::cli::job::own_node::OwnNode;
use crate::cli::job::tested::Tested;
use crate::cli::outcome::{create_folder, link, publish, references, summary};
use crate::cli::print::brief;
use crate::cli::print::screen::{Rank, Screen};
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::{
    NO_VERDICT, invalid, print, print_error, print_note, print_styled, verdict_status,
};
use crate::cli::print::text::Text;
use crate::cli::store::failure::{Repetition, record_task};
use crate::workbench::checker::Verdict;
use crate::workbench::driver::subject::{Driver, Subject};
use crate::workbench::grade::Task;
use crate::workbench::processes::Ending;
use crate::workbench::report::junit::{Case, CaseOutcome};
use crate::workbench::report::{self, Report, last_line};
use crate::workbench::verdict::Results;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// Time after a signal in which the check of a test has to end.
const CHECK_TIME_MAX: Duration = Duration::from_secs(10);

/// Runs tests until one is not valid, and returns the last exit status. Adds each test to `cases`.
pub(super) fn run_all(args: &TestArgs, own: OwnNode<'_>, cases: &mut Vec<Case>) -> io::Result<u8> {
    // The plan is read once, because each test changes `store/latest`.
    let first = args.to_plan(own.workloads, fastrand::u64(..1 << 32))?;
    let own = OwnNode { choice: args.nodes.choice(args.bin.is_some(), args.planted)?, ..own };
    let tested = Tested {
        bin: args.bin.as_deref(),
        own: own.for_test(first.workload.name(), &first.settings),
        args: &args.args,
        workload: first.workload,
        is_virtual: args.sim,
        shows_stderr: args.logging.log_stderr,
    };

    let origin = args.plan.as_deref().and_then(Origin::read);
    if let Some(plan) = &args.plan {
        replay::check(plan, origin.as_ref(), &tested, args.last)?;
    }
    check_driver(&first.settings, tested.driver())?;
    first.settings.check().map_err(|error| invalid(error.to_string()))?;
    tested.check()?;

    // The repetition of an unknown test is no regression test, so it keeps its verdict.
    let is_regression_test = !origin.is_some_and(|origin| origin.is_unknown());
    let planned_operations = first.operations.as_ref().map(Vec::len).filter(|_| is_regression_test);
    let subject = tested.subject(&first.settings)?;
    let runner = Runner { args, tested, subject, planned_operations };
    // An earlier call for this command has installed the handlers.
    if cases.is_empty() {
        catch_signals(|_| {})?;
    }

    for (number, mut plan) in (0..args.test_count).zip(iter::repeat(first)) {
        plan.settings.set_seed(plan.settings.seed.wrapping_add(number));

        let status = runner.run_one(plan, cases)?;
        if status != 0 {
            return Ok(status);
        }
    }
    Ok(0)
}

struct Runner<'a> {
    args: &'a TestArgs,
    tested: Tested<'a>,
    subject: Subject<'a>,
    /// The number of operations of the plan, if the tests are regression tests.
    planned_operations: Option<usize>,
}

impl Runner<'_> {
    /// Runs one test, and returns its exit status.
    fn run_one(&self, plan: Plan, cases: &mut Vec<Case>) -> io::Result<u8> {
        let args = self.args;
        let started = Instant::now();
        let workload = plan.workload;
        let mut world = World::of_plan(plan).map_err(|error| invalid(error.to_string()))?;

        let tested = self.tested.describe();
        if !args.json {
            print_styled(&heading(&world, &tested, args.logging.verbose))?;
        }

        let folder = create_folder(&args.store, workload)?;
        link(&args.store, "current", &folder);
        // The same command line would select other tests.
        let command = if args.last || args.is_one_of_many {
            self.tested.command_for(&folder.join("plan.json"))
        } else {
            repeating_command(args.exercise.as_ref(), world.settings().seed)
        };
        let mut ending = self.run_nodes(&mut world, &folder, &command)?;

        // The recordings are written first, so that they exist if a signal interrupts a long check.
        let recorded = report::write_recordings(&world, &folder);
        let results = self.check(&world, &folder);
        if let Err(error) = check_signal()
            && results.verdict == Verdict::Valid
        {
            ending.cut_short = Some(error.to_string());
        }
        let report = Report {
            cut_short: ending.cut_short.as_deref(),
            hints: &ending.hints,
            last_words: &ending.last_words,
            command: Some(&command),
            ..Report::new(&world, &results, &tested)
        };

        // An error of stdout is returned later, because it must not prevent the report.
        let (summary, mut footer) = if args.json { Default::default() } else { self.texts(&report, &folder) };
        let shown = print_styled(&summary);
        let mut json = self.tested.results(&report);
        if args.last {
            json["is_repetition"] = true.into();
        }
        let written = recorded.and(report.write_in_store(&folder, &json));

        let number = args.junit_stable_names.then_some(cases.len() + 1);
        let mut case = junit_case(&report, args.exercise.as_ref(), number, started.elapsed());
        let mut verdict = results.verdict;
        if let Some(task) =
            args.exercise.as_ref().filter(|_| case.outcome == CaseOutcome::Passed && written.is_ok())
            && let Some(reason) = task.judge(&json).or(unmet_requirement(task, workload, &folder, &json)?)
        {
            verdict = Verdict::Invalid;
            let [before, after] = [format!("task {}: ", task.name), format!(": {reason}")];
            footer.append(&Text::from_verdict(&before, verdict, "FAILED", &after));
            json["task_failure"] = reason.as_str().into();
            if !args.last {
                record_task(&args.store, &task.name, Repetition::from_report(&args.store, &folder));
            }
            case.outcome = CaseOutcome::Failed(reason);
        }
        cases.push(case);
        let page = folder.join("index.html");
        if written.is_ok() {
            publish(&args.store, workload, &folder);
            args.browser.offer(verdict, &page);
        }

        if args.json_diagnostic {
            json["diagnostic"] = serde_json::to_value(report.diagnostic())?;
        }
        if args.json {
            print_json(json, &page)?;
        }
        shown?;
        if let Err(error) = written {
            print_error(&format_args!("the report is incomplete: {error}"));
            return Ok(NO_VERDICT);
        }

        // A signal that the report does not name is an error. The last line must not state a success then.
        let late_signal = if ending.cut_short.is_some() { Ok(()) } else { check_signal() };
        if !args.json && (late_signal.is_ok() || verdict != Verdict::Valid) {
            print_styled(&footer)?;
        }
        late_signal?;

        let is_complete = ending.cut_short.is_none() && !has_crashed(&report, &ending);
        Ok(if is_complete { verdict_status(verdict) } else { NO_VERDICT })
    }

    /// Returns the summary, and the lines that are printed after the report is written.
    fn texts(&self, report: &Report<'_>, folder: &Path) -> (Text, Text) {
        let program = self.tested.own.command();
        // A task can require more than a valid test, and has its own last line.
        let has_last_line = report.cut_short.is_none() && self.args.exercise.is_none();
        let last_line = has_last_line.then(|| last_line(report.results.verdict));

        if let Some(mut screen) = Screen::of_stdout(self.args.logging.verbose) {
            brief::add(&mut screen, report, folder, &program, self.args.sim);
            if let Some(line) = last_line {
                screen.blank_line(Rank::Always);
                screen.line(line);
            }
            return screen.finish_with_footer();
        }
        let last_lines = last_line.into_iter().flat_map(|line| [String::new(), line.to_owned()]);
        (
            summary(report, self.args.sim),
            references(report, folder, &program).into_iter().chain(last_lines).collect(),
        )
    }

    /// Runs the nodes of a test. Shows the progress of processes. `command` repeats the test.
    fn run_nodes(&self, world: &mut World, folder: &Path, command: &str) -> io::Result<Ending> {
        let [data, logs] = ["data", "node-logs"].map(|name| folder.join(name));
        let time_limit = world.settings().time_limit;
        let run = |world: &mut World, progress: &mut Progress| {
            self.subject.run(world, &data, &logs, None, |world, now| progress.update(world, now))
        };

        let ending = match self.subject.driver() {
            Driver::Simulated => {
                let give_up =
                    || Some(format!("while a handler of a node does not return; repeat with: {command}"));
                let simulate = || self.subject.run(world, &data, &logs, None, |_, _| {});
                with_deadline(Driver::Simulated, HANDLER_TIME_MAX, give_up, simulate)
            }
            Driver::Traced => {
                world.event_log().is_exact = true;
                Progress::new(time_limit).with_lines(|progress| run(world, progress))
            }
            Driver::RealTime => run(world, &mut Progress::new(time_limit)),
        };
        if let Some(hint) = self.subject.take_slow_start_hint() {
            print_note(&hint);
        }
        #[cfg(target_os = "linux")]
        crate::workbench::driver::sparse::make_sparse(&data);
        ending
    }

    /// Checks a test whose recordings are in this folder.
    fn check(&self, world: &World, folder: &Path) -> Results {
        let give_up = || Some(format!("before the verdict: the recordings are in {}", folder.display()));
        let check = || Results::of_command(world, self.planned_operations);
        with_deadline(self.subject.driver(), CHECK_TIME_MAX, give_up, check)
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
fn heading(world: &World, tested: &str, is_verbose: bool) -> Text {
    let settings = world.settings();
    let mut screen = Screen::of_stdout(is_verbose).unwrap_or_else(Screen::unlimited);
    screen.line(&format!("testing {tested}; seed {}", settings.seed));
    for (number, name) in settings.node_numbers().zip(&settings.node_names) {
        screen.line(&format!("  n{number} is {name}"));
    }
    screen.finish()
}

fn print_json(mut json: serde_json::Value, page: &Path) -> io::Result<()> {
    json["report"] = page.to_string_lossy().into();
    print(format!("{json}\n").as_bytes())
}

/// With the `number` of the test, the name has that in place of the seed, and the reason has the seed.
fn junit_case(report: &Report<'_>, task: Option<&Task>, number: Option<usize>, took: Duration) -> Case {
    let subject = task.map_or(report.world.workload().name(), |task| &task.name);
    let seed = report.world.settings().seed;
    // An error on stderr stands before the reason of the verdict.
    let lines = 1 + usize::from(report.results.logged.cause.is_some());
    let reason = report.explain().into_iter().take(lines).collect::<Vec<_>>().join("\n");
    let (name, reason) = match number {
        Some(number) => (format!("{subject}, test {number}"), format!("{reason}\nseed {seed}")),
        None => (format!("{subject} with seed {seed}"), reason),
    };

    let outcome = match (report.cut_short, report.results.verdict) {
        (None, Verdict::Valid) => CaseOutcome::Passed,
        (None, Verdict::Invalid) => CaseOutcome::Failed(reason),
        _ => CaseOutcome::Error(format!("{}: {reason}", report.verdict())),
    };
    Case { name, took, outcome }
}

/// Returns the command that repeats this test with its seed, quoted for a shell.
fn repeating_command(task: Option<&Task>, seed: u64) -> String {
    let mut given = command_line::words().into_iter();
    let mut words = Vec::new();
    let mut node_args = Vec::new();
    while let Some(word) = given.next() {
        match &*word.to_string_lossy() {
            "--seed" | "--test-count" | "--task" => {
                // Skip the value as well.
                given.next();
            }
            word if ["--seed=", "--test-count=", "--task="].iter().any(|flag| word.starts_with(flag)) => {}
            "--" => {
                node_args.push("--".to_owned());
                node_args.extend(given.by_ref().map(|word| quoted(&word)));
            }
            _ => words.push(quoted(&word)),
        }
    }

    words.extend(task.map(|task| format!("--task {}", task.number())));
    words.push(format!("--seed {seed}"));
    words.extend(node_args);
    after_build(words.join(" "))
}
