//! The commands of a starter's README, before and after the fix of its bug.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{env, fs};

use serde_json::{Deserializer, Value};

use crate::support::{cargo, folder, installed, messenger, python, run_in, run_text};

/// Creates a starter in a folder with spaces in its path.
fn starter(language: &str) -> PathBuf {
    let parent = folder(&format!("my {language} nodes"));
    run_in(&parent, &format!("new 3c-broadcast --lang {language}"), 0);
    parent.join("3c-broadcast")
}

/// Runs the commands, replaces `old` by `new` in the node, and runs them again. The starter's folder `bin` is first on `PATH`.
fn assert_daily_work(
    language: &str,
    prepare: impl FnOnce(&Path) -> Option<()>,
    file: &str,
    [old, new]: [&str; 2],
) {
    let folder = starter(language);
    let Some(()) = prepare(&folder) else { return };
    let run = |words: &str, status| {
        let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
        let path = format!("{}:{}", folder.join("bin").display(), env::var("PATH").unwrap());
        command.current_dir(&folder).env("PATH", path).env("GOFLAGS", "-buildvcs=false");
        let (found, stdout, stderr) = run_text(command, b"");
        assert_eq!(found, Some(status), "{words}: {stdout}{stderr}");
        assert!(stdout.starts_with("using messenger.toml: bin, "), "{words}: {stdout}");
        stdout
    };
    // Exercises 3d and 3e have 25 nodes, which take too long.
    let grade = "grade gossip-glomers --task 1,3c --seeds 1";

    assert!(run("test --task 3c", 1).contains("lost value"));
    assert!(run(grade, 1).contains("1 of 2 passed"));
    run("explore --task 3c --shrink 2", 1);
    assert_eq!(fs::read_dir(folder.join("regressions")).unwrap().count(), 1);
    assert!(run("test --last", 1).contains("broadcast: INVALID"));

    let code = fs::read_to_string(folder.join(file)).unwrap();
    assert!(code.contains(old), "{code}");
    fs::write(folder.join(file), code.replacen(old, new, 1)).unwrap();

    assert!(run("test --last", 0).contains("broadcast: valid"));
    assert!(
        run("test --task 3c --test-count 1", 0).contains("task 3c-broadcast: not verified: passed 1 test")
    );
    assert!(run("explore --task 3c --seeds 1", 0).contains("saved failures: 1 "));
    assert!(run(grade, 0).contains("2 of 2 passed"));
}

#[test]
#[ignore = "slow"]
fn python_starter() {
    let prepare = |folder: &Path| {
        let file = folder.join("node.py");
        python(&file, &fs::read_to_string(&file).unwrap())
    };
    assert_daily_work("python", prepare, "node.py", ["RETRY_EVERY = None", "RETRY_EVERY = 0.5"]);
}

#[test]
#[ignore = "slow"]
fn javascript_starter() {
    assert_daily_work(
        "js",
        |_| installed(&["node"]).map(drop),
        "node.js",
        ["RETRY_EVERY = null", "RETRY_EVERY = 500"],
    );
}

#[test]
#[ignore = "slow"]
fn go_starter() {
    assert_daily_work(
        "go",
        |_| installed(&["go"]).map(drop),
        "main.go",
        ["retryEvery = 0", "retryEvery = 500"],
    );
}

/// Cargo would build all dependencies again, so a script takes its place. It uses the libraries of the example `new`.
#[test]
#[ignore = "slow"]
fn rust_starter() {
    let args = ["build", "--quiet", "--profile", "test", "--example", "new", "--message-format", "json"];
    let output = cargo().args(args).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let artifacts: Vec<Value> =
        Deserializer::from_slice(&output.stdout).into_iter().map(Result::unwrap).collect();
    let [library, serde] = ["messenger", "serde"].map(|name| {
        let is_library = |target: &Value| target["name"] == name && target["kind"][0] == "lib";
        let artifact = artifacts.iter().find(|artifact| is_library(&artifact["target"])).unwrap();
        artifact["filenames"][0].as_str().unwrap()
    });

    let script = format!(
        "#!/bin/sh\nset -e\ntest \"$1\" = build\nmkdir -p target/debug\n\
         cmp -s src/lib.rs target/lib.rs && exit\n\
         set -- --edition 2024 -L \"$(dirname '{serde}')\" --extern messenger='{library}' --extern serde='{serde}'\n\
         rustc \"$@\" --crate-type lib src/lib.rs -o target/libnode.rlib --crate-name node\n\
         rustc \"$@\" --extern node=target/libnode.rlib src/main.rs -o target/debug/3c-broadcast\n\
         cp src/lib.rs target/lib.rs\n"
    );
    let prepare = |folder: &Path| {
        fs::create_dir(folder.join("bin")).unwrap();
        fs::write(folder.join("bin/cargo"), script).unwrap();
        fs::set_permissions(folder.join("bin/cargo"), PermissionsExt::from_mode(0o755)).unwrap();
        Some(())
    };
    assert_daily_work("rust", prepare, "src/lib.rs", ["ATTEMPTS: u32 = 1;", "ATTEMPTS: u32 = 100;"]);
}
