//! Usual mistakes in a terminal of 80 by 24. `tests/data/screens` has their screens; `WRITE_SCREENS=1` writes them again.

use std::fs;
use std::io::Read as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rustix::termios::{Winsize, tcsetwinsize};

use crate::node::reactor::open_terminal;
use crate::support::{messenger, numbered_folder, python, repository, run_text, watch};

const COLUMNS: usize = 80;
const ROWS: usize = 24;

/// The options of a short test of the node with mistakes.
const SHORT: &str = "--sim --seed 1 --node-count 2 --time-limit 3 --bin ./node.py";

/// Returns a new folder with the node, or `None` if Python is missing.
fn with_node() -> Option<PathBuf> {
    let folder = numbered_folder();
    python(&folder.join("node.py"), include_str!("../../nodes/mistakes.py"))?;
    Some(folder)
}

/// Runs a command whose stdout is a terminal. Returns its exit status and its output.
fn in_terminal(folder: &Path, words: &str, columns: usize, variables: &[(&str, &str)]) -> (i32, String) {
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    command.arg0("messenger").current_dir(folder);
    run_in_terminal(command, columns, variables)
}

pub(super) fn run_in_terminal(
    mut command: Command,
    columns: usize,
    variables: &[(&str, &str)],
) -> (i32, String) {
    let (mut controller, terminal) = open_terminal();
    let [ws_col, ws_row] = [columns, ROWS].map(|size| u16::try_from(size).unwrap());
    tcsetwinsize(&terminal, Winsize { ws_row, ws_col, ws_xpixel: 0, ws_ypixel: 0 }).unwrap();

    command.stdin(Stdio::null()).stdout(terminal).stderr(Stdio::null());
    command.env_remove("NO_COLOR").env_remove("CLICOLOR").env_remove("CLICOLOR_FORCE").env("TERM", "xterm");
    let mut child = command.envs(variables.iter().copied()).spawn().unwrap();
    let _watchdog = watch(&child);
    drop(command);

    // The read fails when the terminal is closed.
    let mut output = Vec::new();
    let _ = controller.read_to_end(&mut output);
    (child.wait().unwrap().code().unwrap(), String::from_utf8(output).unwrap().replace("\r\n", "\n"))
}

/// Replaces the times of day in the names of reports, and the lines of a search that have its speed.
fn masked(output: &str) -> String {
    const TIME: &str = "20260101T000000.000";
    let shape = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "0");
    let mask = |part: &str| match part.split_at_checked(TIME.len()) {
        // A second report of the same millisecond has a suffix before the separator.
        Some((time, rest)) if shape(time) == shape(TIME) => [TIME, &rest[rest.len() - 1..]].concat(),
        _ => part.to_owned(),
    };
    let mut output: String = output.split_inclusive(['/', ' ', '\n']).map(mask).collect();

    if let Some(speed) = output.find(" a second, ") {
        let (start, end) = (output[..speed].rfind('\n').unwrap(), output.find("\nseed ").unwrap());
        output.replace_range(start + 1..end, "[seeds, speed and faults]");
    }
    output
}

/// Returns the rows of the terminal, which continues a long line in the next row.
fn rows(output: &str) -> Vec<String> {
    let mut rows = Vec::new();
    for line in output.lines() {
        let characters: Vec<_> = line.chars().collect();
        rows.extend(characters.chunks(COLUMNS).map(String::from_iter));
        rows.extend(line.is_empty().then(String::new));
    }
    rows
}

/// Compares the output of a command with its file. The screen must show `parts` above the prompt, in this order.
#[track_caller]
fn assert_screen(folder: &Path, name: &str, words: &str, status: i32, parts: &[&str]) {
    let (found, output) = in_terminal(folder, words, COLUMNS, &[("NO_COLOR", "1")]);
    assert_eq!(found, status, "{output}");

    let rows = rows(&masked(&output));
    let visible = rows[rows.len().saturating_sub(ROWS - 1)..].join("\n");
    let mut rest = &*visible;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("no `{part}` in its place in\n{visible}")).1;
    }

    if words.starts_with("test") || words.starts_with("check") {
        assert_in_full_summary(folder, words, &output);
    }

    let screen = format!("$ messenger {words}\n{}\n", rows.join("\n"));
    let path = repository().join(format!("tests/data/screens/{name}.txt"));
    if std::env::var_os("WRITE_SCREENS").is_some() {
        fs::write(path, screen).unwrap();
    } else {
        let expected = fs::read_to_string(path).unwrap();
        assert!(screen == expected, "{name} has changed; WRITE_SCREENS=1 accepts this:\n{screen}");
    }
}

