//! The tests of a task in real time: side by side, again alone, and ended at once.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;

use crate::support::{kill, messenger, numbered_folder, python, run_in, watch};

/// Responds to `echo`. Its arguments are its habits and mistakes. Each start appends its process id to `store/starts`.
const NODE: &str = "
import fcntl, json, os, signal, socket, sys, traceback
has = sys.argv.__contains__
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    reply = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'])
    if body['type'] == 'init':
        with open('store/starts', 'a') as file: print(os.getpid(), file=file)
        if has('exits'): sys.exit(3)
        if has('locks'): fcntl.flock(lock := open('n0.lock', 'w'), fcntl.LOCK_EX | fcntl.LOCK_NB)
        start = open('store/starts').read().split().index(str(os.getpid())) + 1
        if has('crashes-once') and start == 3: print('the third start', file=sys.stderr, flush=True), signal.raise_signal(signal.SIGSEGV)
        if has('names-port'): print('no metrics: Address already in use', file=sys.stderr, flush=True)
        if has('listens'): server = socket.create_server(('127.0.0.1', int(sys.argv[-1])))
    elif has('first-lack-a-port') and start <= 18:
        sys.exit('Address already in use')
    elif has('typo-once') and start == 3:
        typo
    elif body['type'] != 'echo':
        reply.update(type='error', code=10)
    else:
        reply['echo'] = 'other' if os.path.exists('wrong') or has(f'wrong-in-{start}') else body['echo']
        if has('throws'):
            try: {}['key']
            except KeyError: traceback.print_exc()
            if has('fails') or (has('fails-once') and body['msg_id'] == 2): reply.update(type='error', code=13)
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)
    if body['type'] == 'init': init_ok = dict(src=message['dest'], dest=message['src'], body=reply)
    elif has('repeats-init'): print(json.dumps(init_ok), flush=True)
";

fn prepare() -> Option<PathBuf> {
    let root = numbered_folder();
    python(&root.join("node.py"), NODE).map(|()| root)
}

fn starts(root: &Path) -> Vec<u32> {
    let text = fs::read_to_string(root.join("store/starts")).unwrap_or_default();
    text.lines().map(|line| line.parse().unwrap()).collect()
}

fn reports(root: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(root.join("store/echo")).unwrap().map(|entry| entry.unwrap().path());
    entries.filter(|path| !path.is_symlink()).collect()
}

#[test]
fn all_tests_run_at_once_and_a_signal_leaves_only_finished_reports() {
    let Some(root) = &prepare() else { return };
    let mut command = messenger(&["test", "--task", "1", "--time-limit", "600", "--bin", "./node.py"]);
    let mut child = command.current_dir(root).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let _watchdog = watch(&child);
    while starts(root).len() < 3 {
        assert_eq!(child.try_wait().unwrap(), None);
        std::thread::sleep(Duration::from_millis(20));
    }

    kill(child.id(), "INT");
    assert_eq!(child.wait().unwrap().code(), Some(255));
    let is_running = |pid: u32| {
        rustix::process::test_kill_process(rustix::process::Pid::from_raw(pid.cast_signed()).unwrap()).is_ok()
    };
    assert!(!starts(root).into_iter().any(is_running));
    assert!(reports(root).iter().all(|report| report.join("results.json").exists()));
}

#[test]
fn a_node_with_a_fixed_lock_needs_one_job() {
    let Some(root) = &prepare() else { return };
    let test = "test --task 1 --time-limit 2 --rate 50 --bin ./node.py";
    let output = run_in(root, &format!("{test} -- locks"), 2);
    assert!(output.contains("BlockingIOError") && output.contains("pass --jobs 1"), "{output}");

    let output = run_in(root, &format!("{test} --jobs 1 -- locks"), 0);
    assert!(output.contains("passed 3 tests") && !output.contains("runs again"), "{output}");
}

#[test]
fn a_port_that_another_test_has_is_no_fault() {
    let Some(root) = &prepare() else { return };
    let port = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let output =
        run_in(root, &format!("test --task 1 --time-limit 2 --rate 50 --bin ./node.py -- listens {port}"), 0);
    assert!(output.contains("passed 3 tests") && output.contains("that shows no fault"), "{output}");
    assert_eq!(reports(root).len(), 3);
}

