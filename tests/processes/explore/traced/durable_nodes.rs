//! Searches for lost writes in the durable nodes of this crate, as processes with their real logs.

use crate::support::{folder, has_all_seeds, messenger, messenger_path, run_text};

const FAULTS: [&str; 4] = ["kill", "power-loss", "strict-power-loss", "disk-error"];

fn explore(node: &str, options: &str) {
    let seeds = if has_all_seeds() { "16" } else { "2" };
    let mut command = messenger(&["explore", "--sim", "--seeds", seeds, "--shrink", "0"]);
    command.args(["--nemesis", &FAULTS.join(",")]).args(options.split(' '));
    command.arg("--store").arg(folder(node));
    command.args(["--bin", messenger_path(), "--", "node", node]);

    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(0), "{stdout}{stderr}");
    assert!(stdout.contains("no seed failed") && !stdout.contains("nothing to act on"), "{stdout}");
    if has_all_seeds() {
        let line = |start| stdout.lines().find_map(|line| Some(line.split_once(start)?.1)).unwrap();
        assert!(FAULTS.iter().all(|fault| line("; faults: ").contains(&format!(" {fault}"))), "{stdout}");
        // The few seeds with a plain power loss can find all writes synced.
        assert_eq!(line("  tried: ").replace(" power-loss,", ""), "kill, strict-power-loss, disk-error");
    }
}

#[test]
#[ignore = "slow"]
fn broadcast_loses_nothing() {
    explore("broadcast", "-w broadcast");
}

#[test]
#[ignore = "slow"]
fn g_set_loses_nothing() {
    explore("g-set", "-w g-set");
}

#[test]
#[ignore = "slow"]
fn g_counter_loses_nothing() {
    explore("g-counter", "-w g-counter");
}

#[test]
#[ignore = "slow"]
fn pn_counter_loses_nothing() {
    explore("pn-counter", "-w pn-counter");
}

#[test]
#[ignore = "slow"]
fn kafka_loses_nothing() {
    explore("kafka", "-w kafka");
}

#[test]
#[ignore = "slow"]
fn raft_loses_nothing() {
    explore("raft", "-w lin-kv");
}

#[test]
#[ignore = "slow"]
fn txn_rw_register_loses_nothing() {
    explore("txn-rw-register", "-w txn-rw-register --consistency-models read-atomic");
}
