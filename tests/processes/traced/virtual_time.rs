//! Programs in virtual time: all installed languages, child processes, faults and unsupported system calls.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

use crate::support::{folder, installed, interpreter, messenger, run};
use crate::test::workbench::{outcome, test};

const NODES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/gossip");

/// Runs a seed with faults five times, and compares the journals and histories.
fn assert_repeats(language: &str, program: &[&str]) {
    if installed(&program[..1]).is_none() {
        return;
    }
    let folder = folder(&format!("virtual-{language}"));
    let options = "-w broadcast --sim --node-count 3 --time-limit 4 --rate 10 --latency 20 --seed 7 --nemesis-interval 1 \
                   --nemesis pause,partition,loss --fault";
    let mut args: Vec<&str> = options.split(' ').filter(|word| !word.is_empty()).collect();
    args.extend(["kill n1 at 1s for 1s", "--bin", program[0], "--"]);
    args.extend(&program[1..]);
    let record = || {
        let (status, stdout) = outcome(&test(&folder, &args));
        assert!(matches!(status, Some(0 | 1)) && stdout.contains("broadcast: "), "{stdout}");
        ["journal.jsonl", "history.jsonl"]
            .map(|file| fs::read_to_string(folder.join("latest").join(file)).unwrap())
    };
    let first = record();
    assert!(first[0].matches("gossip").count() > 50, "the nodes hardly ran: {}", first[0]);
    for number in 1..5 {
        assert!(first == record(), "{language}: run {number} differs, see {}", folder.display());
    }
}

fn script(name: &str) -> String {
    format!("{NODES}/{name}")
}

#[test]
#[ignore = "slow"]
fn python_repeats() {
    let Some(python) = interpreter() else { return };
    assert_repeats("python", &[python, &script("node.py")]);
}

#[test]
#[ignore = "slow"]
fn javascript_repeats() {
    assert_repeats("javascript", &["node", &script("node.js")]);
}

#[test]
#[ignore = "slow"]
fn ruby_repeats() {
    assert_repeats("ruby", &["ruby", &script("node.rb")]);
}

#[test]
#[ignore = "slow"]
fn elixir_repeats() {
    assert_repeats("elixir", &["elixir", &script("node.exs")]);
}

#[test]
#[ignore = "slow"]
fn java_repeats() {
    let Some(javac) = installed(&["javac"]) else { return };
    let folder = folder("virtual-java-classes");
    let classes = folder.to_str().unwrap();
    let compiled = Command::new(javac).args(["-d", classes, &script("Node.java")]).output().unwrap();
    assert!(compiled.status.success(), "{}", String::from_utf8_lossy(&compiled.stderr));
    assert_repeats("java", &["java", "-cp", classes, "Node"]);
}

/// Builds a Go program in a folder. Returns its path, or `None` if Go is not installed.
fn build_go(folder: &str, source: &str) -> Option<String> {
    let program = crate::support::folder(folder).join("node").to_str().unwrap().to_owned();
    let status = Command::new(installed(&["go"])?).args(["build", "-o", &program, source]).status().unwrap();
    assert!(status.success());
    Some(program)
}

#[test]
fn go_repeats() {
    if let Some(program) = build_go("virtual-go-program", &script("node.go")) {
        assert_repeats("go", &[&program]);
    }
}

#[test]
fn goroutines_do_not_wait_long_for_the_monitor_thread() {
    let Some(program) = build_go("virtual-monitor-program", &script("../monitor.go")) else { return };
    let folder = folder("virtual-monitor");
    // In virtual time, latencies do not depend on the machine.
    for (case, millis) in [("plain", 6.0), ("one-processor", 100.0), ("blocked", 100.0)] {
        let words = "-w echo --sim --node-count 1 --time-limit 10 --seed 1 --json --bin";
        let args: Vec<_> = words.split(' ').chain([&program, "--", case]).collect();
        let (status, stdout) = outcome(&test(&folder, &args));
        let results: serde_json::Value = serde_json::from_str(&stdout).unwrap();
        let longest = results["stats"]["all"]["latencies_ms"]["1"].as_f64().unwrap();
        assert!(status == Some(0) && (5.0..millis).contains(&longest), "{case}: {stdout}");
    }
}

/// Writes a Python program that runs `begin` and then an echo node.
fn echo(folder: &Path, begin: &str) -> PathBuf {
    let path = folder.join("node.py");
    let text = format!(
        "import ctypes, json, os, select, signal, subprocess, sys, time\n{begin}\nfor line in sys.stdin:\n    \
         message = json.loads(line)\n    body = message['body']\n    \
         reply = dict(body, type=body['type'] + '_ok', in_reply_to=body['msg_id'])\n    \
         print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)\n"
    );
    fs::write(&path, text).unwrap();
    path
}

