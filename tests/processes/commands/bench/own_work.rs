//! `messenger bench` with the user's requests, an exercise, a disk and a project.

use std::fs;

use serde_json::{Value, json};

use super::{Bench, TEN_REQUESTS, first_load, results};
use crate::support::{Need, lacks, messenger_path, run_in};

/// Logs each body, and refuses `pay`.
const LOGGING: &str = "print(json.dumps(request['body']), file=open('bodies', 'a'), flush=True)
if request['body']['type'] == 'pay': body.update(type='error', code=22)
if request['body']['type'] == 'put': body.update(type='stored', any=1)";

fn types(load: &Value) -> Vec<(&str, u64)> {
    let types = load["types"].as_array().unwrap().iter();
    types.map(|row| (row["type"].as_str().unwrap(), row["responses"].as_u64().unwrap())).collect()
}

#[test]
fn the_bodies_of_a_file_are_sent_in_a_loop_and_counted_by_type() {
    let Some(bench) = Bench::with_python("requests") else { return };
    let lines = "\u{feff}{\"type\":\"put\",\"id\":\"$unique\",\"key\":\"k$1..2\"}\r\n\r\n{\"type\":\"pay\",\"msg_id\":1}\r\n";
    fs::write(bench.0.join("own.jsonl"), lines).unwrap();
    let results = bench.scripted(&format!("{TEN_REQUESTS} --requests own.jsonl"), 2, LOGGING);
    assert_eq!(types(first_load(&results)), [("pay", 5), ("put", 5)]);
    assert_eq!(first_load(&results)["types"][0]["errors"], json!({ "22": 5 }));
    let page = bench.read("index.html");
    assert!(page.contains("rate 1,000: put") && page.contains("5 with code 22"), "{page}");

    let bodies = fs::read_to_string(bench.0.join("bodies")).unwrap();
    let puts: Vec<Value> =
        bodies.lines().step_by(2).map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(puts.iter().map(|put| put["id"].as_u64().unwrap()).collect::<Vec<_>>(), [1, 2, 3, 4, 5, 6]);
    assert!(puts.iter().all(|put| put["key"] == "k1" || put["key"] == "k2"), "{bodies}");

    super::assert_invalid(
        &bench.scripted(&format!("{TEN_REQUESTS} --requests own.jsonl"), 3, "body['in_reply_to'] += 50"),
        "wrong in_reply_to",
    );
    let flags = format!("{TEN_REQUESTS} --requests own.jsonl --timeout 2");
    super::assert_invalid(
        &bench.scripted(&flags, 2, "body.update(type='error', code=10)"),
        "no request succeeded",
    );
}

#[test]
fn a_wrong_file_of_requests_names_its_line() {
    let bench = Bench::new("wrong-requests");
    for (text, problem) in [
        ("{\"type\":\"a\"}\n{\"type\":", "line 2: expected a JSON object"),
        ("\n{\"key\":1}", "line 2: expected a body with a `type`"),
        ("{\"type\":\"a\",\"key\":\"$5..1\"}", "line 1: unknown placeholder"),
        ("{\"type\":5}", "line 1: type: expected a string"),
        ("", "no request of a client"),
    ] {
        fs::write(bench.0.join("a.jsonl"), text).unwrap();
        let output = run_in(&bench.0, "bench --requests a.jsonl", 254);
        assert!(output.contains(problem), "{output}");
    }
}

#[test]
fn the_journal_of_a_test_is_a_file_of_requests_for_another_cluster() {
    let bench = Bench::new("journal");
    run_in(
        &bench.0,
        "test -w broadcast --sim --node-count 5 --time-limit 2 --rate 20 --seed 1 --store test",
        0,
    );
    let flags = "--json --requests test/latest/journal.jsonl --node-count 2 --rate 1000 --time-limit 0.1 --timeout 60 --bin";
    let mut command = bench.command(flags);
    command.arg(messenger_path()).args(["--", "node", "broadcast"]);
    let results = results(command);
    assert_eq!(
        types(first_load(&results)).iter().map(|(kind, _)| *kind).collect::<Vec<_>>(),
        ["broadcast", "read"]
    );
}

