//! Stores with two reports: a failed test of `broadcast`, and a later test of `echo` that has passed.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use super::{assert_same_plan, entries, json_lines, name, of_each_version, read_json, stdout_in, unpack};

struct Store {
    path: PathBuf,
    failed: PathBuf,
    passed: PathBuf,
}

impl Store {
    fn of_each_version() -> impl Iterator<Item = Self> {
        of_each_version("store.tar.gz").into_iter().map(|archive| {
            let path = unpack(&archive);
            // The time in its name puts a report before the link `latest`.
            let report = |workload: &str| entries(&path.join(workload)).remove(0);
            Self { failed: report("broadcast"), passed: report("echo"), path }
        })
    }

    #[track_caller]
    fn run(&self, words: &str, status: i32) -> String {
        let args: Vec<_> = words.split(' ').chain(["--store", "."]).collect();
        stdout_in(&self.path, &args, status)
    }

    fn results(&self) -> Value {
        read_json(&self.failed.join("results.json"))
    }

    fn lines(&self, file: &str) -> Vec<Value> {
        json_lines(&fs::read_to_string(self.failed.join(file)).unwrap())
    }

    /// Checks that a command repeats the failed test.
    #[track_caller]
    fn assert_repeats(&self, words: &str) {
        let (old, new) = (self.results(), json_lines(&self.run(words, 1)).remove(0));
        assert_eq!(new["finding"], "lost");
        for field in
            ["/verdict", "/seed", "/stats/all/ok", "/workload/details/lost", "/messages/servers/sent"]
        {
            assert_eq!(new.pointer(field).unwrap(), old.pointer(field).unwrap(), "{field}");
        }
        assert_same_plan(&self.failed.join("plan.json"), &self.path.join("latest/plan.json"));
    }
}

#[test]
fn the_last_failure_is_repeated() {
    for store in Store::of_each_version() {
        store.assert_repeats("test --last --planted --json");
    }
}

#[test]
fn the_plan_of_a_report_is_repeated() {
    for store in Store::of_each_version() {
        store
            .assert_repeats(&format!("test --plan broadcast/{} --sim --planted --json", name(&store.failed)));
    }
}

#[test]
fn the_history_of_a_failure_is_invalid() {
    for store in Store::of_each_version() {
        let checked = stdout_in(&store.failed, &["check", "-w", "broadcast", "--json", "history.jsonl"], 1);
        let (old, new) = (store.results(), serde_json::from_str::<Value>(&checked).unwrap());
        for count in ["attempts", "acknowledged", "lost"] {
            assert_eq!(new["details"][count], old["workload"]["details"][count], "{count}");
        }
    }
}

#[test]
fn logs_lists_each_operation_message_and_fault() {
    for store in Store::of_each_version() {
        let events = json_lines(&store.run("logs --last --json", 0));
        let fields = |kinds: &[&str], field: &str| -> Vec<Value> {
            let selected = events.iter().filter(|event| kinds.iter().any(|kind| event["event"] == *kind));
            selected.map(|event| event[field].clone()).collect()
        };
        let stored = |file: &str, field: &str| -> Vec<Value> {
            store.lines(file).iter().map(|line| line[field].clone()).collect()
        };

        assert_eq!(fields(&["invoke", "ok"], "event"), stored("history.jsonl", "type"));
        assert_eq!(fields(&["invoke", "ok"], "node"), stored("history.jsonl", "node"));
        for (number, body) in stored("journal.jsonl", "body").iter().enumerate() {
            let is_listed = events.iter().any(|event| event["message"] == number && event["body"] == *body);
            assert!(is_listed, "message {number}: {body}");
        }
        let results = store.results();
        assert_eq!(fields(&["drop"], "src").len(), results["messages"]["servers"]["sent"]);
        assert_eq!(fields(&["fault"], "time_us"), [results["faults"][0]["from_us"].clone()]);
        if store.failed.join("events.jsonl").exists() {
            assert_eq!(events.len(), store.lines("events.jsonl").len());
        }
    }
}

/// `clean` keeps both reports of the store, so it gets an older copy of the failed one.
#[test]
fn clean_removes_an_old_report_and_lists_the_others() {
    for store in Store::of_each_version() {
        let older = store.failed.with_file_name("20000101T000000.000");
        assert!(Command::new("cp").arg("-R").args([&store.failed, &older]).status().unwrap().success());
        // Without its link, which not each version writes, the failed report stays only as the newest failure.
        let _ = fs::remove_file(store.path.join("broadcast/latest"));

        let printed = store.run("clean", 0);
        assert!(!older.exists() && store.failed.exists() && store.passed.exists(), "{printed}");

        let list = fs::read_to_string(store.path.join("index.html")).unwrap();
        let rows: Vec<_> = list.lines().filter(|line| line.contains("/index.html\">")).collect();
        let [passed, failed] = rows[..] else { panic!("expected two rows: {rows:?}") };
        let has_gap = read_json(&store.passed.join("results.json"))["gaps"][0].is_string();
        let verdict = if has_gap { ">not verified<" } else { ">valid<" };
        for (row, words) in [(passed, [">echo<", verdict]), (failed, [">broadcast<", ">invalid<"])] {
            for word in words.into_iter().chain(["2 nodes, 2 clients, 5 a second, 1 s", "seed 7"]) {
                assert!(row.contains(word), "{word}: {row}");
            }
        }
    }
}
