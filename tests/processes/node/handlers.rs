//! The reactor with handlers that are slow, loop, log or panic.

use std::io::{BufRead, BufReader, Lines};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{ChildStderr, Command};

use serde_json::json;

use crate::support::{
    INIT, INIT_OK, Need, Node, echo, echo_ok, ending_signals, example, kill, lacks, message, messenger, run,
    run_text,
};

/// The workbench sets this variable.
const TESTED: (&str, &str) = ("MESSENGER_NODE_PROCESS", "1");

fn request(fields: &str) -> String {
    format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":2,"type":{fields}}}}}"#)
}

fn start(command: &mut Command) -> Node {
    let mut node = Node::spawn(command);
    assert_eq!(node.request(INIT), INIT_OK);
    node
}

fn buffering() -> Command {
    let mut command = example("misbehaving");
    command.env("MESSENGER_BUFFER_LOG", "1").env("RUST_BACKTRACE", "0");
    command
}

fn stderr(node: &mut Node) -> Lines<BufReader<ChildStderr>> {
    BufReader::new(node.child.stderr.take().unwrap()).lines()
}

/// Kills the node, and returns the lines of its stderr without the metrics.
fn lines_after_a_kill(mut node: Node) -> Vec<String> {
    node.child.kill().unwrap();
    stderr(&mut node).map(Result::unwrap).filter(|line| !line.starts_with('{')).collect()
}

