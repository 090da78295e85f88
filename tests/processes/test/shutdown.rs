//! The end of a test: SIGTERM, the last metrics of the nodes, and SIGKILL.

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::{self, Need, folder, lacks, run_in};

const TEST: &str = "test -w echo --node-count 2 --time-limit 1 --rate 20";
const NOTE: &str = "(the test has ended";

/// Returns a folder with `node.py`, an echo node that runs these statements after SIGTERM.
fn with_handler(name: &str, statements: &[&str]) -> Option<PathBuf> {
    let handler = format!(
        "import json, os, signal, sys\ndef end(*_):\n    {}\nsignal.signal(signal.SIGTERM, end)",
        statements.join("\n    ")
    );
    let text = include_str!("../../nodes/echo.py").replace("import json, sys", &handler);
    let folder = folder(name);
    support::python(&folder.join("node.py"), &text).map(|()| folder)
}

fn read(folder: &Path, file: &str) -> String {
    fs::read_to_string(folder.join("store/latest").join(file)).unwrap()
}

#[test]
fn the_page_shows_the_final_metrics() {
    let folder = folder("metrics");
    run_in(
        &folder,
        "test -w g-counter --node g-counter-over-seq-kv --node-count 2 --time-limit 2 --rate 20",
        0,
    );
    let page = read(&folder, "index.html");
    for part in ["Metrics of the nodes", "<th>n0: read</th>", "<th>n1 to seq-kv</th>", "<th>retries</th>"] {
        assert!(page.contains(part), "{part}");
    }
}

#[test]
fn a_node_in_any_language_can_print_metrics() {
    let statements = [
        "times = {'count': 0, 'p50': 1.5, 'p99': 0, 'max': 0, 'timeouts': 4321.0, 'errors': 0}",
        "calls = {'all': times, 'by_peer': {'<b>': times, 'n9': {'count': 0, 'p50': None}}}",
        "line = {'node': message['dest'], 'service_us': {'all': times}, 'round_trip_us': calls}",
        "print(json.dumps(line), file=sys.stderr, flush=True)",
    ];
    let Some(folder) = with_handler("language", &statements) else { return };
    run_in(&folder, &format!("{TEST} --bin ./node.py"), 0);
    let page = read(&folder, "index.html");
    assert!(page.contains("<th>n1 to &lt;b&gt;</th>") && page.contains("<td>4,321</td>"));
    assert!(page.contains("<th>n1 to n9</th>"));
}

#[test]
fn output_and_a_crash_after_sigterm_do_not_affect_the_results() {
    let statements = [
        "os.write(1, b'late line\\n')",
        "os.write(2, b'late line\\nWARNING: DATA RACE\\n')",
        "raise KeyboardInterrupt('late line')",
    ];
    let Some(folder) = with_handler("crash", &statements) else { return };
    let output = run_in(&folder, &format!("{TEST} --strict --bin ./node.py"), 0);
    assert!(!output.contains("late line"), "{output}");
    for file in ["results.json", "events.jsonl", "index.html"] {
        assert!(!read(&folder, file).contains("late line"), "{file}");
    }
    assert!(!read(&folder, "index.html").contains("Metrics of the nodes"));
    let log = read(&folder, "node-logs/n0.log");
    assert!(log.starts_with(NOTE) && log.contains("late line"), "{log}");
}

#[test]
fn a_node_that_writes_forever_after_sigterm_is_killed() {
    let Some(folder) = with_handler("forever", &["while True: os.write(2, b'x' * 60_000)"]) else { return };
    run_in(&folder, &format!("{TEST} --bin ./node.py"), 0);
    let log = read(&folder, "node-logs/n0.log");
    assert!(log.starts_with(NOTE) && log.len() < (1 << 20) + 100, "{} bytes", log.len());
}

#[test]
fn a_file_that_is_written_after_sigterm_adds_no_kills_to_a_search() {
    let statements = [
        "open(os.environ['MESSENGER_DATA'] + '/state', 'w').close()",
        "open('handled', 'w').close()",
        "os._exit(0)",
    ];
    let Some(folder) = with_handler("file", &statements) else { return };
    let search = "explore -w echo --real-time --node-count 2 --time-limit 1 --seeds 1 --bin ./node.py";
    let output = run_in(&folder, search, 0);
    assert!(folder.join("handled").exists(), "{output}");
    assert!(output.contains("not tried: kills and restarts"), "{output}");
}

#[test]
fn ctrl_c_after_the_test_keeps_its_verdict_and_the_last_words() {
    let node = "#!/usr/bin/env python3
import os, signal, sys, time
def end(*_):
    os.kill(os.getppid(), signal.SIGINT)
    open('handled', 'w').close()
signal.signal(signal.SIGTERM, end)
print('my last words', file=sys.stderr, flush=True)
os.close(1)
time.sleep(600)
";
    let folder = folder("late-ctrl-c");
    let Some(()) = support::python(&folder.join("node.py"), node) else { return };
    let mut test = support::messenger(&["test", "-w", "echo", "--node-count", "1", "--bin", "./node.py"]);
    test.current_dir(&folder);
    let (_, output, _) = support::run_text(test, b"");
    assert!(folder.join("handled").exists(), "{output}");
    assert!(output.contains("echo: INVALID") && output.contains("my last words"), "{output}");
}

#[test]
fn without_final_metrics_the_page_shows_the_last_line_with_its_time() {
    let node = include_str!("../../nodes/echo.py").replace(
        "    reply = {",
        "    times = {'count': 4321 if 'echo' in body else 1234, 'p50': 0, 'p99': 0, 'max': 0}
    print(json.dumps({'node': message['dest'], 'service_us': {'all': times}}), file=sys.stderr, flush=True)
    reply = {",
    );
    let times = if lacks(Need::VirtualTime) { &[""][..] } else { &["", " --sim"] };
    for time in times {
        let folder = folder(&format!("periodic{time}"));
        let Some(()) = support::python(&folder.join("node.py"), &node) else { return };
        run_in(&folder, &format!("{TEST}{time} --bin ./node.py"), 0);
        let page = read(&folder, "index.html");
        assert!(page.contains("<th>n1 at ") && page.contains(" s</th><td>4,321</td>"), "{time}");
    }
}

#[test]
fn in_virtual_time_a_node_of_the_library_prints_the_metrics_of_the_whole_test() {
    if lacks(Need::VirtualTime) {
        return;
    }
    let folder = folder("final-metrics");
    let program = support::messenger_path();
    run_in(
        &folder,
        &format!("test -w echo --node-count 1 --sim --time-limit 15 --seed 1 --bin {program}"),
        0,
    );
    let json = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
    let metrics = json(read(&folder, "node-logs/n0.log").lines().last().unwrap());
    assert_eq!(
        metrics["service_us"]["by_type"]["echo"]["count"],
        json(&read(&folder, "results.json"))["stats"]["all"]["ok"]
    );
    assert!(!read(&folder, "index.html").contains("<th>n0 at "));
}
