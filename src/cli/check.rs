//! `messenger check`: checks a recorded history.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::process::{self, ExitCode};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use clap::Args;

use crate::args::whole_number;
use crate::cli::input::expecting;
use crate::cli::job::options::{Named, workloads};
use crate::cli::job::result_files::protect_report;
use crate::cli::memory_limit::MemoryLimit;
use crate::cli::print::progress::{with_lines, with_lines_and_ticks};
use crate::cli::print::screen::Screen;
use crate::cli::print::shell::program_name;
use crate::cli::print::summary::{add_summary, full_lines, meaning};
use crate::cli::print::terminal::{
    INVALID_ARGUMENTS, exit_status, invalid, print, print_error, print_note, print_styled, with_flag,
};
use crate::cli::print::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::models::Model;
use crate::workbench::environment::settings::{InitialState, Settings, TxnOptions};
use crate::workbench::history::{Invocation, Names};
use crate::workbench::history_file::{self, Limits, ReadError, Recorded, Values};
use crate::workbench::text::flag::{ACCOUNTS, INITIAL_VALUE, REPORT, TOTAL};
use crate::workbench::text::format::{counted, with_path};
use crate::workbench::text::text_file;
use crate::workbench::verdict::Judgement;
use crate::workbench::workload::properties::Initial;
use crate::workbench::workload::{self, ALL, Workload, properties};
use crate::workbench::{program, report};

#[derive(Args)]
#[command(after_help = EXAMPLES)]
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
pub(super) struct CheckArgs {
    /// Workload of the history, or the path of your own workload program, such as ./model.py
    #[arg(short, long, value_parser = workloads(&workload::ALL))]
    workload: Named,
    /// History: EDN or JSON of Jepsen, Maelstrom, Elle, elle-cli or Knossos, Jepsen's log, or history.jsonl; - for stdin
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Consistency models that transactions must satisfy, separated by commas
    #[arg(long, value_name = "MODELS", default_value = "strict-serializable",
        value_parser = Model::parse_list)]
    // clap parses one model per value for a `Vec`, but a whole list for a `std::vec::Vec`.
    consistency_models: std::vec::Vec<Model>,
    #[command(flatten)]
    initial: InitialArgs,
    /// Read each value as a pair of a key and a value, as jepsen.independent writes it
    #[arg(long)]
    independent: bool,
    /// Write the history to stdout in Jepsen's EDN instead of checking it
    #[arg(long, conflicts_with = "json")]
    edn: bool,
    /// Print the findings as JSON
    #[arg(long)]
    json: bool,
    /// Print all findings on a terminal too
    #[arg(long)]
    verbose: bool,
    /// Also write a page with a timeline and pictures into this folder
    #[arg(long, value_name = "DIR", conflicts_with = "edn")]
    report: Option<PathBuf>,
}

// What the tested object holds before the first operation.
#[derive(Args)]
struct InitialArgs {
    /// For lin-kv and txn-rw-register: value of each register before its first write [default: none]
    #[arg(long, value_name = "NUMBER", allow_negative_numbers = true, value_parser = whole_number(i64::MIN..=i64::MAX))]
    initial_value: Option<i64>,
    /// For bank: sum of all balances [default: that of the first read]
    #[arg(long, value_name = "NUMBER", allow_negative_numbers = true, value_parser = whole_number(i64::MIN..=i64::MAX))]
    total: Option<i64>,
    /// For bank: number of accounts [default: that of the first read]
    #[arg(long, value_name = "COUNT", value_parser = whole_number(1..=1_000_000_usize))]
    accounts: Option<usize>,
}

impl InitialArgs {
    /// Returns the state, or an error if the workload's checker would ignore an option.
    fn state(&self, workload: &dyn Workload) -> io::Result<InitialState> {
        let Self { initial_value, total, accounts } = *self;
        for (option, is_given, part) in [
            (INITIAL_VALUE, initial_value.is_some(), Initial::Register),
            (TOTAL, total.is_some(), Initial::Accounts),
            (ACCOUNTS, accounts.is_some(), Initial::Accounts),
        ] {
            let takes_part = |workload: &dyn Workload| properties(workload).initial == Some(part);
            if is_given && !takes_part(workload) {
                let supported: Vec<_> =
                    ALL.into_iter().filter(|own| takes_part(*own)).map(Workload::name).collect();
                let (name, supported) = (workload.name(), supported.join(" or "));
                return Err(invalid(format!("{option} has no effect on {name}: expected -w {supported}")));
            }
        }
        Ok(InitialState { register: initial_value, total, accounts })
    }
}

