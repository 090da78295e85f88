//! `messenger bench` with correct, slow and broken nodes.

mod cluster;
mod comparison;
// `perf` needs Linux.
#[cfg(target_os = "linux")]
mod flamegraph;
mod own_work;
mod without_cli;

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::support::{Need, Node, folder, kill, lacks, messenger, messenger_path, python, run_text};

/// An open loop has the same number of requests on any machine.
const TEN_REQUESTS: &str = "--rate 1000 --time-limit 0.01";

/// A load of exactly one request.
const ONE_REQUEST: &str = "--rate 1 --time-limit 0.01";

/// The `msg_id` of the first measured request.
const MEASURED: u64 = 3;

/// A folder in which benchmarks run.
struct Bench(PathBuf);

impl Bench {
    fn new(name: &str) -> Self {
        Self(folder(&format!("bench-{name}")))
    }

    fn with_python(name: &str) -> Option<Self> {
        let bench = Self::new(name);
        python(&bench.0.join("node.py"), include_str!("node.py"))?;
        Some(bench)
    }

    fn command(&self, flags: &str) -> Command {
        let mut command = messenger(&["bench"]);
        command.current_dir(&self.0).args(flags.split_whitespace());
        command
    }

    /// Measures `node.py`, which runs `code` for each request from `msg_id` on.
    fn scripted(&self, flags: &str, msg_id: u64, code: &str) -> Value {
        let mut command = self.command(flags);
        command.args(["--json", "--bin", "node.py", "--", &msg_id.to_string(), code]);
        results(command)
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.join("store/latest").join(file)).unwrap()
    }
}

/// Returns the JSON that the command prints, and checks that the exit status fits it.
fn results(command: Command) -> Value {
    let (status, stdout, stderr) = run_text(command, b"");
    let results: Value = serde_json::from_str(&stdout).expect(&stderr);
    let expected = results["valid"].as_bool().map_or(2, |is_valid| i32::from(!is_valid));
    assert_eq!(status, Some(expected), "{results}");
    results
}

#[track_caller]
fn first_load(results: &Value) -> &Value {
    assert_eq!(results["verdict"], "valid", "{results}");
    &results["programs"][0]["loads"][0]
}

#[track_caller]
fn assert_invalid(results: &Value, reason: &str) {
    assert!(results.get("programs").is_none(), "expected {reason}: {results}");
    assert!(results["explanations"][0].as_str().unwrap().contains(reason), "expected {reason}: {results}");
}

#[test]
fn each_workload_runs_the_default_loads_with_the_own_node() {
    let bench = Bench::new("workloads");
    for workload in
        ["echo", "unique-ids", "broadcast", "g-counter", "pn-counter", "lin-kv", "kafka", "txn-rw-register"]
    {
        let flags = format!("--json --time-limit 0.2 -w {workload} -- --answer-within 60");
        let results = results(bench.command(&flags));
        assert!(first_load(&results)["messages_per_second"]["median"].as_f64() > Some(0.0));

        let loads = results["programs"][0]["loads"].as_array().unwrap();
        let modes: Vec<_> = loads.iter().map(|load| &load["mode"]).collect();
        assert_eq!(modes, ["flood", "closed", "open", "open", "open", "open", "open"]);
    }
}

/// The example `counter` gives up after 100 lost rounds of `cas`.
#[test]
fn a_counter_in_one_key_of_a_service_is_measured() {
    let mut command = Bench::new("counter")
        .command("--json --time-limit 2 --timeout 60 -w g-counter --flood --concurrency 1 --bin");
    command.arg(crate::support::example("counter").get_program());
    let results = results(command);
    let loads = results["programs"][0]["loads"].as_array().unwrap();
    assert_eq!(loads.iter().map(|load| &load["throttled"]).collect::<Vec<_>>(), [true, false], "{results}");
}

#[test]
fn one_wrong_response_gives_no_figures() {
    let Some(bench) = Bench::with_python("wrong") else { return };
    for (code, reason) in [
        ("body['echo'] = body['echo'][:-2] + '11'", "wrong echo"),
        ("body['echo'] = body['echo'].upper()", "wrong echo"),
        ("del body['echo']", "echo: expected a value, found nothing"),
        ("body['type'] = 'echo'", "type: expected \"echo_ok\""),
        ("body.update(type='error', code=10)", "found error 10"),
        ("body.update(type='error', code=11)", "found error 11"),
        ("body['in_reply_to'] += 1", "wrong in_reply_to"),
        ("response['dest'] = 'c1'", "wrong dest: expected c3"),
        ("response['dest'] = 'n1'", "unknown dest"),
        ("response['dest'] = 'lin-kv'", "unsupported request to a service"),
        ("response['src'] = 'n1'", "wrong src"),
        ("body['in_reply_to'] -= 1", "duplicate response"),
        ("del response['body']", "not a message"),
        ("print('hello')", "not a JSON object"),
        ("os._exit(3)", "a node must run until it is killed"),
        ("while True: print('x' * 65536, end='')", "too long"),
    ] {
        let last = MEASURED + 9;
        assert_invalid(&bench.scripted(TEN_REQUESTS, last, code), reason);
    }
}

