//! A node's telemetry: its log of the newest messages, trace files, counts and latencies.

use std::io::{BufRead, BufReader};
use std::process::Command;
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use crate::one_node::{OneNode as _, n1};
use crate::support::{
    INIT, INIT_OK, Need, Node, answers, echo, folder, kill, lacks, messenger, messenger_path, run,
};
use messenger::nodes::course::Messenger;
use messenger::workbench::TestCluster;
use messenger::{Context, Handler, Policy, Request};
use serde_json::{Value, json};

fn start() -> TestCluster {
    n1(Messenger::default(), messenger::Config::default())
}

fn report(cluster: &mut TestCluster) -> Value {
    let now = cluster.now();
    serde_json::from_str(&cluster.node_mut::<Messenger>("n1").report(now)).unwrap()
}

#[test]
fn the_log_has_the_newest_100_messages() {
    let mut cluster = start();
    for n in 0..60 {
        cluster.pass_ms(1);
        cluster.receive("c1", json!({"type": "echo", "msg_id": n, "echo": n}));
    }
    cluster.receive("c1", json!({"type": "get_log", "msg_id": 90, "count": 2}));
    assert_eq!(
        cluster.bodies().last().unwrap()["entries"],
        json!([
            {"ts": "1970-01-01T00:00:00.060000Z", "dir": "SENT", "src": "n1", "dest": "c1", "msg_type": "echo_ok"},
            {"ts": "1970-01-01T00:00:00.060000Z", "dir": "RECV", "src": "c1", "dest": "n1", "msg_type": "get_log"},
        ])
    );
    cluster.receive("c1", json!({"type": "get_log", "msg_id": 91, "count": 1000}));
    let entries = cluster.bodies()[0]["entries"].as_array().unwrap().clone();
    assert_eq!(entries.len(), 100);
    // 97 of the echoes, two of the first `get_log`, and this one.
    assert_eq!(entries[0]["ts"], "1970-01-01T00:00:00.012000Z");
    assert_eq!(
        (&entries[97]["msg_type"], &entries[98]["msg_type"]),
        (&json!("get_log"), &json!("get_log_ok"))
    );
    cluster.receive("c1", json!({"type": "get_log", "msg_id": 92, "count": 0}));
    assert_eq!(cluster.bodies()[0]["entries"], json!([]));
}

