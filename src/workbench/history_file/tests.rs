//! An example of each rule for events, their pairing and their values.

use std::collections::BTreeMap;

use super::*;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Completion;
use crate::workbench::history::{ErrorKind, Invocation, Outcome};
use crate::workbench::workload::counter::PnCounter;
use crate::workbench::workload::g_set::GSet;
use crate::workbench::workload::lin_kv::LinKv;
use crate::workbench::workload::list_append::ListAppend;
use crate::workbench::workload::queue::Queue;

fn recorded(workload: &dyn Workload, lines: &[&str]) -> Result<Recorded, String> {
    super::read(lines.join("\n").as_bytes(), workload, Limits::default(), Values::Any)
        .map_err(|error| error.to_string())
}

/// Returns the operations with their results as `read [3,null] -> [3,1]`, or the error.
fn operations(workload: &dyn Workload, lines: &[&str]) -> Vec<String> {
    let Recorded { histories, names, .. } = match recorded(workload, lines) {
        Ok(recorded) => recorded,
        Err(error) => return vec![error],
    };
    let describe = |invocation: Invocation| match invocation.answer() {
        Some(result) => format!("{} -> {result}", invocation.operation),
        None => format!("{} -> {:?}", invocation.operation, invocation.outcome.completion()),
    };
    histories.iter().flat_map(|(_, history)| names.history(history)).map(describe).collect()
}

fn error(lines: &[&str]) -> Option<String> {
    recorded(&LinKv, lines).err()
}

/// Reads a write that ended as `info` with this error.
fn with_error(error: &str) -> Invocation {
    let line = format!("0 :info :write [3 1] {error}");
    recorded(&LinKv, &[&line]).unwrap().histories.remove(0).1.remove(0)
}

#[test]
fn edn_json_and_log_lines_have_the_same_events() {
    for line in [
        "{:process 0, :type :ok, :f :write, :value [3 1]}",
        r#"{"process": "0", "type": " OK ", "f": "put", "value": [3, 1]}"#,
        "0\t:ok\t:write\t[3 1]",
        "INFO  jepsen.util - 0 :ok :w [3 1]",
    ] {
        assert_eq!(operations(&LinKv, &[line]), ["write [3,1] -> [3,1]"], "{line}");
    }
}

#[test]
fn only_a_line_with_a_prefix_can_be_another_message() {
    assert_eq!(error(&["INFO jepsen - starting :now"]), None);
    assert_eq!(
        error(&["starting :now"]).unwrap(),
        "line 1: expected a process, a type, f and a value, found something else"
    );
}

#[test]
fn another_version_is_refused() {
    let with_version = |version| error(&[&format!("{{:type :invoke :f :read :version {version}}}")]);
    assert_eq!(with_version(1), None);
    assert_eq!(
        with_version(2).unwrap(),
        "line 1: expected version 1 of history.jsonl, found 2, which needs a newer messenger"
    );
    assert_eq!(error(&["{:version 2 :kind :begin}"]), with_version(2));
}

#[test]
fn a_process_is_a_name_or_a_number_from_zero() {
    assert_eq!(error(&["0 :invoke :read nil", "reader :invoke :read nil"]), None);
    assert_eq!(error(&["12 :invoke :read nil", "\"012\" :invoke :read nil"]), None);
    assert_eq!(
        error(&["-1 :invoke :read nil"]).unwrap(),
        "line 1: expected process to be a number from 0 on, or a name, found -1"
    );
}

#[test]
fn the_nemesis_is_skipped() {
    assert_eq!(error(&[":nemesis :info :kill nil"]), None);
    assert_eq!(
        error(&[":killer :info :kill nil"]).unwrap(),
        r#"line 1: expected f to be read or write or cas, found "kill""#
    );
}

#[test]
fn a_cut_file_is_refused_if_the_workload_has_a_final_phase() {
    let cut = [":nemesis :info :history-is-cut nil"];
    assert!(recorded(&GSet, &cut).is_err());
    assert!(recorded(&LinKv, &cut).is_ok());
}

