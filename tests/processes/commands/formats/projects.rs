//! Projects of `messenger new`. Their key `sim` needs virtual time.

use std::env;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use super::{assert_same_plan, of_each_version, read_json, unpack};
use crate::support::{Need, interpreter, lacks, messenger, numbered_folder, repository, run_text};

/// Runs `messenger` in a project, whose folder `tools` comes first on the path. Returns stdout followed by stderr.
#[track_caller]
fn run_in(project: &Path, words: &str, status: i32) -> String {
    let path = format!("{}:{}", project.join("tools").display(), env::var("PATH").unwrap());
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    command.current_dir(project).env("PATH", path);
    let (found, stdout, stderr) = run_text(command, b"");
    assert_eq!(found, Some(status), "{words}: {stdout}{stderr}");
    stdout + &stderr
}

/// Unpacks this project of each version. Returns none if the system cannot run it.
fn python_projects(archive: &str) -> impl Iterator<Item = PathBuf> {
    let python = if lacks(Need::VirtualTime) { None } else { interpreter() };
    of_each_version(archive).into_iter().filter_map(move |archive| {
        let (python, project) = (python?, unpack(&archive));
        fs::create_dir(project.join("tools")).unwrap();
        symlink(python, project.join("tools/python3")).unwrap();
        Some(project)
    })
}

#[test]
#[ignore = "slow"]
fn a_project_runs_its_node_and_its_task() {
    for project in python_projects("projects/python.tar.gz") {
        let has_task = fs::read_to_string(project.join("messenger.toml")).unwrap().contains("\ntask = ");
        let (words, workload) = match (has_task, project.join("store/last-task").exists()) {
            (true, true) => ("test", "broadcast"),
            (true, false) => ("test", "echo"),
            (false, _) => ("test -w echo", "echo"),
        };
        run_in(&project, &format!("{words} --seed 1 --node-count 1 --rate 10 --time-limit 1"), 0);

        let results = read_json(&project.join("store/latest/results.json"));
        assert_eq!(results["workload"]["name"], workload);
        assert_eq!(results["subject"]["name"], "./node.py");
        assert_eq!(results["subject"]["is_virtual"], true);
    }
}

/// The test of the report is valid, and has missed a limit of task 3d.
#[test]
#[ignore = "slow"]
fn a_failed_task_still_fails() {
    for project in python_projects("projects/python.tar.gz") {
        let report = project.join("store/latest").canonicalize().unwrap();
        let printed = run_in(&project, "test --last", 1);

        let results = read_json(&project.join("store/latest/results.json"));
        assert_eq!(results["verdict"], "valid", "{printed}");
        assert!(results["task"].as_str().unwrap().starts_with("3d"), "{printed}");
        assert!(results["task_failure"].as_str().unwrap().contains("400"), "{printed}");
        assert_same_plan(&report.join("plan.json"), &project.join("store/latest/plan.json"));
    }
}

#[test]
#[ignore = "slow"]
fn a_project_runs_its_workload_program() {
    for project in python_projects("projects/workload.tar.gz") {
        run_in(&project, "test --seed 1 --node-count 1 --rate 10 --time-limit 1", 0);

        let results = read_json(&project.join("store/latest/results.json"));
        assert_eq!(results["workload"]["name"], "workload.py");
        assert!(results["stats"]["all"]["ok"].as_u64().unwrap() > 0);
    }
}

#[test]
#[ignore = "slow"]
fn a_project_runs_its_build() {
    if lacks(Need::VirtualTime) {
        return;
    }
    let Some(python) = interpreter() else { return };
    let node = repository().join("tests/nodes/broadcast_once.py");
    // This replaces Cargo, whose build would take minutes.
    let cargo = format!(
        "#!/bin/sh\nmkdir -p target/debug && cd target/debug\n\
         echo '#!{python} -S' | cat - '{}' > my-node && chmod +x my-node\n",
        node.display()
    );

    for file in of_each_version("projects/rust.toml") {
        let project = numbered_folder();
        fs::copy(&file, project.join("messenger.toml")).unwrap();
        fs::create_dir(project.join("tools")).unwrap();
        fs::write(project.join("tools/cargo"), &cargo).unwrap();
        fs::set_permissions(project.join("tools/cargo"), PermissionsExt::from_mode(0o755)).unwrap();

        run_in(&project, "test -w broadcast --seed 1 --node-count 1 --time-limit 1", 0);
        let results = read_json(&project.join("store/latest/results.json"));
        assert_eq!(results["subject"]["name"], "target/debug/my-node", "{}", file.display());
    }
}