#[test]
fn a_task_has_its_nodes_and_half_reads() {
    let bench = Bench::new("task");
    let results = results(bench.command("--json --task 3b --rate 1000 --time-limit 0.1 --timeout 60"));
    assert_eq!(
        (&results["node_count"], types(first_load(&results))),
        (&5.into(), vec![("broadcast", 50), ("read", 50)])
    );
    assert!(run_in(&bench.0, "bench --task 3", 254).contains("several tasks"));
}

#[test]
fn the_output_says_whether_the_nodes_have_used_the_disk() {
    let Some(bench) = Bench::with_python("disk") else { return };
    let code = "'MESSENGER_DATA' in os.environ and open(os.environ['MESSENGER_DATA'] + '/log', 'w')";
    let disk = |flag: &str, code| {
        bench.scripted(&format!("{TEN_REQUESTS} {flag}"), 1, code)["programs"][0]["disk"].clone()
    };
    assert_eq!([disk("", code), disk("--disk", "pass")], ["no-folder", "unused"]);
    assert!(["included", "in-memory"].contains(&disk("--disk", code).as_str().unwrap()));
    assert!(bench.read("index.html").contains("<li>disk: "));
}

#[test]
fn each_load_runs_for_its_time_after_one_that_overruns() {
    let Some(bench) = Bench::with_python("overrun") else { return };
    let results = bench.scripted("--rate 500,1000,20 --time-limit 0.3 --timeout 60", 3, "time.sleep(0.005)");
    let loads = results["programs"][0]["loads"].as_array().unwrap();
    let requests = |load: &Value| load["responses"].as_u64().unwrap() + load["unfinished"].as_u64().unwrap();
    assert_eq!(loads.iter().map(requests).collect::<Vec<_>>(), [50, 100, 2]);
    assert!(loads.iter().all(|load| load["time_ms"].as_f64() >= Some(99.0)), "{results}");

    // Two responses have only a median and a maximum.
    let page = bench.read("index.html");
    let row = page.split("<tr>").find(|row| row.starts_with("<td>rate 20")).unwrap();
    assert!(row.contains(&"<td>-</td>".repeat(3)) && page.contains(r#"r="8""#), "{row}");
}

#[test]
fn the_cpu_time_includes_threads_that_have_ended() {
    let Some(bench) = Bench::with_python("threads").filter(|_| !lacks(Need::Proc)) else { return };
    let code = "import threading
def work():
    while time.thread_time() < 0.002: pass
thread = threading.Thread(target=work); thread.start(); thread.join()";
    let results = bench.scripted("--rate 100 --time-limit 0.1 --rounds 5 --timeout 60", 1, code);
    assert!(first_load(&results)["cpu_us_per_message"]["min"].as_f64() >= Some(1900.0), "{results}");
}

#[test]
fn a_project_has_another_build_for_bench_and_a_debug_build_is_named() {
    let Some(bench) = Bench::with_python("release") else { return };
    let build = |profile| format!("'mkdir -p {profile} && cp node.py {profile}'");
    let project = format!("bin = 'debug/node.py'\nargs = ['1', 'pass']\nbuild = {}\n", build("debug"));
    let measure = |project: &str, flags: &str| {
        fs::write(bench.0.join("messenger.toml"), project).unwrap();
        run_in(&bench.0, &format!("bench {TEN_REQUESTS}{flags}"), 0)
    };
    let with_release = format!("{project}bench-bin = 'release/node.py'\nbench-build = {}", build("release"));

    let output = measure(&with_release, "");
    assert!(output.contains("release/node.py") && !output.contains("this is a debug build"), "{output}");
    assert!(!bench.0.join("debug").exists());
    assert!(measure(&with_release, " --bin debug/node.py -- 1 pass").contains("this is a debug build"));
    assert!(measure(&project, "").contains("this is a debug build"));
}
