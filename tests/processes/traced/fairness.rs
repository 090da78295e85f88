//! Nothing that only Messenger does decides a verdict: its clock, its own requests, and the times of its faults.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::gaps::{assert_gap, stdout, write_suite};
use crate::support::{numbered_folder, python, run_in};

const NODE: &str = include_str!("../../nodes/traced/fairness.py");
const BIN: &str = "--sim --bin ./node.py --";
const TXN: &str = "-w txn-rw-register --time-limit 1 --rate 100 --consistency-models read-uncommitted";

fn prepare() -> Option<PathBuf> {
    let root = numbered_folder();
    python(&root.join("node.py"), &format!("\n{NODE}")).map(|()| root)
}

fn latest(root: &Path, file: &str) -> Vec<Value> {
    let text = fs::read_to_string(root.join("store/latest").join(file)).unwrap();
    serde_json::Deserializer::from_str(&text).into_iter().map(Result::unwrap).collect()
}

#[test]
#[ignore = "slow"]
fn the_cost_of_many_calls_delays_no_message_by_more_than_10_ms() {
    let Some(root) = &prepare() else { return };
    let flags = "-w echo --node-count 2 --rate 1000 --time-limit 2 --latency 0 --availability total";
    run_in(root, &format!("test {flags} --seed 1 {BIN} many_reads"), 0);
    let transit = |message: &Value| Some(message["received_us"][0].as_u64()? - message["sent_us"].as_u64()?);
    assert_eq!(latest(root, "journal.jsonl").iter().filter_map(transit).max(), Some(10_001));
}

#[test]
#[ignore = "slow"]
fn a_timeout_from_the_cost_is_unknown_also_during_a_partition_without_effect() {
    let Some(root) = &prepare() else { return };
    let test = "test -w lin-kv --node-count 2 --latency 0 --availability total --fault partition_n0|n1_at_0s --seed 1";
    assert!(stdout(root, &format!("{test} {BIN} endless"), "", 2).contains("100 µs for each message"));
}

#[test]
fn a_deadline_of_the_node_that_the_cost_exceeds_is_unknown() {
    let Some(root) = &prepare() else { return };
    let test = "test -w echo --node-count 1 --concurrency 100 --rate 100000 --time-limit 0.012 --latency 0 --availability total";
    assert!(run_in(root, &format!("{test} --seed 1 {BIN} deadline"), 2).contains("100 µs for each message"));
}

#[test]
#[ignore = "slow"]
fn messages_that_circle_with_a_latency_are_named() {
    let Some(root) = &prepare() else { return };
    let test = "test -w echo --node-count 2 --latency 1 --rate 1 --time-limit 1 --seed 1";
    assert!(run_in(root, &format!("{test} {BIN} circle"), 2).contains("nodes send without end"));
}

#[test]
#[ignore = "slow"]
fn bursts_of_a_timer_are_no_endless_exchange() {
    let Some(root) = &prepare() else { return };
    run_in(root, &format!("test -w echo --node-count 2 --latency 1 --time-limit 7 --seed 1 {BIN} bursts"), 0);
}

#[test]
fn the_cost_of_adds_does_not_excuse_missing_reads() {
    let Some(root) = &prepare() else { return };
    let test = "test -w g-set --node-count 1 --concurrency 100 --rate 100000 --time-limit 0.013 --latency 0";
    for flag in ["", " --availability total"] {
        assert!(run_in(root, &format!("{test}{flag} --seed 1 {BIN} slow_adds"), 1).contains("not-supported"));
    }
}

#[test]
fn probes_do_not_keep_colliding() {
    let Some(root) = &prepare() else { return };
    // The pause excuses the timeouts of the operations, so the probes decide the verdict.
    let flags = "-w echo --node-count 3 --rate 20 --time-limit 1 --latency 1 --fault pause_n0_at_0s";
    for command in ["test --seed 1", "explore --seeds 2"] {
        let output = stdout(root, &format!("{command} {flags} {BIN} rivals"), "", 2);
        assert!(!output.contains("stopped responding"), "{output}");
    }
}

