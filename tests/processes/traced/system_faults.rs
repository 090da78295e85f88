//! Faults of disks, clocks, threads and services, and their effects on programs in virtual time.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use messenger::workbench::fault::PlannedFault;

use crate::support::{folder, interpreter, messenger_path, numbered_folder, run};
use crate::test::workbench::{outcome, test};

pub const NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/exposed.py");

/// A completed test.
pub struct Tested {
    status: Option<i32>,
    stdout: String,
    store: PathBuf,
}

impl Tested {
    /// Tests a node of `exposed.py`, by default alone and for four seconds. Returns `None` if Python is missing.
    pub fn run(node: &str, options: &str, faults: &[&str]) -> Option<Self> {
        let store = numbered_folder();

        let mut args: Vec<_> = "--sim --seed 1 --time-limit 4".split(' ').chain(options.split(' ')).collect();
        if !options.contains("--node-count") {
            args.extend(["--node-count", "1"]);
        }
        args.extend(faults.iter().flat_map(|fault| ["--fault", fault]));
        args.extend(["--bin", interpreter()?, "--", NODE]);
        args.extend(node.split(' '));

        let (status, stdout) = outcome(&test(&store, &args));
        Some(Self { status, stdout, store })
    }

    #[track_caller]
    pub fn assert_valid(&self) {
        assert_eq!(self.status, Some(0), "{}", self.stdout);
    }

    #[track_caller]
    pub fn assert_invalid(&self, reason: &str) {
        assert!(self.stdout.contains(": INVALID") && self.stdout.contains(reason), "{}", self.stdout);
    }

    fn log(&self) -> String {
        fs::read_to_string(self.store.join("latest/node-logs/n0.log")).unwrap()
    }

    /// The numbers in a column of the log.
    fn column(&self, index: usize) -> Vec<f64> {
        self.log().lines().map(|line| line.split(' ').nth(index).unwrap().parse().unwrap()).collect()
    }
}

/// Tests a set with three crashes of this kind.
fn crashed_set(node: &str, kind: &str) -> Option<Tested> {
    let faults = [1, 2, 3].map(|second| format!("{kind} n0 at {second}s for 100ms"));
    Tested::run(node, "-w g-set --rate 20 --concurrency 4", &faults.each_ref().map(String::as_str))
}

#[test]
#[ignore = "slow"]
fn sqlite_survives_power_losses_only_with_syncs() {
    for kind in ["power-loss", "strict-power-loss"] {
        let Some(synced) = crashed_set("sqlite FULL", kind) else { return };
        synced.assert_valid();
    }
    crashed_set("sqlite OFF", "kill").unwrap().assert_valid();
    crashed_set("sqlite OFF", "power-loss").unwrap().assert_invalid("the file set.db");
}

#[test]
fn only_a_strict_power_loss_undoes_a_rename_in_an_unsynced_folder() {
    let Some(strict) = crashed_set("rename file", "strict-power-loss") else { return };
    strict.assert_invalid("the file set.json is gone, because its folder was not synced");
    crashed_set("rename file", "power-loss").unwrap().assert_valid();
    crashed_set("rename folder", "strict-power-loss").unwrap().assert_valid();
}

#[test]
fn a_kill_falls_between_truncation_and_write() {
    for (after, state) in [("", "state"), (" after 1 write", ""), (" after 2 writes", "state")] {
        let fault = format!("kill n0{after} at 1s for 1s");
        let Some(tested) = Tested::run("overwrite", "-w echo --rate 20 --concurrency 4", &[&fault]) else {
            return;
        };
        assert_eq!(tested.log(), format!("found b''\nfound b'{state}'\n"), "{fault}");
    }
}

#[test]
fn a_node_that_exits_after_a_disk_error_is_restarted() {
    let faults = ["disk-error 1 n0 at 1s for 300ms"];
    let Some(tested) = Tested::run("rename folder", "-w g-set --rate 20 --concurrency 4", &faults) else {
        return;
    };
    tested.assert_valid();
    assert!(tested.log().contains("No space left on device"), "{}", tested.log());
}

