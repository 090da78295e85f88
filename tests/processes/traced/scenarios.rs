//! Scenarios in `tests/nodes/traced`: each holds in real time, so it has to hold in virtual time.

use std::fs;
use std::process::Command;

use crate::support::{folder, interpreter, messenger_path, run};
use crate::test::workbench::{outcome, test};

/// Runs each scenario of a file in a node of its own.
pub(crate) fn assert_scenarios_hold(file: &str) {
    let Some(python) = interpreter() else { return };
    let path = format!("{}/nodes/traced/{file}.py", env!("CARGO_MANIFEST_DIR"));
    let source = fs::read_to_string(&path).unwrap();
    let names: Vec<&str> =
        source.lines().filter_map(|line| line.strip_prefix("def test_")?.strip_suffix("():")).collect();
    assert!(!names.is_empty(), "{path} has no scenario");

    let folder = folder(&format!("scenarios-{file}"));
    let mut failures = Vec::new();
    for name in names {
        let options = "-w echo --sim --node-count 1 --time-limit 1 --seed 1 --bin";
        let args: Vec<&str> = options.split(' ').chain([python, "--", "-B", &path, name]).collect();
        let (status, stdout) = outcome(&test(&folder, &args));
        if status != Some(0) {
            failures.push(format!("{name}: {stdout}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
#[ignore = "slow"]
fn waits_end_as_in_real_time() {
    assert_scenarios_hold("waits");
}

#[test]
#[ignore = "slow"]
fn a_node_does_not_depend_on_the_machine_or_change_it() {
    assert_scenarios_hold("machine");
}

/// With a low limit of open files, the tracer copies no descriptor of a node, as in Docker.
#[test]
#[ignore = "slow"]
fn waits_end_without_copies_of_descriptors() {
    let Some(python) = interpreter() else { return };
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/traced/waits.py");
    let folder = folder("scenarios-without-copies");

    for name in ["timerfd", "large_send", "socket_timeout", "mask_of_a_poll", "writes_fill_a_terminal"] {
        let mut command = Command::new("sh");
        command.args(["-c", r#"ulimit -n 31 && exec "$@""#, "sh", messenger_path()]);
        command.args("test -w echo --sim --node-count 1 --time-limit 1 --seed 1 --store".split(' '));
        command.arg(&folder).args(["--bin", python, "--", "-B", path, name]);

        let (status, stdout) = outcome(&run(command, b""));
        assert_eq!(status, Some(0), "{name}: {stdout}");
    }
}