#[test]
fn a_missing_response_gives_no_figures() {
    let Some(bench) = Bench::with_python("missing") else { return };
    let results =
        bench.scripted(&format!("{TEN_REQUESTS} --timeout 2"), 1, "if msg_id == 5: response = None");
    assert_invalid(&results, "missing response: none to echo with msg_id 5");
}

#[test]
fn other_workloads_are_checked_by_their_fields() {
    let Some(bench) = Bench::with_python("fields") else { return };
    assert_invalid(
        &bench.scripted("-w kafka", 2, "body['offset'] = '1'"),
        "offset: expected a 64-bit integer",
    );
}

#[test]
fn errors_of_the_workload_are_counted_if_a_request_has_succeeded() {
    let Some(bench) = Bench::with_python("errors") else { return };
    let flags = format!("{TEN_REQUESTS} -w txn-rw-register --timeout 2");
    let abort = "body.update(type='error', code=30)";
    assert_invalid(&bench.scripted(&flags, 2, abort), "no request succeeded");

    let abort_half = format!("body['txn'] = request['body']['txn']\nif msg_id % 2: {abort}");
    assert_eq!(first_load(&bench.scripted(&flags, 2, &abort_half))["errors"], 5);
}

#[test]
fn unusual_but_correct_nodes_have_figures() {
    let Some(bench) = Bench::with_python("unusual") else { return };
    let escapes = r"print(json.dumps(response).replace('c', '\\u0063'), flush=True); response = None";
    let swaps_pairs =
        "if msg_id % 2: held = response; response = None\nelse: send(response); response = held";
    let starts_late = "if msg_id < 5: body.update(type='error', code=11)";
    let closes_stderr = "if msg_id == 1: os.close(2)";

    for (msg_id, code) in [(1, escapes), (MEASURED, swaps_pairs), (2, starts_late), (1, closes_stderr)] {
        assert_eq!(first_load(&bench.scripted(TEN_REQUESTS, msg_id, code))["responses"], 10);
    }
}

#[test]
fn a_node_can_call_the_services_and_itself() {
    let Some(bench) = Bench::with_python("services") else { return };
    let code = "
for service in 'lin-kv', 'seq-kv', 'lww-kv':
    assert call(service, type='write', key=1, value=2) == {'type': 'write_ok', 'in_reply_to': 7}
assert call('lin-kv', type='read', key=1)['value'] == 2
assert call('lin-tso', type='ts')['ts'] == msg_id - 1
assert call('n0', type='ping')['type'] == 'ping'";
    assert_eq!(first_load(&bench.scripted(ONE_REQUEST, 1, code))["responses"], 1);
}

#[test]
fn a_stall_delays_all_requests_that_are_due_during_it() {
    let Some(bench) = Bench::with_python("stall") else { return };
    // Only one of these requests fits into the driver's buffer. A slow machine can only raise the latency.
    let results =
        bench.scripted(&format!("{TEN_REQUESTS} --size 1MiB"), 1, "if msg_id == 3: time.sleep(0.3)");
    assert!(first_load(&results)["latency_us"]["p50"].as_f64() > Some(280_000.0), "{results}");
}

#[test]
fn an_overloaded_node_is_stopped_and_its_queue_is_counted() {
    let Some(bench) = Bench::with_python("overload") else { return };
    let results = bench.scripted("--rate 1000000 --time-limit 0.1", MEASURED, "time.sleep(0.05)");

    let load = first_load(&results);
    assert_eq!(load["below_rate"], true);
    assert_eq!(load["responses"].as_u64().unwrap() + load["unfinished"].as_u64().unwrap(), 100_000);
}

#[test]
fn a_broadcast_node_is_replaced_after_100_000_requests() {
    let bench = Bench::new("restart");
    // The second start fails, which ends the benchmark. `tee` records each request before it forwards it.
    let script = r#"mkdir started && tee /dev/fd/3 3>&1 > requests | "$0" node broadcast"#;
    let mut command = bench.command("--json -w broadcast --flood --time-limit 100 --bin sh -- -c");
    command.args([script, messenger_path()]);
    assert_invalid(&results(command), "a node must run until it is killed");

    let requests = fs::read_to_string(bench.0.join("requests")).unwrap();
    assert_eq!(requests.lines().count(), ["init", "topology"].len() + 100_000);
}