#[test]
fn a_second_run_does_not_hide_a_crash() {
    let Some(root) = &prepare() else { return };
    let output =
        run_in(root, "test --task 1 --time-limit 3 --junit cases.xml --bin ./node.py -- crashes-once", 2);
    assert!(output.contains("not verified: failed run: ") && output.contains("SIGSEGV"), "{output}");

    let results = fs::read_to_string(root.join("store/latest/results.json")).unwrap();
    let results: Value = serde_json::from_str(&results).unwrap();
    assert_eq!(
        [&results["verdict"], &results["valid"], &results["first_run"]["verdict"]],
        ["unknown", "unknown", "invalid"]
    );
    assert_eq!(results["passed"], false);
    let cases = fs::read_to_string(root.join("cases.xml")).unwrap();
    assert!(
        cases.contains("first run, beside other tests: invalid") && cases.contains("second run: valid"),
        "{cases}"
    );
    assert!(cases.contains(r#"failures="0" errors="1""#), "{cases}");
    let page = root.join(results["first_run"]["report"].as_str().unwrap());
    assert!(fs::read_to_string(&page).unwrap().contains("the third start"));

    // The last failure is always kept.
    fs::write(root.join("wrong"), "").unwrap();
    run_in(root, "test -w echo --node-count 1 --time-limit 0.2 --rate 50 --bin ./node.py", 1);
    run_in(root, "clean --keep 1KB", 0);
    assert!(!page.exists());
}

#[test]
fn a_line_about_a_port_does_not_excuse_a_later_mistake() {
    let Some(root) = &prepare() else { return };
    let output =
        run_in(root, "test --task 1 --time-limit 2 --rate 50 --bin ./node.py -- names-port typo-once", 2);
    assert!(output.contains("failed run: ") && output.contains("NameError"), "{output}");
}

#[test]
fn a_wrong_result_is_invalid_only_if_the_test_also_fails_alone() {
    for (mistakes, status) in [("names-port wrong-in-3", 2), ("wrong-in-3 wrong-in-4", 1)] {
        let Some(root) = &prepare() else { return };
        let output =
            run_in(root, &format!("test --task 1 --time-limit 3 --bin ./node.py -- {mistakes}"), status);
        assert_eq!(output.matches("runs again alone").count(), 1, "{output}");
    }
}

/// Fails a short test of task 4, while the first six tests show no fault.
fn fail_a_short_test(root: &Path, flags: &str) -> String {
    run_in(root, &format!("test --task 4 --jobs 10 {flags} --bin ./node.py -- first-lack-a-port"), 1)
}

#[test]
fn the_command_that_repeats_a_whole_task_keeps_its_jobs() {
    let Some(root) = &prepare() else { return };
    let output = fail_a_short_test(root, "--strict");
    let command = output.lines().find(|line| line.contains("repeat with: ")).expect(&output);
    assert!(command.contains(" --jobs 10") && !command.contains("--seed"), "{output}");
}

#[test]
fn a_stable_name_does_not_depend_on_the_order_in_which_tests_end() {
    let Some(root) = &prepare() else { return };
    fail_a_short_test(root, "--junit cases.xml --junit-stable-names");
    let cases = fs::read_to_string(root.join("cases.xml")).unwrap();
    let (_, rest) = cases.split_once("&#10;seed ").expect(&cases);
    let seed = rest.split('"').next().unwrap();
    assert!(seed != "1" && cases.contains(&format!(", test {seed}\"")), "{cases}");
}

#[test]
fn a_program_that_cannot_start_fails_without_a_second_run() {
    let Some(root) = &prepare() else { return };
    let output = run_in(root, "test --task 1 --bin ./node.py -- exits", 255);
    assert!(!output.contains("runs again alone") && reports(root).len() == 1, "{output}");
    let output = run_in(root, "test --task 4 --bin ./missing", 255);
    assert!(!output.contains("runs again alone"), "{output}");
}

#[test]
fn a_programming_error_fails_again_alone() {
    let Some(root) = &prepare() else { return };
    let output = run_in(root, "test --task 1 --time-limit 2 --bin ./node.py -- throws fails", 1);
    assert!(output.contains("KeyError") && output.contains("INVALID"), "{output}");
}

#[test]
fn an_exception_that_repeats_alone_needs_no_advice_about_other_tests() {
    let Some(root) = &prepare() else { return };
    let output = run_in(root, "test --task 1 --time-limit 2 --bin ./node.py -- throws fails-once", 2);
    assert!(output.matches("runs again alone").count() == 1 && !output.contains("--jobs 1"), "{output}");
}

#[test]
fn a_warning_that_would_repeat_starts_no_second_run() {
    let Some(root) = &prepare() else { return };
    let output = run_in(root, "test --task 1 --time-limit 1 --bin ./node.py -- throws repeats-init", 0);
    assert!(
        output.contains("late response") && output.contains("KeyError") && !output.contains("runs again"),
        "{output}"
    );
}

#[test]
fn a_certain_failure_ends_the_test_without_a_final_phase() {
    let Some(root) = &prepare() else { return };
    let output = run_in(root, "test --task 4 --bin ./node.py", 1);
    assert!(output.contains("failed with error 10") && output.contains("had already failed"), "{output}");
    let history = fs::read_to_string(root.join("store/latest/history.jsonl")).unwrap();
    assert!(history.contains("invoke") && !history.contains("final"), "{history}");
}

#[test]
fn a_grade_runs_all_tests_of_a_task() {
    let Some(root) = &prepare() else { return };
    let task = "name = 'a'\nabout = 'a'\ntest = '-w echo --node-count 1 --time-limit 0.2 --rate 50'";
    fs::write(root.join("suite.toml"), format!("about = 'a'\n[[task]]\n{task}")).unwrap();
    run_in(root, "grade suite.toml --bin ./node.py -- wrong-in-3", 1);

    fs::remove_dir_all(root.join("store")).unwrap();
    run_in(root, "grade --task 1 --strict --bin ./node.py", 0);
    assert_eq!((starts(root).len(), reports(root).len()), (3, 1));
}

#[test]
fn a_failure_names_its_command_and_a_later_pass_can_be_chance() {
    let Some(root) = &prepare() else { return };
    fs::write(root.join("wrong"), "").unwrap();
    let output = run_in(root, "test -w echo --node-count 1 --time-limit 0.2 --rate 50 --bin ./node.py", 1);
    assert!(output.contains("repeat with: ") && !output.contains("by chance"), "{output}");

    fs::remove_file(root.join("wrong")).unwrap();
    assert!(run_in(root, "test --last --bin ./node.py", 0).contains("can pass by chance"));
}

#[test]
fn the_first_exception_is_printed_while_the_test_runs() {
    use std::io::{BufRead as _, BufReader};

    let Some(root) = &prepare() else { return };
    let mut command =
        messenger(&["test", "-w", "echo", "--time-limit", "600", "--bin", "./node.py", "--", "throws"]);
    let mut child = command.current_dir(root).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let _watchdog = watch(&child);
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let note = lines.find(|line| line.as_ref().unwrap().contains("KeyError: 'key' (node.py:"));
    kill(child.id(), "INT");
    child.wait().unwrap();
    assert!(note.is_some());
}
