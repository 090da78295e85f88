//! `--isolate` and `--init-timeout` in commands and plans, and the sockets that a node finds in `/proc/net`.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{folder, installed, python, run_in};

const NODE: &str = include_str!("../../nodes/traced/host_options.py");
const ECHO: &str = "-w echo --time-limit 1 --bin ./node.py";

fn with_node(name: &str) -> Option<PathBuf> {
    let folder = folder(&format!("host-options-{name}"));
    python(&folder.join("node.py"), &format!("#!/usr/bin/env python3\n{NODE}"))?;
    Some(folder)
}

/// Runs a test with this exit status. Returns its output.
#[track_caller]
fn test(folder: &Path, nodes: usize, words: &str, status: i32) -> String {
    run_in(folder, &format!("test {ECHO} --seed 1 --node-count {nodes} {words}"), status)
}

fn latest_plan(folder: &Path) -> Value {
    serde_json::from_slice(&fs::read(folder.join("store/latest/plan.json")).unwrap()).unwrap()
}

/// The results that n0 has written in the latest test.
fn results(folder: &Path) -> Vec<String> {
    let log = fs::read_to_string(folder.join("store/latest/node-logs/n0.log")).unwrap();
    log.lines().filter_map(|line| line.strip_prefix("result ")).map(str::to_owned).collect()
}

#[test]
fn a_late_response_to_init_names_the_flag_that_allows_it() {
    let Some(folder) = with_node("late") else { return };
    let output = test(&folder, 1, "--sim -- sleep 12", 255);
    let reason = output.lines().find(|line| line.contains("`init` within 10 seconds")).expect(&output);
    assert!(reason.ends_with("; --init-timeout allows more time"), "{output}");
    assert!(output.contains("does it flush"), "{output}");
    assert_eq!(latest_plan(&folder).get("init_timeout"), None);

    test(&folder, 1, "--sim --init-timeout 13 -- sleep 12", 0);
    assert_eq!(latest_plan(&folder)["init_timeout"], "13s");
    run_in(&folder, "test --sim --plan store/latest --bin ./node.py -- sleep 12", 0);

    let output = test(&folder, 1, "--sim --init-timeout 0.5 -- sleep 1", 255);
    assert!(output.contains("`init` within 0.5 seconds"), "{output}");
    assert!(test(&folder, 1, "--init-timeout 0", 254).contains("expected seconds from 0.001"));
}

#[test]
fn a_node_with_sockets_gets_no_hint_about_its_stdout() {
    let Some(folder) = with_node("server") else { return };
    let output = test(&folder, 1, "--sim -- serve 12", 255);
    assert!(output.contains("--init-timeout") && !output.contains("flush"), "{output}");
}

#[test]
#[ignore = "slow"]
fn the_timeout_of_init_applies_in_real_time() {
    let Some(folder) = with_node("real-time") else { return };
    let output = test(&folder, 1, "--init-timeout 4 -- serve 8", 255);
    assert!(output.contains("--init-timeout") && !output.contains("flush"), "{output}");
}

#[test]
fn a_test_waits_for_a_slow_restart() {
    let Some(folder) = with_node("restart") else { return };
    let plan = json!({
        "workload": "echo", "nodes": 1, "time_limit": "3s", "init_timeout": "300s", "faults": ["kill n0 at 1s for 1s"]
    });
    fs::write(folder.join("plan.json"), plan.to_string()).unwrap();
    run_in(&folder, "test --sim --plan plan.json --bin ./node.py -- sleep 200", 0);
}

