//! Options of `test` and `explore` that clap accepts, but that are probably not what the user means.

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::Path;

use super::command_line::CommandLine;
use super::flags::{Flag, Flags, POSITIONAL, values_of};
use super::options::JobArgs;
use super::plans::{is_plan, plan_file};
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

/// Flags that can keep only their last value, although a user can expect a test for each.
const OF_ONE_VALUE: [&str; 9] = [
    "--plan",
    "--task",
    "--nemesis",
    "--consistency-models",
    "--nodes",
    "--regressions",
    "--bin",
    "--workload",
    "-w",
];

/// Refuses an argument for the nodes that is meant as something else, and prints notes for the other slips.
pub(super) fn check(args: &JobArgs, line: &CommandLine<'_>) -> io::Result<()> {
    if let Some(first) = args.positional.first() {
        check_positional(first, args, line)?;
    }

    let is_typed = |option: &&str| !values_of(option, &line.typed).is_empty();
    let unused: Vec<_> = SSH_OPTIONS.into_iter().filter(is_typed).collect();
    if !unused.is_empty() {
        let unused = unused.join(", ");
        print_note(&format_args!(
            "these options have no effect, because the nodes are local processes: {unused}"
        ));
    }

    for slip in find(args, &line.flags, &line.typed) {
        print_note(&slip);
    }
    Ok(())
}

/// Describes each slip that makes a test smaller than it looks. `args` and `flags` are the result of the `typed` words.
pub(in crate::cli) fn find(args: &JobArgs, flags: &Flags, typed: &[OsString]) -> Vec<String> {
    let mut slips = Vec::from_iter(single_node(args));
    slips.extend(stray_words(flags, typed));
    for name in OF_ONE_VALUE.into_iter().filter(|name| flags.only(&[name]).iter().count() <= 1) {
        let mut values = values_of(name, typed);
        let Some(last) = values.pop() else { continue };
        for ignored in values.iter().filter(|value| **value != last) {
            let [ignored, last] = [ignored, &last].map(|value| quoted(value));
            slips.push(format!("{name} {ignored} is ignored: only the last value applies, {last}"));
        }
    }
    slips
}

/// Describes a name of the only node that is meant as several nodes.
fn single_node(args: &JobArgs) -> Option<String> {
    let (flag, name) = args.nodes.only_name()?;
    let advice = if name.parse::<usize>().is_ok() {
        format!("for a number of nodes, use --node-count {name}")
    } else if name.contains([',', ' ', '\t']) {
        "for several nodes, use --nodes with commas".to_owned()
    } else {
        return None;
    };
    Some(format!("{flag} is one node with the name {}: {advice}", quoted(name.as_ref())))
}

/// Describes the arguments for the nodes that look like a part of a flag. Those after `--bin PROGRAM` do not.
fn stray_words(flags: &Flags, typed: &[OsString]) -> Vec<String> {
    let has_bin = !values_of("--bin", typed).is_empty();
    let starts_arguments = |flag: &Flag| flag.name == POSITIONAL || (flag.name == "--bin" && has_bin);
    let describe = |(flag, previous): (&Flag, Option<&Flag>)| {
        let word = flag.value.as_ref().filter(|_| flag.name == POSITIONAL)?;
        let has_dash = word.to_string_lossy().starts_with(['–', '—']);
        let word = quoted(word);
        if has_dash {
            Some(format!(
                "{word} starts with a dash, not with two hyphens, so it is an argument for the nodes"
            ))
        } else if previous.is_none_or(starts_arguments) {
            None
        } else {
            Some(format!(
                "{word} is an argument for the nodes: a list needs commas, and a program needs --bin"
            ))
        }
    };
    flags.iter().zip([None].into_iter().chain(flags.iter().map(Some))).filter_map(describe).collect()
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
    // A shell expands `--plan saved/*.json` to such words.
    if is_typed(&["--plan"]) && is_plan(&plan_file(word.as_ref())) {
        return Err(invalid(format!(
            "unexpected argument {}: --plan takes one plan, or one folder of plans",
            quoted(word)
        )));
    }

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
