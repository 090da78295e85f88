//! What a node leaves behind after a kill, a power loss and the test: processes and shared memory.

use std::fs;
use std::process::Command;

use crate::support::{folder, interpreter, messenger_path, run_text};

const NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/traced/remains.py");

/// Runs a scenario with a kill and a power loss. Returns the line of each start of its node.
fn run_scenario(name: &str) -> Option<Vec<String>> {
    let folder = folder(name);
    let mut command = Command::new(interpreter()?);
    command.args(["-B", NODE, name, messenger_path()]).current_dir(&folder);
    command.args("test -w echo --sim --node-count 1 --time-limit 3 --rate 5 --seed 1".split(' '));
    command.args(["--fault", "kill n0 at 1s for 0.1s", "--fault", "power-loss n0 at 2s for 0.1s"]);
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(0), "{stdout}{stderr}");
    Some(fs::read_to_string(folder.join("starts")).unwrap().lines().map(str::to_owned).collect())
}

#[test]
fn a_kill_leaves_no_process_ids_in_a_container_that_reaps_no_orphans() {
    let Some(starts) = run_scenario("processes") else { return };
    assert_eq!(starts, ["0 of 0 ids are known", "0 of 4 ids are known", "0 of 8 ids are known"]);
}

#[test]
fn shared_memory_outlasts_only_a_kill_and_that_of_other_programs_stays() {
    let Some(starts) = run_scenario("memory") else { return };
    let (others, all) = ("other other-segment", "other other-segment own own-segment semaphore");
    assert_eq!(starts, [others, all, others]);
}

#[test]
fn a_file_stays_if_a_node_only_reopens_or_replaces_it() {
    let Some(starts) = run_scenario("foreign") else { return };
    assert_eq!(starts, ["old", "new", "new"]);
}