/// Checks that each row of a short summary is in the output for a pipe, apart from its label.
#[track_caller]
fn assert_in_full_summary(folder: &Path, words: &str, short: &str) {
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    command.arg0("messenger").current_dir(folder).env("NO_COLOR", "1");
    let full = masked(&run_text(command, b"").1);
    // A terminal has its own heading.
    for row in masked(short).lines().map(str::trim).filter(|row| !row.contains("testing ")) {
        let labels = ["why: ", "note: ", "violated models: "];
        let text = labels.into_iter().find_map(|label| row.strip_prefix(label)).unwrap_or(row);
        assert!(full.contains(text), "`{row}` is not in\n{full}");
    }
}

/// Checks the screen of an invalid test of the node: the verdict, these parts, and the references.
#[track_caller]
fn assert_failure(name: &str, workload: &str, options: &str, parts: &[&str]) {
    let Some(folder) = with_node() else { return };
    let words = format!("test -w {workload} {SHORT} {options}");
    let verdict = format!("{workload}: INVALID\n");
    let parts = [&[&*verdict], parts, &["repeat with: ", "report: ", "Analysis invalid!"]].concat();
    assert_screen(&folder, name, words.trim_end(), 1, &parts);
}

#[test]
fn a_broadcast_without_retries() {
    let parts = ["values are lost", "why: ", "help: send each value again", "help lost"];
    assert_failure("lost-broadcast", "broadcast", "--nemesis partition --nemesis-interval 1", &parts);
}

#[test]
fn a_counter_without_compare_and_set() {
    let parts = ["a wrong sum", "help: write with `cas`"];
    assert_failure("counter-without-cas", "g-counter", "--rate 50 --latency 10 -- no-cas", &parts);
}

#[test]
fn a_failed_compare_and_set_that_is_not_retried() {
    let parts =
        ["note: error 22 (precondition-failed) from lin-kv for cas", "help: respond only after the service"];
    assert_failure("cas-without-retry", "g-counter", "--rate 50 --latency 10 -- no-retry", &parts);
}

#[test]
fn an_exception_that_a_starting_node_handles_is_no_cause() {
    let parts = ["note: on stderr of n0", "FileNotFoundError", "why: n0 sent", "help: send each value again"];
    assert_failure(
        "handled-exception",
        "broadcast",
        "--nemesis partition --nemesis-interval 1 -- handled",
        &parts,
    );
}

#[test]
fn a_value_that_is_lost_without_a_fault_needs_no_retry() {
    let Some(folder) = with_node() else { return };
    let words = format!("test -w broadcast {} -- skip-peer", SHORT.replace("count 2", "count 3"));
    assert_screen(&folder, "lost-without-fault", &words, 1, &["are lost", "help: read the events"]);
}

#[test]
fn a_missing_handler_hides_no_anomaly() {
    let parts =
        ["cas operations failed", "note: also, the only key is not linearizable", "help: add a handler"];
    assert_failure("two-findings", "lin-kv", "--rate 20 --concurrency 2n -- no-cas-handler", &parts);
}

#[test]
fn the_events_of_a_moment_end_on_the_screen_of_the_damage() {
    let Some(folder) = with_node() else { return };
    let words = format!("test -w broadcast {SHORT} --rate 20 --nemesis partition --nemesis-interval 1");
    assert_eq!(in_terminal(&folder, &words, COLUMNS, &[]).0, 1);

    let events = |words| rows(&in_terminal(&folder, words, COLUMNS, &[("NO_COLOR", "1")]).1);
    let (short, full) = (events("logs --moment"), events("logs --moment --full"));
    assert!(short.iter().rev().take(ROWS / 2).any(|row| row.contains(" drop ")), "{short:#?}");
    assert!(short.len() < full.len() && full.last().is_some_and(|row| !short.contains(row)), "{full:#?}");
}

#[test]
fn a_missing_handler() {
    let parts = ["read operations failed", "error 10", "help: add a handler"];
    assert_failure("missing-handler", "broadcast", "-- no-handler", &parts);
}

#[test]
fn an_exception() {
    let parts = ["no broadcast succeeded", "why: ", "KeyError: 'mesage'", "node.py:", "help: fix this error"];
    assert_failure("exception", "broadcast", "-- exception", &parts);
}

#[test]
fn a_wrong_field_in_a_response() {
    assert_failure(
        "wrong-field",
        "echo",
        "-- wrong-field",
        &["wrong type or field", "`messenger help echo`"],
    );
}

