//! Options of tests that clap accepts, but that are probably not what the user means.

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::Path;

use super::command_line::CommandLine;
use super::flags::{Flags, values_of};
use super::interpreters::INTERPRETERS;
use super::nodes::names_nodes;
use super::options::JobArgs;
use super::plan_folder::is_plan;
use super::plans::REGRESSIONS_FOLDER;
use super::plans::plan_file;
use super::task::{self, TASK_FLAGS};
use crate::cli::print::shell::{program_name, quoted};
use crate::cli::print::terminal::{invalid, print_note};
use crate::workbench::text::flag::{
    BIN, CONSISTENCY_MODELS, Flag, LAST, LEAVE_DB_RUNNING, LOGGING_JSON, NO_SSH, NODE_ARGS, NODE_COUNT,
    PASSWORD, PLAN, POSITIONAL, REGRESSIONS, Role, SSH_PRIVATE_KEY, STRICT, STRICT_HOST_KEY_CHECKING, TASK,
    USERNAME, WORKLOAD,
};
use crate::workbench::workload::properties::Form;
use crate::workbench::workload::{self, properties};

const SSH_OPTIONS: [Flag; 7] =
    [USERNAME, PASSWORD, SSH_PRIVATE_KEY, NO_SSH, STRICT_HOST_KEY_CHECKING, LEAVE_DB_RUNNING, LOGGING_JSON];

/// Refuses an argument for the nodes that is meant as something else, and prints notes for other probable mistakes.
pub(super) fn check(args: &JobArgs, line: &CommandLine<'_>) -> io::Result<()> {
    check_second_plan(&line.flags)?;
    check_workload_of_plan(&line.flags)?;
    if let Some(first) = args.positional.first() {
        check_positional(first, args, line)?;
    }

    let is_typed = |option: &Flag| !values_of(*option, &line.typed).is_empty();
    let unused: Vec<_> = SSH_OPTIONS.into_iter().filter(is_typed).map(|option| option.name).collect();
    if !unused.is_empty() {
        let unused = unused.join(", ");
        print_note(&format_args!(
            "these options have no effect, because the nodes are local processes: {unused}"
        ));
    }

    line.warn(find(args, &line.flags, &line.typed))
}

/// Refuses `-w` beside a plan, which has its workload. Only a workload program has to be named again.
pub(in crate::cli) fn check_workload_of_plan(flags: &Flags) -> io::Result<()> {
    match flags.only(&[PLAN, LAST]).iter().next() {
        Some(flag) if flags.has(WORKLOAD) && flags.workload_program().is_none() => Err(invalid(format!(
            "{} cannot be used with --workload, unless that is the path of a workload program",
            flag.name
        ))),
        _ => Ok(()),
    }
}

/// Describes the probable mistakes in the flags of a test. `args` and `flags` result from the `typed` words.
pub(in crate::cli) fn find(args: &JobArgs, flags: &Flags, typed: &[OsString]) -> Vec<String> {
    let warnings = [
        single_node(args),
        unused_names(flags),
        unused_models(args, flags, typed),
        stray_words(args),
        flag_after_hyphens(&Role::NotOfNodes.flags(), typed),
    ];
    warnings.into_iter().flatten().chain(ignored_values(flags, typed)).collect()
}

/// Describes each value that a later use of its flag has replaced.
pub(in crate::cli) fn ignored_values(flags: &Flags, typed: &[OsString]) -> Vec<String> {
    let typed: Vec<_> =
        typed.iter().map(|word| short_workload(word).unwrap_or_else(|| word.clone())).collect();

    let mut warnings = Vec::new();
    for flag in Role::OneValue.flags().into_iter().filter(|&flag| flags.only(&[flag]).iter().count() == 1) {
        let mut values = values_of(flag, &typed);
        let Some(last) = values.pop() else { continue };
        for ignored in values.iter().filter(|value| **value != last) {
            let [ignored, last] = [ignored, &last].map(|value| quoted(value));
            warnings.push(format!("{flag} {ignored} is ignored: only the last value applies, {last}"));
        }
    }
    warnings
}

/// Returns `-w` for `--workload`, and `-w=echo` for `--workload=echo` and `-wecho`.
fn short_workload(word: &OsStr) -> Option<OsString> {
    let word = word.to_str()?;
    let name = word
        .strip_prefix(WORKLOAD.long)
        .or_else(|| word.strip_prefix(WORKLOAD.name))?
        .trim_start_matches('=');
    Some(if name.is_empty() { WORKLOAD.name.into() } else { format!("{WORKLOAD}={name}").into() })
}

/// Describes a name of the only node that is meant as several nodes.
fn single_node(args: &JobArgs) -> Option<String> {
    let (flag, name) = args.nodes.only_name()?;
    let advice = if name.parse::<usize>().is_ok() {
        format!("for a number of nodes, use --node-count {name}")
    } else if [",", " ", "\t", "..", "n0-", "n1-"].iter().any(|mark| name.contains(mark)) {
        "for several nodes, use --nodes with commas".to_owned()
    } else {
        return None;
    };
    Some(format!("{flag} is one node with the name {}: {advice}", quoted(name.as_ref())))
}

fn unused_names(flags: &Flags) -> Option<String> {
    let count = flags.only(&[NODE_COUNT]);
    let names = flags.without(&[NODE_COUNT]).filter(names_nodes);
    (!count.is_empty() && !names.is_empty()).then(|| format!("{count} replaces {names}"))
}