#[test]
fn the_log_has_retries_and_messages_for_other_nodes() {
    let mut cluster = start();
    let payload = json!({"x": 1, "type": "read"});
    cluster.receive("c1", json!({"type": "relay", "msg_id": 1, "target": "n2", "payload": payload}));
    cluster.pass_ms(500);
    cluster.tell_line("n1", r#"{"src":"c1","dest":"n9","body":{"type":"misaddressed"}}"#);
    cluster.tell_line("n1", "no message");
    cluster.receive("c1", json!({"type": "get_log", "msg_id": 2, "count": 9}));
    let entries = cluster.bodies().pop().unwrap()["entries"].clone();
    let summary = |entry: &Value| format!("{} {} {}", entry["dir"], entry["dest"], entry["msg_type"]);
    let summaries: Vec<String> = entries.as_array().unwrap().iter().map(summary).collect();
    let summaries = summaries.join(", ").replace('"', "");
    assert_eq!(
        summaries,
        "RECV n1 init, SENT c0 init_ok, RECV n1 relay, SENT n2 read, SENT n2 read, RECV n9 misaddressed, RECV n1 get_log"
    );
}

#[test]
fn latencies_of_requests_and_calls_are_reported() {
    let mut cluster = start();
    let relay = json!({"type": "relay", "msg_id": 1, "target": "n2", "payload": {"type": "read"}});
    cluster.receive("c1", relay);
    cluster.pass_ms(500);
    cluster.pass_ms(20);
    // A response to the second attempt.
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": 2}));
    cluster.receive("c1", json!({"type": "echo", "msg_id": 2, "echo": 1}));
    cluster.receive("c1", json!({"type": "no such", "msg_id": 3}));
    let now = cluster.now();
    cluster.node_mut::<Messenger>("n1").handle_written(now);
    let report = report(&mut cluster);
    assert_eq!(report["service_us"]["all"]["count"], 3, "{report}");
    assert_eq!(
        report["service_us"]["by_type"]["relay"]["max"], 520_191,
        "expected 520,000 rounded up: {report}"
    );
    assert_eq!(report["service_us"]["by_type"]["echo"]["max"], 0);
    assert_eq!(report["service_us"]["other_types"]["count"], 1);
    assert_eq!(report["round_trip_us"]["by_peer"]["n2"]["count"], 1);
    assert_eq!(
        report["round_trip_us"]["by_peer"]["n2"]["max"], 20_095,
        "expected 20,000 rounded up: {report}"
    );
    assert_eq!((&report["retries"], &report["errors"]), (&json!(1), &json!(1)));
}

#[test]
fn each_peer_has_its_timeouts_and_errors() {
    let mut cluster = start();
    let relay = |target| json!({"type": "relay", "msg_id": 1, "target": target, "payload": {"type": "read"}});
    cluster.receive("c1", relay("n2"));
    cluster.receive("n2", json!({"type": "error", "in_reply_to": 1, "code": 20}));
    cluster.receive("c2", relay("n3"));
    cluster.pass_ms(10_000);

    let report = report(&mut cluster);
    let calls = &report["round_trip_us"];
    let counts = |times: &Value| json!([times["count"], times["timeouts"], times["errors"]]);
    assert_eq!(counts(&calls["by_peer"]["n2"]), json!([1, 0, 1]), "{report}");
    assert_eq!(counts(&calls["by_peer"]["n3"]), json!([0, 3, 0]), "{report}");
    assert_eq!(counts(&calls["all"]), json!([1, 3, 1]), "{report}");
}

#[test]
fn a_forgotten_call_is_no_timeout_of_its_peer() {
    let mut cluster = start();
    let send = json!({"type": "send_fire_forget", "msg_id": 1, "target": "n2", "payload": {"type": "read"}});
    cluster.receive("c1", send);
    cluster.pass_ms(10_000);

    let report = report(&mut cluster);
    assert_eq!([&report["reaped"], &report["round_trip_us"]["all"]["timeouts"]], [1, 0], "{report}");
}

#[test]
fn a_forgotten_call_with_retries_names_its_silent_peer() {
    struct Gossiper;

    impl Handler for Gossiper {
        fn on_request(&mut self, _: &Request, cx: &mut Context<Self>) -> messenger::Result {
            let repeat = Policy::repeat(3, messenger::Duration::from_millis(100));
            cx.call("n2", "gossip").policy(repeat).forget().unwrap();
            Ok(())
        }
    }

    let mut cluster = n1(Gossiper, messenger::Config::default());
    cluster.receive("c1", json!({"type": "start"}));
    cluster.pass_ms(1000);

    let now = cluster.now();
    let report: Value = serde_json::from_str(&cluster.node_mut::<Gossiper>("n1").report(now)).unwrap();
    assert_eq!(report["round_trip_us"]["by_peer"]["n2"]["timeouts"], 3, "{report}");
}

#[test]
fn bench_stats_counts_responses_since_init() {
    let mut cluster = start();
    let request = json!({"type": "bench_stats", "msg_id": 1});
    let nothing = json!({
        "type": "bench_stats_ok", "total_messages": 0, "elapsed_ms": 0, "throughput_per_sec": 0.0,
        "avg_latency_us": 0, "p99_latency_us": 0, "in_reply_to": 1, "msg_id": 1,
    });
    cluster.receive("c1", request.clone());
    assert_eq!(cluster.bodies(), [nothing]);
    for n in 0..99 {
        cluster.receive("c1", json!({"type": "bench_echo", "msg_id": n, "echo": "x"}));
        assert_eq!(cluster.bodies()[0]["latency_us"], 0, "virtual time stands still during a turn");
    }
    cluster.pass_ms(2000);
    cluster.receive("c1", request);
    let stats = &cluster.bodies()[0];
    assert_eq!((&stats["total_messages"], &stats["elapsed_ms"]), (&json!(100), &json!(2000)));
    assert_eq!(stats["throughput_per_sec"], 50.0);
}

#[test]
fn latencies_are_measured_in_real_time() {
    let slow = format!("\"{}\"", "x".repeat(1 << 20));
    let request =
        format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"bench_echo","msg_id":1,"echo":{slow}}}}}"#);
    let stats = r#"{"src":"c1","dest":"n1","body":{"type":"bench_stats","msg_id":2}}"#;
    let (answers, _) = answers(&[INIT, &request, stats]);
    assert!(answers[1]["body"]["latency_us"].as_u64().unwrap() > 0);
    let stats = &answers[2]["body"];
    assert_eq!(stats["total_messages"], 1);
    assert!(stats["avg_latency_us"].as_u64().unwrap() > 0, "{stats}");
    assert!(stats["throughput_per_sec"].as_f64().unwrap() > 0.0, "{stats}");
}

