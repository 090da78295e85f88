//! Data folders: acknowledged writes survive a kill, and an unusable folder is a clear error.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::{
    INIT, INIT_OK, Need, Node, example, folder, kill, lacks, messenger, messenger_path, run, run_text,
};

fn request(kind: &str, delta: i64) -> String {
    format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"{kind}","msg_id":7,"delta":{delta}}}}}"#)
}

/// Starts the example `persistent_sum`.
fn start(folder: &PathBuf) -> Node {
    let mut node = Node::spawn(example("persistent_sum").env("MESSENGER_DATA", folder));
    assert_eq!(node.request(INIT), INIT_OK);
    node
}

#[test]
fn acknowledged_writes_survive_a_kill() {
    let folder = folder("kept");
    for kills in 0..4 {
        let mut node = start(&folder);
        assert!(node.request(&request("read", 0)).contains(&format!(r#""value":{}"#, kills * 25)));
        for _ in 0..25 {
            assert!(node.request(&request("add", 1)).contains("add_ok"));
        }
        kill(node.child.id(), "KILL");
        node.child.wait().unwrap();
    }
    // A second node cannot use the folder.
    let _first = start(&folder);
    let stderr = expect_error(&folder, "");
    assert!(stderr.contains("another process has its log open"), "{stderr}");
}

/// Runs the node with one write, which fails, after the shell commands in `before`. Returns its stderr.
fn expect_error(folder: &PathBuf, before: &str) -> String {
    let node = example("persistent_sum");
    let script = format!("{before} exec {}", node.get_program().to_str().unwrap());
    let mut command = Command::new("bash");
    command.args(["-c", &script]).env("MESSENGER_DATA", folder);
    let output = run(command, format!("{INIT}\n{}\n", request("add", 1)).as_bytes());
    assert!(!output.status.success());
    let stdout = String::from_utf8(output.stdout).unwrap();
    assert!(!stdout.contains("add_ok"), "the write was acknowledged: {stdout}");
    String::from_utf8(output.stderr).unwrap()
}

#[test]
#[ignore = "slow"]
fn a_write_that_cannot_be_persisted_is_not_acknowledged() {
    if lacks(Need::Sys) {
        return;
    }
    let folder = folder("errors");
    let stderr = expect_error(&folder, "trap '' XFSZ; ulimit -f 1;");
    assert!(stderr.contains("data folder") && stderr.contains("File too large"), "{stderr}");
    // A file in place of the folder, and a folder in place of the log.
    fs::write(folder.join("file"), "").unwrap();
    let stderr = expect_error(&folder.join("file"), "");
    assert!(stderr.contains("data folder") && stderr.contains("expected a folder, found a file"), "{stderr}");
    fs::create_dir_all(folder.join("odd/log.redb")).unwrap();
    let stderr = expect_error(&folder.join("odd"), "");
    assert!(stderr.contains("cannot open log.redb: Is a directory"), "{stderr}");
    // A folder to which not even root can write.
    let stderr = expect_error(&PathBuf::from("/sys/messenger"), "");
    let reasons = ["Read-only file system", "Operation not permitted", "Permission denied"];
    let has_reason = reasons.iter().any(|reason| stderr.contains(reason));
    assert!(stderr.contains("/sys/messenger") && has_reason, "{stderr}");
    // A damaged log.
    let damaged = folder.join("damaged");
    let mut node = start(&damaged);
    node.request(&request("add", 1));
    node.end();
    let log = damaged.join("log.redb");
    let beginning = fs::read(&log).unwrap()[..4096].to_vec();
    for bytes in [&beginning, &b"not a database"[..]] {
        fs::write(&log, bytes).unwrap();
        let stderr = expect_error(&damaged, "");
        assert!(stderr.contains("A node does not start with a part of its data"), "{stderr}");
    }
    // The log of another node.
    let other = folder.join("other");
    let mut node = start(&other);
    node.request(&request("add", 1));
    node.end();
    let output = run(messenger(&["--data", other.to_str().unwrap()]), INIT.as_bytes());
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(
        stderr.contains("record 1: the handler has no method `recover`: found a persisted record of 2 bytes"),
        "{stderr}"
    );
    assert_eq!(output.status.code(), Some(1));
    for (name, expected) in [
        ("g-counter", "totals as {name: [added, subtracted]}"),
        ("g-set", "the name of a log, or [log, place, value]"),
        ("kafka", "an entry, entries of a peer, or a stream"),
        ("raft", "a record of Raft"),
        ("txn-rw-register", "[whether this node wrote them, index of the node, writes]"),
    ] {
        let output = run(messenger(&["node", name, "--data", other.to_str().unwrap()]), INIT.as_bytes());
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert!(stderr.contains(&format!("record 1: expected {expected}")), "{name}: {stderr}");
    }
}

#[test]
fn a_handler_that_is_created_at_init_does_not_start_with_an_unreadable_record() {
    let folder = folder("unreadable");
    let counter = messenger(&["node", "g-counter", "--data", folder.to_str().unwrap()]);
    run(counter, format!("{INIT}\n{}\n", request("add", 1)).as_bytes());

    let mut node = example("persistent_sum");
    node.env("MESSENGER_DATA", &folder);
    let (status, stdout, stderr) = run_text(node, INIT.as_bytes());
    assert_eq!((status, &*stdout), (Some(1), ""));
    assert!(stderr.contains("unreadable, record 1: expected + or ="), "{stderr}");
}

#[test]
fn an_error_that_main_returns_is_a_sentence() {
    let file = folder("sentence").join(r#"a "file""#);
    fs::write(&file, "").unwrap();
    let sentence =
        format!("data folder {}: expected a folder, found a file or a broken link", file.display());
    let stderr = expect_error(&file, "");
    assert!(stderr.starts_with(&format!("messenger: error: {sentence}\nError: ")), "{stderr}");
    assert_eq!(stderr.matches(&sentence).count(), 1, "{stderr}");
}

/// Runs a built-in node with this id, and sends it a write. Returns its stderr if it has refused to start.
fn refusal(kind: &str, folder: &Path, id: &str) -> Option<String> {
    let node = messenger(&["node", kind, "--data", folder.to_str().unwrap()]);
    let write = if kind == "kafka" { request(r#"send","key":"k","msg":"m"#, 0) } else { request("add", 1) };
    let input = format!("{}\n{write}\n", INIT.replace(r#","n2""#, "")).replace("n1", id);
    let (status, stdout, stderr) = run_text(node, input.as_bytes());
    assert_eq!(
        (status, stdout.matches("_ok").count()),
        if stdout.is_empty() { (Some(1), 0) } else { (Some(0), 2) }
    );
    stdout.is_empty().then_some(stderr)
}

#[test]
fn a_node_refuses_the_log_of_another_node() {
    let folder = folder("owner");
    assert_eq!(refusal("kafka", &folder, "n1"), None);
    for _ in 0..2 {
        let error = refusal("kafka", &folder, "n10").unwrap();
        assert!(error.contains(r#"belongs to node "n1", but this node is "n10""#), "{error}");
    }
    assert_eq!(refusal("kafka", &folder, "n1"), None);

    fs::remove_file(folder.join("log.redb")).unwrap();
    assert_eq!([refusal("kafka", &folder, "n2"), refusal("kafka", &folder, "n2")], [None, None]);
}

#[test]
fn a_node_that_accepts_copies_accepts_the_log_of_another_node() {
    let folder = folder("accepted-owner");
    assert_eq!([refusal("g-counter", &folder, "n1"), refusal("g-counter", &folder, "n2")], [None, None]);
}

#[test]
fn a_log_without_an_id_gets_that_of_its_next_node() {
    let folder = folder("no-owner");
    refusal("kafka", &folder, "n1");
    let file = folder.join("log.redb.node");
    fs::remove_file(&file).unwrap();
    assert_eq!(refusal("kafka", &folder, "n2"), None);
    assert!(refusal("kafka", &folder, "n1").unwrap().contains(r#"belongs to node "n2""#));

    fs::remove_file(&file).unwrap();
    fs::create_dir(&file).unwrap();
    assert!(refusal("kafka", &folder, "n1").unwrap().contains("cannot use log.redb.node"));
}

#[test]
fn a_start_that_drops_the_last_commit_logs_that() {
    let folder = folder("dropped");
    let mut node = start(&folder);
    for delta in [1, 424_242] {
        node.request(&request("add", delta));
    }
    kill(node.child.id(), "KILL");
    node.child.wait().unwrap();

    let log = folder.join("log.redb");
    let intact = fs::read(&log).unwrap();
    let record = intact.windows(6).position(|bytes| bytes == b"424242").unwrap();
    // The checksums of the two commits in the header of redb. Bit 0 of byte 9 selects the last one.
    let [last, earlier] = if intact[9] & 1 == 0 { [191, 319] } else { [319, 191] };

    for (damaged, is_dropped) in
        [(None, false), (Some(earlier), false), (Some(last), true), (Some(record), true)]
    {
        let mut bytes = intact.clone();
        if let Some(index) = damaged {
            bytes[index] ^= 1;
        }
        fs::write(&log, bytes).unwrap();

        let mut node = start(&folder);
        let value = if is_dropped { 1 } else { 424_243 };
        assert!(node.request(&request("read", 0)).contains(&format!(r#""value":{value},"#)), "{damaged:?}");
        assert_eq!(node.end().contains("dropped the last commit"), is_dropped, "{damaged:?}");
    }
    assert!(!start(&folder).end().contains("dropped the last commit"));
}

#[test]
fn a_folder_with_the_records_of_another_node_does_not_change() {
    let folder = folder("foreign");
    let start = |name| messenger(&["node", name, "--data", folder.to_str().unwrap()]);
    run(start("g-counter"), format!("{INIT}\n{}\n", request("add", 1)).as_bytes());
    for file in ["log.redb.created", "log.redb.node"] {
        fs::remove_file(folder.join(file)).unwrap();
    }
    let log = fs::read(folder.join("log.redb")).unwrap();

    let (status, _, stderr) = run_text(start("g-set"), INIT.as_bytes());
    assert!(status == Some(1) && stderr.contains("record 1: expected"), "{stderr}");
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    assert!(fs::read(folder.join("log.redb")).unwrap() == log);
}

#[test]
fn a_node_can_send_and_persist_when_it_is_stopped() {
    let folder = folder("stopped");
    for (stop, value) in [("end of stdin", 0), ("TERM", 1000), ("end of stdin", 2000)] {
        let mut node = start(&folder);
        if stop == "TERM" {
            kill(node.child.id(), stop);
        } else {
            drop(node.stdin.take());
        }
        let stopped =
            format!(r#"{{"src":"n1","dest":"n2","body":{{"type":"stopped","value":{value},"msg_id":1}}}}"#);
        assert_eq!(node.line(), stopped, "{stop}");
        assert!(node.wait().success());
    }
}

/// A restored backup lacks later promises of the node, such as a vote in Raft or an assigned offset.
#[test]
fn nodes_that_depend_on_their_whole_log_refuse_a_copy() {
    let folder = folder("copies");
    let request = |kind: &str, fields: &str| {
        format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"{kind}","msg_id":7,{fields}}}}}"#)
    };
    for (name, write, is_accepted) in [
        ("kafka", request("send", r#""key":"k","msg":1"#), false),
        ("raft", request("write", r#""key":1,"value":1"#), false),
        ("txn-rw-register", request("txn", r#""txn":[["w",1,1]]"#), false),
        ("g-set", request("add", r#""element":1"#), true),
        ("broadcast", request("broadcast", r#""message":1"#), true),
        ("pn-counter", request("add", r#""delta":1"#), true),
    ] {
        let (original, copy) = (folder.join(name), folder.join(format!("{name}-copy")));
        let write = |data: &PathBuf| {
            let init = INIT.replace(r#","n2""#, "");
            run(
                messenger(&["node", name, "--data", data.to_str().unwrap()]),
                format!("{init}\n{write}\n").as_bytes(),
            )
        };
        assert!(write(&original).status.success());
        fs::create_dir(&copy).unwrap();
        for file in fs::read_dir(&original).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), copy.join(file.file_name())).unwrap();
        }
        let output = write(&copy);
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(
            (output.status.success(), stderr.contains("is a copy")),
            (is_accepted, !is_accepted),
            "{name}: {stderr}"
        );
        assert!(write(&original).status.success(), "{name}");
    }
}

#[test]
fn a_new_folder_and_its_log_are_private() {
    let data = folder("private").join("parent/data");
    let mut node = Command::new("sh");
    node.args(["-c", "umask 022; exec \"$0\""]).arg(example("persistent_sum").get_program());
    node.env("MESSENGER_DATA", &data);
    assert!(run(node, format!("{INIT}\n{}\n", request("add", 1)).as_bytes()).status.success());

    let modes = ["..", ".", "log.redb"].map(|name| data.join(name).metadata().unwrap().mode() & 0o777);
    assert_eq!(modes, [0o755, 0o700, 0o600]);
}

#[test]
fn a_restarted_node_gets_its_data_folder() {
    let store = folder("store");
    let script = "echo \"$MESSENGER_DATA $0 $1\" >> \"$MESSENGER_DATA/starts\"; exec \"$2\" node";
    let mut command =
        messenger(&["test", "-w", "echo", "--bin", "bash", "--node-count", "2", "--time-limit", "3"]);
    command.args(["--fault", "kill n0,n1 at 0.5s for 0.1s", "--store", store.to_str().unwrap()]);
    command.args(["--", "-c", script, "{data}", "x{data}y", messenger_path()]);
    let output = run(command, b"");
    let stdout = String::from_utf8(output.stdout).unwrap();
    let starts = ["n0", "n1"].map(|node| {
        let folder = fs::canonicalize(store.join("latest")).unwrap().join("data").join(node);
        let starts =
            fs::read_to_string(folder.join("starts")).unwrap_or_else(|error| panic!("{error}: {stdout}"));
        for line in starts.lines() {
            let paths: Vec<_> =
                line.split(' ').map(|path| path.trim_start_matches('x').trim_end_matches('y')).collect();
            assert!(paths.iter().all(|path| fs::canonicalize(path).unwrap() == folder), "{line}");
        }
        starts.lines().count()
    });
    assert!(starts.iter().sum::<usize>() > 2, "{starts:?}: no node was restarted");
}
