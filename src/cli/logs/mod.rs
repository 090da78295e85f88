//! `messenger logs`: prints the operations, messages, faults and stderr of a report in one order.

mod filter;
mod folding;
mod print;
mod states;

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use anstream::{AutoStream, StripStream};
use clap::Args;

use self::filter::Filter;
use self::print::Bodies;
use crate::args::seconds;
use crate::cli::print::screen::Screen;
use crate::cli::print::terminal::{invalid, print_note};
use crate::cli::store::StoreArgs;
use crate::cli::store::failure::Failure;
use crate::time::Duration;
use crate::workbench::events::calls::Calls;
use crate::workbench::events::log::Log;
use crate::workbench::events::record::{self, Kind, Record};
use crate::workbench::events::{causes, excerpt, files, reconstruct};
use crate::workbench::report::outcome::{Outcome, RESULTS};
use crate::workbench::text::flag::{DURING, Flag, OP};
use crate::workbench::text::format::{self, counted};

#[derive(Args)]
#[command(after_help = EXAMPLES)]
#[expect(clippy::struct_excessive_bools, reason = "each one is a flag")]
pub(super) struct LogsArgs {
    /// Folder of a report, or a file in it [default: the latest test in --store]
    #[arg(conflicts_with = "store")]
    report: Option<PathBuf>,
    /// Show the newest test that did not pass, which `test --last` repeats
    #[arg(long, conflicts_with = "report")]
    last: bool,
    #[command(flatten)]
    store: StoreArgs,
    /// Show the messages of the wrong operation, and about 50 events around the moment at which the test went wrong
    #[arg(long, conflicts_with_all = ["op", "during", "at"])]
    moment: bool,
    /// Show only the events that lead to this operation: its number, or `wrong` for those of the verdict
    #[arg(long, visible_alias = "operation", value_name = "NUMBER", value_parser = target)]
    op: Option<Target>,
    /// Show only what the node of this operation did until its response, and how other nodes reacted: a number, or `wrong`
    #[arg(long, value_name = "NUMBER", value_parser = target, conflicts_with_all = ["op", "at"])]
    during: Option<Target>,
    /// Print the state of each node at this time, from its lines `state! KEY=VALUE …` on stderr
    #[arg(long, value_name = "SECONDS", value_parser = seconds, conflicts_with_all = ["op", "from", "to", "types", "hide", "texts"])]
    at: Option<Duration>,
    #[command(flatten)]
    filter: Filter,
    /// Do not shorten long bodies and values, and do not fold the events of sockets
    #[arg(long)]
    full: bool,
    /// Print one JSON object per event, or with --at per node
    #[arg(long)]
    json: bool,
}

const EXAMPLES: &str = "Examples:
  messenger logs --moment
  messenger logs --type stderr,operation,fault
  messenger logs --node n2 --from 1.5 --to 2 --hide heartbeat
  messenger logs --during wrong
  messenger logs --at 2s
  messenger logs store/lin-kv/latest --grep leader --json";

#[derive(Clone, Copy)]
enum Target {
    Number(usize),
    Wrong,
}

fn target(text: &str) -> Result<Target, &'static str> {
    if text == "wrong" {
        return Ok(Target::Wrong);
    }
    text.parse()
        .map(Target::Number)
        .map_err(|_| "expected the number of an operation, such as 12, or `wrong`")
}

pub(super) fn run(args: &LogsArgs) -> io::Result<()> {
    let store = &args.store.path;
    let report =
        if args.last { last_failure(store) } else { report_folder(args.report.as_deref().unwrap_or(store)) };
    let (log, calls) = read(&report?)?;
    args.filter.check(&log)?;
    let bodies = if args.full { Bodies::Whole } else { Bodies::Short };
    if let Some(time) = args.at {
        return print_states(args, &log, time, bodies);
    }

    let mut records = match (args.op, args.during) {
        (Some(target), _) => causes::of_operations(&log, &operations(&log, OP, target)?),
        (_, Some(target)) => causes::during_operations(&log, &operations(&log, DURING, target)?),
        _ if args.moment => {
            let is_filtered = log.records.iter().any(|record| !args.filter.matches(record, &log));
            if !args.json && !is_filtered && !calls.is_empty() {
                print::calls(&calls, stdout())?;
                if log.moment.is_none() {
                    return Ok(());
                }
            }
            moment_events(&log)?
        }
        _ => log.records.iter().collect(),
    };
    records.retain(|record| args.filter.matches(record, &log));
    if records.is_empty() {
        print_note(&format_args!("no event matches; the test has {}", counted(log.records.len(), "event")));
    }

    if args.json {
        return print::json(&records, &log, stdout());
    }
    let folded =
        (!args.full && !args.moment && !args.filter.selects_content()).then(|| folding::fold(&records));
    let records = folded.as_ref().map_or(records, |folded| folded.iter().map(AsRef::as_ref).collect());
    let shown = match (Screen::of_stdout(args.full), log.moment.as_ref().filter(|_| args.moment)) {
        (Some(screen), Some(moment)) => count_until(moment.place.time_us, &records, &log, &screen)?,
        _ => records.len(),
    };

    // The stream that removes colours splits each line, so the buffer comes after it.
    let out = AutoStream::new(Box::new(stdout()) as Box<dyn Write>, AutoStream::choice(&io::stdout()));
    print::text(&records[..shown], &log, bodies, out)?;
    if shown < records.len() {
        print_note(&format_args!("--full also lists {}", counted(records.len() - shown, "later event")));
    }
    Ok(())
}

