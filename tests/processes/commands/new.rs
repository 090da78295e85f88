//! `messenger new`: the new nodes work.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

use crate::support::{example, folder, installed, messenger, python, repository, run, sim};

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Runs `messenger new` for the folder `my-node`.
fn create(parent: &Path, lang: &str) -> PathBuf {
    let folder = parent.join("my-node");
    let output = run(messenger(&["new", folder.to_str().unwrap(), "--lang", lang]), b"");
    assert!(output.status.success(), "{}", text(&output.stderr));
    assert!(text(&output.stdout).contains("messenger test --task 1\n"), "{}", text(&output.stdout));
    folder
}

/// Checks that the new node passes the first tasks of the course, and a test with partitions if it retries.
fn assert_passes(folder: &Path, program: &Path, retrying: &Path) {
    let mut grade =
        messenger(&["grade", "the-messenger", "--patience", "60", "--bin", program.to_str().unwrap()]);
    grade.args(["--task", "1-2", "--task", "1-3", "--task", "1-4", "--task", "1-5", "--store"]).arg(folder);
    let output = run(grade, b"");
    assert!(output.status.success(), "{}", text(&output.stdout));
    let mut test = messenger(&["test", "--bin", retrying.to_str().unwrap(), "--seed", "1", "--store"]);
    test.arg(folder).args(PARTITIONED.split(' ')).args(sim());
    let output = run(test, b"");
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stdout));
}

/// The options of a test with partitions.
const PARTITIONED: &str = "-w broadcast --time-limit 6 --rate 50 --nemesis partition --nemesis-interval 1";

/// Returns the program with one setting changed, as its README says.
fn with_retries(program: &Path, setting: [&str; 2]) -> String {
    let code = fs::read_to_string(program).unwrap();
    assert!(code.contains(setting[0]), "{code}");
    code.replacen(setting[0], setting[1], 1)
}