#[test]
fn a_timeout_has_the_word_of_jepsen_or_the_text_of_this_crate() {
    for error in [":net-timeout", "\"no answer in time\""] {
        assert_eq!(with_error(error).outcome, Outcome::Silence { is_indefinite: true });
    }
    assert_eq!(with_error("[:net-timeout \"later\"]").outcome, Outcome::Info("net-timeout: later".into()));
}

#[test]
fn only_a_timeout_is_written_as_net_timeout() {
    for error in [":net-timeout", r#""a \"net-timeout\"\n""#] {
        let mut edn = Vec::new();
        write_edn(&[with_error(error)], &LinKv, &BTreeMap::new(), &mut edn).unwrap();
        assert!(edn.ends_with(format!(":value [3 1], :error {error}}}\n").as_bytes()), "{error}");
    }
}

#[test]
fn an_error_has_a_kind_only_in_its_exact_form() {
    assert_eq!(with_error(":empty").error, Some(ErrorKind::QueueEmpty));
    assert_eq!(with_error(":not-empty").error, None);
    assert_eq!(with_error("\"error 11: busy\"").error, Some(ErrorKind::Code(ErrorCode(11))));
    assert_eq!(with_error("\"an error 11: busy\"").error, None);
}

#[test]
fn all_events_have_the_same_kind_of_time() {
    let with_time =
        |time| error(&["{:type :invoke :f :read :time 1}", &format!("{{:type :ok :f :read :time {time}}}")]);
    assert_eq!(with_time("1.5"), None);
    assert_eq!(with_time("nil").unwrap(), "line 2: expected time to be a number, as on line 1, found none");
    assert!(with_time("\"2026-01-31T12:00:00Z\"").unwrap().ends_with("found a date"));
}

#[test]
fn a_completion_is_not_before_its_invocation() {
    let at =
        |time| error(&["{:type :invoke :f :read :time 5}", &format!("{{:type :ok :f :read :time {time}}}")]);
    assert_eq!(at(5), None);
    assert!(at(4).unwrap().ends_with("found an earlier time"));
}

#[test]
fn all_events_have_a_process_or_none_has() {
    let with_process =
        |process| error(&["{:type :invoke :f :read}", &format!("{{:type :ok :f :read :process {process}}}")]);
    assert_eq!(with_process("nil"), None);
    assert_eq!(with_process("0").unwrap(), "line 2: expected no process, as on line 1, found one");
}

#[test]
fn a_process_has_one_operation_at_a_time() {
    assert!(error(&["0 :invoke :read nil", "0 :invoke :read nil"]).is_some());
    assert_eq!(error(&["0 :invoke :read nil", "1 :invoke :read nil"]), None);
}

#[test]
fn a_process_has_no_operation_after_an_info() {
    assert!(error(&["0 :invoke :read nil", "0 :info :read nil", "0 :invoke :read nil"]).is_some());
    assert_eq!(error(&["0 :invoke :read nil", "0 :fail :read nil", "0 :invoke :read nil"]), None);
}

#[test]
fn a_completion_has_the_kind_of_its_invocation() {
    assert!(error(&["0 :invoke :read nil", "0 :ok :write 1"]).is_some());
    assert_eq!(error(&["0 :invoke :read nil", "0 :ok :get 1"]), None);
}

#[test]
fn a_process_has_all_invocations_or_none() {
    assert!(error(&["0 :invoke :read nil", "0 :ok :read 1", "0 :ok :read 1"]).is_some());
    assert!(error(&["0 :ok :read 1", "0 :invoke :read nil"]).is_some());
    assert_eq!(error(&["0 :ok :write 1", "0 :ok :write 2"]), None);
}