#[test]
fn final_transactions_begin_apart_and_do_not_count_for_the_availability() {
    let Some(root) = &prepare() else { return };
    let flags = format!("{TXN} --node-count 1 --concurrency 4 --availability total --seed 1");
    let output = run_in(root, &format!("test {flags} {BIN} refuses_after_a_rest"), 0);
    assert!(output.contains(" ok, 1 fail"), "{output}");
    let mut requests = latest(root, "journal.jsonl");
    requests.retain(|message| message["body"]["type"] == "txn");
    let starts: Vec<_> = requests.iter().map(|request| request["sent_us"].as_u64().unwrap()).collect();
    assert!(starts.len() > 50 && BTreeSet::from_iter(&starts).len() == starts.len(), "{starts:?}");
}

#[test]
fn a_failure_names_a_latency_that_the_seed_has_drawn() {
    let Some(root) = &prepare() else { return };
    let search = "explore -w echo --nemesis none --node-count 1 --time-limit 1 --rate 3 --jobs 1 --shrink 0";
    let output = run_in(root, &format!("{search} {BIN} impatient"), 1);
    assert!(output.contains("drawn by the seed; --latency sets it"), "{output}");
    assert!(!run_in(root, &format!("{search} --latency 100 {BIN} impatient"), 1).contains("drawn"));
}

#[test]
fn with_an_odd_seed_a_partition_begins_with_the_first_request() {
    let root = &numbered_folder();
    for seed in 1..=4 {
        run_in(root, &format!("test --task 3c --sim --seed {seed}"), 0);
        let first = latest(root, "plan.json")[0]["faults"][0].to_string();
        assert_eq!(first.contains(" at 10ms "), seed % 2 == 1, "{first}");
    }
}

#[test]
#[ignore = "slow"]
fn unread_gossip_gives_a_node_no_more_time_for_init() {
    let Some(root) = &prepare() else { return };
    let test = "test -w echo --node-count 2 --time-limit 1 --init-timeout 3 --bin ./node.py -- slow_init";
    assert!(run_in(root, test, 255).contains("did not respond to `init`"));
}

#[test]
fn a_late_response_is_a_gap_where_maelstrom_has_closed_the_client() {
    let Some(root) = &prepare() else { return };
    let flags = "-w broadcast --node-count 1 --time-limit 9";
    assert_gap(
        root,
        &format!("test {flags} --seed 1 {BIN} late broadcast"),
        "late response: n0 responded at ",
    );
    write_suite(root, &format!("seeds = 2\ntest = '{flags}'"));
    let graded = stdout(root, &format!("grade suite.toml {BIN} late broadcast"), "--strict", 2);
    assert!(graded.contains("late response: in seed 1, ") && !graded.contains("in seed 2"), "{graded}");
    let late_read = format!("test -w g-set --node-count 1 --time-limit 9 --seed 1 {BIN} late read");
    assert!(stdout(root, &late_read, "--strict", 2).contains("late response: "));

    for harmless in [
        format!("test {flags} --seed 1 {BIN} late read"),
        format!("test {flags} --seed 1 --fault pause_n0_at_1s_for_1s {BIN} late broadcast"),
        format!("test -w unique-ids --node-count 1 --time-limit 9 --seed 1 {BIN} late generate"),
        format!("explore {flags} --nemesis none --seeds 1 {BIN} late broadcast"),
    ] {
        stdout(root, &harmless, "--strict", 0);
    }
}

#[test]
fn a_second_response_is_a_gap_where_maelstrom_has_closed_the_client() {
    let Some(root) = &prepare() else { return };
    let test = format!("test -w g-set --node-count 1 --time-limit 2 --seed 1 {BIN}");
    assert_gap(root, &format!("{test} two-inits"), "late response: n0 responded at ");
    assert!(
        stdout(root, &format!("{test} twice 13"), "--strict", 2).contains("after its indeterminate error")
    );
    stdout(root, &format!("{test} twice 11"), "--strict", 0);
}