/// Tests a node for one second of virtual time.
fn test_echo(folder: &Path, begin: &str) -> Option<(Option<i32>, String)> {
    let path = echo(folder, begin);
    let args =
        ["-w", "echo", "--sim", "--node-count", "1", "--time-limit", "1", "--bin", interpreter()?, "--"];
    Some(outcome(&test(folder, &[&args[..], &[path.to_str().unwrap()]].concat())))
}

#[track_caller]
fn assert_valid_echo(name: &str, begin: &str) {
    let Some((status, stdout)) = test_echo(&folder(name), begin) else { return };
    assert_eq!(status, Some(0), "{stdout}");
}

#[test]
fn children_signals_and_timers_run_in_virtual_time() {
    let begin = "
start = time.monotonic()
assert subprocess.run('sleep 2; echo $((6 * 7))', shell=True, capture_output=True).stdout == b'42\\n'
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.5)
signal.pause()
try:
    subprocess.run(['sleep', '100'], timeout=0.5)
except subprocess.TimeoutExpired:
    pass
assert 3 <= time.monotonic() - start < 3.01, time.monotonic() - start";
    assert_valid_echo("virtual-children", begin);
}

#[test]
fn a_child_can_exit_while_its_threads_wait_for_their_turn() {
    let begin = "
import _thread
if os.fork() == 0:
    for _ in range(20):
        _thread.start_new_thread(int, ())
    os._exit(0)
os.wait()";
    assert_valid_echo("virtual-exit", begin);
}

#[test]
fn epoll_reports_timeouts_edges_and_signals() {
    let begin = "
import threading
(read, write), epoll, start = os.pipe(), select.epoll(), time.monotonic()
epoll.register(read, select.EPOLLIN | select.EPOLLET)
threading.Timer(1.5, os.write, [write, b'x']).start()
assert [len(epoll.poll(1)) for _ in range(3)] == [0, 1, 0]
signal.signal(signal.SIGALRM, lambda *_: os.write(write, b'x'))
signal.alarm(1)
assert epoll.poll(5)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
epoll.register(ctypes.CDLL(None).signalfd(-1, (ctypes.c_long * 16)(1 << signal.SIGALRM - 1), 0))
signal.alarm(1)
assert epoll.poll(5)
assert 4.5 <= time.monotonic() - start < 4.51, time.monotonic() - start";
    assert_valid_echo("virtual-epoll", begin);
}

#[test]
fn a_timerfd_does_not_disturb_a_read_of_stdin() {
    let begin = "
libc = ctypes.CDLL(None)
libc.timerfd_settime(libc.timerfd_create(1, 0), 0, (ctypes.c_long * 4)(0, 10**7, 0, 10**7), None)";
    assert_valid_echo("virtual-timerfd", begin);
}

#[test]
fn time_passes_for_a_program_that_wakes_itself() {
    let begin = "
read, write = os.pipe()
end = time.monotonic() + 0.1
while time.monotonic() < end:
    os.write(write, b'x')
    select.select([read], [], [])
    os.read(read, 1)";
    assert_valid_echo("virtual-wake", begin);
}

#[test]
#[ignore = "slow"]
fn time_passes_during_a_busy_loop() {
    let begin = "
import threading
def spin():
    while True: pass
threading.Thread(target=spin, daemon=True).start()";
    assert_valid_echo("virtual-busy", begin);
}

#[test]
fn a_program_sees_the_date_from_its_start() {
    let Some(python) = interpreter() else { return };
    let folder = folder("virtual-date");
    let node = echo(&folder, "");
    let script = "test $(date +%Y) = 2026 && exec \"$0\" \"$1\"";
    let args =
        ["-w", "echo", "--sim", "--node-count", "1", "--time-limit", "1", "--bin", "sh", "--", "-c", script];
    let (status, stdout) = outcome(&test(&folder, &[&args[..], &[python, node.to_str().unwrap()]].concat()));
    assert_eq!(status, Some(0), "{stdout}");
}

#[test]
fn all_clocks_agree_and_never_go_back() {
    let begin = "
libc, tv, last = ctypes.CDLL(None), (ctypes.c_long * 2)(), (0, 0, 0)
for number in range(3000):
    libc.gettimeofday(tv, None)
    now = (time.monotonic(), time.time(), tv[0] + tv[1] / 1e6)
    assert all(a <= b for a, b in zip(last, now)) and abs(now[1] - now[2]) < 4e-6, (last, now)
    last = now
    if number % 7 == 0:
        time.process_time()";
    assert_valid_echo("virtual-clocks", begin);
}