/// A busy machine makes a timer only later.
#[test]
fn a_sleep_after_long_work_is_not_short() {
    let response = message(&start(&mut example("misbehaving")).request(&request(r#""sleep""#)));
    assert!(response["body"]["millis"].as_u64().unwrap() >= 300, "{response}");
}

#[test]
fn a_call_after_long_work_lasts_until_its_deadline() {
    let mut node = start(&mut example("misbehaving"));
    node.send(&request(r#""call""#));
    let response =
        std::iter::repeat_with(|| message(&node.line())).find(|sent| sent["dest"] == "c1").unwrap();
    assert!(response["body"]["millis"].as_u64().unwrap() >= 300, "{response}");
}

#[test]
fn a_waker_on_another_thread_wakes_the_node() {
    let mut node = start(&mut example("woken"));
    node.send(&request(r#""echo","echo":"a""#));
    let response =
        std::iter::repeat_with(|| message(&node.line())).find(|sent| sent["dest"] == "c1").unwrap();
    assert_eq!(response["body"]["echo"], "a");
}

#[test]
fn only_the_first_response_of_a_type_to_a_one_way_message_is_logged() {
    let mut node = start(&mut example("misbehaving"));
    for (kind, response) in [("one_way", "vote_ok"), ("cancelled_call", "late_ok"), ("one_way", "vote_ok")] {
        let sent = message(&node.request(&request(&format!("{kind:?}"))));
        assert_eq!(message(&node.line())["dest"], "c1");
        let body = json!({"type": response, "in_reply_to": sent["body"]["msg_id"]});
        node.send(&json!({"src": "n2", "dest": "n1", "body": body}).to_string());
    }
    node.request(&request(r#""allocate""#));

    let lines = lines_after_a_kill(node);
    assert_eq!(lines.len(), 1, "{lines:?}");
    assert!(
        lines[0].starts_with(r#"messenger: info: dropped "vote_ok" from "n2", a response to a one-way"#),
        "{lines:?}"
    );
    assert!(lines[0].contains("`call_with`"));
}

/// Waits until the next signal counts as a second one: the node has not run for longer than the 250 ms of the rule.
fn wait_until_the_signal_is_old(node: &Node) {
    let state = || -> Vec<String> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", node.child.id())).unwrap();
        status
            .lines()
            .filter(|line| line.starts_with("State") || line.contains("ctxt_switches"))
            .map(str::to_owned)
            .collect()
    };
    loop {
        let before = state();
        std::thread::sleep(std::time::Duration::from_millis(300));
        if before == state()
            && before.iter().all(|line| !line.starts_with("State") || !line.contains("(running)"))
        {
            return;
        }
    }
}

#[test]
fn a_second_signal_kills_a_node_whose_handler_loops() {
    if lacks(Need::Proc) {
        return;
    }
    for (signal, number) in [("INT", 2), ("TERM", 15)] {
        let mut node = start(&mut example("misbehaving"));
        node.send(&request(r#""loop""#));
        assert!(stderr(&mut node).any(|line| line.unwrap() == "the handler loops"));

        kill(node.child.id(), signal);
        wait_until_the_signal_is_old(&node);
        assert_eq!(node.child.try_wait().unwrap(), None);
        kill(node.child.id(), signal);
        assert_eq!(node.wait().signal(), Some(number));
    }
}

#[test]
fn a_second_signal_kills_a_node_that_loops_at_its_shutdown() {
    if lacks(Need::Proc) {
        return;
    }
    for variable in [None, Some(TESTED)] {
        let mut node = start(example("misbehaving").envs(variable));
        node.request(&request(r#""loop_at_shutdown""#));
        kill(node.child.id(), "TERM");
        assert!(stderr(&mut node).any(|line| line.unwrap().ends_with("the handler loops")));
        wait_until_the_signal_is_old(&node);
        kill(node.child.id(), "TERM");
        assert_eq!(node.wait().signal(), Some(15));
    }
}

/// The node sends itself the signals. A busy machine can stop it between them, so one of five runs may fail.
#[test]
fn two_signals_in_quick_succession_count_as_one() {
    let cases =
        [None, Some(TESTED)].map(|variable| ["handler", "shutdown", "exit"].map(|second| (variable, second)));
    for &(variable, second) in cases.as_flattened() {
        let ends_normally = |_: &u8| {
            let mut node = start(example("misbehaving").envs(variable));
            node.send(&request(&format!(r#""signal_twice","second":"{second}""#)));
            node.child.wait().unwrap().success()
        };
        assert!((0..5).filter(ends_normally).count() >= 4, "{second} {variable:?}");
    }
}

/// With a second thread, `malloc` takes locks.
#[test]
fn an_echo_node_has_one_thread() {
    if lacks(Need::Proc) {
        return;
    }
    let node = start(&mut example("typed_echo"));
    assert_eq!(std::fs::read_dir(format!("/proc/{}/task", node.child.id())).unwrap().count(), 1);
}

#[test]
fn two_different_signals_at_once_end_a_node_normally() {
    let mut node = start(&mut example("misbehaving"));
    for signal in ["STOP", "INT", "TERM", "CONT"] {
        kill(node.child.id(), signal);
    }
    assert!(stderr(&mut node).any(|line| line.unwrap().ends_with("shut down")));
}

#[test]
fn a_signal_kills_the_process_after_run_has_returned() {
    // A shell starts its background jobs with an ignored SIGINT.
    for signal in ending_signals().into_iter().filter(|&signal| signal != "INT") {
        let mut node = start(example("misbehaving").arg("loop"));
        node.stdin = None;
        assert!(stderr(&mut node).any(|line| line.unwrap() == "main loops"));
        kill(node.child.id(), signal);
        assert!(node.wait().signal().is_some(), "{signal}");
    }
}

#[test]
fn a_panic_has_a_backtrace_only_on_request() {
    for (style, has_handler, has_runtime) in [("0", false, false), ("1", true, false), ("full", true, true)] {
        let mut node = start(example("misbehaving").env("RUST_BACKTRACE", style));
        assert_eq!(message(&node.request(&request(r#""panic""#)))["body"]["code"], 13);
        let log = node.end();
        assert_eq!(log.contains("misbehaving::panic_in_the_library"), has_handler, "{log}");
        assert_eq!(log.contains("lang_start"), has_runtime, "{log}");
    }
}

#[test]
fn buffered_lines_are_written_before_the_response() {
    let mut node = start(&mut buffering());
    // These lines fill several batches.
    node.request(&request(r#""log","count":1000"#));
    node.request(&request(r#""thread""#));
    let numbered = (0..1000).map(|number| format!("messenger: info: line {number}"));
    let expected: Vec<_> = numbered.chain(["messenger: info: from a thread".to_owned()]).collect();
    assert_eq!(lines_after_a_kill(node), expected);
}

#[test]
fn only_the_option_holds_lines_and_not_in_a_test() {
    let mut tested = buffering();
    tested.env(messenger::assertions::WORKBENCH, "1");
    for (mut command, is_written) in [(buffering(), false), (example("misbehaving"), true), (tested, true)] {
        let mut node = start(&mut command);
        node.send(&(request(r#""log","count":1"#) + "\n" + &request(r#""loop""#)));
        let mut lines = stderr(&mut node).map(Result::unwrap).take_while(|line| line != "the handler loops");
        assert_eq!(lines.any(|line| line.ends_with("line 0")), is_written, "{command:?}");
    }
}

#[test]
fn buffered_lines_are_written_at_an_abort_and_at_the_end() {
    let (_, _, log) = run_text(buffering(), format!("{INIT}\n{}\n", request(r#""abort""#)).as_bytes());
    let places = ["before the panic", "the first panic", "the second panic"].map(|text| log.find(text));
    assert!(places[0].is_some() && places.is_sorted(), "{log}");

    let log = start(&mut buffering()).end();
    let places = ["shut down", "1 lines in", "run has returned"].map(|text| log.find(text));
    assert!(places[0].is_some() && places.is_sorted(), "{log}");
}

#[test]
fn buffered_lines_are_counted_if_stderr_is_full() {
    const COUNT: usize = 100_000;
    let mut node = start(&mut buffering());
    node.request(&request(&format!(r#""log","count":{COUNT}"#)));

    let mut lines = stderr(&mut node).map(Result::unwrap);
    // After these lines, the pipe has room for the notice.
    let mut written = lines.by_ref().take(1000).count();
    node.stdin = None;
    let mut lost = 0;
    for line in lines {
        written += usize::from(line.starts_with("messenger: info: line "));
        let notice =
            line.strip_prefix("messenger: warn: ").and_then(|notice| notice.split_once(" log lines lost"));
        lost += notice.map_or(0, |(count, _)| count.parse().unwrap());
    }
    // The first report of metrics can be among the lost lines.
    assert!(lost > 0 && (COUNT..=COUNT + 1).contains(&(written + lost)), "{written} and {lost}");
}

#[test]
fn the_first_report_does_not_wait_for_the_interval() {
    let mut node = start(&mut messenger(&["--stats-interval", "10000"]));
    assert!(stderr(&mut node).any(|line| line.unwrap().starts_with('{')));
}

#[test]
fn a_node_responds_with_a_buffered_log() {
    let mut node = start(&mut messenger(&["--buffer-log"]));
    for number in 1..4 {
        assert_eq!(node.request(&echo(number, "[1]")), echo_ok(number, "[1]", number));
    }
}

#[test]
fn a_hash_set_is_sorted_unless_a_flag_turns_that_off() {
    for (flags, is_sorted) in [(&[][..], true), (&["--no-sort-tables"], false)] {
        let response = message(&start(example("hash_set").args(flags)).request(&request(r#""read""#)));
        let set: Vec<_> =
            response["body"]["set"].as_array().unwrap().iter().map(ToString::to_string).collect();
        assert_eq!((set.len(), set.is_sorted()), (100, is_sorted));
    }
}

#[test]
fn a_number_without_its_equals_sign_gets_the_right_form() {
    for (words, form) in [("--dedup 100", "--dedup=100"), ("node echo --breaker 3", "--breaker=3")] {
        let (status, _, stderr) = run_text(messenger(&words.split(' ').collect::<Vec<_>>()), b"");
        assert!(status == Some(254) && stderr.contains(form), "{stderr}");
    }
}

#[test]
fn a_hub_sends_all_its_values_before_it_ends() {
    let nodes: Vec<_> = (1..=25).map(|number| format!("n{number}")).collect();
    let init = json!({"type": "init", "msg_id": 1, "node_id": "n1", "node_ids": nodes});
    let values: Vec<_> = (0..600).map(|number| format!("{number:01000}")).collect();
    for (workload, kind, field) in [("broadcast", "broadcast", "message"), ("g-set", "add", "element")] {
        let bodies = values.iter().map(|value| json!({"type": kind, "msg_id": 2, field: value}));
        let lines = [init.clone()]
            .into_iter()
            .chain(bodies)
            .map(|body| json!({"src": "c1", "dest": "n1", "body": body}).to_string());
        let (_, stdout, _) =
            run_text(messenger(&["node", workload]), lines.collect::<Vec<_>>().join("\n").as_bytes());
        let to_leaf = stdout.lines().filter(|line| line.contains(r#""dest":"n2","#)).collect::<String>();
        assert!(values.iter().all(|value| to_leaf.contains(value)), "{workload}");
    }
}

/// glibc would return the handler's memory after each line, and take it again page by page.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[test]
fn long_lines_reuse_the_memory_of_their_handler() {
    if lacks(Need::Proc) {
        return;
    }
    let mut node = start(&mut example("misbehaving"));
    let line = request(&format!(r#""allocate","padding":"{}""#, "x".repeat(1_300_000)));
    let mut faults_after = |lines| {
        (0..lines).for_each(|_| drop(node.request(&line)));
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", node.child.id())).unwrap();
        stat.split(' ').nth(9).unwrap().parse::<u64>().unwrap()
    };
    let (warm, later) = (faults_after(3), faults_after(20));
    // The handler writes about 1,500 pages for each line.
    assert!(later - warm < 10_000, "{warm}, then {later}");
}

#[test]
fn another_signal_during_a_slow_shutdown_discards_no_output() {
    let mut node = start(&mut example("misbehaving"));
    node.request(&request(r#""long_shutdown""#));
    kill(node.child.id(), "TERM");
    assert!(node.line().len() > 1_000_000);
}

#[test]
fn the_limit_of_tasks_is_logged_once() {
    let spawn =
        |count| format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"spawn","msg_id":1,"count":{count}}}}}"#);
    for (further, warnings) in [(0, 0), (1, 1)] {
        let mut node = Node::spawn(&mut example("woken"));
        node.send(&[INIT.to_owned(), spawn(10_000), spawn(further), spawn(further)].join("\n"));
        let log = node.end();
        assert_eq!(log.matches("warn: 10000 tasks run").count(), warnings, "{log}");
    }
}

#[test]
fn each_start_has_other_random_numbers_unless_the_program_sets_a_seed() {
    let output = |seed: &[&str]| {
        let mut node = example("random_number");
        node.args(seed);
        run(node, format!("{INIT}\n{}\n", echo(2, "1")).as_bytes()).stdout
    };
    assert_ne!(output(&[]), output(&[]));
    assert_eq!(output(&["0"]), output(&["0"]));
}