#[test]
fn a_plan_has_only_the_settings_of_hosts_that_its_test_had() {
    let Some(folder) = with_node("versions") else { return };
    for fields in ["", r#","isolate":true"#, r#","init_timeout":"20s""#, r#","hosts":true"#] {
        let plan = format!(r#"{{"workload":"echo","nodes":1,"time_limit":"1s"{fields}}}"#);
        fs::write(folder.join("plan.json"), plan).unwrap();
        run_in(&folder, "test --sim --plan plan.json --bin ./node.py -- sleep 0", 0);
        let written = latest_plan(&folder);
        for key in ["isolate", "hosts"] {
            assert_eq!(written.get(key).is_some(), fields.contains(key));
        }
    }
}

#[test]
fn each_command_applies_the_key_hosts() {
    let Some(folder) = with_node("hosts") else { return };
    let project = "bin = './node.py'\nargs = ['sleep', '0']\nhosts = true\nsim = true\n";
    fs::write(folder.join("messenger.toml"), project).unwrap();
    for words in ["test -w echo --time-limit 1", "test --task 1", "grade gossip-glomers --task 1"] {
        assert!(!run_in(&folder, words, 0).contains("not verified"));
        assert_eq!(latest_plan(&folder)["hosts"], true, "{words}");
    }
}

#[test]
fn isolation_needs_a_program_in_virtual_time() {
    let Some(folder) = with_node("refused") else { return };
    fs::write(folder.join("plan.json"), r#"{"workload":"echo","isolate":true}"#).unwrap();
    for (words, error) in [
        ("test --isolate --bin ./node.py", "needs virtual time"),
        ("test --plan plan.json --bin ./node.py", "needs virtual time"),
        ("explore -w echo --isolate --real-time --bin ./node.py", "needs virtual time"),
        ("explore -w echo --isolate --rate max --bin ./node.py", "needs virtual time"),
        ("test --isolate --sim", "test a program with --bin"),
        ("explore --plan plan.json --node default", "test a program with --bin"),
    ] {
        let output = run_in(&folder, words, 254);
        assert!(output.contains(error), "{words}: {output}");
    }
}

#[test]
fn both_settings_also_apply_to_a_task_a_plan_and_the_last_failure() {
    let Some(folder) = with_node("project") else { return };
    fs::write(folder.join("plan.json"), r#"{"workload":"echo","nodes":1,"time_limit":"1s"}"#).unwrap();
    let plan = "--sim --plan plan.json --bin ./node.py";
    run_in(&folder, &format!("test {plan} -- sleep 12"), 255);
    run_in(&folder, &format!("explore {plan} --seeds 1 --isolate --init-timeout 13 -- sleep 12"), 0);

    fs::write(folder.join("messenger.toml"), "bin = \"./node.py\"\nisolate = true\ninit-timeout = 13\n")
        .unwrap();
    for words in ["--last", "--plan plan.json", "--task 1 --seed 1 --time-limit 1"] {
        run_in(&folder, &format!("test --sim {words} -- sleep 12"), 0);
        assert_eq!(latest_plan(&folder)["isolate"], true, "{words}");
    }
}

#[test]
fn a_flag_that_needs_virtual_time_wins_over_the_key_sim() {
    let Some(folder) = with_node("sim-key") else { return };
    fs::write(folder.join("messenger.toml"), "bin = \"./node.py\"\nsim = false\n").unwrap();
    let search = "explore -w echo --node-count 1 --time-limit 1 --nemesis none --seeds 1";
    let output = run_in(&folder, &format!("{search} --check-determinism -- sleep 0"), 0);
    assert!(output.contains("using messenger.toml: bin\n"), "{output}");
}

#[test]
fn a_search_skips_the_saved_plans_without_its_isolation_or_its_time_for_init() {
    let Some(folder) = with_node("saved") else { return };
    fs::create_dir(folder.join("saved")).unwrap();
    for (name, is_isolated, timeout) in
        [("fits", true, "20s"), ("shared", false, "20s"), ("short", true, "15s")]
    {
        let plan = json!({
            "workload": "echo", "nodes": 1, "time_limit": "1s", "isolate": is_isolated, "init_timeout": timeout
        });
        fs::write(folder.join(format!("saved/{name}.json")), plan.to_string()).unwrap();
    }
    let options = "--node-count 1 --seeds 1 --jobs 1 --regressions saved --isolate --init-timeout 20";
    let output = run_in(&folder, &format!("explore {ECHO} {options} -- sleep 12"), 0);
    assert!(output.contains("saved failures: 1 ran, 2 skipped"), "{output}");
}

#[test]
fn the_tables_of_proc_net_have_the_rows_of_the_real_kernel() {
    let Some(folder) = with_node("tables") else { return };
    test(&folder, 1, "-- tables", 0);
    let real = results(&folder);
    assert_eq!(real.len(), 9, "{real:?}");
    test(&folder, 1, "--sim -- tables", 0);
    assert_eq!(results(&folder), real);
}

#[test]
fn a_long_table_can_be_read_in_parts_and_again() {
    let Some(folder) = with_node("long") else { return };
    test(&folder, 1, "--sim --isolate -- long_table", 0);
    assert_eq!(results(&folder), ["101 True"]);
}

#[test]
fn a_node_finds_the_ports_of_other_nodes_and_of_the_machine_unless_it_is_isolated() {
    let Some(folder) = with_node("ports") else { return };
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let outside = server.local_addr().unwrap().to_string();
    for command in ["", " ss -Hltn"] {
        if !command.is_empty() && installed(&["ss"]).is_none() {
            return;
        }
        test(&folder, 2, &format!("--sim -- own_port{command}"), 0);
        let found = results(&folder).concat();
        let found: Vec<_> = found.split(' ').collect();
        assert!(found.starts_with(&["0.0.0.0:80", "0.0.0.0:81"]) && found.contains(&&*outside), "{found:?}");
        test(&folder, 2, &format!("--sim --isolate -- own_port{command}"), 0);
        assert_eq!(results(&folder), ["0.0.0.0:80"]);
    }
}
