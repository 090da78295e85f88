//! What power losses and disk errors do to the files of programs.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use crate::support::{
    installed, interpreter, messenger, messenger_path, numbered_folder, python_with, run_text,
};

const NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/stores.py");

/// A completed test of a node of `stores.py`.
struct Tested {
    status: Option<i32>,
    stdout: String,
    store: PathBuf,
}

impl Tested {
    /// Returns `None` if Python is missing.
    fn run(node: &str, faults: &[String]) -> Option<Self> {
        Some(Self::run_with(messenger(&[]), interpreter()?, node, faults))
    }

    fn run_with(mut command: Command, python: &str, node: &str, faults: &[String]) -> Self {
        let store = numbered_folder();

        command.args("test --sim -w g-set --seed 1 --node-count 1 --concurrency 4 --rate 20".split(' '));
        command.args(["--time-limit", &(faults.len() + 2).to_string(), "--store"]).arg(&store);
        command.args(faults.iter().flat_map(|fault| ["--fault", fault]));
        command.args(["--bin", python, "--", NODE]).args(node.split(' '));
        let (status, stdout, stderr) = run_text(command, b"");
        Self { status, stdout: format!("{node}: {stdout}{stderr}"), store }
    }

    #[track_caller]
    fn assert_valid(&self) {
        assert_eq!(self.status, Some(0), "{}", self.stdout);
    }

    #[track_caller]
    fn assert_invalid(&self, reason: &str) {
        assert!(self.stdout.contains(": INVALID") && self.stdout.contains(reason), "{}", self.stdout);
    }

    fn lines(&self, file: &str) -> Vec<String> {
        let text = fs::read_to_string(self.store.join("latest").join(file)).unwrap();
        text.lines().map(str::to_owned).collect()
    }

    fn log(&self) -> Vec<String> {
        self.lines("node-logs/n0.log")
    }

    /// Whether a power loss has changed a file or a name.
    fn has_lost(&self, text: &str) -> bool {
        self.lines("events.jsonl").iter().any(|event| event.contains(text))
    }
}

/// One crash in each second.
fn crashes(kind: &str, count: usize) -> Vec<String> {
    (1..=count).map(|second| format!("{kind} n0 at {second}s for 100ms")).collect()
}

/// Crashes after 0, 1, 2 and 3 writes, twice.
fn crashes_between_writes(kind: &str) -> Vec<String> {
    (0..8)
        .map(|number| format!("{kind} n0 after {} writes at {}s for 500ms", number % 4, number + 1))
        .collect()
}

/// Sixteen crashes after this number of writes. Only some of them draw the state that a test looks for.
fn crashes_after(writes: usize, kind: &str) -> Vec<String> {
    (1..=16).map(|second| format!("{kind} n0 after {writes} writes at {second}s for 500ms")).collect()
}

/// Checks that the `durable` nodes survive power losses, and that the log of the `unsynced` node does not.
#[track_caller]
fn assert_log_needs_sync(durable: &[&str], unsynced: &str) {
    let faults = crashes("power-loss", 3);
    for node in durable {
        let Some(tested) = Tested::run(node, &faults) else { return };
        tested.assert_valid();
    }
    Tested::run(unsynced, &faults).unwrap().assert_invalid("the file log lost");
}

#[test]
#[ignore = "slow"]
fn each_call_that_writes_is_durable_only_with_o_dsync() {
    for call in ["writev", "sendfile", "copy_file_range", "splice", "stdout"] {
        assert_log_needs_sync(&[&format!("append {call} flag")], &format!("append {call} no"));
    }
}

#[test]
#[ignore = "slow"]
fn asynchronous_writes_need_a_sync() {
    assert_log_needs_sync(
        &["asynchronous file", "asynchronous request", "asynchronous flag"],
        "asynchronous no",
    );
}

#[test]
#[ignore = "slow"]
fn an_asynchronous_sync_counts_outside_the_data_folder() {
    assert_log_needs_sync(
        &["asynchronous request outside", "asynchronous flag outside"],
        "asynchronous no outside",
    );
}

#[test]
#[ignore = "slow"]
fn msync_saves_only_its_range() {
    for access in ["write", "mprotect"] {
        assert_log_needs_sync(&[&format!("mapped 1 {access}")], &format!("mapped 0 {access}"));
    }
}

#[test]
#[ignore = "slow"]
fn a_file_that_grows_by_pages_has_whole_pages() {
    let Some(tested) = Tested::run("pages", &crashes_after(1, "power-loss")) else { return };
    tested.assert_valid();
    assert!(tested.has_lost("lost its last"));

    Tested::run("pages", &crashes_between_writes("power-loss")).unwrap().assert_valid();
}

