//! Files of released versions stay readable.
//!
//! `tests/data/formats/VERSION` has files that this version wrote: data folders of nodes, with the responses of restarted
//! nodes, reports of tests, and traces. `tests/library/upgrades.rs` starts its clusters.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use serde_json::{Value, json};

use crate::support::{Node, folder, messenger, repository, run};

fn samples(kind: &str) -> Vec<PathBuf> {
    let versions = fs::read_dir(repository().join("tests/data/formats")).unwrap();
    let folders = versions.map(|version| fs::read_dir(version.unwrap().path().join(kind)).unwrap());
    let samples: Vec<_> = folders.flatten().map(|sample| sample.unwrap().path()).collect();
    assert!(!samples.is_empty());
    samples
}

fn name(sample: &Path) -> &str {
    sample.file_name().unwrap().to_str().unwrap()
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

#[test]
fn data_folders_of_earlier_versions_open_twice() {
    for sample in samples("data") {
        let folder = folder(name(&sample));
        let mut packed = GzDecoder::new(File::open(sample.join("log.redb.gz")).unwrap());
        io::copy(&mut packed, &mut File::create(folder.join("log.redb")).unwrap()).unwrap();

        // The first start may convert the log.
        for _ in 0..2 {
            check_reads(&sample, &folder);
        }
    }
}

/// Starts the node of a sample, compares its responses with those of the sample, and ends it.
fn check_reads(sample: &Path, folder: &Path) {
    let expected = read_json(&sample.join("reads.json"));
    let mut node = Node::spawn(&mut messenger(&["node", name(sample), "--data", folder.to_str().unwrap()]));
    let mut msg_id = 0;
    let mut request = |mut body: Value| {
        msg_id += 1;
        body["msg_id"] = msg_id.into();
        node.send(&json!({"src": "c1", "dest": "n0", "body": body}).to_string());
        loop {
            let mut message: Value = serde_json::from_str(&node.line()).unwrap();
            if message["dest"] == "c1" {
                let body = message["body"].as_object_mut().unwrap();
                body.retain(|name, _| !["msg_id", "in_reply_to"].contains(&name.as_str()));
                break message["body"].take();
            }
        }
    };
    request(json!({"type": "init", "node_id": "n0", "node_ids": expected["node_ids"]}));
    for read in expected["reads"].as_array().unwrap() {
        // A Raft node refuses requests until it is elected.
        let response = loop {
            let response = request(read["request"].clone());
            if response["code"] != 11 {
                break response;
            }
        };
        assert_eq!(response, read["response"], "{}: {}", sample.display(), read["request"]);
    }
    let stderr = node.end();
    assert!(!stderr.contains("data folder"), "{}: {stderr}", sample.display());
}

#[test]
fn plans_of_earlier_versions_run_again() {
    for sample in samples("tests") {
        let (plan, store) = (sample.join("plan.json"), folder(&format!("plan-{}", name(&sample))));
        let args = ["test", "--sim", "--plan", plan.to_str().unwrap(), "--store", store.to_str().unwrap()];
        let output = run(messenger(&args), b"");
        assert_eq!(output.status.code(), Some(0), "{}: {output:?}", plan.display());
        let (old, new) = (read_json(&plan), read_json(&store.join("latest/plan.json")));
        for (name, value) in old.as_object().unwrap() {
            assert_eq!(&new[name], value, "{name} of {}", plan.display());
        }
    }
}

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

#[test]
fn an_unknown_version_is_refused() {
    let folder = folder("unknown");
    let file = |name: &str, text: &str| {
        let path = folder.join(name);
        fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    // Some editors write a byte order mark.
    let plan = file("plan.json", "\u{feff}{\"version\": 7, \"workload\": \"echo\", \"later\": 1}");
    let history =
        file("history.jsonl", r#"{"index":0,"type":"invoke","process":0,"f":"echo","value":1,"version":2}"#);
    let trace = file("trace.jsonl", r#"{"version":2,"ts_us":1}"#);
    let summary = file("summary.json", r#"{"version":2,"seed":1,"later":1}"#);
    for (args, status, expected) in [
        (&["test", "--sim", "--plan", &plan][..], 254, "plan.json: version 7 needs a newer messenger"),
        (
            &["check", "-w", "echo", &history],
            254,
            "version 1 of history.jsonl, found 2, which needs a newer messenger",
        ),
        (&["trace", &trace], 255, "trace.jsonl: line 1: version 2 needs a newer messenger"),
        (&["merge", &summary], 254, "summary.json: version 2 needs a newer messenger"),
    ] {
        let output = run(messenger(args), b"");
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(status), "{stderr}");
        assert!(stderr.contains(expected), "{stderr}");
    }
}

#[test]
fn a_report_has_the_version_of_the_program() {
    let store = folder("program-version");
    let args = ["test", "-w", "echo", "--sim", "--time-limit", "1", "--store", store.to_str().unwrap()];
    assert!(run(messenger(&args), b"").status.success());

    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(read_json(&store.join("latest/results.json"))["messenger_version"], version);
    let page = fs::read_to_string(store.join("latest/index.html")).unwrap();
    assert!(page.contains(&format!("Written by messenger {version}.")));
}

#[test]
fn errors_do_not_name_the_types_of_rust() {
    let folder = folder("types");
    let (plan, suite) = (folder.join("plan.json"), folder.join("suite.toml"));
    fs::write(&plan, r#"{"workload": "echo", "seed": "x"}"#).unwrap();
    fs::write(&suite, "[[task]]\nseeds = 1.5\n").unwrap();

    for (args, expected) in [
        (&["test", "--sim", "--plan", plan.to_str().unwrap()][..], "expected a whole number (0 or more)"),
        (&["grade", "--sim", suite.to_str().unwrap()], "expected a whole number (0 or more)"),
        (&["test", "--seed", "x"], "expected a whole number\n"),
        (&["explore", "--jobs", "0"], "expected a whole number from 1 to 1024"),
    ] {
        let stderr = String::from_utf8(run(messenger(args), b"").stderr).unwrap();
        assert!(stderr.contains(expected), "{stderr}");
    }
}