#[test]
fn an_unsupported_system_call_ends_a_test() {
    // SIGEV_THREAD starts a thread when the timer expires.
    let begin = "ctypes.CDLL(None).syscall(222, 1, (ctypes.c_int * 16)(0, 0, 32, 2), (ctypes.c_int * 1)())";
    let Some((status, stdout)) = test_echo(&folder("virtual-unsupported"), begin) else { return };
    assert_eq!(status, Some(255), "{stdout}");
    assert!(stdout.contains("n0 used timer_create with SIGEV_THREAD, which virtual time"), "{stdout}");
}

#[test]
fn a_program_that_cannot_start_is_an_error_as_in_real_time() {
    let folder = folder("virtual-missing");
    let args = ["-w", "echo", "--sim", "--bin", "./no-such-program"];
    let output = test(&folder, &args);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.contains("./no-such-program: cannot be started: No such file"), "{stderr}");
}

/// Processes that have this variable in their environment. Those that have ended have none.
fn marked(variable: &str) -> usize {
    let has = |process: fs::DirEntry| {
        let environment = fs::read(process.path().join("environ")).unwrap_or_default();
        environment.split(|&byte| byte == 0).any(|entry| entry == variable.as_bytes())
    };
    fs::read_dir("/proc").unwrap().flatten().map(has).filter(|&has| has).count()
}

#[test]
fn no_process_outlives_a_test_that_is_killed() {
    let Some(python) = interpreter() else { return };
    let folder = folder("virtual-killed");
    let started = folder.join("started");
    let begin = format!(
        "subprocess.Popen(['sleep', '1000000'], start_new_session=True)\nopen({:?}, 'w').close()",
        started.display()
    );
    let path = echo(&folder, &begin);
    let mut command =
        messenger(&["test", "-w", "echo", "--sim", "--node-count", "1", "--time-limit", "80000"]);
    command.args(["--store", folder.to_str().unwrap(), "--bin", python, "--", path.to_str().unwrap()]);
    let (name, value) = ("MESSENGER_TEST_MARK", std::process::id().to_string());
    let mut test = command.env(name, &value).spawn().unwrap();
    let variable = format!("{name}={value}");
    while !started.exists() {
        assert_eq!(test.try_wait().unwrap(), None, "the test ended early");
        thread::sleep(Duration::from_millis(10));
    }
    assert!(marked(&variable) >= 3, "the test, its node and the child of that run");
    test.kill().unwrap();
    test.wait().unwrap();
    // The system needs a moment to end the others.
    while marked(&variable) > 0 {
        thread::sleep(Duration::from_millis(10));
    }
}

#[test]
#[ignore = "slow"]
fn explore_reports_a_failure_that_does_not_recur() {
    let Some(python) = interpreter() else { return };
    let folder = folder("virtual-once");
    let begin = format!(
        "
with open({:?}, 'a') as starts:
    starts.write('x')
    is_third = starts.tell() == 3
if is_third:
    loads = json.loads
    json.loads = lambda line: loads(line.replace('Please', 'please'))",
        folder.join("starts")
    );
    let node = echo(&folder, &begin);
    let mut explore = messenger(&["explore", "--store", folder.to_str().unwrap()]);
    let words = "-w echo --seeds 4 --jobs 1 --node-count 1 --time-limit 1 --shrink 1 --bin";
    explore.args(words.split(' ')).args([python, "--"]).arg(node);
    let (status, stdout) = outcome(&run(explore, b""));
    assert_eq!(status, Some(2), "{stdout}");
    let results = fs::read_to_string(folder.join("latest/results.json")).unwrap();
    assert!(results.contains("\"verdict\": \"invalid\""), "{results}");
}

#[test]
#[ignore = "slow"]
fn explore_finds_a_bug_in_a_program_and_its_plan_repeats_it() {
    let Some(python) = interpreter() else { return };
    let folder = folder("virtual-explore");
    let path = PathBuf::from(script("../broadcast_once.py"));
    let store = folder.to_str().unwrap();
    let mut explore = messenger(&["explore", "--store", store]);
    let words = "-w broadcast --seeds 20 --jobs 1 --shrink 600 --check-determinism --node-count 5 --nemesis partition --bin";
    explore.args(words.split(' ')).args([python, "--"]).arg(&path);
    let (status, stdout) = outcome(&run(explore, b""));
    assert_eq!(status, Some(1), "{stdout}");
    let after = stdout.lines().find_map(|line| line.strip_prefix("  after:  ")).unwrap();
    let counts: Vec<usize> = after.split(' ').filter_map(|word| word.parse().ok()).collect();
    // The numbers of nodes, clients, operations and faults.
    assert!(counts[2] <= 3 && counts[3] <= 2, "{stdout}");
    let plan = folder.join("latest/plan.json");
    let args = ["--plan", plan.to_str().unwrap(), "--sim", "--bin", python, "--", path.to_str().unwrap()];
    assert_eq!(outcome(&test(&folder, &args)).0, Some(1));
}
