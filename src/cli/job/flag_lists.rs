//! Tests the lists of flags. A new flag needs a row here, so its author decides about each list.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Arg, Command, CommandFactory as _};

use self::List::{Key, KeyOfGrade, NoKey, NotOfNodes, OfTask, OneRun, OneShard, OneValue};
use super::flags::name_of;
use super::project::keys;
use super::{flag_warnings, search, test};
use crate::cli::Cli;

#[derive(Clone, Copy, Debug, PartialEq)]
enum List {
    Key,
    NoKey,
    KeyOfGrade,
    OneValue,
    NotOfNodes,
    OneRun,
    OneShard,
    OfTask,
}

const LISTS_OF_NAMES: [(List, &[&str]); 5] = [
    (OneValue, &flag_warnings::OF_ONE_VALUE),
    (NotOfNodes, &flag_warnings::NOT_OF_NODES),
    (OneRun, &test::OF_ONE_RUN),
    (OneShard, &search::OF_ONE_SHARD),
    (OfTask, &search::OF_TASK),
];

const ROWS: &[(&str, &[List])] = &[
    ("--availability", &[Key, OfTask]),
    ("--bin", &[Key, KeyOfGrade, OneValue]),
    ("--check-determinism", &[Key]),
    ("--concurrency", &[Key]),
    ("--consistency-models", &[Key, OneValue, NotOfNodes, OfTask]),
    ("--csv", &[Key, KeyOfGrade]),
    ("--csv-excel", &[Key, KeyOfGrade]),
    ("--fault", &[Key, NotOfNodes]),
    ("--first-seed", &[Key]),
    ("--for", &[Key, OneShard]),
    ("--gap-of-last", &[OneRun]),
    ("--graded", &[OneRun]),
    ("--graded-gap", &[OneRun]),
    ("--hosts", &[Key, KeyOfGrade]),
    ("--init-timeout", &[Key]),
    ("--isolate", &[Key, KeyOfGrade]),
    ("--jobs", &[Key, OneShard]),
    ("--json", &[Key, KeyOfGrade, OneRun, OneShard]),
    ("--json-diagnostic", &[OneRun]),
    ("--junit", &[Key, KeyOfGrade, OneRun, OneShard]),
    ("--junit-stable-names", &[Key, KeyOfGrade, OneRun, OneShard]),
    ("--keep-going", &[Key, OneShard]),
    ("--key-count", &[Key]),
    ("--last", &[NoKey, NotOfNodes]),
    ("--latency", &[Key, OfTask]),
    ("--latency-dist", &[Key]),
    ("--list", &[NoKey]),
    ("--log-net-recv", &[Key, OneShard]),
    ("--log-net-send", &[Key, OneShard]),
    ("--log-stderr", &[Key, OneShard]),
    ("--max-txn-length", &[Key]),
    ("--max-writes-per-key", &[Key]),
    ("--nemesis", &[Key, OneValue, NotOfNodes, OfTask]),
    ("--nemesis-interval", &[Key]),
    ("--new-starts", &[Key]),
    ("--no-cas", &[Key]),
    ("--no-project", &[NoKey, OneShard]),
    ("--no-sim", &[NoKey]),
    ("--no-ssh", &[]),
    ("--node", &[NoKey]),
    ("--node-count", &[Key, OneValue, NotOfNodes, OfTask]),
    ("--nodes", &[Key, OneValue]),
    ("--nodes-file", &[Key]),
    ("--open", &[Key, KeyOfGrade, OneRun, OneShard]),
    ("--ordered-links", &[Key]),
    ("--patience", &[Key, KeyOfGrade]),
    ("--plan", &[NoKey, OneValue, NotOfNodes]),
    ("--planted", &[NoKey]),
    ("--rate", &[Key]),
    ("--real-time", &[Key]),
    ("--regressions", &[Key, OneValue, OneShard]),
    ("--rules", &[]),
    ("--seed", &[Key]),
    ("--seeds", &[Key, OneShard]),
    ("--shard", &[Key, OneShard]),
    ("--shrink", &[Key, OneShard]),
    ("--sim", &[Key, KeyOfGrade]),
    ("--store", &[Key, KeyOfGrade, OneShard]),
    ("--store-limit", &[Key, KeyOfGrade, OneRun, OneShard]),
    ("--strict", &[Key, KeyOfGrade, NotOfNodes, OneRun, OneShard]),
    ("--submissions", &[NoKey, OneValue]),
    ("--summary", &[Key, OneShard]),
    ("--task", &[Key, OneValue, NotOfNodes]),
    ("--test-count", &[Key, NotOfNodes, OneRun]),
    ("--test-timeout", &[Key, KeyOfGrade]),
    ("--time-limit", &[Key, NotOfNodes]),
    ("--time-scale", &[Key]),
    ("--topology", &[Key]),
    ("--username", &[]),
    ("--verbose", &[Key, KeyOfGrade, OneShard]),
    ("--zipf-writes", &[Key]),
    ("-n", &[]),
    ("-w", &[Key, OneValue, OfTask]),
];

fn flags(program: &Command) -> impl Iterator<Item = &Arg> {
    let commands = ["test", "explore", "grade"].map(|name| program.find_subcommand(name).unwrap());
    commands.into_iter().flat_map(Command::get_arguments).filter(|arg| !arg.is_positional())
}

fn lists_with(flag: &Arg, program: &Command) -> Vec<List> {
    let key = flag.get_long().unwrap_or_default();
    let by_key = [
        (Key, keys::all(program).contains(&key)),
        (NoKey, keys::WITHOUT_KEY.contains(&key)),
        (KeyOfGrade, keys::is_used_by("grade", key)),
    ];
    let by_name = LISTS_OF_NAMES.map(|(list, names)| (list, names.contains(&&*name_of(flag))));
    by_key.into_iter().chain(by_name).filter_map(|(list, has_flag)| has_flag.then_some(list)).collect()
}

#[test]
fn each_flag_is_in_the_lists_of_its_row() {
    let (program, rows) = (Cli::command(), ROWS.iter().copied().collect::<BTreeMap<_, _>>());
    for flag in flags(&program) {
        let (name, lists) = (name_of(flag), lists_with(flag, &program));
        assert_eq!(rows.get(&*name), Some(&&lists[..]), "{name}");
        if flag.get_long().is_some() && !flag.is_hide_set() {
            assert_ne!(lists.contains(&Key), lists.contains(&NoKey), "{name}");
        }
    }
}

#[test]
fn each_row_and_each_entry_of_a_list_is_a_flag() {
    let known: BTreeSet<_> = flags(&Cli::command()).map(name_of).collect();
    let listed = LISTS_OF_NAMES.into_iter().flat_map(|(_, names)| names);
    for name in ROWS.iter().map(|(name, _)| name).chain(listed) {
        assert!(known.contains(*name), "{name}");
    }
}