const EXAMPLES: &str = "Examples:
  Check the newest test of Maelstrom:
    messenger check -w kafka store/latest/history.edn
  Draw a timeline of a linearizability test:
    messenger check -w lin-kv history.json --report page
  Check a history with your own model:
    messenger check -w ./model.py history.edn
  Convert a history of `messenger test` for Jepsen:
    messenger check -w broadcast store/latest/history.jsonl --edn > history.edn

A history may take 4 GiB of memory, about 1.7 million transactions or 5 million operations of registers.

Exit status: 0 valid, 1 invalid, 2 unknown, 254 invalid arguments, or a missing or invalid history, 255 the file \
cannot be read.";

/// A history of the file, and its judgement.
struct Checked {
    /// The key, if the file has a history for each of several keys.
    key: Option<i64>,
    history: Vec<Invocation>,
    judgement: Judgement,
}

pub(super) fn run(args: &CheckArgs) -> io::Result<ExitCode> {
    let settings = settings(args)?;
    let recorded = read(args)?;
    if args.edn {
        print_edn(recorded, args.workload.0)?;
        return Ok(ExitCode::SUCCESS);
    }

    if let Some(program) = properties(args.workload.0).program {
        program.start(print_note).map_err(invalid)?;
    }
    if let Some(folder) = &args.report {
        fs::create_dir_all(folder).map_err(with_path(folder)).map_err(with_flag(REPORT))?;
    }

    let Recorded { mut histories, names, has_only_pairs } = recorded;
    let history_count = histories.len();
    let names = Arc::new(names);
    let (index, judgement) =
        watched(args, || Judgement::of_file(&mut histories, args.workload.0, &settings, &names));
    let may_need_flag = has_only_pairs && !args.independent && workload::is_program(args.workload.0);
    if may_need_flag && judgement.verdict != Verdict::Valid && !histories[index].1.is_empty() {
        print_note(
            &"each value is a pair: if it is [key value], as jepsen.independent writes it, add --independent",
        );
    }
    program::check()?;
    let (key, history) = histories.swap_remove(index);
    // A report needs the memory of the other histories.
    drop(histories);

    let worst = Checked { key, history, judgement };
    if args.json {
        print_json(&worst, &names)?;
    } else {
        let size = size(&worst, history_count, &names);
        // As in a test, the verdict names the model that has given it.
        let model = args.workload.0;
        let label = if workload::is_program(model) { format!("{}: ", model.name()) } else { String::new() };
        print_styled(&match Screen::of_stdout(args.verbose) {
            Some(screen) => brief(screen, &worst.judgement, &label, &size),
            None => summary(&worst.judgement, &label, &size),
        })?;
    }

    let decision = worst.judgement.decision();
    if let Some(folder) = &args.report {
        let title = args.file.display().to_string();
        let Checked { history, judgement, .. } = worst;
        let protect = |name: &str| protect_report(folder, name);
        report::write_recorded(folder, &title, args.workload.0, &history, judgement, &names, protect)?;
    }
    Ok(exit_status(decision, false))
}

fn read(args: &CheckArgs) -> io::Result<Recorded> {
    let file = text_file::open(&args.file).map_err(expecting(&args.file, "a file with a history"))?;
    let values = if args.independent { Values::Independent } else { Values::Any };
    let memory_limit = MemoryLimit::current()
        .filter(|limit| limit.of_history().memory_bytes < Limits::default().memory_bytes);
    let limits = memory_limit.map_or_else(Limits::default, MemoryLimit::of_history);

    history_file::read(file, args.workload.0, limits, values).map_err(|error| {
        let is_of_memory = matches!(error, ReadError::TooLarge { limit, .. } if limit == limits.memory_bytes);
        let cause = memory_limit.filter(|_| is_of_memory).map(|limit| format!(": {limit}"));
        invalid(format!("{}: {error}{}", args.file.display(), cause.unwrap_or_default()))
    })
}

