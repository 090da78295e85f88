//! Files outside the data folder that an earlier test has left.

use std::time::Duration;
use std::{fs, thread};

use crate::support::{folder, messenger, numbered_folder, python, run_in, run_text};

const NODE: &str = r#"#!/usr/bin/env python3
import json, os, sys
open("input").read()
open("lock", "a").close()
os.makedirs("__pycache__", exist_ok=True)
for name in ["appended", "appended", "new", "__pycache__/module", os.environ["MESSENGER_DATA"] + "/log"]:
    with open(name, "a") as file:
        file.write("data")
os.rename("new", "replaced")
for line in sys.stdin:
    message = json.loads(line)
    body = dict(message["body"], type=message["body"]["type"] + "_ok", in_reply_to=message["body"]["msg_id"])
    body.pop("node_id", None), body.pop("node_ids", None)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;

#[test]
fn a_note_names_the_files_of_an_earlier_test() {
    let folder = folder("twice").canonicalize().unwrap();
    let Some(()) = python(&folder.join("node.py"), NODE) else { return };
    fs::write(folder.join("input"), "settings").unwrap();
    let test = |faults: &[&str]| {
        // The times of files are coarse.
        thread::sleep(Duration::from_millis(50));
        let mut command =
            messenger(&["test", "-w", "echo", "--sim", "--bin", "./node.py", "--node-count", "1"]);
        command.args(["--seed", "1", "--time-limit", "3"]).args(faults).current_dir(&folder);
        let (status, stdout, _) = run_text(command, b"");
        assert_eq!(status, Some(0), "{stdout}");
        stdout
    };

    // A restart finds files of its own test.
    let first = test(&["--fault", "kill n0 at 2s for 0.1s"]);
    assert!(!first.contains("from before this test"), "{first}");

    let second = test(&[]);
    let note = format!("nodes opened {0}/appended and {0}/replaced from before this test", folder.display());
    assert!(second.contains(&note), "{second}");
}

/// Runs `start.py` at `init`. If that sets `is_wrong`, each echo and sum is wrong, or with 13, each echo gets that error.
const STARTING_NODE: &str = r#"
import json, os, sys
is_wrong, total = False, 0
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init": exec(open("start.py").read())
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if "echo" in body and is_wrong == 13: response.update(type="error", code=13)
    elif body["type"] == "read": response["value"] = total + 1000 * is_wrong
    elif body["type"] == "add": total += body["delta"]
    elif "echo" in body: response["echo"] = "other" if is_wrong else body["echo"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
"#;

const ECHO: &str = "-w echo --node-count 1 --time-limit 1 --sim --bin ./node.py";

fn prepare(start: &str) -> Option<std::path::PathBuf> {
    let root = numbered_folder();
    fs::write(root.join("start.py"), start).unwrap();
    python(&root.join("node.py"), STARTING_NODE).map(|()| root)
}

#[test]
fn a_failure_is_unknown_only_if_a_node_has_read_an_old_file_that_it_changes() {
    for (start, status) in [
        ("file = open('state', 'a+'); file.seek(0); file.read()", 2),
        ("open('state', 'a+').write('a')", 1),
        ("open('state').read(); open('state', 'w')", 2),
        ("open('state', 'a').write('a'); open('state').read()", 2),
        ("open('state').read(); open('new', 'w').write('a'); os.rename('new', 'state')", 2),
        ("file = open('state', 'r+'); file.read(); file.write('a'); file.flush()", 2),
        ("open('state').read()", 1),
        ("open('state', 'a').write('a')", 1),
        ("open('state', 'w').write('a'); open('state').read()", 1),
    ] {
        let Some(root) = &prepare(&format!("{start}; is_wrong = True")) else { return };
        fs::write(root.join("state"), "old").unwrap();
        // The times of files are coarse.
        thread::sleep(Duration::from_millis(50));
        let output = run_in(root, &format!("test --seed 1 {ECHO}"), status);
        assert_eq!(output.contains("help earlier-file"), status == 2, "{start}: {output}");
    }
}

#[test]
fn the_first_run_of_a_search_counts() {
    for flags in ["", "--nemesis none"] {
        let Some(root) = &prepare("is_wrong = not os.path.exists('cache'); open('cache', 'w')") else {
            return;
        };
        let search = format!("explore --seeds 2 --jobs 1 {flags} {ECHO}");
        let output = run_in(root, &search, 2);
        assert!(output.contains("failed run: in the test before the first seed"), "{output}");
        run_in(root, &search, 0);
    }
}

#[test]
fn a_first_run_counts_with_a_high_sum_with_errors_and_after_an_old_file() {
    let is_first = "not os.path.exists('cache'); open('cache', 'w')";
    for (workload, start) in [
        ("g-counter", format!("is_wrong = {is_first}")),
        ("echo", "is_wrong = 13 * (not os.path.exists('cache')); open('cache', 'w')".to_owned()),
        ("echo", "is_wrong = open('state').read() == 'old'; open('state', 'w')".to_owned()),
    ] {
        let Some(root) = &prepare(&start) else { return };
        fs::write(root.join("state"), "old").unwrap();
        // The times of files are coarse.
        thread::sleep(Duration::from_millis(50));
        let search = format!("explore --seeds 2 --jobs 1 --nemesis none {}", ECHO.replace("echo", workload));
        assert!(run_in(root, &search, 2).contains("failed run: "), "{start}");
    }
}
