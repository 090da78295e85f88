//! Options of `test` and `explore` that clap accepts, but that are probably not what the user means.

use std::ffi::OsStr;
use std::io;
use std::path::Path;

use super::command_line::CommandLine;
use super::flags::values_of;
use super::options::JobArgs;
use super::project::REGRESSIONS;
use super::task;
use crate::cli::print::shell::{program_name, quoted};
use crate::cli::print::terminal::{invalid, print_note};
use crate::workbench::workload;

const SSH_OPTIONS: [&str; 7] = [
    "--username",
    "--password",
    "--ssh-private-key",
    "--no-ssh",
    "--strict-host-key-checking",
    "--leave-db-running",
    "--logging-json",
];

/// Refuses an argument for the nodes that is meant as something else, and prints notes for the other slips.
pub(super) fn check(args: &JobArgs, line: &CommandLine<'_>) -> io::Result<()> {
    if let Some(first) = args.positional.first() {
        check_positional(first, args, line)?;
    }

    let values_of = |option| values_of(option, &line.typed);
    let unused: Vec<_> = SSH_OPTIONS.into_iter().filter(|option| !values_of(option).is_empty()).collect();
    if !unused.is_empty() {
        let unused = unused.join(", ");
        print_note(&format_args!(
            "these options have no effect, because the nodes are local processes: {unused}"
        ));
    }

    if let Some((option, number)) = args.nodes.number_as_name() {
        print_note(&format_args!(
            "{option} {number} is one node with the name {number}: for a number of nodes, use --node-count {number}"
        ));
    }

    if let Some((last, earlier)) = values_of("--plan").split_last() {
        for ignored in earlier.iter().filter(|plan| *plan != last) {
            let [ignored, last] = [ignored, last].map(|plan| quoted(plan));
            print_note(&format_args!("--plan {ignored} is ignored: only the last plan runs, {last}"));
        }
    }
    Ok(())
}

/// Notes a missing folder of `--regressions`. A project lacks its default folder until the first failure.
pub(super) fn check_regressions(folder: &Path, line: &CommandLine<'_>) {
    let is_default = folder.ends_with(REGRESSIONS) && values_of("--regressions", &line.typed).is_empty();
    if !is_default && !folder.exists() {
        let folder = quoted(folder.as_os_str());
        print_note(&format_args!(
            "--regressions {folder}: there is no such folder yet, so no saved plan runs"
        ));
    }
}

/// Refuses a word that lacks its option. With a typed `--bin`, words are arguments for the nodes, as in Maelstrom.
fn check_positional(word: &OsStr, args: &JobArgs, line: &CommandLine<'_>) -> io::Result<()> {
    let text = word.to_string_lossy().into_owned();
    let is_typed = |options: &[&str]| options.iter().any(|option| !values_of(option, &line.typed).is_empty());
    let has_test = is_typed(&["-w", "--workload", "--task", "--plan", "--last"]);
    let is_for_program = if is_typed(&["--bin"]) {
        has_test || text.parse::<u64>().is_ok()
    } else {
        has_test && !is_typed(&["--task"])
    };

    let option = if !is_for_program && task::select(&[text.to_lowercase()]).is_ok() {
        "--task"
    } else if !is_typed(&["--bin"]) && (args.bin.is_none() || !has_test) && workload::by_name(&text).is_some()
    {
        "-w"
    } else if args.bin.is_none() {
        "--bin"
    } else {
        if text.starts_with(['–', '—']) {
            let word = quoted(word);
            print_note(&format_args!(
                "{word} starts with a dash, not with two hyphens, so it is an argument for the nodes"
            ));
        }
        return Ok(());
    };

    let mut words: Vec<_> = line.typed.iter().map(|word| quoted(word)).collect();
    let index = line.typed.iter().rposition(|other| other == word).unwrap_or(words.len());
    words.insert(index, option.to_owned());
    Err(invalid(format!(
        "unexpected argument {}: did you mean `{} {}`?",
        quoted(word),
        program_name(),
        words.join(" ")
    )))
}