#[test]
fn a_kill_falls_between_the_truncation_and_the_copy() {
    let Some(tested) = Tested::run("copy", &["kill n0 after 1 write at 1s for 500ms".to_owned()]) else {
        return;
    };
    tested.assert_invalid("lost value");
}

#[test]
#[ignore = "slow"]
fn a_new_folder_needs_a_sync_of_its_parent() {
    let Some(synced) = Tested::run("subfolder parent", &crashes("strict-power-loss", 3)) else { return };
    synced.assert_valid();
    Tested::run("subfolder no", &crashes("strict-power-loss", 3))
        .unwrap()
        .assert_invalid("the folder wal is gone, because its parent was not synced");
}

#[test]
#[ignore = "slow"]
fn a_rename_between_folders_loses_no_file() {
    let Some(between_syncs) = Tested::run("moving", &crashes_after(2, "strict-power-loss")) else { return };
    between_syncs.assert_valid();

    let tested = Tested::run("moving", &crashes_between_writes("strict-power-loss")).unwrap();
    tested.assert_valid();
    assert!(tested.has_lost("is the earlier file"));
    let folders = fs::read_dir(tested.store.join("latest/data")).unwrap();
    assert_eq!(folders.map(|folder| folder.unwrap().file_name()).collect::<Vec<_>>(), ["n0"]);
}

/// The node asserts the modes, the links and the times of its files.
#[test]
#[ignore = "slow"]
fn a_file_without_a_name_needs_a_sync() {
    for synced in ["file", "msync", "syncfs"] {
        let faults = crashes_between_writes("strict-power-loss");
        let Some(tested) = Tested::run(&format!("linked {synced}"), &faults) else { return };
        tested.assert_valid();
    }
    Tested::run("linked no", &crashes("power-loss", 2)).unwrap().assert_invalid("lost value");
}

#[test]
#[ignore = "slow"]
fn a_file_that_is_renamed_into_place_needs_a_sync() {
    for node in ["replacing . file", "replacing .. file", "replacing .. flag"] {
        let Some(tested) = Tested::run(node, &crashes_between_writes("strict-power-loss")) else { return };
        tested.assert_valid();
    }
    Tested::run("replacing .. no", &crashes("power-loss", 3)).unwrap().assert_invalid("the file state lost");
}

#[test]
fn the_summary_lists_five_losses_and_counts_the_earlier_ones() {
    let Some(tested) = Tested::run("linked no", &crashes("power-loss", 2)) else { return };
    let events = tested.lines("events.jsonl");
    let losses = events.iter().filter(|event| event.contains("which had no sync")).count();
    assert_eq!(tested.stdout.matches("which had no sync").count(), 5, "{}", tested.stdout);
    tested.assert_invalid(&format!("`messenger logs` shows {} earlier changes", losses - 5));
}

#[test]
fn a_descriptor_with_o_path_cannot_be_synced() {
    let Some(tested) = Tested::run("path_descriptor", &[]) else { return };
    tested.assert_invalid("Bad file descriptor");
}

#[test]
#[ignore = "slow"]
fn a_failed_sync_needs_a_new_write() {
    let faults = ["disk-error 0.3 n0 at 0s for 2s", "power-loss n0 at 3s for 100ms"].map(str::to_owned);
    let Some(rewritten) = Tested::run("failing write", &faults) else { return };
    rewritten.assert_valid();
    assert!(rewritten.log().iter().any(|line| line.contains("Input/output error")));
    Tested::run("failing sync", &faults).unwrap().assert_invalid("their sync failed");

    let faults =
        ["kill n0 at 0.5s for 1ms", "disk-error 0.3 n0 at 1s for 2s", "power-loss n0 at 4s for 100ms"];
    Tested::run("failing sync-after-mapping", &faults.map(str::to_owned))
        .unwrap()
        .assert_invalid("their sync failed");
}

#[test]
fn a_full_disk_follows_each_short_write() {
    for call in ["write", "writev"] {
        let faults = ["disk-error 0.5 n0 at 0s".to_owned()];
        let Some(tested) = Tested::run(&format!("short_writes {call}"), &faults) else { return };
        let log = tested.log();
        let after_short: Vec<_> =
            log.windows(2).filter(|pair| pair[0] == "short").map(|pair| &pair[1]).collect();
        assert!(!after_short.is_empty(), "{log:?}");
        assert!(after_short.iter().all(|&next| next == "No space left on device"), "{log:?}");
    }
}

