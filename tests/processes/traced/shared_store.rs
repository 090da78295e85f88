//! Commands that share a store, and the files for their results.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use std::{fs, thread};

use crate::support::{messenger, numbered_folder, run_in, watch};

/// Kills a command after it has reached a state, and after `meanwhile`.
fn kill_when(root: &Path, words: &str, has_state: impl Fn() -> bool, meanwhile: impl Fn()) {
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    let mut child = command.current_dir(root).stdout(Stdio::null()).spawn().unwrap();
    let _watchdog = watch(&child);
    while !has_state() {
        assert_eq!(child.try_wait().unwrap(), None);
        thread::sleep(Duration::from_millis(20));
    }
    meanwhile();
    child.kill().unwrap();
    child.wait().unwrap();
}

#[test]
fn clean_removes_the_folder_of_a_search_only_after_its_kill() {
    let root = &numbered_folder();
    fs::create_dir_all(root.join("store/explore-1-1767225600")).unwrap();
    fs::write(root.join("node.sh"), "touch started; exec cat > /dev/null").unwrap();
    let entries = || fs::read_dir(root.join("store")).unwrap().count();
    let clean = |words, left| {
        run_in(root, words, 0);
        assert_eq!(entries(), left);
    };

    let search =
        "explore -w echo --node-count 1 --real-time --init-timeout 600 --junit out/j.xml --bin sh -- node.sh";
    kill_when(root, search, || root.join("started").exists(), || clean("clean", 2));
    assert!(fs::read_to_string(root.join("out/j.xml")).unwrap().contains("<error "));

    fs::write(root.join("store/index.html.7.part"), "").unwrap();
    clean("clean --dry-run", 3);
    clean("clean", 1);
    assert!(root.join("store/explore-1-1767225600").exists());
}

#[test]
#[ignore = "slow"]
fn the_list_has_a_failure_while_the_search_runs() {
    let root = &numbered_folder();
    let is_listed =
        || fs::read_to_string(root.join("store/index.html")).is_ok_and(|list| list.contains("lost value"));
    kill_when(root, "explore -w broadcast --planted --keep-going --for 1h --jobs 1 --json", is_listed, || {});
}

#[test]
fn all_commands_and_printed_commands_use_the_store_of_the_project() {
    let root = &numbered_folder();
    let below = &root.join("below");
    fs::create_dir(below).unwrap();
    fs::write(root.join("messenger.toml"), "store = 'reports'").unwrap();
    for folder in [below, root] {
        for (command, status) in [
            ("explore -w broadcast --planted --jobs 1", 1),
            ("grade gossip-glomers --task 1 --sim --bin true", 255),
        ] {
            let output = run_in(folder, command, 1);
            let printed =
                output.lines().find_map(|line| line.split_once("repeat with: messenger ")).unwrap().1;
            assert!(run_in(folder, printed, status).contains("reports/"));
            assert_eq!(run_in(folder, "logs", 0).contains("broadcast"), status == 1);
        }
        assert!(!folder.join("store").exists());
    }
}

#[test]
fn the_folders_of_result_files_are_created_before_the_work() {
    let root = &numbered_folder();
    fs::write(root.join("file"), "").unwrap();
    for (number, command) in [
        "test --task 1 --junit",
        "explore -w echo --seeds 1 --summary",
        "grade gossip-glomers --task 1 --csv",
    ]
    .iter()
    .enumerate()
    {
        assert!(
            run_in(root, &format!("{command} file/results --sim --store {number}"), 255)
                .contains("its folder")
        );
        assert!(!root.join(number.to_string()).exists());
        run_in(root, &format!("{command} {number}/new/results --sim --store {number}"), 0);
        for name in ["new/results", ".gitignore"] {
            assert!(root.join(format!("{number}/{name}")).is_file());
        }
    }
}

#[test]
fn junit_has_an_error_if_another_result_is_lost() {
    let root = &numbered_folder();
    run_in(root, "grade gossip-glomers --task 1 --sim --csv /dev/full --junit j.xml", 255);
    assert!(fs::read_to_string(root.join("j.xml")).unwrap().contains("<error "));
}