#[test]
fn a_print_to_stdout() {
    assert_failure(
        "print-to-stdout",
        "echo",
        "-- print",
        &["broke the protocol", "got Please", "log to stderr"],
    );
}

#[test]
fn ids_from_a_counter() {
    assert_failure("duplicate-ids", "unique-ids", "", &["more than once", "help: make the node's name part"]);
}

#[test]
fn offsets_that_each_node_assigns() {
    assert_failure(
        "kafka-offsets",
        "kafka",
        "--rate 20",
        &["inconsistent-offsets", "help: assign the offsets"],
    );
}

#[test]
fn a_call_that_blocks_its_node() {
    let parts = ["nodes stopped responding", "why: ", "help: keep handling messages"];
    assert_failure("hang", "broadcast", "--rate 100 --latency 10 -- hang", &parts);
}

#[test]
fn a_stale_read_in_a_test_and_in_its_history() {
    let Some(folder) = with_node() else { return };
    let parts = |help| ["INVALID", "not linearizable", help];
    let words = format!("test -w lin-kv {SHORT} --rate 20 --concurrency 2n -- local-read");
    assert_screen(&folder, "stale-read", &words, 1, &parts("help: read the events"));
    assert_screen(
        &folder,
        "check",
        "check -w lin-kv store/latest/history.jsonl",
        1,
        &parts("help: `messenger help nonlinearizable`"),
    );
}

#[test]
fn a_search_prints_the_steps_of_its_reduced_test() {
    let parts = [
        "<- wrong",
        "(dropped: partition) tell",
        "broadcast: INVALID\n",
        "is lost",
        "why: ",
        "help: ",
        "report: ",
    ];
    assert_screen(
        &numbered_folder(),
        "explore",
        "explore -w broadcast --planted --seed 0 --jobs 1",
        1,
        &parts,
    );
}

#[test]
#[ignore = "reduces a test of a program"]
fn the_steps_have_both_operations_of_a_duplicate() {
    let Some(folder) = with_node() else { return };
    let words = "explore -w unique-ids --sim --seed 0 --jobs 1 --node-count 2 --time-limit 1 --bin ./node.py";
    let (_, output) = in_terminal(&folder, words, COLUMNS, &[("NO_COLOR", "1")]);
    assert!(output.contains("=> ok 1  <- evidence") && output.contains("=> ok 1  <- wrong"), "{output}");
}

#[test]
fn in_a_project_a_failure_names_the_short_command_if_that_repeats_it() {
    let Some(folder) = with_node() else { return };
    fs::write(folder.join("messenger.toml"), "bin = './node.py'\nsim = true\n").unwrap();
    let test = "test -w unique-ids --seed 1 --node-count 2 --time-limit 3";
    for (words, is_short) in [
        (test.to_owned(), true),
        ("test --last".to_owned(), true),
        (format!("{test} --store other"), false),
        (format!("{test} --bin ./node.py --sim"), false),
        (format!("{test} --verbose"), false),
    ] {
        let (status, output) = in_terminal(&folder, &words, COLUMNS, &[("NO_COLOR", "1")]);
        assert!(output.contains("repeat with: "), "{words}: {output}");
        assert_eq!(
            (status, output.contains("repeat with: messenger test --last\n")),
            (1, is_short),
            "{words}"
        );
    }
}

#[test]
fn a_grade_ends_with_its_table() {
    let Some(folder) = with_node() else { return };
    let suite = "about = 'A lab'\n\
                 [[task]]\nname = 'ids'\nabout = 'Unique ids'\ntest = '-w unique-ids --node-count 2 --time-limit 3'\n\
                 hint = 'See lecture 2.'\n\
                 [[task]]\nname = 'echo'\nabout = 'Echo'\ntest = '-w echo --node-count 1 --time-limit 1'\n";
    fs::write(folder.join("lab.toml"), suite).unwrap();
    let parts = [
        "ids, seed 1: FAIL",
        "more than once",
        "why: ",
        "help: ",
        "FAIL   ids",
        "pass   echo",
        "1 of 2 passed",
    ];
    assert_screen(&folder, "grade", "grade lab.toml --sim --seeds 1 --bin ./node.py", 1, &parts);
}

#[test]
fn a_built_in_task_has_no_hint_beside_its_help() {
    let Some(folder) = with_node() else { return };
    let words = "grade gossip-glomers --task 3c --sim --seeds 1 --bin ./node.py";
    let (_, output) = in_terminal(&folder, words, COLUMNS, &[("NO_COLOR", "1")]);
    assert!(output.contains("help: send each value again") && !output.contains("hint: "), "{output}");
}