#[test]
fn a_limit_keeps_an_earlier_anomaly() {
    let Some(root) = &prepare() else { return };
    let run = |reader: usize, status| {
        let operations = json!([
            {"at": "10ms", "worker": 0, "f": "write", "value": [0, 1]},
            {"at": "100ms", "worker": reader, "f": "read", "value": [0, null]},
            {"at": "1s", "worker": 0, "f": "write", "value": [0, 2]},
            {"at": "1.5s", "worker": 1, "f": "write", "value": [0, 3]},
        ]);
        let plan = json!({"workload": "lin-kv", "nodes": 2, "workers": 2, "time_limit": "2s", "operations": operations});
        fs::write(root.join("a.json"), plan.to_string()).unwrap();
        let output = run_in(root, &format!("test --plan a.json {BIN} stale_then_endless"), status);
        assert!(output.contains("without end"), "{output}");
        output
    };
    run(0, 2);
    assert!(run(1, 1).contains("not linearizable"));
    assert_eq!(latest(root, "plan.json")[0]["origin"]["extent"], "shortened");
}

#[test]
fn the_last_test_of_a_task_has_a_partition_until_near_its_time_limit() {
    let root = &numbered_folder();
    for task in ["3c", "4", "6b", "6c"] {
        run_in(root, &format!("test --task {task} --sim"), 0);
        let first = latest(root, "plan.json")[0]["faults"][0].to_string();
        assert!(first.contains(" at 10ms for 19s"), "{task}: {first}");
    }
}

#[test]
fn the_nodes_of_3e_start_at_different_times_also_in_its_plan() {
    let root = &numbered_folder();
    let starts = || {
        let journal = latest(root, "journal.jsonl");
        let responses = journal.iter().filter(|message| message["body"]["type"] == "init_ok");
        responses.map(|message| message["sent_us"].as_u64().unwrap()).collect::<BTreeSet<_>>()
    };
    run_in(root, "test --task 3e --sim --seed 1 --time-limit 1", 0);
    let times = starts();
    assert!(times.len() == 25 && (500_000..1_010_000).contains(times.last().unwrap()), "{times:?}");

    let mut plan = latest(root, "plan.json").remove(0);
    assert_eq!(plan["version"], 6);
    fs::write(root.join("a.json"), plan.to_string()).unwrap();
    run_in(root, "test --plan a.json --sim --node default", 0);
    assert_eq!(starts(), times);

    plan.as_object_mut().unwrap().remove("start_spread");
    fs::write(root.join("a.json"), plan.to_string()).unwrap();
    run_in(root, "test --task 3e --plan a.json --sim --node default", 0);
    assert!(starts().last().unwrap() < &10_000);
}

#[test]
#[ignore = "slow"]
fn an_effect_that_no_test_has_observed_is_a_gap() {
    let Some(root) = &prepare() else { return };
    let sentence = "never observed: a read of a value that a transaction on another node wrote";
    write_suite(root, &format!("seeds = 2\ntest = '{TXN} --node-count 2'"));
    for command in [
        format!("test {TXN} --node-count 2 --seed 1 --test-count 2"),
        format!("explore {TXN} --nemesis none --seeds 4"),
        "grade suite.toml".to_owned(),
    ] {
        assert_gap(root, &format!("{command} {BIN} alone"), sentence);
    }
}

#[test]
fn one_test_or_shard_that_observes_an_effect_is_enough() {
    let Some(root) = &prepare() else { return };
    let flags = format!("{TXN} --node-count 1");
    let run = |command: &str, forgetful_starts: usize, status| {
        fs::write(root.join("starts"), "\n".repeat(forgetful_starts)).unwrap();
        stdout(root, &format!("{command} {BIN} forgets starts"), "--strict", status)
    };
    write_suite(root, &format!("seeds = 2\ntest = '{flags}'"));
    for command in [&format!("test {flags} --seed 1 --test-count 2"), "grade suite.toml"] {
        run(command, 1, 0);
        run(command, 2, 2);
    }

    let search = format!("explore {flags} --nemesis none --seeds 1");
    run(&format!("{search} --shard 1/2 --summary 1.json"), 99, 2);
    run(&format!("{search} --shard 2/2 --summary 2.json"), 0, 0);
    for files in ["1.json 2.json", "2.json 1.json"] {
        run_in(root, &format!("merge --strict {files}"), 0);
    }
}

#[test]
fn a_test_that_ends_early_counts_no_lost_value() {
    let Some(root) = &prepare() else { return };
    let output = run_in(root, &format!("test -w broadcast --node-count 2 --rate 50 --seed 1 {BIN} race"), 1);
    assert!(output.contains("data race") && !output.contains("lost"), "{output}");
    assert_eq!(latest(root, "results.json")[0]["workload"]["valid"], "unknown");
}
