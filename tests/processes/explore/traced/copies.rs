//! `messenger explore` starts a program once, and copies it for its tests.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::support::{folder, installed, interpreter, messenger, run_text};

const NODES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes");

const SEEDS: usize = 8;
const ONE_NODE: &str = "-w echo --node-count 1 --rate 5 --time-limit 6 --nemesis none --jobs 1 --seeds 8";

/// The starts of one node in the test that compares copies with new starts.
const CHECK_STARTS: usize = 2;

/// The further seeds that show that a failure needs no chance. Each has its own start.
const MEASURED_STARTS: usize = 12;

struct Search {
    folder: PathBuf,
    status: Option<i32>,
    output: String,
    /// How often a program was started.
    starts: usize,
}

/// Runs a search. A `_` in an option stands for a space. Each start of the node writes a byte to a file that it inherits.
fn explore(name: &str, options: &str, node: &[&str]) -> Search {
    let folder = folder(&format!("copies-{name}"));
    let mut command = Command::new("sh");
    command.args(["-c", r#"exec "$0" "$@" 3>> starts"#]).arg(messenger(&[]).get_program());
    command
        .args(["explore", "--sim"])
        .args(options.split(' ').map(|word| word.replace('_', " ")))
        .current_dir(&folder);
    command.args(["--bin", "sh", "--", "-c", r#"echo >&3 && exec "$0" "$@""#]).args(node);

    let (status, stdout, stderr) = run_text(command, b"");
    let starts = fs::read(folder.join("starts")).unwrap().len();
    Search { folder, status, output: stdout + &stderr, starts }
}

/// Runs a search of a behaviour of `copied.py` that has to end with this status.
#[track_caller]
fn explore_python(behaviour: &str, options: &str, status: i32) -> Option<Search> {
    let program = format!("{NODES}/traced/copied.py");
    let node: Vec<_> = [interpreter()?, "-B", &program].into_iter().chain(behaviour.split(' ')).collect();
    let search = explore(&behaviour.replace(' ', "-"), format!("{ONE_NODE} {options}").trim_end(), &node);
    assert_eq!(search.status, Some(status), "{behaviour}: {}", search.output);
    let mut left = fs::read_dir(search.folder.join("store")).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(left.find(|name| name.to_string_lossy().starts_with("explore-")), None);
    Some(search)
}

/// Checks that a search with `--check-determinism` has used copies to its end.
///
/// Each seed then has one new start. A seed with a start of its own has three, as all have after a difference.
#[track_caller]
fn assert_copies_equal_new_starts(search: &Search, nodes: usize) {
    assert_eq!(search.status, Some(0), "{}", search.output);
    assert!(search.output.contains("compared two runs of each seed"), "{}", search.output);
    assert!(search.starts / nodes < CHECK_STARTS + 2 * SEEDS, "{} starts: {}", search.starts, search.output);
}

fn read_json(path: &Path) -> Value {
    serde_json::from_str(&fs::read_to_string(path).unwrap()).unwrap()
}

#[test]
#[ignore = "slow"]
fn a_copy_has_files_of_its_own_in_the_state_of_the_start() {
    let Some(search) = explore_python("files", "--check-determinism --node-count 2", 0) else { return };
    assert_copies_equal_new_starts(&search, 2);
}

#[test]
#[ignore = "slow"]
fn a_copy_has_the_threads_of_the_start_with_their_ids_masks_and_rounding() {
    let Some(search) = explore_python("threads", "--check-determinism --node-count 2", 0) else { return };
    assert_copies_equal_new_starts(&search, 2);
}

#[test]
#[ignore = "slow"]
fn copies_of_node_js_equal_new_starts() {
    let Some(node) = installed(&["node"]) else { return };
    let options = "-w broadcast --node-count 2 --rate 10 --time-limit 2 --nemesis stall,pause --jobs 1 --seeds 8 \
                   --check-determinism";
    let search = explore("js", options, &[node.to_str().unwrap(), &format!("{NODES}/gossip/node.js")]);
    assert_copies_equal_new_starts(&search, 2);
}

#[test]
fn a_program_is_copied_although_its_first_run_fills_a_cache() {
    let Some(python) = interpreter() else { return };
    let modules = folder("copies-modules");
    fs::copy(format!("{NODES}/traced/copied.py"), modules.join("copied.py")).unwrap();
    let program = format!(
        "import sys; sys.dont_write_bytecode = False; sys.path.append('{}'); import copied",
        modules.display()
    );

    let search = explore("cache", ONE_NODE, &[python, "-c", &program, "files"]);
    assert!(modules.join("__pycache__").exists());
    assert!(search.status == Some(0) && search.starts < SEEDS, "{} starts: {}", search.starts, search.output);
}

#[test]
#[ignore = "slow"]
fn a_short_start_is_copied_only_for_a_reduction() {
    let Some(go) = installed(&["go"]) else { return };
    let program = folder("copies-go-build").join("node");
    let mut build = Command::new(go);
    build.args(["build", "-o"]).arg(&program).arg(format!("{NODES}/gossip/node.go"));
    assert!(build.status().unwrap().success());
    let run = |nemesis| {
        let options = format!(
            "-w broadcast --node-count 1 --rate 20 --time-limit 6 --jobs 1 --seeds 8 --nemesis {nemesis}"
        );
        explore("go", &options, &[program.to_str().unwrap()])
    };

    let valid = run("none");
    assert_eq!((valid.status, valid.starts), (Some(0), CHECK_STARTS + SEEDS), "{}", valid.output);
    // The node stores nothing. Only its restarts are new starts in the tests of the reduction.
    let invalid = run("none --fault kill_n0_at_1s_for_1s");
    let tests = invalid.output.split(" s and ").nth(1).and_then(|rest| rest.split(' ').next());
    let tests: usize = tests.unwrap_or_else(|| panic!("{}", invalid.output)).parse().unwrap();
    assert!(
        invalid.status == Some(1) && invalid.starts < 2 * tests,
        "{}: {}",
        invalid.starts,
        invalid.output
    );
}

#[test]
#[ignore = "slow"]
fn open_files_and_unread_bytes_are_copied_up_to_their_limits() {
    for (at_limit, beyond) in [("open_files 64", "open_files 65"), ("unread_bytes 4096", "unread_bytes 4097")]
    {
        let Some(search) = explore_python(at_limit, "", 0) else { return };
        assert!(search.starts < SEEDS, "{at_limit}: {} starts", search.starts);
        assert!(explore_python(beyond, "", 0).unwrap().starts > SEEDS, "{beyond}");
    }
}

#[test]
#[ignore = "slow"]
fn a_program_starts_anew_if_its_copies_would_share_something() {
    for behaviour in ["child", "shared_memory", "socket_option", "early_file", "server"] {
        let Some(search) = explore_python(behaviour, "", 0) else { return };
        assert!(search.starts > SEEDS, "{behaviour}: {} starts", search.starts);
    }
}

#[test]
#[ignore = "slow"]
fn a_name_from_a_shared_start_does_not_make_a_correct_node_fail() {
    let Some(search) = explore_python("late_name", "--jobs 2 --first-seed 1", 0) else { return };
    // The first two seeds have run with one start, and again with their own.
    assert!(search.starts > CHECK_STARTS + SEEDS - 2, "{} starts", search.starts);
}

#[test]
fn a_failure_counts_although_it_leaves_a_file() {
    let Some(search) = explore_python("crash_log", "--first-seed 1 --shrink 0", 2) else { return };
    assert!(search.output.contains("seed 1 failed once"), "{}", search.output);
}

#[test]
#[ignore = "slow"]
fn a_copy_finds_the_data_folder_that_the_start_has_resolved() {
    let Some(search) = explore_python("resolved_folder", "", 0) else { return };
    assert!(search.starts < SEEDS, "{} starts: {}", search.starts, search.output);
    assert!(search.output.contains("seeds shared starts"), "{}", search.output);
}

#[test]
#[ignore = "slow"]
fn an_option_prevents_shared_starts() {
    let Some(search) = explore_python("unread_bytes 1", "--new-starts", 0) else { return };
    assert!(
        search.starts == SEEDS && !search.output.contains("shared"),
        "{} {}",
        search.starts,
        search.output
    );
}

#[test]
#[ignore = "slow"]
fn a_failure_that_only_copies_have_is_not_reported() {
    let Some(search) = explore_python("real_id", "", 0) else { return };
    assert!(search.starts > SEEDS && search.output.contains("seeds shared starts"), "{}", search.output);
}

#[test]
#[ignore = "slow"]
fn a_bug_that_needs_a_rare_start_is_found() {
    let Some(search) = explore_python("rare_start", "--seeds 1000 --shrink 0 --json", 1) else { return };
    let seeds = search.output.matches("\"verdict\"").count();
    assert!(2 * search.starts < seeds, "{} starts for {seeds} seeds", search.starts);
}

#[test]
#[ignore = "slow"]
fn the_plan_of_a_failure_has_the_start_seed_and_repeats_the_test() {
    let Some(search) = explore_python("bug", "", 1) else { return };
    let report = search.folder.join("store/latest").canonicalize().unwrap();
    assert!(read_json(&report.join("plan.json"))["start_seed"].is_u64());
    assert!(search.starts < 10 + MEASURED_STARTS, "{} starts: {}", search.starts, search.output);
    assert!(fs::read_to_string(report.join("node-logs/n0.log")).unwrap().starts_with("started\n"));

    let repeat = |options: &[&str]| {
        let mut test = messenger(&["test", "--sim", "--bin", interpreter().unwrap(), "--plan"]);
        test.arg(report.join("plan.json")).args(options).current_dir(&search.folder);
        test.args(["--", &format!("{NODES}/traced/copied.py"), "bug"]);
        let (status, stdout, _) = run_text(test, b"");
        assert!(status != Some(0) && stdout.contains("AssertionError"), "{stdout}");
    };
    repeat(&["--seed", "99"]);
    assert_eq!(read_json(&search.folder.join("store/latest/plan.json"))["start_seed"], Value::Null);
    repeat(&[]);
    let [first, second] = [report, search.folder.join("store/latest")]
        .map(|report| fs::read(report.join("journal.jsonl")).unwrap());
    assert!(first == second, "the journals differ");
}