/// Returns how far the wall clock and the monotonic clock are ahead at the fourth request. Checks the sleeps.
fn clock_errors(fault: &str) -> Option<[f64; 2]> {
    let right = Tested::run("clocks", "-w echo --rate 2", &[])?;
    let wrong = Tested::run("clocks", "-w echo --rate 2", &[fault])?;
    wrong.assert_valid();

    let sleeps = wrong.column(2);
    assert!(sleeps.iter().all(|sleep| (sleep - 0.1).abs() < 0.002), "{sleeps:?}");
    Some([0, 1].map(|clock| wrong.column(clock)[3] - right.column(clock)[3]))
}

#[test]
fn an_offset_moves_only_the_wall_clock() {
    let Some([wall, monotonic]) = clock_errors("clock n0 -30s at 0s") else { return };
    assert!((wall + 30.0).abs() < 0.001 && monotonic.abs() < 0.001, "{wall} {monotonic}");
}

#[test]
fn a_drift_moves_both_clocks() {
    let Some([wall, monotonic]) = clock_errors("clock n0 +25% at 0s for 4s") else { return };
    assert!(wall > 0.1 && (wall - monotonic).abs() < 0.001, "{wall} {monotonic}");
}

#[test]
fn the_clocks_keep_a_drift_after_a_kill() {
    let kill = "kill n0 at 2.5s for 10ms";
    let Some(right) = Tested::run("clocks", "-w echo --rate 4", &[kill]) else { return };
    let wrong = Tested::run("clocks", "-w echo --rate 4", &[kill, "clock n0 +25% at 0s for 2s"]).unwrap();
    for clock in [0, 1] {
        let gain = wrong.column(clock).last().unwrap() - right.column(clock).last().unwrap();
        assert!((gain - 0.5).abs() < 0.05, "clock {clock}: {gain}");
    }
}

#[test]
fn each_jump_of_the_date_cancels_a_timer_that_asks_for_it() {
    let faults = ["clock n0 -1s at 1s for 1s", "clock n0 +5% at 3s"];
    let Some(tested) = Tested::run("jumps", "-w echo", &faults) else { return };
    assert_eq!(tested.log(), "ECANCELED\nECANCELED\n");
}

#[test]
fn random_bytes_come_from_the_seed_with_each_call() {
    let Some(first) = Tested::run("random_bytes", "-w echo", &[]) else { return };
    assert_eq!(first.log(), Tested::run("random_bytes", "-w echo", &[]).unwrap().log());
    assert_eq!(first.log().lines().collect::<BTreeSet<_>>().len(), 6);
}

#[test]
fn inherited_blocked_signals_reach_neither_the_ticks_nor_the_nodes() {
    let Some(python) = interpreter() else { return };
    let block_and_run = "import os, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGWINCH, signal.SIGUSR1])
signal.alarm(120)
os.execv(sys.argv[1], sys.argv[1:])";
    let mut command = Command::new(python);
    command.args(["-c", block_and_run, messenger_path()]);
    command.args("test -w echo --sim --node-count 1 --time-limit 1 --rate 1 --seed 1 --store".split(' '));
    command.arg(folder("blocked-signals")).args(["--bin", python, "--", NODE, "spins"]);
    let (status, stdout) = outcome(&run(command, b""));
    assert_eq!(status, Some(0), "{stdout}");
}

#[test]
fn a_stall_shows_a_race_at_a_log_line() {
    let options = "-w unique-ids --rate 50 --concurrency 4";
    let Some(plain) = Tested::run("race", options, &[]) else { return };
    plain.assert_valid();
    Tested::run("race", options, &["stall n0 50ms at 0s"]).unwrap().assert_invalid("duplicate id");
}

