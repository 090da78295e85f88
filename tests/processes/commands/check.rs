//! `messenger check`: recorded histories on the command line.

use std::fs;

use serde_json::Value;

use crate::support::{folder, messenger, run, run_text};

const VALID: &str = r"{:index 0, :time 1000, :type :invoke, :process 0, :f :write, :value [3 1]}
{:index 1, :time 5000, :type :ok, :process 0, :f :write, :value [3 1]}
{:index 2, :time 7000, :type :invoke, :process 1, :f :read, :value [3 nil]}
{:index 3, :time 8000, :type :ok, :process 1, :f :read, :value [3 1]}
";

fn check(args: &[&str], input: &str) -> (Option<i32>, String, String) {
    run_text(messenger(&[&["check", "-w", "lin-kv"], args].concat()), input.as_bytes())
}

/// Returns the events of one client's operations on a register. Each takes a millisecond, and the next one follows at once.
fn without_pauses(process: usize, operations: &[(&str, usize)]) -> String {
    let events = operations.iter().enumerate().flat_map(|(start, (f, value))| {
        [("invoke", start), ("ok", start + 1)].map(|(kind, millis)| {
            format!(
                "{{:process {process} :type :{kind} :f :{f} :value {value} :time {}}}\n",
                millis * 1_000_000
            )
        })
    });
    events.collect()
}

#[test]
fn equal_times_are_concurrent_only_between_clients() {
    let other = without_pauses(0, &[("write", 7), ("write", 8), ("write", 9)]);
    for (read, status) in [(1, 1), (2, 0), (7, 0)] {
        let history = other.clone() + &without_pauses(1, &[("write", 1), ("write", 2), ("read", read)]);
        // The write of 7 can follow that of 2, because one completes when the other is invoked.
        assert_eq!(check(&["-"], &history).0, Some(status), "{history}");
    }
}

#[test]
fn a_process_that_continues_after_info_does_not_order_the_completions_of_others() {
    let status = |others: &[(usize, &str, &str, usize)]| {
        let line = |&(process, f, value, millis): &(usize, &str, &str, usize)| {
            format!("{{:process {process} :type :ok :f :{f} :value {value} :time {millis}000000}}\n")
        };
        let info = "{:process 9 :type :info :f :write :value 9 :time 1000}\n".to_owned();
        let lines: String = [(9, "read", "nil", 1)].iter().chain(others).map(line).collect();
        check(&["-"], &(info + &lines)).0
    };
    // The last read can have begun at the time at which the write of 2 completed.
    let shared = [(0, "write", "1", 2), (0, "write", "2", 4), (1, "read", "1", 4), (1, "read", "1", 5)];
    assert_eq!(status(&shared), Some(2));
    assert_eq!(status(&[shared[0], shared[1], (0, "read", "1", 5)]), Some(1));
    assert_eq!(status(&[shared[0], shared[1], shared[2], (0, "read", "1", 5)]), Some(1));
}

#[test]
fn an_indeterminate_assignment_without_an_invocation_stays_with_its_consumer() {
    let history = r#"{:process 0 :type :ok :f :send :value [[:send "x" [0 1]]] :time 1000000}
{:process 0 :type :ok :f :send :value [[:send "x" [1 2]]] :time 2000000}
{:process 1 :type :ok :f :assign :value ["x"] :time 3000000}
{:process 1 :type :ok :f :poll :value [[:poll {"x" [[0 1] [1 2]]}]] :time 4000000}
{:process 1 :type :info :f :assign :value ["x"] :seek-to-beginning? true :time 5000000}
{:process 1 :type :ok :f :poll :value [[:poll {"x" [[0 1] [1 2]]}]] :time 6000000}
"#;
    let (status, stdout, stderr) = run_text(messenger(&["check", "-w", "kafka", "-"]), history.as_bytes());
    assert_eq!(status, Some(0), "{stdout}{stderr}");
}