#[test]
fn invalid_fields_get_error_12() {
    for (body, text) in [
        (json!({"type": "get_log"}), "count: expected an integer, not negative, found nothing"),
        (json!({"type": "get_log", "count": -1}), "count: expected an integer, not negative, found -1"),
        (json!({"type": "dedup_echo"}), "echo: expected a value, found nothing"),
        (json!({"type": "bench_echo"}), "echo: expected a value, found nothing"),
        (
            json!({"type": "chaos_on", "drop_rate": 1.5}),
            "drop_rate: expected a number from 0 to 1, found 1.5",
        ),
        (
            json!({"type": "chaos_on", "drop_rate": "1"}),
            "drop_rate: expected a number from 0 to 1, found \"1\"",
        ),
        (
            json!({"type": "chaos_on", "delay_ms": 60001}),
            "delay_ms: expected an integer from 0 to 60000, found 60001",
        ),
        (json!({"type": "chaos_on", "peers": "n2"}), "peers: expected an array of strings, found \"n2\""),
    ] {
        let mut cluster = start();
        let mut request = body.clone();
        request["msg_id"] = json!(1);
        cluster.receive("c1", request);
        let error = &cluster.bodies()[0];
        assert_eq!((&error["code"], &error["text"]), (&json!(12), &json!(text)), "{body}");
    }
}

/// Returns a channel with the lines of a process's stderr.
fn errors(node: &mut Node) -> Receiver<String> {
    let (lines, received) = mpsc::channel();
    let stderr = node.child.stderr.take().unwrap();
    thread::spawn(move || {
        BufReader::new(stderr).lines().map_while(Result::ok).try_for_each(|x| lines.send(x))
    });
    received
}

fn spawn(args: &[&str]) -> (Node, Receiver<String>) {
    let mut node = Node::spawn(&mut messenger(args));
    let errors = errors(&mut node);
    assert_eq!(node.request(INIT), INIT_OK);
    (node, errors)
}

#[test]
fn sigusr1_prints_a_report() {
    let (mut node, errors) = spawn(&["--stats-interval", "0"]);
    node.request(&echo(1, "1"));
    kill(node.child.id(), "USR1");
    let report: Value = serde_json::from_str(&errors.recv().unwrap()).unwrap();
    assert_eq!(report["node"], "n1");
    assert_eq!(report["service_us"]["by_type"]["echo"]["count"], 1);
    // The node continues.
    node.request(&echo(2, "2"));
    assert_eq!(node.wait().code(), Some(0));
    let rest: Vec<String> = errors.iter().collect();
    assert_eq!(rest.len(), 2, "expected a summary and the last report: {rest:?}");
    assert!(rest[0].contains("3 lines in, 3 messages out"), "{rest:?}");
    assert_eq!(serde_json::from_str::<Value>(&rest[1]).unwrap()["service_us"]["by_type"]["echo"]["count"], 2);
}

#[test]
fn only_sigusr1_prints_a_report_below_the_level_info() {
    for level in ["warn", "off"] {
        let (mut node, errors) = spawn(&["--log-level", level, "--stats-interval", "0.000001"]);
        node.request(&echo(1, "1"));
        node.request(&echo(2, "2"));
        kill(node.child.id(), "USR1");
        let report: Value = serde_json::from_str(&errors.recv().unwrap()).unwrap();
        assert_eq!(report["service_us"]["by_type"]["echo"]["count"], 2);

        node.request(&echo(3, "3"));
        assert_eq!(node.wait().code(), Some(0));
        assert_eq!(errors.iter().collect::<Vec<_>>(), [""; 0]);
    }
}

#[test]
fn an_idle_node_prints_no_reports() {
    let (mut node, errors) = spawn(&["--stats-interval", "0.1"]);
    for n in 1..4 {
        node.request(&echo(n, "1"));
        let reports = errors.iter().map(|line| serde_json::from_str::<Value>(&line).unwrap());
        assert!(reports.take(10).any(|report| report["service_us"]["all"]["count"] == n));
    }
    let idle = errors.recv_timeout(Duration::from_millis(500));
    assert!(idle.is_err(), "{idle:?}");
}

#[test]
fn a_trace_file_has_every_message() {
    let folder = folder("trace");
    let recording = include_bytes!("../data/echo.n0.jsonl");
    let output = run(messenger(&["--trace", folder.join("{node}").to_str().unwrap()]), recording);
    let trace = std::fs::read_to_string(folder.join("n0")).unwrap();
    let trace: Vec<Value> = trace.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let of = |dir| trace.iter().filter(move |x| x["dir"] == dir).map(|x| x["message"].clone());
    let values = |text: &[u8]| -> Vec<Value> {
        let text = std::str::from_utf8(text).unwrap();
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    };
    assert_eq!(of("RECV").collect::<Vec<_>>(), values(recording));
    assert_eq!(of("SENT").collect::<Vec<_>>(), values(&output.stdout));
    assert!(trace.iter().all(|x| x["node"] == "n0"));
    let times: Vec<u64> = trace.iter().map(|x| x["ts_us"].as_u64().unwrap()).collect();
    assert!(times.is_sorted() && times[0] > 1_700_000_000_000_000, "{}", times[0]);
}

