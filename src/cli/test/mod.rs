//! `messenger test`: runs a workload against a cluster and reports the verdict.

mod args;
mod nodes;

use std::ffi::OsString;
use std::fmt::Write as _;
use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::time::Instant as Clock;

use indicatif::{ProgressBar, ProgressStyle};

pub use self::args::TestArgs;
use self::args::plan;
use self::nodes::unused;
use super::grade::write_junit;
use super::interrupt::Interrupts;
use super::outcome::{create_folder, link, publish, summary};
use super::own_node::OwnNode;
use super::shell::{program_name, quoted};
use super::terminal::{NOT_ENDED, complain, harmless, invalid, note, print, show, status};
use crate::reactor;
use crate::time::Instant;
use crate::workbench::checker::Verdict;
use crate::workbench::processes::{self, Ending, Program, interrupted};
use crate::workbench::report::junit::{Case, CaseOutcome};
use crate::workbench::report::{self, Report, last_line};
use crate::workbench::traced;
use crate::workbench::verdict::Results;
use crate::workbench::workload;
use crate::workbench::world::plan::Plan;
use crate::workbench::world::{Failure, World};

/// Runs the tests. Stops after the first test that is not valid.
pub fn run(mut args: TestArgs, own: OwnNode<'_>) -> io::Result<ExitCode> {
    reactor::log_to_stderr(log::LevelFilter::Info);
    check_positional(&args)?;
    let own = OwnNode { other: args.nodes.own(), ..own };
    let interrupts = Interrupts::new()?;
    args.args.splice(..0, args.positional.drain(..));
    let unused = unused();
    if !unused.is_empty() {
        note(&format_args!("these options have no effect, because the nodes are local processes: {unused}"));
    }
    let drawn = fastrand::u64(..1 << 32);
    let (mut cases, mut status) = (Vec::new(), Ok(0));
    for number in 0..args.test_count {
        status = plan(&args, own.workloads, drawn).and_then(|mut plan| {
            plan.settings.seed = plan.settings.seed.wrapping_add(number);
            run_one(&args, own, plan, &interrupts, &mut cases)
        });
        if !matches!(status, Ok(0)) {
            break;
        }
    }
    if let Some(path) = &args.junit {
        let suite = if args.plan.is_some() { "plan" } else { args.load.workload.name() };
        write_junit(path, suite, &cases)?;
    }
    status.map(ExitCode::from)
}

/// Without `--bin`, refuses arguments for nodes and suggests the missing option.
fn check_positional(args: &TestArgs) -> io::Result<()> {
    let Some(first) = args.positional.first() else {
        if program_name() == "maelstrom" && args.bin.is_none() && !args.sim {
            return Err(invalid("--bin is missing: expected the node to test, such as ./node.py"));
        }
        return Ok(());
    };
    let word = quoted(first);
    if args.bin.is_some() {
        if first.to_string_lossy().starts_with(['–', '—']) {
            note(&format_args!(
                "{word} starts with a dash, not with two hyphens, so it is an argument for the nodes"
            ));
        }
        return Ok(());
    }
    let option = if workload::by_name(&word).is_some() { "-w" } else { "--bin" };
    let given = std::env::args_os().skip(1).map(|word| quoted(&word));
    let mut words: Vec<String> = [program_name()].into_iter().chain(given).collect();
    let place = words.iter().rposition(|given| *given == word).unwrap_or(words.len());
    words.insert(place, option.to_owned());
    Err(invalid(format!("unexpected argument {word}: did you mean `{}`?", words.join(" "))))
}