#[test]
fn a_valid_test_keeps_its_notes_and_an_unknown_test_its_reason() {
    let Some(folder) = with_node() else { return };
    let parts = ["lin-kv: valid\n", "note: no client sent a request to n1", "Everything looks good!"];
    assert_screen(&folder, "valid", &format!("test -w lin-kv {SHORT} --rate 0.1"), 0, &parts);

    let parts = ["kafka: UNKNOWN\n", "nothing was checked", "help: test with more operations"];
    assert_screen(&folder, "unknown", &format!("test -w kafka {SHORT} --rate 0.1"), 2, &parts);
}

#[test]
fn an_interrupted_test_counts_its_operations() {
    let folder = numbered_folder();
    fs::write(folder.join("node.sh"), "kill -TERM $PPID; exec sleep 600").unwrap();
    let words = "test -w echo --node-count 1 --bin sh -- node.sh";
    let (status, output) = in_terminal(&folder, words, COLUMNS, &[("NO_COLOR", "1")]);
    assert_eq!(status, 255, "{output}");
    assert!(output.contains("INCOMPLETE\n") && output.contains("\n  operations: 0 ok\n"), "{output}");
}

const PLANTED: &str = "test -w lin-kv --sim --planted --seed 1 --rate 100 --time-limit 2";

#[test]
fn passed_tasks_take_a_few_lines() {
    let words = "test --sim --task 1,3a,3c";
    assert_screen(
        &numbered_folder(),
        "passed-tasks",
        words,
        0,
        &["testing ", "1-echo: passed", "3c-broadcast: passed"],
    );
}

#[test]
#[ignore = "slow"]
fn a_terminal_has_no_note_about_the_choices_of_a_task_or_a_reduction() {
    let folder = numbered_folder();
    let echo = r#"{"at": "0s", "worker": 0, "f": "echo", "value": "a"}"#;
    let plan =
        format!(r#"{{"workload": "echo", "workers": 1, "requires_progress": true, "operations": [{echo}]}}"#);
    fs::write(folder.join("plan.json"), plan).unwrap();
    for (words, note) in [
        ("test --sim --task 2 --seed 1", "had no effect"),
        ("test --sim --task 6b --seed 1", "found and allowed"),
        ("test --sim --plan plan.json --node default", "no client sent"),
        ("explore --plan plan.json --node default --seeds 1", "fewer clients"),
        ("explore --task 2 --seeds 3", "no effect: "),
    ] {
        for (flag, is_shown) in [("", false), (" --verbose", true)] {
            let (status, output) = in_terminal(&folder, &format!("{words}{flag}"), 200, &[]);
            assert_eq!((status, output.contains(note)), (0, is_shown), "{words}{flag}: {output}");
        }
    }
}

#[test]
fn verbose_prints_the_text_of_a_pipe() {
    let folder = numbered_folder();
    let words = format!("{PLANTED} --verbose");
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    command.arg0("messenger").current_dir(&folder).env("NO_COLOR", "1");
    let (_, piped, _) = run_text(command, b"");

    let (_, shown) = in_terminal(&folder, &words, COLUMNS, &[("NO_COLOR", "1")]);
    assert!(piped.contains(" operations a second\n") && piped.contains("\n  help: "), "{piped}");
    assert_eq!(masked(&shown), masked(&piped));
}

#[test]
fn labels_have_a_colour_and_prose_has_the_width_of_the_terminal() {
    let folder = numbered_folder();
    let (_, coloured) = in_terminal(&folder, PLANTED, COLUMNS, &[]);
    assert!(coloured.contains("\n  \u{1b}[36mhelp: \u{1b}[0m"), "{coloured:?}");

    let (_, narrow) = in_terminal(&folder, PLANTED, 60, &[("NO_COLOR", "1")]);
    let (_, diagnostic) = narrow.split_once("INVALID\n").unwrap();
    let (prose, references) = diagnostic.split_once("  repeat with: ").unwrap();
    let is_reference = |line: &str| line.starts_with("  events: ");
    assert!(prose.lines().all(|line| is_reference(line) || line.chars().count() <= 60), "{narrow}");
    assert!(references.lines().next().unwrap().ends_with("--time-limit 2 --seed 1"), "{narrow}");
}

#[test]
fn the_help_of_a_finding_has_a_few_lines() {
    let parts = ["meaning: An acknowledged value", "usual cause: ", "next step: "];
    assert_screen(&numbered_folder(), "help-lost", "help lost", 0, &parts);
}