fn stdout() -> impl Write {
    BufWriter::with_capacity(64 << 10, io::stdout().lock())
}

/// Returns the report of the last failure, or that of its repetition with an edited node.
fn last_failure(store: &Path) -> io::Result<PathBuf> {
    if let Ok(latest) = report_folder(store)
        && Outcome::read(&latest).is_ok_and(|outcome| outcome.is_repetition && !outcome.is_passed())
    {
        return Ok(latest);
    }
    match Failure::newest(store, Err)? {
        Some(Failure::Test(report)) => Ok(report),
        Some(Failure::Task(task)) => Err(invalid(format!(
            "--last: the failure of task {} has no events; omit --last for the latest test",
            task.name
        ))),
        None => Err(invalid(format!(
            "--last: {} has no failed test; omit --last for the latest test",
            store.display()
        ))),
    }
}

/// Returns the number of events to print, so that the last event up to this time stays in the middle of the screen.
fn count_until(time_us: u64, records: &[&Record], log: &Log, screen: &Screen) -> io::Result<usize> {
    let mut text = StripStream::new(Vec::new());
    print::text(records, log, Bodies::Short, &mut text)?;
    let text = text.into_inner();

    let earlier = records.partition_point(|record| record.time_us <= Some(time_us));
    let mut rows = 0;
    let fits = |line: &&str| {
        rows += screen.height_of(line);
        rows <= screen.rows() / 2
    };
    Ok(earlier + String::from_utf8_lossy(&text).lines().skip(earlier).take_while(fits).count())
}

/// Returns the events of `--moment`, and prints a note that they are not all.
fn moment_events(log: &Log) -> io::Result<Vec<&Record>> {
    let moment = log.moment.as_ref().ok_or_else(|| {
        invalid("--moment: this report names no moment: its verdict is about no single event, or an earlier version wrote it")
    })?;
    let records = excerpt::of_moment(log, moment);
    print_note(&format_args!(
        "{} of {}, chosen for the moment at {} s; --from and --to list all events of a span",
        records.len(),
        counted(log.records.len(), "event"),
        format::seconds(Duration::from_micros(moment.place.time_us)),
    ));
    Ok(records)
}

fn print_states(args: &LogsArgs, log: &Log, time: Duration, bodies: Bodies) -> io::Result<()> {
    let mut nodes = states::at(log, time)?;
    nodes.retain(|number, _| args.filter.allows_node(&format!("n{number}")));
    if nodes.is_empty() {
        return Err(invalid("--at: no node is selected; only nodes, such as n1, have a state"));
    }

    let out = stdout();
    if args.json { states::print_json(&nodes, out) } else { states::print_text(&nodes, bodies, out) }
}

/// Returns the folder of a report. `path` is this folder, a file in it, or a folder with a link `latest`.
fn report_folder(path: &Path) -> io::Result<PathBuf> {
    let folder = if path.is_file() { path.parent().unwrap_or(path) } else { path };
    let candidates = [folder.to_owned(), folder.join("latest")];
    candidates.iter().find(|folder| folder.join(files::JOURNAL).is_file()).cloned().ok_or_else(|| {
        let is_short = |folder: &&PathBuf| {
            folder.join("plan.json").is_file() && Outcome::read(folder).is_ok_and(|test| test.is_passed())
        };
        if let Some(report) = candidates.iter().find(is_short) {
            let report = report.display();
            return invalid(format!(
                "{report} has no events, because its test passed in a task or a grade: to get them, run its plan \
                 with `test --plan`; {report}/index.html shows the whole command"
            ));
        }
        let found = if path.exists() { format!("no {}", files::JOURNAL) } else { "nothing".to_owned() };
        let path = path.display();
        invalid(format!(
            "{path}: expected a report of `test` or `explore`, such as store/latest; found {found}"
        ))
    })
}

fn read(folder: &Path) -> io::Result<(Log, Vec<Calls>)> {
    let messages = files::read_journal(folder)?;
    let results = if folder.join(RESULTS).exists() { Outcome::read(folder)? } else { Outcome::default() };
    if folder.join(record::FILE).exists() {
        let records = files::read_events(folder, messages.len())?;
        return Ok((Log::new(records, messages, results.wrong_operations, results.moment), results.calls));
    }

    print_note(&format_args!(
        "this report has no {}: events of the same time can be out of order, and stderr is listed last, without times",
        record::FILE
    ));
    let records = reconstruct::records(folder, &messages, &results.faults)?;
    Ok((Log::new(records, messages, results.wrong_operations, results.moment), results.calls))
}

/// Returns the numbers of the operations that an option names.
fn operations(log: &Log, option: Flag, target: Target) -> io::Result<Vec<usize>> {
    let count = log.records.iter().filter(|record| record.event == Kind::Invoke).count();
    let listed = counted(count, "operation");
    let error = match target {
        Target::Number(number) if number < count => return Ok(vec![number]),
        Target::Number(number) => format!("{option} {number}: the list has {listed}, numbered from 0"),
        Target::Wrong if log.wrong.is_empty() => {
            format!(
                "{option} wrong: this report names no wrong operation; `--type operation` lists all, and `--type note` the protocol errors"
            )
        }
        Target::Wrong if log.wrong.iter().all(|&number| number >= count) => {
            format!("{option} wrong: the list has only the first {listed}; reduce the test with `explore`")
        }
        Target::Wrong => return Ok(log.wrong.clone()),
    };
    Err(invalid(error))
}
