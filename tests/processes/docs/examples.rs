//! Each program of `examples` runs with the command that its README gives.

use std::collections::BTreeSet;
use std::fs;

use super::guide::blocks;
use crate::support::{example, folder, messenger, run_text, sim};

const README: &str = include_str!("../../../examples/README.md");

/// Returns the name and the last column of each row in the README's tables.
fn rows() -> impl Iterator<Item = (&'static str, &'static str)> {
    let rows = README.lines().filter_map(|line| line.strip_prefix("| [`")?.strip_suffix("` |"));
    rows.map(|row| (row.split('`').next().unwrap(), row.rsplit('`').next().unwrap()))
}

#[test]
fn the_readme_has_each_example() {
    let folder = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../examples")).unwrap();
    let paths = folder.map(|entry| entry.unwrap().path());
    let programs =
        paths.filter(|path| path.extension() == Some("rs".as_ref()) || path.join("main.rs").exists());
    let names: BTreeSet<_> =
        programs.map(|path| path.file_stem().unwrap().to_str().unwrap().to_owned()).collect();
    assert_eq!(names, rows().map(|(name, _)| name.to_owned()).collect());
}

#[test]
#[ignore = "slow"]
fn each_node_is_valid() {
    for (name, flags) in rows().filter(|(_, flags)| flags.starts_with("-w ")) {
        let mut test = messenger(&["test", "--seed", "1", "--time-limit", "6", "--nemesis-interval", "1"]);
        test.args(flags.split(' ')).args(sim()).arg("--store").arg(folder(name));
        test.arg("--bin").arg(example(name).get_program());

        let (status, stdout, stderr) = run_text(test, b"");
        assert_eq!(status, Some(0), "{name}: {stdout}{stderr}");
        for fault in flags.split("--nemesis ").skip(1).flat_map(|faults| faults.split(',')) {
            assert!(stdout.contains(&format!("\n    {fault} (")), "{name}: {stdout}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn only_the_programs_with_a_bug_fail_their_tests() {
    for (name, line) in rows().filter(|(_, line)| line.starts_with("cargo ")) {
        let arguments = line.strip_prefix(&format!("cargo run --example {name}")).unwrap();
        let mut program = example(name);
        program.args(arguments.split_whitespace().skip(1)).current_dir(folder(name));

        let (status, stdout, stderr) = run_text(program, b"");
        let has_bug = matches!(name, "lease" | "lock");
        assert_eq!(status, Some(i32::from(has_bug)), "{name}: {stdout}{stderr}");
    }
}

#[test]
#[ignore = "slow"]
fn available_transactions_are_not_strictly_serializable() {
    let flags = "test -w txn-rw-register --node-count 2 --seed 1 --time-limit 4 --rate 100";
    let mut test = messenger(&flags.split(' ').collect::<Vec<_>>());
    test.args(["--fault", "partition n0|n1 at 1s for 2s"]).args(sim()).arg("--store").arg(folder("strict"));
    test.arg("--bin").arg(example("available_txn").get_program());

    let (status, stdout, stderr) = run_text(test, b"");
    assert!(status == Some(1) && stdout.contains("violates strict-serializable"), "{stdout}{stderr}");
}

pub(super) fn unindented(text: &str) -> String {
    text.lines().map(str::trim_start).collect::<Vec<_>>().join("\n")
}

/// Rustdoc does not compile a block of the language `rs`, which is only a part of a program.
#[test]
fn each_part_of_a_program_in_the_manual_is_compiled() {
    let programs = [
        include_str!("../../../examples/durable_counter.rs"),
        include_str!("../../../examples/paxos.rs"),
        include_str!("library_parts.rs"),
    ]
    .map(unindented);

    let page = include_str!("../../../docs/library.md");
    let parts: Vec<_> =
        blocks(page).filter(|(language, _)| *language == "rs").map(|(_, code)| code).collect();
    assert!(parts.len() > 5);
    for part in parts.into_iter().map(unindented) {
        assert!(programs.iter().any(|program| program.contains(&part)), "{part}");
    }
}
