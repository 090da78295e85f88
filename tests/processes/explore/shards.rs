//! One search in several parts: `explore --keep-going`, `--summary`, `merge`, and the jobs in `packaging`.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use serde_json::{Value, json};

use crate::support::{Need, folder, installed, lacks, messenger_path, repository, run_text};

/// A search in which some seeds fail.
const PLANTED: &str = "-w broadcast --planted --node-count 3 --rate 5 --time-limit 2 --shrink 0";

/// Runs a shell command with `messenger` on the path. It has to end with this status. Returns stdout and stderr.
#[track_caller]
fn shell(folder: &Path, line: &str, expected: i32) -> (String, String) {
    let programs = Path::new(messenger_path()).parent().unwrap();
    let mut command = Command::new("sh");
    command.args(["-c", line]).current_dir(folder);
    command.env("PATH", format!("{}:{}", programs.display(), env::var("PATH").unwrap()));
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(expected), "{line}: {stdout}{stderr}");
    (stdout, stderr)
}

#[track_caller]
fn merge(folder: &Path, files: &str, expected: i32) -> Value {
    serde_json::from_str(&shell(folder, &format!("messenger merge --json {files}"), expected).0).unwrap()
}

#[test]
fn a_search_goes_on_after_a_failure_with_a_limited_number_of_reports() {
    let folder = folder("keep-going");
    let line = format!(
        "messenger explore {PLANTED} --seeds 12 --fault 'partition n0|n1,n2 at 0s' --keep-going --json"
    );
    let (stdout, stderr) = shell(&folder, &line, 1);

    let seeds: Vec<Value> = stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let reports = seeds.iter().filter(|seed| seed["report"].is_string());
    assert_eq!((seeds.len(), reports.count()), (12, 10), "{stdout}");
    assert!(stderr.contains("12 of 12 seeds failed\n  missing values: 12 seeds (0, 1, 2,"), "{stderr}");
    assert_eq!(stderr.matches("reduced in").count(), 1, "{stderr}");
}

#[test]
fn shards_of_gnu_parallel_give_the_result_of_one_search() {
    let Some(_) = installed(&["parallel"]) else { return };
    let folder = folder("parallel");
    let explore = format!("messenger explore {PLANTED} --keep-going --jobs 1");
    shell(&folder, &format!("{explore} --seeds 12 --summary whole.json"), 1);
    let shard = "--seeds 4 --shard {}/3 --summary night/{}.json --store night/store-{}";
    shell(&folder, &format!("PARALLEL_HOME=. parallel {explore} {shard} ::: 1 2 3; true"), 0);

    let (whole, merged) = (merge(&folder, "whole.json", 1), merge(&folder, "night", 1));
    for pointer in
        ["/seeds", "/failed", "/messages", "/faults", "/failures/0/count", "/failures/0/seeds", "/missing"]
    {
        assert_eq!(merged.pointer(pointer).unwrap(), whole.pointer(pointer).unwrap(), "{pointer}");
    }
    assert!((2..12).contains(&merged["failed"].as_u64().unwrap()), "{merged}");

    let failure = &merged["failures"][0];
    assert!(folder.join(failure["report"].as_str().unwrap()).is_file(), "{failure}");
    shell(&folder, failure["command"].as_str().unwrap(), 1);
}

#[test]
fn a_search_with_a_missing_or_unfinished_shard_is_unknown() {
    if lacks(Need::FullDevice) {
        return;
    }
    let folder = folder("missing");
    let explore = |part: u32, more: &str, status| {
        let line = format!(
            "messenger explore -w echo --seeds 1 --time-limit 2 --shard {part}/4 --summary {part}.json {more}"
        );
        shell(&folder, &line, status);
    };
    explore(1, "", 0);
    explore(2, "--json > /dev/full", 255);
    let (stdout, _) = shell(&folder, "messenger merge .", 2);
    assert!(stdout.contains("missing shards: 3-4\nunfinished shard 2: "), "{stdout}");

    explore(3, "", 0);
    explore(4, "", 0);
    assert_eq!(merge(&folder, ".", 2)["missing"], Value::Null);
    explore(2, "", 0);
    assert!(shell(&folder, "messenger merge .", 0).0.ends_with("no seed failed: 4 of 4 are valid\n"));
}

#[test]
fn merge_names_the_faults_without_an_effect_if_each_summary_has_the_effects() {
    let folder = folder("effects");
    for part in 1..=2 {
        let options = format!("--nemesis partition,pause --seeds 5 --shard {part}/2 --summary {part}.json");
        shell(&folder, &format!("messenger explore -w echo {options}"), 0);
    }
    let (stdout, _) = shell(&folder, "messenger merge .", 0);
    assert!(stdout.contains("  tried: pause\n  no effect: partition\n"), "{stdout}");

    let file = folder.join("2.json");
    let mut older: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    older.as_object_mut().unwrap().remove("effects").unwrap();
    fs::write(file, older.to_string()).unwrap();
    let (stdout, _) = shell(&folder, "messenger merge .", 0);
    assert!(!stdout.contains("effect") && stdout.ends_with("10 of 10 are valid\n"), "{stdout}");
}

#[test]
fn a_killed_shard_keeps_its_failures() {
    let folder = folder("killed");
    let line = format!(
        "messenger explore {PLANTED} --keep-going --jobs 1 --for 100 --summary 1.json &
         until grep -qs 'missing values' 1.json; do sleep 0.05; done; kill -KILL $!"
    );
    shell(&folder, &line, 0);
    let merged = merge(&folder, "1.json", 1);
    assert_eq!(merged["unfinished"], json!([{"shard": 1, "error": "it is still running, or was killed"}]));
    assert!(folder.join(merged["failures"][0]["report"].as_str().unwrap()).is_file());
}

