//! Unusual files and options on the command line, and their text in the terminal.

use std::fs;
use std::path::Path;

use crate::support::{folder, messenger, numbered_folder, run_text};

/// Runs messenger in a folder. Returns the exit status, and stdout followed by stderr.
fn run_in(folder: &Path, words: &str, input: &str) -> (Option<i32>, String) {
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    command.current_dir(folder);
    let (status, stdout, stderr) = run_text(command, input.as_bytes());
    (status, stdout + &stderr)
}

/// The events of a successful operation. `more` has further members.
fn operation(f: &str, request: &str, result: &str, more: &str) -> String {
    let event = |kind, value| format!("{{:process 0 :type :{kind} :f :{f} :value {value} {more}}}\n");
    event("invoke", request) + &event("ok", result)
}

#[track_caller]
fn assert_escaped(output: &str) {
    assert!(output.contains("forged"), "{output}");
    assert!(!output.lines().any(|line| line.starts_with("forged")), "{output}");
    assert!(!output.contains(['\r', '\x1b', '\x07', '\u{2028}']), "{output:?}");
}

#[test]
fn an_initial_state_is_refused_for_other_workloads() {
    let folder = folder("initial");
    for (option, workload) in
        [("--initial-value -1", "lin-kv"), ("--total -5", "bank"), ("--accounts 2", "bank")]
    {
        assert_eq!(run_in(&folder, &format!("check -w {workload} - {option}"), "").0, Some(2));
        let (status, output) = run_in(&folder, &format!("check -w kafka - {option}"), "");
        assert_eq!(status, Some(254));
        assert!(output.contains(&format!("has no effect on kafka: expected -w {workload}")), "{output}");
    }
}

#[test]
fn a_conversion_keeps_the_keys_of_sets_and_counters() {
    let folder = folder("keys");
    for (workload, result, status) in
        [("set", "[2]", 0), ("set", "[1]", 1), ("counter", "2", 0), ("counter", "3", 1)]
    {
        let first = if workload == "set" { "[0 [1]]" } else { "[0 1]" };
        let history = [
            operation("add", "[0 1]", "[0 1]", ""),
            operation("add", "[\"b\" 2]", "[\"b\" 2]", ""),
            operation("read", "[0 nil]", first, ""),
            operation("read", "[\"b\" nil]", &format!("[\"b\" {result}]"), ""),
        ]
        .concat();

        let (_, edn) = run_in(&folder, &format!("check -w {workload} - --edn"), &history);
        assert!(edn.lines().nth(2).unwrap().contains(":value [\"b\" 2]"), "{edn}");
        for file in [history, edn] {
            let (found, output) = run_in(&folder, &format!("check -w {workload} -"), &file);
            assert_eq!(found, Some(status), "{file}{output}");
        }
    }
}