#[test]
fn fallocate_and_syncfs_can_fail() {
    let Some(tested) = Tested::run("other_errors", &["disk-error 1 n0 at 1s for 1s".to_owned()]) else {
        return;
    };
    let log = tested.log();
    assert_eq!(log[..2], ["Success", "Success"]);
    assert!(log.windows(2).any(|pair| pair == ["No space left on device", "Input/output error"]), "{log:?}");
}

#[test]
fn changes_outside_the_data_folder_are_no_writes_and_lose_nothing() {
    let fault = "power-loss n0 after 0 writes at 0.5s for 1.5s".to_owned();
    let Some(tested) = Tested::run("elsewhere", &[fault]) else { return };
    assert!(tested.stdout.contains("bypassed fault: after a power loss, n0 read"), "{}", tested.stdout);
    assert!(
        tested.log().len() + 1
            >= Tested::run("elsewhere", &["kill n0 at 2s for 1ms".to_owned()]).unwrap().log().len()
    );
}

#[test]
fn many_and_large_files_need_no_descriptors() {
    let Some(python) = interpreter() else { return };
    let mut limited = Command::new("sh");
    limited.args(["-c", "ulimit -n 64 && exec \"$@\"", "sh", messenger_path()]);
    Tested::run_with(limited, python, "large", &crashes("strict-power-loss", 3)).assert_invalid("lost value");
}

#[test]
fn a_power_loss_that_cannot_be_applied_makes_the_test_unknown() {
    let Some(tested) = Tested::run("obstructing", &crashes("strict-power-loss", 1)) else { return };
    assert_eq!(tested.status, Some(2), "{}", tested.stdout);
    let reason = "could not be applied to n0, so unsynced data may have survived: the test cannot record a change of file: File exists";
    assert!(tested.stdout.contains(reason), "{}", tested.stdout);
}

#[test]
fn a_sync_reads_only_the_written_pages() {
    let Some(tested) = Tested::run("preallocated", &["power-loss n0 at 2.9s".to_owned()]) else { return };
    let totals: Vec<u64> = tested.log().iter().map(|line| line.parse().unwrap()).collect();
    assert!(totals.len() > 10, "{}", tested.stdout);
    assert!(totals.windows(2).all(|pair| pair[1] - pair[0] < 64 << 10), "{totals:?}");
}

#[test]
#[ignore = "slow"]
fn a_power_loss_is_a_reboot_and_a_kill_is_none() {
    let kinds = ["kill", "power-loss", "kill", "strict-power-loss"];
    let faults: Vec<_> =
        (1..).zip(kinds).map(|(second, kind)| format!("{kind} n0 at {second}s for 100ms")).collect();
    let Some(tested) = Tested::run("boots", &faults) else { return };
    tested.assert_valid();
    let log = tested.log();
    assert_eq!(log, Tested::run("boots", &faults).unwrap().log());

    let starts: Vec<Vec<_>> = log.iter().map(|line| line.split(' ').collect()).collect();
    let time = |start: &[&str], column: usize| start[column].parse::<f64>().unwrap();
    assert_eq!(starts.len(), 5);
    for (pair, kind) in starts.windows(2).zip(kinds) {
        assert_eq!(pair[0][0] == pair[1][0], kind == "kill", "{log:?}");
        assert_eq!(time(&pair[0], 1) < time(&pair[1], 1), kind == "kill", "{log:?}");
        assert!(time(&pair[0], 2) < time(&pair[1], 2), "{log:?}");
    }
}

fn assert_durable_only_with(python: &str, durable: &str, unsafe_node: &str) {
    let run = |node, faults: &[String]| Tested::run_with(messenger(&[]), python, node, faults);
    run(durable, &crashes_between_writes("power-loss")).assert_valid();
    run(unsafe_node, &crashes("kill", 2)).assert_valid();
    run(unsafe_node, &crashes("power-loss", 6)).assert_invalid("which had no sync");
}

#[test]
#[ignore = "slow"]
fn lmdb_survives_power_losses_only_with_syncs() {
    let Some(python) = python_with("lmdb") else { return };
    assert_durable_only_with(python, "lmdb sync", "lmdb none");
    assert_durable_only_with(python, "lmdb sync,writemap", "lmdb writemap");
}

#[test]
#[ignore = "slow"]
fn leveldb_survives_power_losses_only_with_syncs() {
    let Some(python) = python_with("plyvel") else { return };
    assert_durable_only_with(python, "leveldb sync", "leveldb none");
}

#[test]
#[ignore = "slow"]
fn redis_survives_power_losses_only_with_syncs() {
    let (Some(python), Some(_)) = (interpreter(), installed(&["redis-server"])) else { return };
    assert_durable_only_with(python, "redis always", "redis no");
}