#[test]
fn each_load_has_a_file_with_its_latencies() {
    let bench = Bench::new("hgrm");
    let results = results(bench.command("--json --time-limit 0.2 --flood --concurrency 2 --rate 500,500"));
    let loads = results["programs"][0]["loads"].as_array().unwrap();
    let files: Vec<_> = loads.iter().map(|load| load["latency_file"].as_str().unwrap()).collect();
    let names = ["1-flood", "2-concurrency-2", "3-rate-500", "4-rate-500"];
    assert_eq!(files, names.map(|name| format!("latency-{name}.hgrm")));

    for (load, file) in loads.iter().zip(files) {
        let text = bench.read(file);
        let last: Vec<_> =
            text.lines().rfind(|line| !line.starts_with('#')).unwrap().split_whitespace().collect();
        let max = format!("{:.3}", load["latency_us"]["max"].as_f64().unwrap());
        assert_eq!(last, [&max, "1.000000000000", &load["responses"].to_string()]);
        assert!(bench.read("index.html").contains(&format!("href=\"{file}\"")));
    }
}

#[test]
fn a_line_has_at_most_16_mib() {
    let Some(bench) = Bench::with_python("line") else { return };
    let pad_to = |length: usize| format!("print(' ' * ({length} - len(json.dumps(response))), end='')");
    assert_eq!(first_load(&bench.scripted(ONE_REQUEST, MEASURED, &pad_to(16 << 20)))["responses"], 1);
    assert_invalid(&bench.scripted(ONE_REQUEST, MEASURED, &pad_to((16 << 20) + 1)), "too long");
}

#[test]
fn the_log_ends_after_one_mib_but_a_failure_has_the_last_lines() {
    let Some(bench) = Bench::with_python("log") else { return };
    let results = bench.scripted(ONE_REQUEST, MEASURED, r"sys.exit('logging\n' * 200_000 + '<b>last')");
    assert_eq!(results["stderr"][9], "<b>last");
    assert_eq!(bench.read("node-logs/n0.log").find("\n(the log ends here"), Some(1 << 20));
    assert!(!bench.read("index.html").contains("<b>"));
}

#[test]
fn lines_on_stderr_are_counted_only_under_load() {
    let Some(bench) = Bench::with_python("lines") else { return };
    let code = r"os.write(2, b'line\n' * (1000 if msg_id < 3 else 2 + msg_id % 2))";
    let results = bench.scripted(TEN_REQUESTS, 1, code);
    assert_eq!(results["programs"][0]["stderr_lines_per_request"], 2.5);
    assert!(bench.read("index.html").contains("lines on stderr per request: 2.50"));
}

#[test]
fn a_node_writes_no_state_even_if_the_driver_has_the_variable_of_a_test() {
    let bench = Bench::new("state");
    let mut command = bench.command(&format!("{TEN_REQUESTS} -w lin-kv --timeout 100 --bin"));
    command.args([messenger_path(), "--", "node", "raft"]).env("MESSENGER_NODE_PROCESS", "1");

    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(0), "{stdout}{stderr}");
    assert!(stdout.contains("lines on stderr per request: "), "{stdout}");
    let log = bench.read("node-logs/n0.log");
    assert!(!log.contains("state!") && !log.contains("agree!"), "{log}");
}

#[test]
fn programs_take_turns_and_their_names_stay_text() {
    let Some(bench) = Bench::with_python("against") else { return };
    let log = |name| format!(r#"if msg_id == 1: print(end="{name}", file=open("turns", "a"), flush=True)"#);
    let mut command = bench.command("--flood --time-limit 0.03 --rounds 3 --bin node.py --against");
    command.args([&format!("./node.py 1 '{}'", log("<b>")), "--", "1", &log("a")]);

    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(0), "{stdout}{stderr}");
    assert!(stdout.contains("× the messages/s"), "{stdout}");
    let turns = fs::read_to_string(bench.0.join("turns")).unwrap();
    assert!(
        turns.len() == 12 && turns.as_bytes().chunks(4).all(|round| matches!(round, b"a<b>" | b"<b>a")),
        "{turns}"
    );

    let html = bench.read("index.html");
    let page = roxmltree::Document::parse(html.strip_prefix("<!DOCTYPE html>").unwrap()).unwrap();
    assert_eq!(page.descendants().filter(|element| element.has_tag_name("polyline")).count(), 4);
    assert!(html.contains("&lt;b&gt;"));

    if !lacks(Need::Proc) {
        assert!(stdout.lines().nth(1).unwrap().starts_with("  capacity: "), "{stdout}");
        assert_eq!(html.matches("<strong>capacity: ").count(), 2);
    }
}