#[test]
fn a_report_has_a_lane_for_each_node_of_a_history() {
    let folder = folder("lanes");
    for (workload, f, value, result, status) in
        [("lin-kv", "write", "1", "1", 0), ("set", "add", "1", "[]", 1)]
    {
        let history = operation(f, value, value, ":node \"n4000000000\"")
            + &operation("read", "nil", result, ":node \"n8080\"")
            + &operation("read", "nil", result, ":node \"db.example\"");
        let (found, output) = run_in(&folder, &format!("check -w {workload} - --report page"), &history);
        assert_eq!(found, Some(status), "{output}");
        let page = fs::read_to_string(folder.join("page/index.html")).unwrap();
        assert!(page.contains(r#""nodes":["n8080","n4000000000"]"#));
    }
}

#[test]
fn values_of_a_history_stay_in_their_line() {
    let folder = folder("values");
    let text = r#""a\nforged\r\u001b[2J\u0007\u2028""#;
    let history = operation("write", "1", "1", "") + &operation("read", "nil", text, "");
    assert_escaped(&run_in(&folder, "check -w lin-kv -", &history).1);

    let (_, edn) = run_in(&folder, "check -w lin-kv - --edn", &history);
    assert!(edn.contains(r#""a\nforged\r\u001b[2J\u0007"#), "{edn}");

    let invocation = format!("{{:process {text} :type :invoke :f :read :value nil}}\n");
    assert_escaped(&run_in(&folder, "check -w lin-kv -", &invocation.repeat(2)).1);
}

#[test]
fn texts_of_a_suite_stay_in_their_line() {
    let folder = folder("suite-texts");
    let text = r#""a\nforged\r\u001b[2J\u0007""#;
    let suite = format!(
        "about = {text}\n[[task]]\nname = {text}\nabout = {text}\nhint = {text}\n\
         [[task.conversation]]\nscript = \"eof\\n== more\"\n"
    );
    fs::write(folder.join("suite.toml"), suite).unwrap();
    let (status, output) = run_in(&folder, "grade suite.toml", "");
    assert_eq!(status, Some(1), "{output}");
    assert_escaped(&output);
}

#[test]
fn paths_of_reports_stay_in_their_line() {
    let folder = folder("paths");
    for words in ["test -w echo --sim --time-limit 1", "explore -w broadcast --planted --shrink 0"] {
        assert_escaped(&run_in(&folder, &format!("{words} --store a\nforged\r"), "").1);
    }
}

#[test]
fn a_nodes_file_can_have_any_line_ends() {
    let folder = folder("line-ends");
    for names in ["a\rb\rc\r", "\u{feff}a\r\nb\r\n\r\nc"] {
        fs::write(folder.join("nodes"), names).unwrap();
        let (status, output) = run_in(&folder, "test -w echo --sim --time-limit 2 --nodes-file nodes", "");
        assert_eq!(status, Some(0), "{output}");
        assert!(output.contains("  n1 is a\n  n2 is b\n  n3 is c\n"), "{output}");
    }
}

#[test]
fn a_byte_that_is_not_text_is_refused_with_its_file_and_line() {
    let event = r#"{"process":0,"type":"invoke","f":"read","value":null}"#;
    // The wrong character replaces the `?`.
    for (words, name, text) in [
        ("test -w echo", "messenger.toml", "sim = true\n# caf?\n"),
        ("test --plan a.json", "a.json", "{\"workload\":\n\"ech?\"}"),
        ("test -w echo --nodes-file nodes", "nodes", "a\ncaf?\n"),
        ("grade suite.toml", "suite.toml", "about = ''\n# caf?\n"),
        ("merge a.json", "a.json", "{\n\"caf?\":1}"),
        ("check -w lin-kv a.jsonl", "a.jsonl", &format!("{event}\n{{\"error\":\"caf?\"}}")),
        ("check -w lin-kv a.edn", "a.edn", "{:process 0 :type :invoke :f :read\n:error \"caf?\"}"),
        ("check -w lin-kv a.edn", "a.edn", "[\n; caf?\n]"),
        ("check -w lin-kv a.edn", "a.edn", "[\n#_caf? ]"),
        ("check -w lin-kv a.log", "a.log", "0\t:invoke\t:read\tnil\n0\t:fail\t:read\tnil\tcaf?\n"),
        ("trace a.jsonl", "a.jsonl", "\n{\"node\":\"caf?\"}\n"),
    ] {
        let utf16 = |text: &str| -> Vec<u8> {
            let units = text.encode_utf16().map(|unit| if unit == u16::from(b'?') { 0xD800 } else { unit });
            units.flat_map(u16::to_le_bytes).collect()
        };
        let latin_1 = text.bytes().map(|byte| if byte == b'?' { 0xE9 } else { byte }).collect();
        for (file, line) in [(latin_1, 2), (utf16(&format!("\u{feff}{text}")), 2), (utf16(text), 1)] {
            let folder = numbered_folder();
            fs::write(folder.join(name), file).unwrap();
            let (status, output) = run_in(&folder, words, "");
            assert_eq!(status, Some(254), "{words}: {output}");
            assert!(output.contains(&format!("{name}: line {line}: expected UTF-8")), "{words}: {output}");
        }
    }
}

#[test]
fn a_plan_with_a_wrong_byte_is_not_skipped() {
    let folder = numbered_folder();
    fs::write(folder.join("plan.json"), r#"{"workload":"echo","time_limit":"1s"}"#).unwrap();
    fs::write(folder.join("a.json"), b"{\"name\":\"caf\xe9\"}").unwrap();
    let (status, output) = run_in(&folder, "test --sim --plan . --node default", "");
    assert_eq!(status, Some(0), "the file of another program is no plan: {output}");

    fs::write(folder.join("a.json"), b"{\"workload\":\"ech\xe9\"}").unwrap();
    let (status, output) = run_in(&folder, "test --sim --plan .", "");
    assert!(status != Some(0) && output.contains("a.json: line 1: expected UTF-8"), "{output}");
}

#[test]
fn a_trace_can_have_a_line_that_is_cut_within_a_character() {
    let folder = numbered_folder();
    let record =
        br#"{"ts_us":1,"node":"n1","dir":"SENT","message":{"src":"n1","dest":"n2","body":{"type":"ping"}}}"#;
    fs::write(folder.join("n1"), [&b"{\"node\":\"caf\xc3\n"[..], record].concat()).unwrap();
    let (status, output) = run_in(&folder, "trace n1", "");
    assert_eq!(status, Some(0), "{output}");
    assert!(output.contains("n1: line 1: not JSON") && output.contains("ping"), "{output}");
}

#[test]
fn empty_and_malformed_files_are_refused() {
    let folder = folder("empty");
    let task = "about = ''\n[[task]]\nname = 'a'\nabout = ''\n";
    for (words, text, expected) in [
        ("test --sim --nodes-file file", " \r\n", "--nodes-file file: the file is empty"),
        ("grade file", "", "file: line 1: missing field `about`"),
        ("grade file", "about = ''", "file: line 1: missing field `task`"),
        ("grade file", "about = ''\ntask = []", "file: the suite is empty"),
        (
            "grade file",
            &format!("{task}[[task.conversation]]\nscript = ''"),
            "script of a conversation is empty",
        ),
        ("grade file", &format!("{task}hnit = ''"), "file: line 5: unknown field `hnit`"),
    ] {
        fs::write(folder.join("file"), text).unwrap();
        let (status, output) = run_in(&folder, words, "");
        assert!(status == Some(254) && output.contains(expected), "{text}: {output}");
    }
}

#[test]
fn files_above_their_limit_are_refused() {
    let folder = folder("large");
    for (words, mebibytes) in [("test --sim --nodes-file", 1), ("grade", 4), ("test --sim --plan", 256)] {
        // The file is sparse, so it takes no space.
        fs::File::create(folder.join("file")).unwrap().set_len((mebibytes << 20) + 1).unwrap();
        let (status, output) = run_in(&folder, &format!("{words} file"), "");
        let expected = format!("file: the file is too large: expected at most {mebibytes} MiB");
        assert!(status == Some(254) && output.contains(&expected), "{output:.200}");
    }
}

#[test]
fn a_key_can_have_any_number_of_writes() {
    let folder = folder("writes");
    for workload in ["txn-list-append", "txn-rw-register", "kafka"] {
        let options = "--seed 1 --time-limit 10 --key-count 1 --max-writes-per-key 9223372036854775807";
        let (status, output) = run_in(&folder, &format!("test -w {workload} --sim {options}"), "");
        assert_eq!(status, Some(0), "{output}");
        assert_eq!(run_in(&folder, "test --sim --plan store/latest/plan.json", "").0, Some(0));
    }
}