/// Runs a check, and prints its progress. Ends the process if the check comes near the limit of its memory.
fn watched<T>(args: &CheckArgs, check: impl FnOnce() -> T) -> T {
    const PERIOD: Duration = Duration::from_millis(5);

    let message = || progress(args.workload.0);
    let Some(limit) = MemoryLimit::current() else { return with_lines(message, check) };
    let is_near = limit.watch();
    let refuse_if_near = move || {
        if is_near() {
            print_error(&format_args!("{}: the check takes too much memory: {limit}", args.file.display()));
            process::exit(INVALID_ARGUMENTS.into());
        }
    };
    with_lines_and_ticks(message, PERIOD, refuse_if_near, check)
}

fn progress(workload: &dyn Workload) -> String {
    let calls = properties(workload)
        .program
        .map(|program| format!(", {} of step", counted(program.step_calls(), "call")));
    format!("checking{}; Ctrl-C stops it", calls.unwrap_or_default())
}

fn settings(args: &CheckArgs) -> io::Result<Settings> {
    Ok(Settings {
        transactions: TxnOptions { models: args.consistency_models.clone(), ..TxnOptions::default() },
        initial: args.initial.state(args.workload.0)?,
        ..Settings::default()
    })
}

fn print_edn(recorded: Recorded, workload: &'static dyn Workload) -> io::Result<()> {
    let mut edn = Vec::new();
    recorded.write_edn(workload, &mut edn)?;
    print(&edn)
}

fn print_json(checked: &Checked, names: &Names) -> io::Result<()> {
    let mut json = checked.judgement.json();
    if let Some(key) = checked.key {
        json["key"] = key.into();
        names.restore(&mut json["key"]);
    }
    print(format!("{json:#}\n").as_bytes())
}

/// Returns the end of the line of the verdict.
fn size(checked: &Checked, history_count: usize, names: &Names) -> String {
    let Checked { key, history, .. } = checked;
    let plural = if history.len() == 1 { "" } else { "s" };
    let mut size = format!(": {} operation{plural}", history.len());
    if let Some(key) = key {
        let _ = write!(size, " of key {}, one of {history_count} keys", names.value(*key));
    }
    size
}

const fn verdict_word(verdict: Verdict) -> &'static str {
    if matches!(verdict, Verdict::Invalid) { "INVALID" } else { verdict.name() }
}

/// Returns the names of the anomalies and of the violated models, each with their label.
fn lists(judgement: &Judgement) -> impl Iterator<Item = (&'static str, String)> {
    let lists = [("anomalies", judgement.finding.anomalies()), ("not", judgement.finding.refuted())];
    lists.into_iter().filter(|(_, items)| !items.is_empty()).map(|(label, items)| (label, items.join(", ")))
}

fn summary(judgement: &Judgement, label: &str, size: &str) -> Text {
    let verdict = judgement.decision().verdict();
    let mut text = Text::from_verdict(label, verdict, verdict_word(verdict), size);
    for (label, items) in lists(judgement) {
        text.push(format_args!("  {label}: {items}"));
    }
    let (finding, lines) = judgement.lines();
    text.append(&full_lines(&lines));
    if let Some((label, command)) = finding.map(|finding| meaning(&program_name(), finding)) {
        text.push(format_args!("  {label}: {command}"));
    }
    text
}

fn brief(mut screen: Screen, judgement: &Judgement, label: &str, size: &str) -> Text {
    let (mut verdict, mut references) = (screen.blank(), screen.blank());
    let decided = judgement.decision().verdict();
    verdict.verdict(label, decided, verdict_word(decided), size);
    let (finding, lines) = judgement.lines();
    if let Some((meaning, command)) = finding.map(|finding| meaning(&program_name(), finding)) {
        references.line("");
        for (label, items) in lists(judgement) {
            references.paragraph(if label == "not" { "violated models" } else { label }, &items);
        }
        references.verbatim(meaning, &command);
    }
    add_summary(&mut screen, &verdict, &lines, &references);
    screen.finish()
}