/// Runs tests like those of the new node's README: two are valid, the one with partitions is not.
fn assert_readme_commands_work(folder: &Path, program: &Path) {
    thread::scope(|scope| {
        for (words, time, status, store) in [
            ("-w echo --time-limit 1", &[][..], 0, "echo"),
            ("-w broadcast --time-limit 2 --rate 20", sim(), 0, "broadcast"),
            (PARTITIONED, sim(), 1, "partitioned"),
        ] {
            scope.spawn(move || {
                let mut command =
                    messenger(&["test", "--bin", program.to_str().unwrap(), "--seed", "1", "--store"]);
                command.arg(folder.join(store)).args(words.split(' ')).args(time);
                let output = run(command, b"");
                let printed = format!("{words}: {}{}", text(&output.stdout), text(&output.stderr));
                assert_eq!(output.status.code(), Some(status), "{printed}");
                assert!(status == 0 || printed.contains("lost value"), "{printed}");
            });
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_node_in_python_is_valid() {
    let folder = create(&folder("python"), "python");
    let program = folder.join("node.py");
    let code = fs::read_to_string(&program).unwrap();
    assert!(code.starts_with("#!/usr/bin/env python3\n"), "{code}");
    let mode = fs::metadata(&program).unwrap().permissions().mode();
    assert_eq!(mode & 0o111, 0o111, "{mode:o}");
    let Some(()) = python(&program, &code) else { return };
    assert_readme_commands_work(&folder, &program);
    let retrying = folder.join("retrying.py");
    python(&retrying, &with_retries(&program, ["RETRY_EVERY = None", "RETRY_EVERY = 0.5"]));
    assert_passes(&folder, &program, &retrying);
}

#[test]
#[ignore = "slow"]
fn a_node_in_javascript_is_valid() {
    if installed(&["node"]).is_some() {
        let folder = create(&folder("js"), "js");
        let (program, retrying) = (folder.join("node.js"), folder.join("retrying.js"));
        assert_readme_commands_work(&folder, &program);
        fs::copy(&program, &retrying).unwrap();
        fs::write(&retrying, with_retries(&program, ["RETRY_EVERY = null", "RETRY_EVERY = 500"])).unwrap();
        assert_passes(&folder, &program, &retrying);
    }
}

#[test]
#[ignore = "slow"]
fn a_node_in_go_is_valid() {
    if installed(&["go"]).is_some() {
        let folder = create(&folder("go"), "go");
        let build = |name: &str| {
            let build = ["build", "-buildvcs=false", "-o", name];
            let output = Command::new("go").args(build).current_dir(&folder).output().unwrap();
            assert!(output.status.success(), "{}", text(&output.stderr));
            folder.join(name)
        };
        let program = build("my-node");
        assert_readme_commands_work(&folder, &program);
        let code = folder.join("main.go");
        fs::write(&code, with_retries(&code, ["retryEvery = 0", "retryEvery = 500"])).unwrap();
        assert_passes(&folder, &program, &build("retrying"));
    }
}

/// Its sources are also the library and an example in `tests/nodes`, so that the test need not build all dependencies again.
#[test]
fn a_node_in_rust_is_valid() {
    let folder = create(&folder("rust"), "rust");
    let read = |file| fs::read_to_string(folder.join(file)).unwrap();
    assert_eq!(read("src/lib.rs"), include_str!("../../../src/cli/new/rust/src/lib.rs"));
    assert_eq!(read("src/main.rs"), include_str!("../../../src/cli/new/rust/src/main.rs"));
    assert_readme_commands_work(&folder, Path::new(example("new").get_program()));
    let manifest: toml::Table = fs::read_to_string(folder.join("Cargo.toml")).unwrap().parse().unwrap();
    assert_eq!(manifest["package"]["name"].as_str(), Some("my-node"));
    let dependency = &manifest["dependencies"]["messenger"];
    assert_eq!(dependency["package"].as_str(), Some("maelstrom-messenger"));
    assert_eq!(dependency["path"].as_str(), repository().to_str());
    assert_eq!(dependency["default-features"].as_bool(), Some(false));
    assert_eq!(dependency["features"].as_array().unwrap(), &["args".into(), "serde".into()]);
    assert_eq!(manifest["profile"]["release"]["lto"].as_str(), Some("fat"));
}

#[test]
fn a_node_in_rust_can_use_a_local_copy_of_the_library() {
    let (parent, clone) = (folder("clone"), repository().to_str().unwrap());
    let create = |lang: &str, path: &str| {
        let folder = parent.join(lang);
        run(messenger(&["new", folder.to_str().unwrap(), "--lang", lang, "--path", path]), b"")
    };
    assert!(create("rust", clone).status.success());
    let manifest: toml::Table = fs::read_to_string(parent.join("rust/Cargo.toml")).unwrap().parse().unwrap();
    assert_eq!(manifest["dependencies"]["messenger"]["path"].as_str(), Some(clone));
    for (lang, path, reason) in
        [("go", clone, "only a node in Rust"), ("rust", "/", "expected the folder of messenger's sources")]
    {
        let output = create(lang, path);
        assert_eq!(output.status.code(), Some(254));
        assert!(text(&output.stderr).contains(reason), "{}", text(&output.stderr));
    }
}

#[test]
fn a_node_in_rust_is_measured_in_a_release_build() {
    let folder = folder("release").join("my-node");
    let output = run(messenger(&["new", folder.to_str().unwrap()]), b"");

    assert!(text(&output.stdout).contains("  messenger bench\n"), "{}", text(&output.stdout));
    let project = fs::read_to_string(folder.join("messenger.toml")).unwrap();
    assert!(
        project.contains("bench-bin = \"target/release/my-node\"\nbench-build = \"cargo build --release"),
        "{project}"
    );
}

#[test]
fn the_advice_for_a_counter_in_rust_replaces_each_use_of_the_lifetime() {
    let folder = create(&folder("counter"), "rust");
    let read = |file| fs::read_to_string(folder.join(file)).unwrap();
    let (readme, code) = (read("README.md"), read("src/lib.rs"));

    let responses = &code[code.find("enum Outgoing").unwrap()..];
    let lines = responses.lines().take_while(|&line| line != "}");
    for line in lines.filter(|line| line.contains("'a")) {
        let replaced = line.trim_matches([' ', '{', ',']);
        assert!(readme.contains(&format!("`{replaced}` with")), "{replaced} is not in\n{readme}");
    }
}

#[test]
fn existing_files_are_not_changed() {
    let parent = folder("existing");
    let folder = parent.join("my-node");
    fs::create_dir(&folder).unwrap();
    create(&parent, "python");
    fs::write(folder.join("node.py"), "mine").unwrap();
    for (path, lang, reason) in [
        (folder.as_path(), "python", "exists: expected a new or an empty folder"),
        (&folder.join("node.py"), "python", "a letter or a digit first"),
        (&parent.join("_1st"), "python", "a letter or a digit first"),
        (&parent.join("a node"), "python", "letters, digits, - and _"),
        (&parent.join("build"), "rust", "Cargo reserves this name"),
    ] {
        let output = run(messenger(&["new", path.to_str().unwrap(), "--lang", lang]), b"");
        assert_eq!(output.status.code(), Some(254));
        assert!(text(&output.stderr).contains(reason), "{}", text(&output.stderr));
    }
    assert_eq!(fs::read_to_string(folder.join("node.py")).unwrap(), "mine");
}

#[test]
fn a_node_in_rust_can_have_the_name_of_a_task() {
    let folder = folder("task").join("1-echo");
    assert!(run(messenger(&["new", folder.to_str().unwrap()]), b"").status.success());
    let manifest: toml::Table = fs::read_to_string(folder.join("Cargo.toml")).unwrap().parse().unwrap();
    assert_eq!(manifest["package"]["name"].as_str(), Some("node-1-echo"));
    assert_eq!(manifest["bin"][0]["name"].as_str(), Some("1-echo"));
}

#[test]
fn a_node_in_go_can_have_the_name_of_a_version() {
    let folder = folder("version").join("v2");
    assert!(run(messenger(&["new", folder.to_str().unwrap(), "--lang", "go"]), b"").status.success());
    assert!(fs::read_to_string(folder.join("go.mod")).unwrap().starts_with("module v2\n"));
}

#[test]
fn a_node_in_go_is_not_created_in_the_gopath() {
    let home = folder("home");
    for (name, gopath) in [("go", PathBuf::new()), ("work", home.join("work"))] {
        let mut command = messenger(&["new", name, "--lang", "go"]);
        command.current_dir(&home).env("HOME", &home).env("GOPATH", gopath);
        let output = run(command, b"");
        assert_eq!(output.status.code(), Some(254));
        assert!(text(&output.stderr).contains("is the GOPATH"), "{}", text(&output.stderr));
    }
}

#[test]
fn the_folder_can_be_the_current_one_and_have_spaces_in_its_path() {
    let parent = folder("my nodes");
    let new = |path: &str, folder: &Path| {
        let mut command = messenger(&["new", path, "--lang", "go"]);
        command.current_dir(folder);
        let output = run(command, b"");
        assert!(output.status.success(), "{}", text(&output.stderr));
        text(&output.stdout)
    };
    fs::create_dir(parent.join("build")).unwrap();
    new(".", &parent.join("build"));
    let project = fs::read_to_string(parent.join("build/messenger.toml")).unwrap();
    assert!(project.contains("bin = \"./build\"\n"), "{project}");
    let printed = new("my nodes/echo", parent.parent().unwrap());
    assert!(printed.contains("\n  cd 'my nodes/echo'\n"), "{printed}");
}

#[test]
fn completions_and_manual_have_every_subcommand() {
    let output = run(messenger(&["completions", "bash"]), b"");
    assert!(
        text(&output.stdout).contains("gossip-glomers") && text(&output.stdout).contains("txn-rw-register")
    );
    let output = run(messenger(&["man", "test"]), b"");
    assert!(text(&output.stdout).contains("nemesis"), "{}", text(&output.stdout));
    for args in [&["completions", "bash"][..], &["completions", "zsh"], &["completions", "fish"], &["man"]] {
        let output = run(messenger(args), b"");
        let script = text(&output.stdout);
        assert!(output.status.success());
        for word in ["explore", "grade", "new", "completions"] {
            assert!(script.contains(word), "{args:?}: {word} is not in\n{script}");
        }
    }
}
