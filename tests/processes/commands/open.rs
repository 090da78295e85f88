//! `--open`, with a script as the browser.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::{folder, messenger, run_text};

const VALID: &str = "test -w echo --sim --time-limit 1 --open";

/// Reports its process, its group and its arguments through a FIFO, so it ends only if the command does not wait for it.
const BROWSER: &str = r#"#!/bin/sh
echo noise; echo noise >&2
kill -s 0 -- -$$ && group='own group'
printf '%s\n' "$group" "$@" > opened
"#;

fn folder_with_browser(name: &str) -> PathBuf {
    let folder = folder(name);
    fs::write(folder.join("my browser"), BROWSER).unwrap();
    fs::set_permissions(folder.join("my browser"), Permissions::from_mode(0o755)).unwrap();
    assert!(Command::new("mkfifo").arg(folder.join("opened")).status().unwrap().success());
    folder
}

fn command(folder: &Path, words: &str, browser: &str) -> Command {
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    command.current_dir(folder).env("BROWSER", browser).env_remove("DISPLAY").env_remove("WAYLAND_DISPLAY");
    command
}

/// Runs a command, and returns the arguments of its browser.
#[track_caller]
fn opened(command: Command, status: i32) -> Vec<String> {
    let fifo = command.get_current_dir().unwrap().join("opened");
    let (found, stdout, stderr) = run_text(command, b"");
    let output = stdout + &stderr;
    assert_eq!(found, Some(status), "{output}");
    assert!(!["noise", "cannot open", "--open has"].iter().any(|text| output.contains(text)), "{output}");

    // `run_text` ends a reader that waits for ever.
    let mut read = Command::new("cat");
    read.arg(fifo);
    let lines = run_text(read, b"").1;
    lines.strip_prefix("own group\n").expect(&lines).lines().map(str::to_owned).collect()
}

fn page(folder: &Path, path: &str) -> String {
    folder.join(path).canonicalize().unwrap().display().to_string()
}

#[test]
fn the_last_of_several_tests_is_opened() {
    let folder = folder_with_browser("test");
    let arguments = opened(command(&folder, &format!("{VALID} --test-count 3"), "./my browser"), 0);
    assert_eq!(arguments, [page(&folder, "store/latest/index.html")]);

    let arguments = opened(command(&folder, VALID, "'./my browser' --new-window"), 0);
    assert_eq!(arguments, ["--new-window", &page(&folder, "store/latest/index.html")]);
}

#[test]
fn a_search_opens_its_reduced_test_which_has_one_row() {
    let folder = folder_with_browser("explore");
    // With `--json`, the failed seed has a report too.
    let words = "explore -w broadcast --planted --nemesis partition --jobs 1 --json --open";
    assert_eq!(
        opened(command(&folder, words, "./my browser"), 1),
        [page(&folder, "store/latest/index.html")]
    );

    let list = fs::read_to_string(folder.join("store/index.html")).unwrap();
    let counts = ["<tr class=\"invalid", ">reduced<", ">original<"].map(|text| list.matches(text).count());
    assert_eq!(counts, [1; 3], "{list}");
}

#[test]
fn a_grade_opens_its_failed_task_or_the_table_of_its_class() {
    let folder = folder_with_browser("grade");
    let task =
        |name: &str| format!("[[task]]\nname = '{name}'\nabout = 'x'\ntest = '-w {name} --time-limit 1'\n");
    let limit = "[[task.limit]]\nwhat = 'nodes'\nvalue = '/nodes'\nmax = 0\n";
    fs::write(folder.join("suite.toml"), format!("about = 'x'\n{}{limit}{}", task("echo"), task("g-set")))
        .unwrap();
    let arguments = opened(command(&folder, "grade suite.toml --sim --seeds 1 --open", "./my browser"), 1);
    assert_eq!(arguments, [page(&folder, "store/echo/latest/index.html")]);
    assert!(!fs::read_to_string(folder.join("store/index.html")).unwrap().contains("grades.html"));

    fs::create_dir_all(folder.join("class/ann")).unwrap();
    let words = "grade suite.toml --submissions class --unconfined --bin ./missing --open";
    assert_eq!(opened(command(&folder, words, "./my browser"), 1), [page(&folder, "store/grades.html")]);
    assert!(fs::read_to_string(folder.join("store/index.html")).unwrap().contains("href=\"grades.html\""));
}

#[test]
fn the_opener_of_the_system_is_the_default() {
    let folder = folder_with_browser("default");
    for name in ["xdg-open", "open"] {
        symlink("my browser", folder.join(name)).unwrap();
    }
    let mut test = command(&folder, VALID, "");
    test.env("PATH", &folder).env("DISPLAY", "none");
    assert_eq!(opened(test, 0), [page(&folder, "store/latest/index.html")]);
}

#[test]
fn without_a_browser_a_note_names_the_page() {
    let folder = folder("none");
    for browser in ["", "./missing"] {
        let mut test = command(&folder, VALID, browser);
        test.env("PATH", &folder);
        let (status, _, stderr) = run_text(test, b"");
        assert_eq!(status, Some(0), "{stderr}");
        assert!(stderr.contains("cannot open store/echo/") && stderr.contains("BROWSER"), "{stderr}");
    }

    let (status, _, stderr) =
        run_text(command(&folder, "explore -w echo --seeds 1 --open", "./missing"), b"");
    assert!(status == Some(0) && stderr.contains("this command wrote no report"), "{stderr}");
}
