//! The nodes that the report of a plan has tested. They are only named: a file never selects the program to start.

use std::ffi::OsStr;
use std::io;
use std::path::Path;

use serde::Deserialize;

use crate::cli::input::read_text;
use crate::cli::options::plan_file;
use crate::cli::own_node::OwnNode;
use crate::cli::shell::quoted;
use crate::cli::terminal::{invalid, print_note};
use crate::cli::tested::Tested;
use crate::workbench::checker::Verdict;
use crate::workbench::traced;

const RESULTS_MEBIBYTES_MAX: usize = 16;

/// The starts of [descriptions](Tested::describe) of messenger's nodes.
const OWN_NODES: [&str; 2] = ["messenger's ", "a node for "];

/// The end of the description of a node that ran in this process.
const SIMULATED: &str = ", in virtual time";

/// The end of the description of one of messenger's nodes in real time.
const BIN_HINT: &str = " (use --bin to test yours)";

/// Refuses to test messenger's own node in place of the program of the plan's report. Notes other differences.
pub(super) fn check(plan: &Path, origin: Option<&Origin>, tested: &Tested<'_>) -> io::Result<()> {
    let is_selected = tested.bin.is_some() || tested.own.choice.option().is_some();
    let is_default = !is_selected && tested.is_built_in();
    let Some(origin) = origin else {
        if is_default {
            print_note(&"no report beside the plan names its program: use --bin to test yours");
        }
        return Ok(());
    };

    let (nodes, was_virtual) = split_description(&origin.program);
    if is_default && !OWN_NODES.iter().any(|start| nodes.starts_with(start)) {
        return Err(invalid(format!(
            "--bin is missing: the report of this plan is a test of {nodes}. To test that program again, run: {}",
            origin.command_for(plan, tested.own)
        )));
    }

    if !is_selected && nodes != tested.name() {
        print_note(&format_args!("the report of this plan is a test of {nodes}"));
    }
    if was_virtual && !tested.is_virtual {
        print_note(&"the test of this plan ran in virtual time: add --sim to repeat it exactly");
    }
    Ok(())
}

/// The members of `results.json` that say what was tested, and with which verdict.
#[derive(Deserialize)]
pub(super) struct Origin {
    verdict: String,
    program: String,
    command: Option<String>,
}

impl Origin {
    /// Returns `None` if the plan is not part of a complete report.
    pub(super) fn read(plan: &Path) -> Option<Self> {
        let plan = plan_file(plan);
        let results = plan.with_file_name("results.json");
        if !plan.ends_with("plan.json") || !results.is_file() {
            return None;
        }
        serde_json::from_str(&read_text(&results, RESULTS_MEBIBYTES_MAX).ok()?).ok()
    }

    pub(super) fn is_unknown(&self) -> bool {
        self.verdict == Verdict::Unknown.name()
    }

    /// Returns the command that tests the program with a plan. Each word of the file is quoted again, so a shell runs no
    /// other command.
    fn command_for(&self, plan: &Path, own: OwnNode<'_>) -> String {
        let (nodes, was_virtual) = split_description(&self.program);
        let sim = if was_virtual { " --sim" } else { "" };
        let test = format!("test --plan {}{sim}", quoted(plan.as_os_str()));

        // A `NodeProgram` tests itself.
        let command = self.command.as_deref().map(quoted_words).unwrap_or_default();
        let has_bin = command.iter().any(|word| word == "--bin" || word.starts_with("--bin="));
        if let Some(program) = command.first().filter(|_| !has_bin) {
            return format!("{program} {test}");
        }

        let mut words = quoted_words(nodes);
        if words.len() > 1 {
            words.insert(1, "--".to_owned());
        }
        format!("{} {test} --bin {}", own.command(), words.join(" "))
    }
}

/// Returns the nodes of a description, and whether they ran in virtual time.
fn split_description(description: &str) -> (&str, bool) {
    let program = description.strip_suffix(traced::NOTE).and_then(|rest| rest.strip_suffix(", "));
    match program.or_else(|| description.strip_suffix(SIMULATED)) {
        Some(nodes) => (nodes, true),
        None => (description.strip_suffix(BIN_HINT).unwrap_or(description), false),
    }
}

fn quoted_words(command: &str) -> Vec<String> {
    let words = shlex::split(command).unwrap_or_else(|| vec![command.to_owned()]);
    words.iter().map(|word| quoted(OsStr::new(word))).collect()
}