#[test]
fn a_node_responds_although_the_pipe_for_its_trace_is_full() {
    let pipe = folder("full-pipe").join("trace");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let name = pipe.to_str().unwrap().to_owned();
    let _pipe_without_reader = std::fs::OpenOptions::new().read(true).write(true).open(&pipe).unwrap();
    let (mut node, errors) = spawn(&["--trace", &name, "--drain-timeout", "0.2"]);
    let payload = format!("\"{}\"", "x".repeat(1_000_000));
    for n in 0..30 {
        assert!(node.request(&echo(n, &payload)).contains("echo_ok"));
    }
    assert_eq!(node.wait().code(), Some(0));
    let errors: Vec<String> = errors.iter().collect();
    assert!(
        errors.iter().any(|line| line.contains("the last lines of the trace were dropped")),
        "{errors:?}"
    );
    let report: Value = serde_json::from_str(errors.last().unwrap()).unwrap();
    assert!(report["trace_dropped"].as_u64().unwrap() > 0, "{report}");
}

/// Maelstrom kills its nodes, so an idle node must have written its trace.
#[test]
fn an_idle_node_has_written_its_trace() {
    let file = folder("idle").join("trace");
    let (mut node, _errors) = spawn(&["--trace", file.to_str().unwrap()]);
    for n in 0..300 {
        node.request(&echo(n, "1"));
    }
    // Wait for 301 requests and their responses.
    while std::fs::read_to_string(&file).unwrap().lines().count() < 602 {
        thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn trace_lines_that_cannot_be_written_are_counted() {
    if lacks(Need::FullDevice) {
        return;
    }
    let (mut node, errors) = spawn(&["--trace", "/dev/full"]);
    for n in 0..50 {
        node.request(&echo(n, "1"));
    }
    assert_eq!(node.wait().code(), Some(0));
    let errors: Vec<String> = errors.iter().collect();
    assert!(errors[0].contains(r#"trace file "/dev/full": No space left"#), "{errors:?}");
    let report: Value = serde_json::from_str(errors.last().unwrap()).unwrap();
    assert_eq!(report["trace_dropped"], 102, "{report}");
}

#[test]
fn nodes_can_append_to_the_same_trace_file() {
    let file = folder("shared").join("trace");
    let lines = |count: u64| {
        let echoes: Vec<String> =
            (1..=count).map(|n| echo(n, &format!("\"{}\"", "x".repeat(3000)))).collect();
        format!("{INIT}\n{}\n", echoes.join("\n"))
    };
    let input = lines(500);
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| run(messenger(&["--trace", file.to_str().unwrap()]), input.as_bytes()));
        }
    });
    run(messenger(&["--trace", file.to_str().unwrap()]), lines(1).as_bytes());
    let trace = std::fs::read_to_string(&file).unwrap();
    assert_eq!(trace.lines().count(), 4 * 2 * 501 + 2 * 2);
    assert!(trace.lines().all(|line| serde_json::from_str::<Value>(line).is_ok()));
}

#[test]
fn a_full_disk_cuts_the_trace_and_the_missing_lines_are_counted() {
    let file = folder("full-disk").join("trace");
    let script = format!("trap '' XFSZ; ulimit -f 8; exec {} --trace {}", messenger_path(), file.display());
    let mut command = Command::new("bash");
    command.args(["-c", &script]);
    let lines: String = (1..=100).map(|n| echo(n, "1") + "\n").collect();
    let output = run(command, format!("{INIT}\n{lines}").as_bytes());
    let stderr = String::from_utf8(output.stderr).unwrap();
    let trace = std::fs::read_to_string(&file).unwrap();
    assert_eq!(trace.len(), 8 << 10, "{stderr}");
    let whole = trace.bytes().filter(|&byte| byte == b'\n').count();
    let report: Value = serde_json::from_str(stderr.lines().last().unwrap()).unwrap();
    assert_eq!(report["trace_dropped"], 202 - whole, "{report}");
    // The next node does not continue the incomplete line.
    run(messenger(&["--trace", file.to_str().unwrap()]), format!("{INIT}\n").as_bytes());
    let trace = std::fs::read_to_string(&file).unwrap();
    let good = trace.lines().filter(|line| serde_json::from_str::<Value>(line).is_ok()).count();
    assert_eq!((good, trace.lines().count()), (whole + 2, whole + 3));
}