#[test]
fn a_register_needs_neither_processes_nor_keys() {
    let lines = [
        "{:type :invoke :f :write :value 1}",
        "{:type :invoke :f :write :value 2}",
        "{:type :invoke :f :cas :value [2 3]}",
        "{:type :ok :f :write :value 2}",
        "{:type :ok :f :cas :value [2 3]}",
    ];
    assert_eq!(
        operations(&LinKv, &lines),
        ["write [0,1] -> Info", "write [0,2] -> 2", "cas [0,[2,3]] -> [2,3]"]
    );

    for completion in [lines[3], "{:type :fail :f :write :value 2}"] {
        let keyed =
            ["{:type :invoke :f :write :value [0 2]}", "{:type :invoke :f :write :value [1 2]}", completion];
        assert!(operations(&LinKv, &keyed)[0].contains("2 open operations"), "{completion}");
    }

    let without_value = ["{:type :invoke :f :write :value nil}", lines[1], "{:type :fail :f :write}"];
    assert!(operations(&LinKv, &without_value)[0].contains("2 open operations"));
    assert_eq!(operations(&LinKv, &without_value[1..]), ["write [0,2] -> Fail"]);
}

#[test]
fn without_processes_a_completion_can_have_names_and_nil() {
    for (workload, operation) in [
        (&LinKv as &dyn Workload, r#":f :write :value ["a" 1]"#),
        (&LinKv, r#":f :write :value [1 "a"]"#),
        (&LinKv, ":f :write :value [1 nil]"),
        (&LinKv, ":f :cas :value [1 [nil 2]]"),
        (&GSet, r#":f :add :value "x""#),
    ] {
        let lines = |process| ["invoke", "ok"].map(|kind| format!("{{:type :{kind} {process} {operation}}}"));
        let read = |process| operations(workload, &lines(process).each_ref().map(String::as_str));
        assert_eq!(read(""), read(":process 0"), "{operation}");
    }
}

#[test]
fn without_processes_a_completion_belongs_to_the_only_matching_invocation() {
    let completed_by = |completion| {
        let first = "{:type :invoke :f :read :value [1 nil]}";
        operations(&LinKv, &[first, "{:type :invoke :f :read :value [2 nil]}", completion])
    };
    assert_eq!(
        completed_by("{:type :ok :f :read :value [2 7]}"),
        ["read [1,null] -> Info", "read [2,null] -> [2,7]"]
    );
    assert_eq!(
        completed_by("{:type :fail :f :read :value [1 nil]}"),
        ["read [1,null] -> Fail", "read [2,null] -> Info"]
    );
    assert!(completed_by("{:type :ok :f :read :value [3 7]}")[0].ends_with("before its end, found none"));
    assert!(
        completed_by("{:type :ok :f :read :value 7}")[0].ends_with("2 open operations that it can complete")
    );
}

#[test]
fn without_processes_the_key_selects_the_add() {
    let lines = [
        "{:type :invoke :f :add :value [1 7]}",
        "{:type :invoke :f :add :value [2 7]}",
        "{:type :invoke :f :add :value [2 8]}",
        "{:type :ok :f :add :value [2 7]}",
        "{:type :fail :f :add :value [1 7]}",
    ];
    assert_eq!(operations(&GSet, &lines), ["add 7 -> Fail", "add 7 -> 7", "add 8 -> Info"]);
}

#[test]
fn without_processes_a_fail_or_info_can_lack_its_value() {
    for (workload, f, value) in [
        (&LinKv as &dyn Workload, "write", "4"),
        (&LinKv, "cas", "[4 5]"),
        (&GSet, "add", "4"),
        (&Queue, "enqueue", "4"),
    ] {
        for (kind, completion) in [("fail", Completion::Fail), ("info", Completion::Info)] {
            let invoke = |key| format!("{{:type :invoke :f :{f} :key {key} :value {value}}}");
            let end = format!("{{:type :{kind} :f :{f} :key 2}}");
            let histories = recorded(workload, &[&invoke(1), &invoke(2), &end]).unwrap().histories;

            let file = histories.iter().flat_map(|(_, history)| history);
            let ends: Vec<_> = file.map(|own| own.is_complete().then(|| own.outcome.completion())).collect();
            assert_eq!(ends, [None, Some(completion)], "{end}");
        }
    }
}

#[test]
fn a_cas_needs_its_key_and_values_in_a_file_with_keys() {
    let expected = |line, keyed_line, found| {
        let form = "the value of a cas to be [key, [from, to]]";
        Some(format!("line {line}: expected {form}, because line {keyed_line} has a key, found {found}"))
    };
    assert_eq!(error(&["0 :ok :write [3 1]", "0 :ok :cas [3 nil]"]), expected(2, 1, "[3,null]"));
    assert_eq!(error(&["0 :ok :cas [1 2]", "0 :ok :write [3 1]"]), expected(1, 2, "[1,2]"));
    assert_eq!(error(&["{:type :invoke :f :cas :key 3 :value 1}"]), expected(1, 1, "[3,1]"));
    assert_eq!(error(&["0 :ok :write 3", "0 :ok :cas [3 nil]"]), None);
    assert_eq!(error(&["0 :ok :write [3 1]", "0 :fail :cas [3 nil]"]), None);
    assert_eq!(error(&["0 :invoke :cas [3 [1 2]]", "0 :ok :cas [1 2]"]), None);
}

#[test]
fn a_write_needs_its_key_in_a_file_with_keys() {
    let expected =
        "line 2: expected the value of a write to be [key, value], because line 1 has a key, found 5";
    assert_eq!(error(&["0 :ok :write [3 1]", "0 :ok :write 5"]).unwrap(), expected);
    assert!(error(&["0 :ok :write [3 1]", "0 :ok :write nil"]).is_some());
    assert_eq!(error(&["0 :ok :write [3 1]", "0 :info :write nil"]), None);
}

#[test]
fn without_processes_nil_is_a_missing_value_unless_an_invocation_has_it() {
    for (workload, events) in [
        (&LinKv as &dyn Workload, &[("invoke", "cas", "[3 [1 2]]"), ("fail", "cas", "[3 nil]")][..]),
        (
            &Queue,
            &[("invoke", "enqueue", "[1 nil]"), ("invoke", "enqueue", "[1 5]"), ("ok", "enqueue", "[1 nil]")],
        ),
    ] {
        let lines: Vec<_> = events
            .iter()
            .map(|(kind, f, value)| format!("{{:type :{kind} :f :{f} :value {value}}}"))
            .collect();
        let recorded = recorded(workload, &lines.iter().map(String::as_str).collect::<Vec<_>>()).unwrap();
        assert!(recorded.histories[0].1[0].is_complete(), "{lines:?}");
    }
}

#[test]
fn a_register_without_a_key_has_the_key_zero() {
    assert_eq!(operations(&LinKv, &["0 :invoke :read nil", "0 :ok :read 7"]), ["read [0,null] -> [0,7]"]);
    assert_eq!(operations(&LinKv, &["0 :ok :cas [1 2]"]), ["cas [0,[1,2]] -> [1,2]"]);
    assert_eq!(operations(&LinKv, &["0 :ok :write [1 2]"]), ["write [1,2] -> [1,2]"]);
}

#[test]
fn an_empty_string_beside_a_key_is_no_value() {
    let lines = ["{:type :invoke :f :get :key :k}", r#"{:type :ok :f :get :key :k :value ""}"#];
    assert_eq!(operations(&LinKv, &lines), [r#"read ["k",null] -> ["k",null]"#]);
}

#[test]
fn micro_operations_can_have_long_names_and_no_value() {
    assert_eq!(
        operations(&ListAppend, &["0 :invoke :any [[:read :x]]"]),
        [r#"txn [["r","x",null]] -> Info"#]
    );
    assert!(recorded(&ListAppend, &["0 :invoke :txn [[:read nil]]"]).is_err());
    assert!(recorded(&ListAppend, &["0 :invoke :txn [[:read 1 nil nil]]"]).is_err());
}

#[test]
fn each_key_of_a_set_has_its_own_history() {
    let keys = |lines: &[&str]| -> Vec<_> {
        recorded(&GSet, lines).unwrap().histories.iter().map(|(key, _)| *key).collect()
    };
    assert_eq!(keys(&["0 :ok :add [1 7]", "0 :ok :add [2 7]"]), [Some(1), Some(2)]);
    assert_eq!(keys(&["0 :ok :add [1 7]", "0 :ok :add [1 8]"]), [None]);
    assert_eq!(keys(&[]), [None]);
}

#[test]
fn beside_keyed_values_only_a_failed_read_can_lack_its_key() {
    assert!(recorded(&GSet, &["0 :ok :add [1 7]", "0 :fail :read nil"]).is_ok());
    assert!(recorded(&GSet, &["0 :ok :add [1 7]", "0 :fail :add 7"]).is_err());
}

#[test]
fn a_set_of_two_elements_is_not_a_key_with_a_value() {
    let result = |line| operations(&GSet, &["0 :invoke :read nil", line]);
    assert_eq!(result("0 :ok :read [:a :b]"), [r#"read -> ["a","b"]"#]);
    assert_eq!(result("0 :ok :read [:a [:b]]"), [r#"read -> ["b"]"#]);
}

#[test]
fn an_amount_can_have_a_zero_fraction_but_no_quotes() {
    assert_eq!(operations(&PnCounter, &["0 :ok :add 3.0"]), ["add 3 -> 3.0"]);
    for line in ["0 :ok :add 3.5", "0 :ok :add \"2\"", "0 :ok :read \"2\""] {
        assert!(recorded(&PnCounter, &[line]).is_err(), "{line}");
    }
}

#[test]
fn an_increment_or_decrement_is_an_add() {
    for (operation, expected) in [
        (":increment 2", "add 2"),
        (":decrement 2", "add -2"),
        (":decrement -2", "add 2"),
        (":inc nil", "add 1"),
        (":dec nil", "add -1"),
        (":decrement [7 2]", "add -2"),
        (":decrement [7 nil]", "add -1"),
    ] {
        let line = format!("0 :invoke {operation}");
        assert_eq!(operations(&PnCounter, &[&line]), [format!("{expected} -> Info")]);
    }
    assert!(recorded(&PnCounter, &["0 :invoke :decrement -9223372036854775808"]).is_err());
    assert!(recorded(&GSet, &["0 :invoke :increment 1"]).is_err());
}

#[test]
fn the_value_of_a_failure_can_report_an_empty_queue() {
    let kind = |lines: &str| recorded(&Queue, &[lines]).unwrap().histories[0].1[0].error;
    assert_eq!(kind("0 :invoke :dequeue nil\n0 :fail :dequeue :exhausted"), Some(ErrorKind::QueueEmpty));
    assert_eq!(kind("0 :invoke :dequeue nil\n0 :fail :dequeue :timeout"), None);
    assert_eq!(kind("0 :invoke :enqueue :empty\n0 :fail :enqueue :empty"), None);
}

#[test]
fn several_processes_without_invocations_have_no_order() {
    let line = |lines: &[&str]| recorded(&LinKv, lines).unwrap().names.unordered_line;
    assert_eq!(line(&["0 :ok :write 1", "0 :ok :read 1"]), None);
    assert_eq!(line(&["0 :invoke :write 1", "1 :ok :read 1"]), Some(2));
    assert_eq!(line(&["{:type :ok :f :write :value 1}", "{:type :ok :f :read :value 1}"]), Some(1));
}

#[test]
fn further_text_is_refused_only_if_it_can_belong_to_the_value() {
    for (workload, line, is_read) in [
        (&LinKv as &dyn Workload, "0\t:invoke\t:write\t[x 7]\tn1", true),
        (&LinKv, "0\t:invoke\t:write\t[x 7]\t12", true),
        (&LinKv, "0 :invoke :write [x 7] n1", true),
        (&LinKv, "0 :invoke :write [t 1] 7", false),
        (&LinKv, "0\t:invoke\t:write\tx\t7", false),
        (&GSet, "0 :ok :read [1 2] 9", false),
        (&PnCounter, "0\t:invoke\t:add\t5\t1.5ms", true),
        (&PnCounter, "0\t:invoke\t:add\t5\t{:node \"n1\"}", true),
        (&PnCounter, "0\t:invoke\t:add\t5\t2", false),
    ] {
        assert_eq!(recorded(workload, &[line]).is_ok(), is_read, "{line}");
    }
}