#[test]
fn cpu_and_memory_include_children_and_finished_threads() {
    if lacks(Need::Proc) {
        return;
    }
    let Some(bench) = Bench::with_python("usage") else { return };
    let code = "
import threading
def work():
    memory = b'x' * 50_000_000
    while time.thread_time() < 0.2: pass
thread = threading.Thread(target=work)
thread.start()
thread.join()";
    let mut command = bench.command(ONE_REQUEST);
    // On a busy machine, 0.2 s of CPU time can take longer than the default timeout.
    command.args(["--timeout", "100"]);
    command.args(["--json", "--bin", "sh", "--", "-c", r#"env -i ./node.py 3 "$0"; exit"#, code]);

    let results = results(command);
    assert!(first_load(&results)["cpu_us_per_message"]["median"].as_f64() > Some(150_000.0), "{results}");
    assert!(results["programs"][0]["peak_memory_bytes"].as_u64() > Some(50_000_000), "{results}");
}

#[test]
fn each_node_gets_pipes_of_256_kib() {
    if lacks(Need::LargePipes) {
        return;
    }
    let Some(bench) = Bench::with_python("pipes") else { return };
    let code = "import fcntl\nfor pipe in 0, 1: assert fcntl.fcntl(pipe, fcntl.F_GETPIPE_SZ) == 256 * 1024";
    assert_eq!(first_load(&bench.scripted(ONE_REQUEST, 1, code))["responses"], 1);
}

#[test]
fn an_interrupt_ends_the_node_and_its_children() {
    let bench = Bench::new("interrupt");
    let fifo = bench.0.join("fifo");
    assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
    let mut command = bench.command("--timeout 100 --bin sh -- -c");
    let driver = Node::spawn(command.arg("(echo started; sleep 100; echo survived) > fifo & wait"));

    let mut from_child = BufReader::new(fs::File::open(fifo).unwrap());
    let mut output = String::new();
    from_child.read_line(&mut output).unwrap();
    kill(driver.child.id(), "INT");

    assert_eq!(driver.wait().code(), Some(255));
    from_child.read_to_string(&mut output).unwrap();
    assert_eq!(output, "started\n");
}

#[test]
fn a_child_that_leaves_the_process_group_is_killed() {
    if lacks(Need::Proc) {
        return;
    }
    let Some(bench) = Bench::with_python("session") else { return };
    let code = "
import fcntl
if msg_id == 1:
    lock = open('lock', 'w')
    fcntl.flock(lock, fcntl.LOCK_EX)
    child = os.fork()
    if child == 0:
        os.setsid()
        time.sleep(100)
        lock.write('survived')
        lock.flush()
        os._exit(0)
    while os.getsid(child) != child: time.sleep(0.001)";
    assert_eq!(first_load(&bench.scripted(ONE_REQUEST, 1, code))["responses"], 1);

    // The child holds the lock until it ends.
    fs::File::open(bench.0.join("lock")).unwrap().lock().unwrap();
    assert_eq!(fs::read_to_string(bench.0.join("lock")).unwrap(), "");
}

#[test]
fn arguments_are_accepted_up_to_their_limits() {
    let bench = Bench::new("arguments");
    let status = |flags: &str| run_text(bench.command(&format!("--bin ./missing {flags}")), b"").0;
    for (allowed, refused) in [
        ("--size 100", "--size 99"),
        ("--size 1048576", "--size 1048577"),
        ("-w kafka", "-w kafka --size 100"),
        ("--rate 0.1", "--rate 0"),
        ("--rate max", "--rate NaN"),
        ("--rate 100000000", "--rate 100000001"),
        ("--concurrency 100000", "--concurrency 100001"),
        ("--node-count 100", "--node-count 101"),
        ("--node-count 1", "--node-count 0"),
        ("--rounds 1000", "--rounds 1001"),
        ("--time-limit 1ms", "--time-limit 0"),
        (&"--rate 1 ".repeat(32), &"--rate 1 ".repeat(33)),
        (&"--against x ".repeat(9), &"--against x ".repeat(10)),
    ] {
        assert_eq!(status(allowed), Some(255), "{allowed}");
        assert_eq!(status(refused), Some(254), "{refused}");
    }
}
