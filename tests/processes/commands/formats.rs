//! Files of released versions stay readable.
//!
//! `tests/data/formats/README.md` describes the files. `tests/library/upgrades.rs` starts their clusters.

mod calls;
mod data_folders;
mod histories;
mod plans;
mod projects;
mod reports;
mod summaries;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use flate2::read::GzDecoder;
use serde_json::Value;

use crate::support::{folder, messenger, numbered_folder, repository, run, run_text};

fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

/// Returns this file or folder of each version that has it.
fn of_each_version(path: &str) -> Vec<PathBuf> {
    let versions = entries(&repository().join("tests/data/formats"));
    let found: Vec<_> =
        versions.iter().map(|version| version.join(path)).filter(|path| path.exists()).collect();
    assert!(!found.is_empty(), "no version has {path}");
    found
}

/// Returns the entries of this folder in all versions.
fn samples(kind: &str) -> Vec<PathBuf> {
    of_each_version(kind).iter().flat_map(|folder| entries(folder)).collect()
}

fn name(sample: &Path) -> &str {
    sample.file_name().unwrap().to_str().unwrap()
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

fn json_lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Returns a new folder with the contents of an archive.
fn unpack(archive: &Path) -> PathBuf {
    let folder = numbered_folder();
    assert!(Command::new("tar").arg("-xmzf").arg(archive).arg("-C").arg(&folder).status().unwrap().success());
    // A test that fails shows which version it has read.
    println!("{} is in {}", archive.display(), folder.display());
    folder
}

/// Returns a new data folder with the log of a sample.
fn unpack_log(sample: &Path) -> PathBuf {
    let folder = numbered_folder();
    let mut packed = GzDecoder::new(File::open(sample.join("log.redb.gz")).unwrap());
    io::copy(&mut packed, &mut File::create(folder.join("log.redb")).unwrap()).unwrap();
    let owner = sample.join("log.redb.node");
    if owner.exists() {
        fs::copy(&owner, folder.join(name(&owner))).unwrap();
    }
    println!("{} is in {}", sample.display(), folder.display());
    folder
}

/// Runs `messenger` in a folder, and checks its exit status. Returns stdout.
#[track_caller]
fn stdout_in(folder: &Path, args: &[&str], status: i32) -> String {
    let mut command = messenger(args);
    command.current_dir(folder);
    let (found, stdout, stderr) = run_text(command, b"");
    assert_eq!(found, Some(status), "{args:?}: {stdout}{stderr}");
    stdout
}

/// Checks that the plan of a repetition has each field of the plan that it has repeated, in any format.
#[track_caller]
fn assert_same_plan(old: &Path, new: &Path) {
    let (mut fields, new) = (read_json(old), read_json(new));
    // This origin only marks the file of a saved failure, and a report is no such file.
    if fields["origin"] == serde_json::json!({"extent": "whole", "saved": true}) {
        fields["origin"].take();
    }
    for (name, value) in fields.as_object().unwrap().iter().filter(|(name, _)| *name != "version") {
        assert_eq!(&new[name], value, "{name} of {}", old.display());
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
