//! Scenarios in `tests/nodes/traced`: each holds in real time, so it has to hold in virtual time.

use std::fs;

use crate::support::{folder, interpreter};
use crate::workbench::{outcome, test};

/// Runs each scenario of a file in a node of its own.
pub(crate) fn assert_scenarios_hold(file: &str) {
    let Some(python) = interpreter() else { return };
    let path = format!("{}/tests/nodes/traced/{file}.py", env!("CARGO_MANIFEST_DIR"));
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
fn waits_end_as_in_real_time() {
    assert_scenarios_hold("waits");
}