#[test]
fn any_name_of_a_node_becomes_a_valid_file_name() {
    let folder = folder("names");
    let trace = folder.join("{node}");
    let init = |id: &str| {
        let id = json!(id);
        format!(
            r#"{{"src":"c0","dest":{id},"body":{{"type":"init","msg_id":1,"node_id":{id},"node_ids":[{id}]}}}}"#
        )
    };
    let long = "n".repeat(300);
    for (id, name) in [("a/../b\0", "a_.._b_"), (&*long, &long[..64])] {
        let output = run(messenger(&["--trace", trace.to_str().unwrap()]), init(id).as_bytes());
        assert!(output.status.success(), "{id}");
        assert_eq!(std::fs::read_to_string(folder.join(name)).unwrap().lines().count(), 2, "{id}");
    }
    // A pipe without a reader is no error.
    assert!(Command::new("mkfifo").arg(folder.join("n1")).status().unwrap().success());
    let output = run(messenger(&["--trace", trace.to_str().unwrap()]), init("n1").as_bytes());
    assert!(output.status.success() && output.stdout.starts_with(br#"{"src":"n1""#));
    // Without `init` the node has no name.
    run(messenger(&["--trace", trace.to_str().unwrap()]), echo(1, "1").as_bytes());
    assert_eq!(std::fs::read_to_string(folder.join("no-init")).unwrap().lines().count(), 2);
}

#[test]
fn latencies_include_the_time_of_a_full_stdout() {
    let (mut node, errors) = spawn(&["--stats-interval", "0"]);
    let payload = format!("\"{}\"", "x".repeat(1_000_000));
    node.send(&echo(1, &payload));
    // The response does not fit into the pipe. When its start has arrived, the node waits.
    assert_eq!(node.stdout.fill_buf().unwrap()[0], b'{');
    thread::sleep(Duration::from_millis(300));
    assert!(node.line().contains("echo_ok"));
    node.wait();
    let report: Value = serde_json::from_str(&errors.iter().last().unwrap()).unwrap();
    assert!(report["service_us"]["by_type"]["echo"]["max"].as_u64().unwrap() > 200_000, "{report}");
}

/// A histogram takes 20 KB.
#[test]
fn peers_after_the_first_64_are_summed_up() {
    let names: Vec<String> = (1..=70).map(|n| format!("n{n}")).collect();
    let mut node = Node::spawn(&mut messenger(&[]));
    let init = json!({"src": "c0", "dest": "n1", "body":
        {"type": "init", "msg_id": 1, "node_id": "n1", "node_ids": names}});
    node.request(&init.to_string());
    for name in &names {
        let inner = json!({"type": "echo", "echo": 1});
        let body = json!({"type": "proxy", "msg_id": 2, "target": name, "inner": inner});
        let call: Value = serde_json::from_str(
            &node.request(&json!({"src": "c1", "dest": "n1", "body": body}).to_string()),
        )
        .unwrap();
        let body = json!({"type": "echo_ok", "in_reply_to": call["body"]["msg_id"]});
        assert!(
            node.request(&json!({"src": name, "dest": "n1", "body": body}).to_string()).contains("proxy_ok")
        );
    }
    let report: Value = serde_json::from_str(node.end().lines().last().unwrap()).unwrap();
    let times = &report["round_trip_us"];
    assert_eq!((&times["all"]["count"], &times["other_peers"]["count"]), (&json!(70), &json!(6)), "{report}");
}

#[test]
fn unknown_types_share_a_histogram() {
    let mut cluster = start();
    cluster.receive("c1", json!({"type": "all", "msg_id": 1}));
    for n in 0..100 {
        cluster.receive("c1", json!({"type": format!("junk {n}"), "msg_id": 1}));
    }
    cluster.receive("c1", json!({"type": "echo", "msg_id": 1, "echo": 1}));
    let now = cluster.now();
    cluster.node_mut::<Messenger>("n1").handle_written(now);
    let report = report(&mut cluster);
    assert_eq!(report["service_us"]["all"]["count"], 102);
    assert_eq!(report["service_us"]["other_types"]["count"], 101);
    assert_eq!(report["service_us"]["by_type"]["echo"]["count"], 1);
}

#[test]
fn a_trace_that_cannot_be_written_is_an_error() {
    let output = run(messenger(&["--trace", "/no/such/folder/trace"]), b"");
    assert_eq!(output.status.code(), Some(1));
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(stderr.contains(r#"trace file "/no/such/folder/trace": No such file"#), "{stderr}");
}
