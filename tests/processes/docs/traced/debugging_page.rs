//! The program of `docs/debugging.md` does what the page says, with the page's commands.

use std::path::Path;
use std::process::Command;
use std::{env, iter};

use crate::support::{folder, python, run_text};

const PAGE: &str = include_str!("../../../../docs/debugging.md");

/// The blocks of code in a language.
fn blocks(language: &str) -> impl Iterator<Item = &str> {
    let blocks = PAGE.split("```").skip(1).step_by(2);
    blocks.filter_map(move |block| block.strip_prefix(language)?.strip_prefix('\n'))
}

/// Runs commands in a shell. Returns the last exit status and the output.
fn shell(commands: &str, folder: &Path) -> (Option<i32>, String) {
    let binaries = Path::new(env!("CARGO_BIN_EXE_messenger")).parent().unwrap().to_owned();
    let path = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths(iter::once(binaries).chain(env::split_paths(&path))).unwrap();

    let mut shell = Command::new("sh");
    shell.args(["-ec", commands]).env("PATH", path).current_dir(folder);
    let (status, stdout, stderr) = run_text(shell, b"");
    (status, stdout + &stderr)
}

#[test]
#[ignore = "slow"]
fn the_bug_is_found_shown_and_fixed() {
    let folder = folder("page");
    let node = folder.join("node.py");
    let program = blocks("python").next().unwrap();
    let Some(()) = python(&node, program) else { return };
    let mut commands = blocks("sh");

    let (status, output) = shell(commands.next().unwrap(), &folder);
    assert!(status == Some(1) && output.contains("lost value"), "{output}");

    let (status, output) = shell(commands.next().unwrap(), &folder);
    assert_eq!(status, Some(0), "{output}");
    for words in ["stderr  add: ", " drop ", "stderr  on_ack: ", "<- see the verdict"] {
        assert!(output.contains(words), "expected {words:?} in:\n{output}");
    }

    let (status, output) = shell(commands.next().unwrap(), &folder);
    assert!(status == Some(1) && output.contains("lost value"), "{output}");

    let change =
        |sign| blocks("diff").next().unwrap().lines().find_map(|line| line.strip_prefix(sign)).unwrap();
    assert!(program.contains(change('-')));
    python(&node, &program.replace(change('-'), change('+')));
    let (status, output) = shell(commands.next().unwrap(), &folder);
    assert!(status == Some(0) && output.contains("g-set: valid"), "{output}");
}
