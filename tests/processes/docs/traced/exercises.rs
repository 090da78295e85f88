//! `docs/exercises`: each program, in its starter, gets the verdict that its page shows.
//!
//! A command in an `sh` block has to succeed. One in a `console` block has to fail with the shown lines.

use std::env;
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::support::{installed, messenger, messenger_path, numbered_folder, python, repository, run_text};

const CUT: &str = "[…]";
const MARKER: &str = "---- Your code ----\n";

const SUCCESS: i32 = 0;
const INVALID: i32 = 1;

/// Runs the commands of a page, each with the program above it. Returns early if a language is missing.
fn check_page(path: &str, expected_tests: usize) {
    let page = fs::read_to_string(repository().join(path)).unwrap();
    let node = numbered_folder().join("my-node");
    let Some(()) = install(&node, "python", None) else { return };

    let (mut tests, mut is_tested) = (0, true);
    for block in page.split("```").skip(1).step_by(2) {
        match block.split_once('\n').unwrap() {
            (language @ ("python" | "javascript" | "go"), code) => {
                assert!(is_tested, "no command tests the program before\n{code}");
                let Some(()) = install(&node, language, Some(code)) else { return };
                is_tested = false;
            }
            ("console", text) => {
                let (command, shown) = text.strip_prefix("$ ").unwrap().split_once('\n').unwrap();
                let output = without_numbers(&check_command(&node, command, INVALID));
                for line in shown.lines().filter(|line| *line != CUT) {
                    assert!(output.contains(&without_numbers(line)), "{line}\n{output}");
                }
                tests += 1;
                is_tested = true;
            }
            // The task stands before the programs, so only its name is checked.
            ("sh", command) if command.starts_with("messenger test --task") => {
                check_command(&node, &command.replace("test --task", "help"), SUCCESS);
            }
            // A search takes a minute.
            ("sh", command) if !command.starts_with("messenger explore") => {
                check_command(&node, command, SUCCESS);
                tests += 1;
                is_tested = true;
            }
            _ => {}
        }
    }
    assert!(is_tested, "no command tests the last program");
    assert_eq!(tests, expected_tests);
}

fn without_numbers(text: &str) -> String {
    text.trim().replace(|c: char| c.is_ascii_digit(), "")
}

/// Creates a starter, and replaces its part "Your code". Returns `None` if the language is missing.
fn install(node: &Path, language: &str, code: Option<&str>) -> Option<()> {
    let _ = fs::remove_dir_all(node);
    let (status, _, stderr) = run_text(messenger(&["new", node.to_str().unwrap(), "--lang", language]), b"");
    assert_eq!(status, Some(0), "{stderr}");

    let edited = |file: &Path| {
        let starter = fs::read_to_string(file).unwrap();
        let (first_part, own_code) = starter.split_once(MARKER).unwrap();
        [first_part, MARKER, code.unwrap_or(own_code)].concat()
    };
    match language {
        "python" => python(&node.join("node.py"), &edited(&node.join("node.py")))?,
        "javascript" => {
            installed(&["node"])?;
            fs::write(node.join("node.js"), edited(&node.join("node.js"))).unwrap();
        }
        _ => {
            installed(&["go"])?;
            fs::write(node.join("main.go"), code.unwrap()).unwrap();
        }
    }
    Some(())
}

/// Checks the exit status of a command, and returns its output.
fn check_command(node: &Path, command: &str, expected: i32) -> String {
    let binaries = Path::new(messenger_path()).parent().unwrap();
    let path = format!("{}:{}", binaries.display(), env::var("PATH").unwrap());
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).current_dir(node).env("PATH", path).env("GOFLAGS", "-buildvcs=false");

    let (status, stdout, stderr) = run_text(shell, b"");
    assert_eq!(status, Some(expected), "{command}\n{stdout}{stderr}");
    // A mistake has to fail for the reason on the page, not for a typing error.
    let logs = fs::read_dir(node.join("store/latest/node-logs")).into_iter().flatten();
    for log in logs.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()) {
        assert!(!log.contains("Traceback"), "{command}\n{log}");
    }
    stdout
}

#[test]
fn echo() {
    check_page("docs/exercises/echo.md", 2);
}

#[test]
fn unique_ids() {
    check_page("docs/exercises/unique-ids.md", 2);
}

#[test]
#[ignore = "slow"]
fn broadcast() {
    check_page("docs/exercises/broadcast.md", 1);
}

#[test]
#[ignore = "slow"]
fn counter() {
    check_page("docs/exercises/counter.md", 3);
    check_page("examples/counter.md", 2);
}

#[test]
#[ignore = "slow"]
fn kafka() {
    check_page("docs/exercises/kafka.md", 2);
}

#[test]
#[ignore = "slow"]
fn transactions() {
    check_page("docs/exercises/transactions.md", 3);
}

#[test]
#[ignore = "slow"]
fn raft() {
    check_page("docs/exercises/raft.md", 3);
}
