//! Histories, journals and traces.

use std::fs;
use std::path::PathBuf;

use serde_json::Value;

use super::{name, read_json, samples};
use crate::support::{messenger, run};

#[test]
fn histories_of_earlier_versions_are_checked() {
    for sample in samples("tests") {
        let history = sample.join("history.jsonl");
        let models = read_json(&sample.join("plan.json"))["consistency_models"].take();
        let mut check = messenger(&["check", "-w", name(&sample), history.to_str().unwrap()]);
        check.args(["--consistency-models", models.as_str().unwrap()]);
        let output = run(check, b"");
        assert_eq!(output.status.code(), Some(0), "{}: {output:?}", history.display());
    }
}

/// Each message has one line for its sending and one for each time it was received.
#[test]
fn journals_and_traces_of_earlier_versions_are_listed() {
    let listed = |files: &[PathBuf]| {
        let files = files.iter().map(|file| file.to_str().unwrap());
        let output = run(messenger(&["trace"].into_iter().chain(files).collect::<Vec<_>>()), b"");
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().lines().count()
    };
    let lines =
        |file: &PathBuf| fs::read_to_string(file).unwrap().lines().map(str::to_owned).collect::<Vec<_>>();
    for sample in samples("traces") {
        assert_eq!(listed(std::slice::from_ref(&sample)), lines(&sample).len(), "{}", sample.display());
    }
    for journal in
        samples("tests").iter().map(|sample| sample.join("journal.jsonl")).filter(|file| file.exists())
    {
        let ends = |line: &String| {
            let entry: Value = serde_json::from_str(line).unwrap();
            1 + entry["received_us"].as_array().unwrap().len()
        };
        let expected: usize = lines(&journal).iter().map(ends).sum();
        assert_eq!(listed(std::slice::from_ref(&journal)), expected, "{}", journal.display());
    }
}