#[test]
fn files_that_are_not_shards_of_one_search_are_refused() {
    let folder = folder("refused");
    let explore = "messenger explore -w echo --seeds 1 --time-limit 2";
    let lines = format!(
        "{explore} --shard 1/2 --summary one --json > seeds; {explore} --shard 2/3 --summary thirds
         {explore} --shard 2/2 --seed 5 --summary other; head -c 40 one > cut; : > empty; echo '{{\"version\":2}}' > newer"
    );
    shell(&folder, &lines, 0);

    for (files, expected) in [
        ("one one", "one: shard 1/2 is also in one"),
        ("one thirds", "thirds: this is shard 2/3 of `-w echo --time-limit 2`: expected one of the 2"),
        ("one other", "other: this is shard 2/2 of `-w echo --time-limit 2 --first-seed 5`"),
        ("seeds", "seeds: expected a file of `explore --summary`: found the result of one seed"),
        ("cut", "cut: expected a file of `explore --summary`: EOF"),
        ("empty", "the file is empty"),
        ("newer", "newer: version 2 needs a newer messenger"),
        ("absent", "absent: "),
        (".", "no summary found"),
    ] {
        let (_, stderr) = shell(&folder, &format!("messenger merge {files}"), 254);
        assert!(stderr.contains(expected), "{files}: {stderr}");
    }
}

/// Runs the scripts with the variables that the schedulers set, without a scheduler.
#[test]
fn the_scripts_for_slurm_and_kubernetes_run_their_shard() {
    let folder = folder("jobs");
    let options = format!("{PLANTED} --seeds 1 --fault 'partition n0|n1,n2 at 0s'");

    let slurm = repository().join("packaging/slurm/explore.sbatch");
    shell(&folder, &format!("SLURM_ARRAY_TASK_ID=2 '{}' 3 night {options}", slurm.display()), 1);

    let (_, script) = include_str!("../../../packaging/kubernetes/explore.yaml").split_once("- |\n").unwrap();
    fs::write(folder.join("pod"), script.split_once("- sh\n").unwrap().0).unwrap();
    let pod = "JOB_COMPLETION_INDEX=0 SHARDS=3 FOLDER=night JOBS=1 sh pod";
    shell(&folder, &format!("{pod} {options}"), 0);
    shell(&folder, &format!("{pod} --no-such-option"), 1);

    let merged = merge(&folder, "night", 1);
    assert_eq!((&merged["missing"], &merged["failures"][0]["seeds"]), (&json!("3"), &json!([0, 1])));
}

#[test]
fn an_evicted_pod_ends_and_keeps_its_counts() {
    let folder = folder("eviction");
    let (_, script) = include_str!("../../../packaging/kubernetes/explore.yaml").split_once("- |\n").unwrap();
    fs::write(folder.join("pod"), script.split_once("- sh\n").unwrap().0).unwrap();

    let pod = "JOB_COMPLETION_INDEX=0 SHARDS=1 FOLDER=night JOBS=1 sh pod -w echo --for 100";
    let wait = r#"until grep -qs '^  "seeds": [1-9]' night/1.json; do sleep 0.1; done"#;
    shell(&folder, &format!("{pod} & {wait}; kill $!; wait $!"), 143);
    assert!(merge(&folder, "night", 2)["seeds"].as_u64() > Some(0));
}

#[test]
fn a_large_file_that_is_no_summary_needs_little_memory() {
    if lacks(Need::MemoryLimit) {
        return;
    }
    let folder = folder("foreign");
    fs::write(
        folder.join("other.json"),
        format!(r#"{{"version":1,"search":"x","a":[{}[]]}}"#, "[0],".repeat(4_000_000)),
    )
    .unwrap();
    shell(&folder, "ulimit -v 400000; messenger merge other.json", 254);
}

#[test]
fn equal_values_in_another_notation_are_one_search() {
    let folder = folder("notation");
    let shard = |part: u8, flags: &str| {
        shell(
            &folder,
            &format!("messenger explore --seeds 1 --shard {part}/2 --summary {part}.json {flags}"),
            0,
        );
    };
    shard(1, "--task 3b --latency 100 --time-limit 2 --rate 10");
    for (flags, status) in [
        (
            "--rate=10.0 --time-limit 2000ms --latency 100ms --task 3b-broadcast --seed 0 --node-count 5 --jobs 1",
            0,
        ),
        ("--task 3b --latency 101 --time-limit 2 --rate 10", 254),
        ("--task 3c --latency 100 --time-limit 2 --rate 10", 254),
        ("--task 3b --latency 100 --time-limit 2 --rate 10 --seed 2", 254),
        ("--task 3b --latency 100 --time-limit 2 --rate 10 --check-determinism", 254),
    ] {
        shard(2, flags);
        shell(&folder, "messenger merge 1.json 2.json", status);
    }
}

#[test]
fn a_saved_failure_of_several_shards_counts_once() {
    let folder = folder("saved");
    let search = "messenger explore -w broadcast --planted --nemesis partition --jobs 1";
    shell(&folder, &format!("{search}; mkdir saved && cp store/latest/plan.json saved"), 0);
    for part in 1..=3 {
        shell(
            &folder,
            &format!("{search} --regressions saved --shard {part}/3 --summary night/{part}.json"),
            1,
        );
    }
    let (stdout, _) = shell(&folder, "messenger merge night", 1);
    assert!(stdout.contains("\n1 of 1 seed failed\n  missing values: 1 seed ("), "{stdout}");
}