#[test]
fn the_summary_has_the_effect_of_each_kind_of_fault() {
    let summary = |node, options, fault| Some(Tested::run(node, options, &[fault])?.stdout);
    let Some(stalled) = summary("race", "-w unique-ids --rate 50", "stall n0 50ms at 0s") else { return };
    assert!(stalled.contains("    stall (once): held "), "{stalled}");

    for (fault, expected) in [
        ("disk-error 1 n0 at 1s for 1s", "disk-error (once): failed "),
        ("power-loss n0 at 3s for 0.1s", "power-loss (once): lost "),
        ("kill n0 after 10000 writes at 1s for 1s", "1 kill came at the end of the fault"),
    ] {
        let text = summary("sqlite OFF", "-w g-set --rate 20", fault).unwrap();
        assert!(text.contains(expected), "{text}");
    }

    let text = summary("clocks", "-w echo --nemesis partition", "disk-error 1 n0 at 1s").unwrap();
    assert!(
        text.contains("partition did not occur") && text.contains("no effect (failed no call)"),
        "{text}"
    );
}

#[test]
#[ignore = "slow"]
fn a_partition_that_a_connection_bypasses_is_no_pass() {
    let Some(python) = interpreter() else { return };
    for time in [&["--sim"][..], &[]] {
        for (option, is_bypassed) in [("other", time.is_empty()), ("itself", false)] {
            let options =
                ["-w", "echo", "--node-count", "2", "--time-limit", "3", "--fault", "partition n0|n1 at 2s"];
            let args = [&options, time, &["--bin", python, "--", NODE, "connected", option]].concat();
            let (status, summary) = outcome(&test(&folder("sockets"), &args));
            let expected = (Some(if is_bypassed { 2 } else { 0 }), is_bypassed);
            assert_eq!((status, summary.contains("by sockets")), expected, "{args:?}: {summary}");
        }
    }
}

#[test]
fn responses_of_services_are_dropped_or_late() {
    let delays = |faults: &[&str]| Some(Tested::run("service", "-w echo --rate 10", faults)?.column(0));
    let Some(plain) = delays(&[]) else { return };
    assert!(plain.len() > 20 && plain.iter().all(|&delay| delay < 0.01), "{plain:?}");

    assert_eq!(delays(&["service 1 at 0s"]).unwrap().len(), 0);
    assert!((1..plain.len()).contains(&delays(&["service 0.5 at 0s"]).unwrap().len()));
    let late = delays(&["service 1 300ms at 0s"]).unwrap();
    assert!(!late.is_empty() && late.iter().all(|delay| (delay - 0.3).abs() < 0.01), "{late:?}");
}

#[test]
fn faults_of_system_calls_are_refused_in_real_time() {
    let store = folder("exposed-real-time");
    for (kind, fault) in [
        ("power-loss", "power-loss n0 at 1s"),
        ("strict-power-loss", "strict-power-loss n0 at 1s"),
        ("disk-error", "disk-error 0.5 n0 at 1s"),
        ("clock", "clock n0 +1s at 1s"),
        ("stall", "stall n0 5ms at 1s"),
    ] {
        for [option, value] in [["--nemesis", kind], ["--fault", fault]] {
            let output = test(&store, &["-w", "echo", option, value, "--bin", "cat"]);
            let stderr = String::from_utf8_lossy(&output.stderr);
            assert_eq!(output.status.code(), Some(254), "{stderr}");
            assert!(stderr.contains(&format!("the fault {kind} needs virtual time, because")), "{stderr}");
        }
    }

    let output = test(&store, &["-w", "echo", "--fault", "kill n0 after 1 write at 1s", "--bin", "cat"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("a kill between two writes needs virtual time"));
}

#[test]
fn the_text_of_each_fault_survives_parsing_and_printing() {
    for action in [
        "power-loss n0,n2",
        "strict-power-loss n1",
        "kill n0 after 0 writes",
        "kill n0 after 1 write",
        "strict-power-loss n1 after 12 writes",
        "disk-error 0.25 n0,n1",
        "clock n0 +200ms",
        "clock n0,n1 -1.000001s",
        "clock n0 +0.5%",
        "clock n0 -50%",
        "stall n2 0.00005s",
        "service 0.3",
        "service 1 2.5s",
    ] {
        for text in [format!("{action} at 0s"), format!("{action} at 1.5s for 20ms")] {
            assert_eq!(text.parse::<PlannedFault>().unwrap().to_string(), text);
        }
    }
}