/// Runs one test, and returns its exit status.
fn run_one(
    args: &TestArgs,
    own: OwnNode<'_>,
    plan: Plan,
    interrupts: &Interrupts,
    cases: &mut Vec<Case>,
) -> io::Result<u8> {
    let began = Clock::now();
    let (workload, seed) = (plan.workload, plan.settings.seed);
    let mut world = World::of_plan(plan).map_err(|error| invalid(error.to_string()))?;
    if own.other.is_some() && (args.bin.is_some() || args.planted) {
        let text = "--node selects one of this program's nodes, so it cannot be used with --bin or --planted";
        return Err(invalid(text));
    }
    if args.bin.is_none() {
        own.check(workload.name(), args.planted)?;
    }
    if args.sim && args.bin.is_some() {
        traced::check()
            .map_err(|reason| invalid(format!("--sim cannot run programs in virtual time: {reason}")))?;
    } else if args.sim && !args.args.is_empty() {
        return Err(invalid("with --sim, arguments for the nodes need --bin"));
    }
    let bin = args.bin.as_deref();
    let tested = own.describe(bin, &args.args, workload.name(), args.planted, args.sim);
    if !args.json {
        let mut text = format!("testing {}\n", harmless(&tested));
        for (number, name) in world.settings().node_numbers().zip(&world.settings().node_names) {
            _ = writeln!(text, "  n{number} is {}", harmless(name));
        }
        show(&text)?;
    }
    let folder = create_folder(&args.store, workload)?;
    link(&args.store, "current", &folder);
    let ending = if args.sim && args.bin.is_none() {
        own.simulate(&mut world, args.planted);
        Ending::default()
    } else {
        run_program(args, own, &mut world, &folder, interrupts)?
    };
    let place = folder.display().to_string();
    let guard = interrupts.on_first(move |signal| {
        let reason = interrupted(signal);
        complain(&format_args!("{reason} before the verdict: the recordings are in {place}"));
        std::process::exit(NOT_ENDED.into());
    })?;
    let recorded = report::write_recordings(&world, &folder);
    let mut results = Results::of(&world);
    if is_idle(&world, &results) {
        results.verdict = Verdict::Valid;
    }
    let command = command_line(std::env::args_os(), seed);
    let report = Report {
        cut_short: ending.cut_short.as_deref(),
        hints: &ending.hints,
        last_words: &ending.last_words,
        command: Some(&command),
        ..Report::new(&world, &results, &tested)
    };
    let shown = if args.json { Ok(()) } else { show(&summary(&report, args.sim)) };
    let written = recorded.and(report.write_judged(&folder));
    drop(guard);
    let reason = report.explain().into_iter().next().unwrap_or_default();
    cases.push(Case {
        name: format!("{} with seed {seed}", workload.name()),
        took: began.elapsed(),
        outcome: match report.verdict() {
            "valid" => CaseOutcome::Passed,
            "invalid" => CaseOutcome::Failed(reason),
            verdict => CaseOutcome::Error(format!("{verdict}: {reason}")),
        },
    });
    let page = folder.join("index.html");
    if written.is_ok() {
        publish(&args.store, workload, &folder);
    }
    if args.json {
        let mut results = report.json();
        results["report"] = page.to_string_lossy().into();
        print(format!("{results}\n").as_bytes())?;
    }
    shown?;
    match &written {
        Err(error) => complain(&format_args!("the report is incomplete: {error}")),
        Ok(()) if args.json => {}
        Ok(()) => {
            let last = format!("\n{}\n", last_line(results.verdict));
            let last = if ending.cut_short.is_some() { "" } else { &last };
            show(&format!("  report: {}\n{last}", page.display()))?;
        }
    }
    let never_started =
        |failure: &Failure| failure.verdict == Verdict::Invalid && world.awaits_init(failure.node);
    let has_crashed = ending.has_exited || world.failure().is_some_and(never_started);
    let has_ended = ending.cut_short.is_none() && written.is_ok() && !has_crashed;
    Ok(if has_ended { status(results.verdict) } else { NOT_ENDED })
}

/// Runs the test of a program, in real or virtual time.
fn run_program(
    args: &TestArgs,
    own: OwnNode<'_>,
    world: &mut World,
    folder: &Path,
    interrupts: &Interrupts,
) -> io::Result<Ending> {
    let (path, mut arguments) = if let Some(path) = &args.bin {
        (path.clone(), Vec::new())
    } else {
        let mut words = own.arguments(world.workload().name());
        let answer_within = world.answer_within().as_micros() / 1000;
        words.extend(["--answer-within".into(), format!("{answer_within}ms").into()]);
        (std::env::current_exe()?, words)
    };
    arguments.extend_from_slice(&args.args);
    let program = Program {
        path,
        args: arguments,
        data: folder.join("data"),
        logs: folder.join("node-logs"),
        shows_stderr: args.log_stderr,
    };
    // The bar is drawn only if stderr is a terminal.
    let style = ProgressStyle::with_template("{bar:30} {msg}").expect("the template is well formed");
    let progress = ProgressBar::new(world.settings().time_limit.as_micros() / 1000).with_style(style);
    let mut is_recovering = false;
    let each_turn = |world: &World, now: Instant| {
        let elapsed = (now - world.started()).as_micros() / 1000;
        // Update the bar at most every 100 ms, because each update costs time.
        if elapsed >= progress.position() + 100 || is_recovering != world.is_recovering() {
            is_recovering = world.is_recovering();
            let phase = if is_recovering { ", waiting for recovery" } else { "" };
            progress.set_position(elapsed);
            progress.set_message(format!(
                "{} s, {} operations{phase}",
                elapsed / 1000,
                world.history().len()
            ));
        }
    };
    let ending = if args.sim {
        traced::run(world, &program, each_turn)
    } else {
        interrupts.held(|| processes::run(world, &program, each_turn))
    };
    progress.finish_and_clear();
    ending
}

/// Whether a test with `--rate 0` had only final reads, which all succeeded. Such a test is valid, as in Maelstrom.
fn is_idle(world: &World, results: &Results) -> bool {
    let stats = &results.stats.all;
    world.settings().rate == Some(0.0)
        && results.verdict == Verdict::Unknown
        && stats.ok == stats.total()
        && world.history().iter().all(|operation| operation.is_final)
}

/// Returns the command that repeats this test with its seed, quoted for a shell.
fn command_line(mut given: impl Iterator<Item = OsString>, seed: u64) -> String {
    let mut words = Vec::new();
    while let Some(word) = given.next() {
        match &*word.to_string_lossy() {
            "--seed" | "--test-count" => drop(given.next()),
            // The words after `--` are for the nodes.
            "--" => {
                words.extend(["--seed".to_owned(), seed.to_string(), "--".to_owned()]);
                words.extend(given.map(|word| quoted(&word)));
                return words.join(" ");
            }
            word if word.starts_with("--seed=") || word.starts_with("--test-count=") => {}
            _ => words.push(quoted(&word)),
        }
    }
    format!("{} --seed {seed}", words.join(" "))
}
