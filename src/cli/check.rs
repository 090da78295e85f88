//! `messenger check`: checks a recorded history.

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use crate::workbench::checker::Verdict;
use crate::workbench::checker::models::Model;
use crate::workbench::environment::settings::{Settings, TxnOptions};
use crate::workbench::history_file::{self, Limits, Recorded};
use crate::workbench::report;
use crate::workbench::text::format::with_path;
use crate::workbench::text::text_file;
use crate::workbench::verdict::Judgement;
use crate::workbench::workload::{self, Workload};
use clap::Args;

use super::options::workloads;
use super::terminal::{coloured, invalid, print, show, status};

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct CheckArgs {
    /// Workload of the history
    #[arg(short, long, value_parser = workloads(&workload::ALL))]
    workload: &'static dyn Workload,
    /// History: EDN or JSON of Jepsen, Maelstrom, Elle, elle-cli or Knossos, Jepsen's log, or history.jsonl; - for stdin
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Consistency models that transactions must satisfy, separated by commas
    #[arg(long, value_name = "MODELS", default_value = "strict-serializable",
        value_parser = Model::parse_list)]
    // clap parses one model per value for a `Vec`, but a whole list for a `std::vec::Vec`.
    consistency_models: std::vec::Vec<Model>,
    /// Write the history to stdout in Jepsen's EDN instead of checking it
    #[arg(long, conflicts_with = "json")]
    edn: bool,
    /// Print the findings as JSON
    #[arg(long)]
    json: bool,
    /// Also write a page with a timeline and pictures into this folder
    #[arg(long, value_name = "DIR", conflicts_with = "edn")]
    report: Option<PathBuf>,
}

const EXAMPLES: &str = "Examples:
  Check the newest test of Maelstrom:
    messenger check -w kafka store/latest/history.edn
  Draw a timeline of a linearizability test:
    messenger check -w lin-kv history.json --report page
  Convert a history of `messenger test` for Jepsen:
    messenger check -w broadcast store/latest/history.jsonl --edn > history.edn

A history may take 4 GiB of memory, about four million transactions.

Exit status: 0 valid, 1 invalid, 2 unknown, 254 invalid arguments or history, 255 the file cannot be read.";

pub fn run(args: &CheckArgs) -> io::Result<ExitCode> {
    let workload = args.workload;
    let file = text_file::open(&args.file).map_err(with_path(&args.file))?;
    let recorded = history_file::read_all(file, workload, Limits::default());
    let Recorded { histories, names, .. } =
        recorded.map_err(|error| invalid(format!("{}: {error}", args.file.display())))?;
    if args.edn {
        let mut edn = Vec::new();
        for (_, history) in &histories {
            history_file::write_edn(&names.history(history), workload, &mut edn)?;
        }
        return print(&edn).map(|()| ExitCode::SUCCESS);
    }
    let transactions = TxnOptions { models: args.consistency_models.clone(), ..TxnOptions::default() };
    let settings = Settings { transactions, ..Settings::default() };
    let names = Arc::new(names);
    let count = histories.len();
    let judged = histories.into_iter().map(|(key, history)| {
        let judgement = Judgement::with_names(&history, workload, &settings, None, Arc::clone(&names));
        (key, history, judgement)
    });
    // Show the first history with the worst verdict.
    let worst = judged.reduce(|worst, next| if next.2.verdict > worst.2.verdict { next } else { worst });
    let (key, history, judgement) = worst.expect("a file has at least one history");
    if args.json {
        let mut json = judgement.json();
        if let Some(key) = key {
            json["key"] = key.into();
            names.restore(&mut json["key"]);
        }
        print(format!("{json:#}\n").as_bytes())?;
    } else {
        let of =
            key.map_or_else(String::new, |key| format!(" of key {}, one of {count} keys", names.value(key)));
        show(&summary(&judgement, history.len(), &of))?;
    }
    let verdict = judgement.verdict;
    if let Some(folder) = &args.report {
        let title = args.file.display().to_string();
        report::write_recorded(folder, &title, workload, &history, judgement, &names)?;
    }
    Ok(ExitCode::from(status(verdict)))
}

fn summary(judgement: &Judgement, operations: usize, of: &str) -> String {
    let verdict = if judgement.verdict == Verdict::Invalid { "INVALID" } else { judgement.verdict.name() };
    let verdict = coloured(judgement.verdict, verdict);
    let mut text = format!("{verdict}: {operations} operations{of}\n");
    for (name, found) in [("anomalies", judgement.finding.anomalies()), ("not", judgement.finding.refuted())]
    {
        if !found.is_empty() {
            text += &["  ", name, ": ", &found.join(", "), "\n"].concat();
        }
    }
    for sentence in judgement.explain() {
        text += &["  ", &sentence, "\n"].concat();
    }
    text
}