#[test]
fn an_indeterminate_transaction_without_an_invocation_stays_in_its_session() {
    // The append of 2 follows that of 1 in its session, but precedes it in the list.
    let history = "{:process 0 :type :ok :f :txn :value [[:append 1 1]] :time 1000000}
{:process 0 :type :info :f :txn :value [[:append 1 2]] :time 2000000}
{:process 0 :type :ok :f :txn :value [[:append 2 1]] :time 3000000}
{:process 1 :type :ok :f :txn :value [[:r 1 [2 1]]] :time 4000000}
";
    let args = ["check", "-w", "txn-list-append", "--consistency-models", "strong-session-serializable", "-"];
    let (status, stdout, stderr) = run_text(messenger(&args), history.as_bytes());
    assert!(status == Some(1) && stdout.contains("G1c-process"), "{stdout}{stderr}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_limit_of_the_process_gives_a_refusal_and_no_abort() {
    let limited = |limit: &str, input: &str, history: &str| {
        let script = format!("ulimit -c 0; ulimit {limit}; {input} | \"$0\" check -w lin-kv -");
        let mut command = std::process::Command::new("bash");
        command.args(["-c", &script, crate::support::messenger_path()]);
        run_text(command, history.as_bytes())
    };
    // Each subset of the concurrent writes is a configuration, and no order has both reads.
    let events = |kind| (0..60).map(move |process| format!("{process} :{kind} :write {}\n", process / 2));
    let reads = [0, 1].map(|value| format!("0 :invoke :read nil\n0 :ok :read {value}\n"));
    let hard: String = events("invoke").chain(events("ok")).chain(reads).collect();

    for limit in ["-v 200000", "-d 60000"] {
        assert_eq!(limited(limit, "cat", VALID).0, Some(0), "{limit}");
        for (input, history, reason) in [
            ("yes '0 :ok :write 1'", "", "the history takes more than"),
            ("cat", &hard, "the check takes too much memory"),
        ] {
            let (status, stdout, stderr) = limited(limit, input, history);
            let is_clear = stderr.contains(reason) && stderr.contains(&format!("`ulimit {limit}`"));
            assert!(status == Some(254) && is_clear, "{status:?} {stdout}{stderr}");
        }
    }
}

#[test]
fn two_clients_with_equal_times_are_ordered_in_one_search() {
    let history =
        without_pauses(0, &[("write", 1), ("read", 2)]) + &without_pauses(1, &[("write", 2), ("read", 1)]);
    assert_eq!(check(&["-"], &history).0, Some(1));
}

#[test]
fn a_wrong_read_among_equal_times_has_its_own_line() {
    let history = without_pauses(0, &[("add", 1), ("read", 1), ("add", 1), ("read", 1), ("add", 1)]);
    let history =
        history.replace("3000000", "2000000").replace("4000000", "2000000").replace("5000000", "2000000");
    let (status, stdout, _) = run_text(messenger(&["check", "-w", "counter", "-"]), history.as_bytes());
    assert!(status == Some(1) && stdout.contains("expected 2 (c0 at 0.002 s, line 8)"), "{stdout}");
}

#[test]
fn a_further_column_is_refused_only_if_it_can_be_the_value() {
    for (workload, columns, expected) in [
        ("lin-kv", ":write\tx\t1", 254),
        ("lin-kv", ":write\t7\tn1", 254),
        ("lin-kv", ":write\t[x 7]\tn1", 0),
        ("lin-kv", ":write [x 7] n1", 0),
        ("lin-kv", ":read\tnil\tn1", 0),
        ("txn-list-append", ":txn\t[[:append 1 2]]\tn1", 0),
        ("counter", ":add\t7\tn1", 0),
        ("counter", ":add\t7\t1", 254),
    ] {
        let history = format!("0\t:invoke\t{columns}\n0\t:ok\t{columns}\n");
        let (status, _, stderr) =
            run_text(messenger(&["check", "-w", workload, "--edn", "-"]), history.as_bytes());
        assert_eq!(
            (status, stderr.contains("line 1")),
            (Some(expected), expected == 254),
            "{columns}: {stderr}"
        );
    }
}

#[test]
fn a_counter_without_final_reads_needs_no_shorter_history() {
    let history = without_pauses(0, &[("add", 1), ("read", 1)]);
    let (status, stdout, _) = run_text(messenger(&["check", "-w", "g-counter", "-"]), history.as_bytes());
    assert!(status == Some(2) && stdout.contains("final") && !stdout.contains("shorter"), "{stdout}");
}

#[test]
fn a_missing_input_is_an_invalid_argument() {
    for (command, expected) in [
        ("check -w lin-kv", "a file with a history"),
        ("test --plan", "a plan"),
        ("explore --plan", "a plan"),
        ("merge", "a file of `explore --summary`"),
    ] {
        let args: Vec<_> = command.split(' ').chain(["no/such/file"]).collect();
        let (status, _, stderr) = run_text(messenger(&args), b"");
        assert!(
            status == Some(254) && stderr.contains(&format!("no/such/file: expected {expected}")),
            "{stderr}"
        );
    }
}

#[test]
fn exit_statuses_are_those_of_jepsen() {
    let (status, stdout, _) = check(&["-"], VALID);
    assert_eq!((status, &*stdout), (Some(0), "valid: 2 operations\n"));
    let (status, stdout, _) = check(&["-"], &VALID.replace(":read, :value [3 1]", ":read, :value [3 2]"));
    assert_eq!(status, Some(1));
    assert!(stdout.starts_with("INVALID: 2 operations\n  anomalies: nonlinearizable\n"), "{stdout}");
    let (status, stdout, _) = check(&["-"], "");
    assert_eq!(status, Some(2));
    assert!(
        stdout
            .starts_with("unknown: 0 operations\n  no operation succeeded, so nothing was checked\n  help: ")
    );
    let (status, _, stderr) = check(&["-"], "{:type :invoke");
    assert_eq!(status, Some(254));
    assert_eq!(
        stderr,
        "messenger: -: line 1: expected the brace that closes this operation, found the end of the file\n"
    );
}

#[test]
fn findings_are_printed_as_json() {
    let (status, stdout, _) =
        check(&["-", "--json"], &VALID.replace("[3 1]", "[3 2]").replacen("[3 2]", "[3 1]", 2));
    let found: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(
        (status, &found["valid"], &found["anomalies"][0]),
        (Some(1), &false.into(), &"nonlinearizable".into())
    );
    assert_eq!((&found["workload"], &found["not"]), (&"lin-kv".into(), &Value::Array(Vec::new())));
}

#[test]
fn a_history_converted_to_edn_gets_the_same_verdict() {
    let store = folder("edn");
    let args = ["test", "-w", "broadcast", "--sim", "--seed", "1", "--store", store.to_str().unwrap()];
    assert!(run(messenger(&args), b"").status.success());
    let history = store.join("latest/history.jsonl");
    let check =
        |args: &[&str], input: &[u8]| run(messenger(&[&["check", "-w", "broadcast"], args].concat()), input);
    let edn = check(&["--edn", history.to_str().unwrap()], b"");
    assert!(edn.status.success() && edn.stdout.starts_with(b"{:index 0, :time "));
    let (ours, jepsens) = (check(&[history.to_str().unwrap()], b""), check(&["-"], &edn.stdout));
    assert_eq!(ours.status.code(), Some(0));
    assert_eq!(ours.stdout, jepsens.stdout);
    let trace = run(messenger(&["trace", store.join("latest/journal.jsonl").to_str().unwrap()]), b"");
    assert!(trace.status.success() && trace.stdout.windows(12).any(|of| of == b"broadcast_ok"));
}

#[test]
fn a_history_with_names_and_without_times_gets_a_report() {
    let folder = folder("report");
    let history = r#"{:type :invoke, :process 0, :f :write, :value ["k" 1]}
{:type :ok, :process 0, :f :write, :value ["k" 1]}
{:type :invoke, :process "<b>", :f :read, :value ["k" nil]}
{:type :ok, :process "<b>", :f :read, :value ["k" 2]}
"#;
    let (status, stdout, stderr) = check(&["-", "--report", folder.to_str().unwrap()], history);
    assert_eq!(status, Some(1), "{stdout}{stderr}");
    assert!(stdout.contains("<b> read 2 (line 3 to line 4) on key k"), "{stdout}");
    let page = fs::read_to_string(folder.join("index.html")).unwrap();
    for text in ["&lt;b&gt; read 2", "\"\\u003cb>\"", "key k", "\"lines\":[1,2,3,4]"] {
        assert!(page.contains(text), "{text} is not in {page}");
    }
    assert!(folder.join("picture-1.svg").exists() && folder.join("results.json").exists());
}