/// Describes typed consistency models in a test of a workload that has no use for them.
fn unused_models(args: &JobArgs, flags: &Flags, typed: &[OsString]) -> Option<String> {
    let workload = workload::by_name(args.load.workload.0.name())?;
    let is_unused = !values_of(CONSISTENCY_MODELS, typed).is_empty()
        && flags.only(&TASK_FLAGS).is_empty()
        && !matches!(properties(workload).form, Form::Transactions);
    is_unused.then(|| format!("--consistency-models has no effect: the workload is {}", workload.name()))
}

/// Describes the arguments for the nodes that lack `--`, except the script in `--bin python3 node.py`.
fn stray_words(args: &JobArgs) -> Option<String> {
    let words = &args.positional[usize::from(starts_with_script(args))..];
    let first = words.first()?;
    if first.to_string_lossy().starts_with(['–', '—']) {
        let word = quoted(first);
        return Some(format!(
            "{word} starts with a dash, not with two hyphens, so it is an argument for the nodes"
        ));
    }
    let words: Vec<_> = words.iter().map(|word| quoted(word)).collect();
    Some(format!("words without a flag are arguments for the nodes: {}", words.join(" ")))
}

/// Whether the first argument is a script that the program can interpret. The task of a suite has no `--bin`.
fn starts_with_script(args: &JobArgs) -> bool {
    let is_installed = |bin: &Path| bin.is_absolute() || bin.is_symlink() || !bin.exists();
    let has_interpreter = args.bin.as_deref().is_none_or(|bin| is_installed(bin) && !is_script(bin));
    has_interpreter
        && args.positional.first().map(Path::new).is_some_and(|word| is_script(word) && word.exists())
}

fn is_script(path: &Path) -> bool {
    let mut known = INTERPRETERS.iter().flat_map(|(_, extensions)| *extensions);
    path.extension().is_some_and(|extension| known.any(|known| extension == *known))
}

/// Describes the first of these flags that is among the arguments for the nodes.
pub(in crate::cli) fn flag_after_hyphens(flags: &[Flag], typed: &[OsString]) -> Option<String> {
    let node_args = &typed[typed.iter().position(|word| word == NODE_ARGS.name)? + 1..];
    let flag = flags.iter().find(|&&flag| !values_of(flag, node_args).is_empty())?;
    Some(format!("{flag} follows `--`, so it is an argument for the nodes"))
}

/// Notes a missing folder of `--regressions`. A project lacks its default folder until the first failure.
pub(super) fn check_regressions(folder: &Path, line: &CommandLine<'_>) -> io::Result<()> {
    let is_default = folder.ends_with(REGRESSIONS_FOLDER) && values_of(REGRESSIONS, &line.typed).is_empty();
    if is_default || folder.exists() {
        return Ok(());
    }
    let note = format!(
        "--regressions {}: there is no such folder yet, so no saved plan runs; if its name is right, create it",
        quoted(folder.as_os_str())
    );
    // The usual name is no mistake, so `--strict` accepts it.
    if folder.strip_prefix(".").unwrap_or(folder) == Path::new(REGRESSIONS_FOLDER) && line.flags.has(STRICT) {
        print_note(&note);
        return Ok(());
    }
    line.warn([note])
}

/// Refuses a plan that follows the value of `--plan`, as after a shell has expanded `--plan saved/*.json`.
pub(in crate::cli) fn check_second_plan(flags: &Flags) -> io::Result<()> {
    let next = flags.iter().skip_while(|flag| !flag.is(PLAN)).nth(1);
    match next.filter(|flag| flag.is(POSITIONAL)).and_then(|flag| flag.value.as_ref()) {
        Some(word) if is_plan(&plan_file(word.as_ref())) => Err(invalid(format!(
            "unexpected argument {}: --plan takes one plan, or one folder of plans",
            quoted(word)
        ))),
        _ => Ok(()),
    }
}

/// Refuses a word that lacks its option. With a typed `--bin`, words are arguments for the nodes, as in Maelstrom.
fn check_positional(word: &OsStr, args: &JobArgs, line: &CommandLine<'_>) -> io::Result<()> {
    let text = word.to_string_lossy().into_owned();
    let is_typed =
        |options: &[Flag]| options.iter().any(|&option| !values_of(option, &line.typed).is_empty());
    let has_test = is_typed(&[WORKLOAD, WORKLOAD.long_form(), TASK, PLAN, LAST]);
    let is_for_program = if is_typed(&[BIN]) {
        has_test || text.parse::<u64>().is_ok()
    } else {
        has_test && !is_typed(&[TASK])
    };

    let called = task::called(&text).filter(|_| !has_test && !is_typed(&[BIN]));
    let option = if called.is_some() || (!is_for_program && task::select(&[text.to_lowercase()]).is_ok()) {
        TASK
    } else if !is_typed(&[BIN]) && (args.bin.is_none() || !has_test) && workload::by_name(&text).is_some() {
        WORKLOAD
    } else if args.bin.is_none() {
        BIN
    } else {
        return Ok(());
    };

    let mut words: Vec<_> = line.typed.iter().map(|word| quoted(word)).collect();
    let index = line.typed.iter().rposition(|other| other == word).unwrap_or(words.len());
    if let Some((word, task)) = words.get_mut(index).zip(called) {
        task.number().clone_into(word);
    }
    words.insert(index, option.to_string());
    Err(invalid(format!(
        "unexpected argument {}: did you mean `{} {}`?",
        quoted(word),
        program_name(),
        words.join(" ")
    )))
}
