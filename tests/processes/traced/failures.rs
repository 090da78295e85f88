//! Failures that later commands repeat: `test --last`, `explore --regressions` and `test --plan FOLDER`.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{folder, python, run_in};

/// An echo node, and a broadcast node that stores nothing. Its argument is its bug: `wrong`, `crash`, or `slow`.
const NODE: &str = "
import json, sys, time
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    reply = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'])
    if body['type'] == 'read':
        if 'crash' in sys.argv: sys.exit(3)
        reply['messages'] = []
    if 'echo' in body:
        if 'crash' in sys.argv: sys.exit(3)
        if 'slow' in sys.argv: time.sleep(0.1)
        reply['echo'] = 'x' if 'wrong' in sys.argv else body['echo']
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)
";

const TEST: &str = "test -w echo --node-count 1 --time-limit 1 --sim --bin ./node.py";
const SHORT_PLAN: &str = r#"{"workload": "echo", "time_limit": "1s"}"#;
const LAST: &str = "test --last --bin ./node.py";
const EXPLORE: &str =
    "explore -w echo --node-count 1 --nemesis none --seeds 1 --regressions saved --bin ./node.py";

fn with_node(name: &str) -> Option<PathBuf> {
    let root = folder(name);
    python(&root.join("node.py"), NODE).map(|()| root)
}

fn write_suite(root: &Path, test: &str) {
    let task = format!("name = 'a'\nabout = 'a'\ntest = '{test}'");
    fs::write(root.join("suite.toml"), format!("about = 'a'\n[[task]]\n{task}")).unwrap();
}

fn read(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

/// The line with which `--last` names the latest report.
fn repeating_latest(root: &Path) -> String {
    format!("repeating store/{}", fs::read_link(root.join("store/latest")).unwrap().display())
}

#[track_caller]
fn assert_has(output: &str, part: &str) {
    assert!(output.contains(part), "{part} is not in {output}");
}

#[test]
fn last_repeats_the_newest_failure_also_after_it_has_passed() {
    let Some(root) = with_node("last") else { return };
    assert_has(&run_in(&root, LAST, 254), "store has no failed test");
    run_in(&root, TEST, 0);
    assert_has(&run_in(&root, LAST, 254), "store has no failed test");

    run_in(&root, &format!("{TEST} -- wrong"), 1);
    assert_has(&run_in(&root, "test --last", 254), "--bin is missing");
    assert_has(&run_in(&root, &format!("{LAST} -- wrong"), 1), "messenger test --plan store/echo/");

    run_in(&root, &format!("{TEST} -- crash"), 255);
    let crash = repeating_latest(&root);
    for _ in 0..2 {
        let output = run_in(&root, LAST, 0);
        assert_has(&output, &crash);
        assert_has(&output, "in virtual time");
    }
}

#[test]
fn last_runs_the_whole_test_after_a_crash_and_its_plan_alone_cannot_pass() {
    let Some(root) = with_node("whole") else { return };
    run_in(&root, &format!("{TEST} --rate 50 -- crash"), 255);
    let report = Path::new("store").join(fs::read_link(root.join("store/latest")).unwrap());
    assert_has(&run_in(&root, LAST, 0), "as a whole");
    assert!(read(&root.join("store/latest/plan.json"))["operations"].as_array().unwrap().len() > 20);

    // The plan of the repetition is as short as the first one.
    for plan in [report.to_str().unwrap(), "store/latest"] {
        assert_has(
            &run_in(&root, &format!("test --sim --bin ./node.py --plan {plan}"), 2),
            "only the first part of a test",
        );
    }

    let search = format!("explore --seeds 1 --bin ./node.py --plan {}", report.display());
    assert_has(&run_in(&root, &search, 255), "only the first part of a test");
    run_in(&root, "clean", 0);
    assert_has(&run_in(&root, LAST, 0), "as a whole");

    run_in(&root, &format!("test --sim --bin ./node.py --plan {} -- crash", report.display()), 255);
    assert_has(&run_in(&root, LAST, 0), "as a whole");

    run_in(&root, "explore -w echo --nemesis none --seeds 1 --bin false", 1);
    run_in(&root, LAST, 2);
    run_in(&root, &format!("{EXPLORE} -- crash"), 1);
    // A probe causes this crash, so the reduced plan has no operation, and would pass a wrong node.
    run_in(&root, LAST, 2);
    run_in(&root, &format!("{EXPLORE} -- wrong"), 1);
    assert_has(&run_in(&root, LAST, 0), "only the reduced test has passed");
}

#[test]
fn a_reduced_crash_in_a_final_read_needs_no_operation() {
    let Some(root) = with_node("final") else { return };
    run_in(&root, "explore -w broadcast --nemesis none --seeds 1 --bin ./node.py -- crash", 1);
    assert_eq!(read(&root.join("store/latest/plan.json"))["operations"], json!([]));
    run_in(&root, &format!("{LAST} -- crash"), 255);
    assert_has(&run_in(&root, LAST, 0), "only the reduced test has passed");
}

#[test]
fn a_crash_of_a_test_that_is_saved_without_operations_has_no_gap() {
    let Some(root) = with_node("emptied") else { return };
    run_in(&root, "test --sim -w broadcast --node-count 1 --seed 1 --bin ./node.py -- crash", 255);
    run_in(&root, "explore --last --regressions saved --bin ./node.py -- crash", 1);
    assert_eq!(read(&root.join("store/latest/plan.json"))["operations"], json!([]));
    run_in(&root, "test --sim --strict --plan saved --bin ./node.py", 0);
}

#[test]
fn a_file_for_results_replaces_no_program_and_no_plan() {
    let Some(root) = with_node("results") else { return };
    fs::write(root.join("plan.json"), r#"{"workload": "echo"}"#).unwrap();
    let files = || ["node.py", "plan.json"].map(|name| fs::read(root.join(name)).unwrap());
    let before = files();
    for words in [
        "test -w echo --sim --junit ./node.py --bin true -- -h",
        "explore --seeds 1 --summary node.py",
        "explore --seeds 1 --plan plan.json --summary ./plan.json",
        "explore --seeds 1 --plan . --summary plan.json",
        "grade gossip-glomers --task 1 --sim --csv node.py",
    ] {
        assert_has(&run_in(&root, words, 254), "has not written it");
        assert_eq!(files(), before, "{words}");
    }
}

#[test]
fn a_file_of_another_program_is_saved_before_results_replace_it() {
    let root = folder("copies");
    for (words, name, texts) in [
        ("explore -w echo --seeds 1 --summary", "keep.json", ["{\n  \"search\": \"x\"}", "[]"]),
        (
            "test -w echo --sim --time-limit 1 --junit",
            "pom.xml",
            ["<project/>", "<testsuites name=\"pytest\"/>"],
        ),
        (
            "grade gossip-glomers --task 1 --sim --csv",
            "roster.csv",
            ["name,id", "submission,points,maximum,errors,comment"],
        ),
    ] {
        let copy = |number: usize| fs::read_to_string(root.join(format!("{name}.~{number}~"))).ok();
        for text in texts {
            fs::write(root.join(name), text).unwrap();
            run_in(&root, &format!("{words} {name} --bogus"), 254);
            assert_has(&run_in(&root, &format!("{words} {name}"), 0), &format!("is saved in {name}.~"));
        }
        run_in(&root, &format!("{words} {name}"), 0);
        assert_eq!([1, 2, 3].map(copy), [Some(texts[0].to_owned()), Some(texts[1].to_owned()), None]);
    }
}

#[test]
fn the_report_of_a_check_saves_foreign_files_and_two_flags_share_no_file() {
    let root = folder("check-copies");
    run_in(&root, "test -w echo --sim --time-limit 1", 0);
    fs::write(root.join("index.html"), "mine").unwrap();
    fs::copy(root.join("store/latest/history.jsonl"), root.join("results.json")).unwrap();
    run_in(&root, "check -w echo results.json --report .", 0);
    assert!(!run_in(&root, "check -w echo results.json.~1~ --report .", 0).contains("is saved"));
    assert_eq!(fs::read_to_string(root.join("index.html.~1~")).unwrap(), "mine");

    let stale =
        "{:type :invoke :f :read :value [0 nil] :process 0}\n{:type :ok :f :read :value [0 1] :process 0}";
    fs::write(root.join("stale.edn"), stale).unwrap();
    fs::write(root.join("picture-1.svg"), "mine").unwrap();
    for is_saved in [true, false] {
        let output = run_in(&root, "check -w lin-kv stale.edn --report .", 1);
        assert_eq!(output.contains("is saved in ./picture-1.svg.~"), is_saved, "{output}");
    }

    run_in(&root, "check -w echo store/latest/history.jsonl --report store/latest", 0);
    assert!(
        ["index.html.~1~", "results.json.~1~"]
            .iter()
            .all(|name| root.join("store/latest").join(name).exists())
    );

    assert_has(&run_in(&root, "explore -w echo --summary both --junit both", 254), "names this file too");
}

#[test]
fn a_file_has_at_most_a_hundred_copies() {
    let root = folder("many-copies");
    for name in (1..=100).map(|number| format!("a.json.~{number}~")).chain(["a.json".to_owned()]) {
        fs::write(root.join(&name), &name).unwrap();
    }
    assert_has(&run_in(&root, "explore -w echo --seeds 1 --summary a.json", 254), "100 other copies exist");
    fs::remove_file(root.join("a.json.~100~")).unwrap();
    run_in(&root, "explore -w echo --seeds 1 --summary a.json", 0);
}

#[test]
fn a_plan_without_operations_verifies_no_node() {
    let Some(root) = with_node("empty") else { return };
    fs::write(root.join("plan.json"), r#"{"workload": "echo", "operations": []}"#).unwrap();
    let output = run_in(&root, "test --sim --plan plan.json --bin ./node.py -- wrong", 0);
    assert_has(&output, "\nnot verified: ");
    assert!(!output.contains("Everything looks good"), "{output}");

    fs::create_dir(root.join("saved")).unwrap();
    fs::rename(root.join("plan.json"), root.join("saved/empty.json")).unwrap();
    assert_has(
        &run_in(&root, "test --sim --plan saved --bin ./node.py", 0),
        "passed; not verified: 1 test\n",
    );

    assert_has(
        &run_in(&root, "test --sim --plan saved/empty.json --node default --json --junit j.xml", 0),
        "not verified: ",
    );
    assert_has(&fs::read_to_string(root.join("j.xml")).unwrap(), "<system-out>not verified: ");
}

#[test]
fn a_short_plan_is_not_verified_unless_its_operations_run() {
    let Some(root) = with_node("unstarted") else { return };
    let echo = r#"{"at": "0s", "worker": 0, "f": "echo", "value": "a"}"#;
    let plan = format!(
        r#"{{"workload": "echo", "nodes": 1, "time_limit": "50ms", "operations": [{echo}, {echo}]}}"#
    );
    fs::create_dir(root.join("saved")).unwrap();
    fs::write(root.join("saved/two.json"), plan).unwrap();

    let test = "test --sim --plan saved --bin ./node.py";
    assert!(run_in(&root, test, 0).contains("\n1 of 1 plan passed\n"));
    let output = run_in(&root, &format!("{test} -- slow"), 0);
    assert_has(
        &output,
        "\nnot verified: an operation of the plan did not start\n1 of 1 plan passed; not verified: 1",
    );

    let write = r#""operations": [{"at": "0s", "worker": 0, "f": "broadcast", "value": 1}]"#;
    let fields =
        r#""workload": "broadcast", "nodes": 1, "time_limit": "1s", "faults": ["pause n0 at 0s for 2ms"]"#;
    fs::write(root.join("one.json"), format!("{{{fields}, {write}}}")).unwrap();
    python(
        &root.join("deaf.py"),
        &NODE.replace("    if 'echo' in body:", "    if 'message' in body: continue\n    if 'echo' in body:"),
    )
    .unwrap();
    assert_has(
        &run_in(&root, "test --sim --plan one.json --bin ./deaf.py", 0),
        "no operation of the plan succeeded",
    );
}

#[test]
fn a_plan_is_not_verified_unless_its_faults_have_an_effect() {
    let Some(root) = with_node("idle-fault") else { return };
    let echo = r#""operations": [{"at": "0s", "worker": 0, "f": "echo", "value": "a"}]"#;
    for (fault, is_verified) in [
        ("partition n0|n1 at 0s for 1s", false),
        ("pause n1 at 5s for 1s", false),
        ("pause n1 at 0s for 1s", true),
        ("power-loss n1 at 0s for 1s", true),
    ] {
        let plan = format!(
            r#"{{"workload": "echo", "nodes": 2, "time_limit": "2s", "faults": ["{fault}"], {echo}}}"#
        );
        fs::write(root.join("plan.json"), plan).unwrap();
        for task in ["", " --task 1"] {
            let output = run_in(&root, &format!("test --sim --plan plan.json --bin ./node.py{task}"), 0);
            assert_eq!(!output.contains("\nnot verified: the fault `"), is_verified, "{output}");
        }
    }
}

#[test]
fn junit_says_why_a_pass_does_not_verify_the_users_node() {
    let Some(root) = with_node("junit-gaps") else { return };
    let own = Some("the nodes are messenger's own");
    for (command, gap) in [
        (TEST.to_owned(), None),
        (format!("{TEST} --rate 0"), Some("the test has no operation")),
        ("test -w echo --time-limit 1 --sim".to_owned(), own),
        (format!("{TEST} --node-count 2 --concurrency 1"), Some("the test has fewer clients")),
        ("test --task 1 --test-count 1 --sim --bin ./node.py".to_owned(), Some("the task is changed")),
        ("explore --task 1 --seeds 1 --rate 9 --bin ./node.py".to_owned(), Some("the task is changed")),
        (format!("{EXPLORE} --node-count 2 --concurrency 1"), Some("the test has fewer clients")),
        (EXPLORE.to_owned(), None),
        ("explore -w echo --seeds 1".to_owned(), own),
        ("grade gossip-glomers --task 1 --sim".to_owned(), own),
        ("grade gossip-glomers --task 1 --sim --bin ./node.py".to_owned(), None),
        (
            "grade gossip-glomers --task 1 --sim --bin ./node.py --seeds 1".to_owned(),
            Some("--seeds leaves out"),
        ),
    ] {
        run_in(&root, &format!("{command} --junit j.xml"), 0);
        let xml = fs::read_to_string(root.join("j.xml")).unwrap().replace("&#39;", "'");
        let remark = xml.split_once("<system-out>not verified: ").map(|(_, remark)| remark);
        assert_eq!(remark.is_some(), gap.is_some(), "{command}: {xml}");
        assert!(remark.unwrap_or_default().starts_with(gap.unwrap_or_default()), "{command}: {xml}");
    }
}

#[test]
fn a_long_saved_plan_is_verified_if_any_fault_has_an_effect() {
    let Some(root) = with_node("long-plan") else { return };
    let operations = vec![json!({"at": "0s", "worker": 0, "f": "echo", "value": "a"}); 21];
    let faults = ["partition n0|n1 at 0s for 1s", "pause n1 at 0s for 1s"];
    for count in [1, 2] {
        let plan = json!({
            "workload": "echo", "nodes": 2, "requires_progress": true, "faults": faults[..count], "operations": operations,
        });
        fs::write(root.join("plan.json"), plan.to_string()).unwrap();
        let output = run_in(&root, "test --sim --plan plan.json --bin ./node.py", 0);
        assert_eq!(output.contains("not verified"), count == 1, "{output}");
    }
}

#[test]
fn a_file_with_the_name_of_a_reports_plan_hides_no_other_plan() {
    let Some(root) = with_node("hidden-plans") else { return };
    fs::create_dir(root.join("saved")).unwrap();
    fs::write(root.join("saved/plan.json"), SHORT_PLAN).unwrap();
    fs::write(root.join("saved/package.json"), "{}").unwrap();
    let test = "test --sim --plan saved --bin ./node.py";
    run_in(&root, test, 0);

    fs::write(root.join("saved/LOST.JSON"), r#"{"workload": "broadcast", "time_limit": "3s"}"#).unwrap();
    assert_has(&run_in(&root, test, 1), "1 of 2 plans passed");
    let search = run_in(&root, "explore --plan saved --seeds 1 --bin ./node.py", 0);
    assert_has(&search, "--plan saved skips LOST.JSON and package.json");

    write_suite(&root, "--plan saved");
    assert_has(&run_in(&root, "grade suite.toml --sim --bin ./node.py", 0), "--plan saved skips LOST.JSON");
}

#[test]
fn a_damaged_plan_beside_a_plan_json_is_an_error() {
    let root = folder("damaged-plan");
    fs::write(root.join("plan.json"), SHORT_PLAN).unwrap();
    fs::write(root.join("tsconfig.json"), "// a comment\n{}").unwrap();
    fs::write(root.join("out.json"), r#"{"workload": {"name": "echo"}}"#.repeat(2)).unwrap();
    fs::write(root.join("cut.json"), r#"{"workload": {"name""#).unwrap();
    run_in(&root, "test --sim --plan plan.json --node default", 0);
    let checked = run_in(&root, "check -w echo store/latest/history.jsonl --json", 0);
    fs::write(root.join("check.json"), &checked[checked.find('{').unwrap()..]).unwrap();
    let output = run_in(&root, "test --sim --plan . --node default", 0);
    assert_has(&output, "--plan . skips check.json, cut.json, out.json and tsconfig.json");

    let conflict = format!("<<<<<<< HEAD\n{SHORT_PLAN}");
    for damaged in [&SHORT_PLAN[..25], r#"{"workload": "echo",}"#, &conflict] {
        fs::write(root.join("lost.json"), damaged).unwrap();
        assert_has(&run_in(&root, "test --sim --plan .", 254), "lost.json: ");
    }
}

#[test]
fn a_note_names_the_plans_of_a_folder_that_do_not_run() {
    let Some(root) = with_node("skipped-plans") else { return };
    fs::create_dir_all(root.join("saved/old")).unwrap();
    fs::create_dir(root.join("saved/empty")).unwrap();
    fs::write(root.join("saved/a.json"), SHORT_PLAN).unwrap();
    let commands = [
        "test --sim --plan saved --junit j.xml --bin ./node.py",
        "explore -w echo --seeds 1 --regressions saved --junit j.xml --bin ./node.py",
    ];
    for command in commands {
        assert!(!run_in(&root, command, 0).contains(" skips "));
    }

    fs::write(root.join("saved/.b.json"), SHORT_PLAN).unwrap();
    fs::write(root.join("saved/old/plan.json"), SHORT_PLAN).unwrap();
    for command in commands {
        assert_has(&run_in(&root, command, 0), " saved skips .b.json and old/\n");
        assert_has(&fs::read_to_string(root.join("j.xml")).unwrap(), " saved skips .b.json and old/");
    }

    for (count, end) in [(8, ".b.json and old/\n"), (9, ".b.json and 1 more\n")] {
        (0..count).for_each(|name| fs::write(root.join(format!("saved/.{name}.json")), "").unwrap());
        assert_has(&run_in(&root, commands[0], 0), end);
    }

    let report = "test --sim --plan store/latest --bin ./node.py";
    assert!(!run_in(&root, report, 0).contains(" skips "));
    fs::write(root.join("store/latest/edited.json"), SHORT_PLAN).unwrap();
    assert_has(&run_in(&root, report, 0), "skips edited.json\n");

    fs::write(root.join("saved/results.json"), "{}").unwrap();
    assert!(!run_in(&root, commands[0], 254).contains(" skips "));
}

#[test]
fn an_error_about_a_folder_names_its_flag() {
    let root = folder("folder-flags");
    fs::write(root.join("file"), "").unwrap();
    assert_has(&run_in(&root, "explore -w echo --regressions file", 255), "--regressions file: ");

    run_in(&root, "test -w echo --sim --time-limit 1", 0);
    let check = "check -w echo store/latest/history.jsonl --report file/page";
    assert_has(&run_in(&root, check, 255), "--report file/page: ");
}

#[test]
fn a_grade_notes_a_fault_that_has_no_effect_in_any_seed() {
    let Some(root) = with_node("idle-grade") else { return };
    for (fault, is_noted) in [("partition", true), ("pause", false)] {
        write_suite(&root, &format!("-w echo --time-limit 1 --nemesis {fault}"));
        let output = run_in(&root, "grade suite.toml --sim --seeds 2 --bin ./node.py --junit j.xml", 0);
        for text in [output, fs::read_to_string(root.join("j.xml")).unwrap()] {
            assert_eq!(text.contains("had no effect"), is_noted, "{text}");
        }
    }
}

#[test]
fn a_grade_notes_an_idle_fault_beside_one_that_is_idle_in_some_seeds() {
    let root = folder("two-idle-faults");
    write_suite(&root, "-w broadcast --node-count 2 --rate 4 --time-limit 2 --nemesis partition,service");
    assert_has(&run_in(&root, "grade suite.toml --sim --seeds 6", 0), "the fault `service` had no effect");
}

#[test]
fn a_mistake_in_the_flags_has_a_note_in_each_command_and_in_junit() {
    let Some(root) = with_node("slips") else { return };
    fs::write(root.join("names"), "n1,n2\n").unwrap();
    for (flags, mistake) in [
        ("--nemesis duplicate partition", Some("arguments for the nodes: partition")),
        ("--nodes n1 n2", Some("arguments for the nodes: n2")),
        ("–isolate", Some("starts with a dash")),
        ("--nodes n1,n2 --node-count 1", Some("--node-count 1 replaces --nodes n1,n2")),
        ("--consistency-models serializable", Some("has no effect: the workload is echo")),
        ("--nodes n1 --nodes n2", Some("--nodes n1 is ignored")),
        ("-n n1,n2", Some("-n n1,n2 is one node")),
        ("-n 5", Some("use --node-count 5")),
        ("--nodes-file names", Some("--nodes-file names is one node with the name n1,n2")),
        ("--nodes n1-n5", Some("is one node")),
        ("-n node-1", None),
        ("-n n1 -n n2", None),
    ] {
        let test = format!("-w echo --time-limit 1 {flags}");
        write_suite(&root, &test);
        for command in
            [format!("test {test}"), format!("explore {test} --seeds 1"), "grade suite.toml".into()]
        {
            let output = run_in(&root, &format!("{command} --sim --junit j.xml --bin ./node.py"), 0);
            let xml = fs::read_to_string(root.join("j.xml")).unwrap();
            for text in [output, xml] {
                assert_eq!(
                    text.contains(mistake.unwrap_or("note: ")),
                    mistake.is_some(),
                    "{command}: {text}"
                );
            }
        }
    }
}

#[test]
fn a_repeated_flag_has_a_note_only_if_a_value_is_lost() {
    let root = folder("repeated-flags");
    let faults = "-w echo --sim --time-limit 1 --nemesis partition --nemesis duplicate";
    assert_has(&run_in(&root, &format!("test {faults}"), 0), "--nemesis partition is ignored");
    assert!(!run_in(&root, &format!("explore {faults} --seeds 1"), 0).contains("is ignored"));

    let workloads = "test -wg-set --workload=echo --sim --time-limit 1";
    assert_has(&run_in(&root, workloads, 0), "-w g-set is ignored");
    write_suite(&root, "-w echo --time-limit 1");
    assert_has(&run_in(&root, "grade suite.toml --bin ./a --bin ./b", 1), "--bin ./a is ignored");

    assert_has(&run_in(&root, "explore --task 2 --task 1 --seeds 1", 0), "--task 2 is ignored");
    assert!(!run_in(&root, "test --sim --task 3a --task 1", 0).contains("is ignored"));
}

#[test]
fn an_argument_for_the_nodes_has_a_note_if_it_can_be_meant_for_the_test() {
    let Some(root) = with_node("node-arguments") else { return };
    let is_noted = |command: &str| run_in(&root, command, 0).contains("for the nodes");
    assert!(is_noted(&format!("{TEST} broadcast")));
    assert!(is_noted(&format!("{TEST} -- --task=3c")));
    assert!(!is_noted(&format!("{TEST} -- broadcast --seed 1")));
    assert!(!is_noted("test -w echo --bin env --sim --time-limit 1 ./node.py"));
    write_suite(&root, "-w echo --time-limit 1 ./node.py");
    assert!(!is_noted("grade suite.toml --sim --bin env"));

    fs::copy(root.join("node.py"), root.join("built")).unwrap();
    for (bin, word) in [("built", "store"), ("built", "built"), ("node.py", "node.py")] {
        let command = format!("test -w echo --sim --time-limit 1 --bin {} {word}", root.join(bin).display());
        assert!(is_noted(&command), "{command}");
    }

    fs::write(root.join("messenger.toml"), "bin = './node.py'").unwrap();
    assert!(is_noted("test -w echo --sim --time-limit 1 ./node.py"));
}

#[test]
fn a_second_plan_after_the_flag_is_an_error() {
    let Some(root) = with_node("second-plan") else { return };
    for name in ["a.json", "b.json", "script.py"] {
        fs::write(root.join(name), SHORT_PLAN).unwrap();
    }
    let output = run_in(&root, "test --sim --plan a.json b.json --bin ./node.py", 254);
    assert_has(&output, "unexpected argument b.json: --plan takes one plan");
    run_in(&root, "test --sim --plan a.json script.py --bin ./node.py", 0);
    run_in(&root, "test --sim --plan a.json --bin ./node.py b.json", 0);

    write_suite(&root, "--plan a.json b.json");
    assert_has(&run_in(&root, "grade suite.toml --sim --bin ./node.py", 254), "--plan takes one plan");
}

#[test]
fn a_search_and_its_merge_name_what_most_seeds_have_not_observed() {
    let root = folder("unobserved");
    for (rate, is_noted) in [(0, true), (20, false)] {
        let search = format!("explore -w g-counter --rate {rate} --seeds 2 --summary s.json --junit j.xml");
        let [output, merged] = [&search, "merge s.json"].map(|command| run_in(&root, command, 0));
        for text in [output, merged, fs::read_to_string(root.join("j.xml")).unwrap()] {
            assert_eq!(text.contains("never observed in 2 of 2 seeds: a write"), is_noted, "{text}");
        }
    }
}

#[test]
fn a_search_and_its_merge_count_the_seeds_with_too_few_clients() {
    let root = folder("few-clients");
    for (clients, is_noted) in [(1, true), (2, false)] {
        let search =
            format!("explore -w echo --node-count 2 --concurrency {clients} --seeds 2 --summary s.json");
        for command in [&search, "merge s.json"] {
            assert_eq!(run_in(&root, command, 0).contains("2 seeds had fewer clients than nodes"), is_noted);
        }
    }
}

#[test]
fn a_search_notes_a_missing_folder_of_saved_plans() {
    let Some(root) = with_node("missing-folder") else { return };
    assert_has(&run_in(&root, EXPLORE, 0), "--regressions saved: there is no such folder");
    fs::create_dir(root.join("saved")).unwrap();
    assert!(!run_in(&root, EXPLORE, 0).contains("no such folder"));

    fs::write(root.join("messenger.toml"), "bin = 'node.py'").unwrap();
    assert!(!run_in(&root, "explore -w echo --nemesis none --seeds 1", 0).contains("no such folder"));
}

#[test]
fn merge_notes_a_search_without_a_program() {
    let Some(root) = with_node("merged-own") else { return };
    for (bin, is_noted) in [("", true), (" --bin ./node.py", false)] {
        run_in(&root, &format!("explore -w echo --nemesis none --seeds 1 --summary s.json{bin}"), 0);
        assert_eq!(run_in(&root, "merge s.json", 0).contains("the search has no --bin"), is_noted);
    }
}

#[test]
fn last_says_that_only_a_plan_has_passed() {
    let Some(root) = with_node("last-plan") else { return };
    run_in(&root, &format!("{TEST} -- wrong"), 1);
    assert!(!run_in(&root, LAST, 0).contains("search again for other failures"));

    run_in(&root, &format!("{EXPLORE} -- wrong"), 1);
    run_in(&root, "test --sim --plan saved --bin ./node.py -- wrong", 1);
    assert_has(&run_in(&root, LAST, 0), "only one plan has passed: search again");
}

#[test]
fn a_grade_notes_a_conversation_that_checks_no_output() {
    let root = folder("idle-conversation");
    for (script, is_noted) in [("-> {}\neof", true), ("-> {}\n<- {}", false)] {
        let task = format!("[[task]]\nname = 'a'\nabout = 'a'\n[[task.conversation]]\nscript = {script:?}");
        fs::write(root.join("suite.toml"), format!("about = 'a'\n{task}")).unwrap();
        assert_eq!(run_in(&root, "grade suite.toml --bin cat", 0).contains("checks no output"), is_noted);
    }
}

#[test]
fn only_a_program_of_the_project_needs_its_build() {
    let Some(root) = with_node("needed-build") else { return };
    let project = root.join("project");
    fs::create_dir(&project).unwrap();
    fs::write(project.join("messenger.toml"), "bin = 'node.py'\nbuild = 'false'").unwrap();
    python(&project.join("node.py"), NODE).unwrap();
    assert_has(&run_in(&project, TEST, 255), "the build failed");
    run_in(&project, &format!("{TEST} --no-project --strict"), 0);
    run_in(&project, &format!("{} --strict", TEST.replace("./", "../")), 0);
}

#[test]
fn a_saved_plan_needs_its_program_and_can_pass_by_chance_in_real_time() {
    let Some(root) = with_node("no-program") else { return };
    run_in(&root, &format!("{EXPLORE} --shrink 1 -- wrong"), 1);
    let name = fs::read_dir(root.join("saved")).unwrap().next().unwrap().unwrap().file_name();
    let file = format!("saved/{}", name.display());
    fs::copy(root.join(&file), root.join("renamed.json")).unwrap();
    for command in [
        "test --sim --plan saved",
        "test --sim --plan renamed.json",
        &format!("test --sim --plan {file}"),
        &format!("explore --seeds 1 --plan {file}"),
        "explore --seeds 1 --plan store/latest",
        "explore -w echo --seeds 1 --regressions saved",
    ] {
        assert_has(&run_in(&root, command, 254), "--bin is missing");
    }

    let plan = r#"{"workload": "echo", "nodes": 1, "rate": 50, "time_limit": "200ms"}"#;
    fs::write(root.join(file), plan).unwrap();
    let test = "test --plan saved --bin ./node.py";
    assert_has(&run_in(&root, &format!("{test} --strict"), 0), "can pass by chance");
    assert!(!run_in(&root, &format!("{test} --sim"), 0).contains("by chance"));
}

#[test]
fn merge_names_the_flags_that_have_changed_a_task() {
    let root = folder("merged-task");
    for (flags, is_changed) in [("", false), (" --nemesis none", true)] {
        run_in(&root, &format!("explore --task 3c --seeds 1 --summary s.json{flags}"), 0);
        assert_eq!(
            run_in(&root, "merge s.json", 0).contains("not verified: the task is changed"),
            is_changed
        );
    }
}

#[test]
fn a_grade_names_each_task_that_a_wrong_node_can_pass() {
    let root = folder("idle-tasks");
    fs::write(root.join("empty.json"), r#"{"workload": "echo", "operations": []}"#).unwrap();
    let tasks = [
        ("planned", "--plan empty.json"),
        ("idle", "-w echo --rate 0"),
        ("busy", "-w echo --time-limit 1"),
        ("late", "-w echo --time-limit 1 --fault \"pause n0 at 2s\""),
    ];
    let tasks =
        tasks.map(|(name, test)| format!("[[task]]\nname = '{name}'\nabout = 'a'\ntest = '{test}'\n"));
    fs::write(root.join("suite.toml"), format!("about = 'a'\n{}", tasks.concat())).unwrap();

    let output = run_in(&root, "grade suite.toml --sim", 0);
    let is_named = |name| output.contains(&format!("note: task {name}: "));
    assert_eq!(["planned", "idle", "busy", "late"].map(is_named), [true, true, false, true], "{output}");
}

#[test]
fn a_grade_notes_a_program_outside_its_submissions() {
    let Some(root) = with_node("outside") else { return };
    fs::create_dir_all(root.join("class/ada")).unwrap();
    python(&root.join("class/ada/own.py"), NODE).unwrap();
    for (bin, is_noted) in
        [("../../node.py", true), ("/usr/bin/env -- ../../node.py", true), ("env -- ./own.py", false)]
    {
        let grade = format!("grade gossip-glomers --task 1 --sim --seeds 1 --submissions class --bin {bin}");
        let output = run_in(&root, &grade, 0);
        assert_eq!(output.contains("the points of one program"), is_noted, "{bin}: {output}");
    }
}

#[test]
fn merge_does_not_pass_shards_of_different_builds() {
    let Some(root) = with_node("builds") else { return };
    let search = |shard: usize, file: &str, status| {
        let words = format!("explore -w echo --nemesis none --seeds 1 --shard {shard}/2 --summary {file}");
        run_in(&root, &format!("{words} --bin env -- ./node.py"), 0);
        run_in(&root, "merge .", status)
    };
    search(1, "1.json", 2);
    search(2, "2.JSON", 0);
    python(&root.join("node.py"), &format!("{NODE}# changed")).unwrap();
    assert_has(&search(2, "2.JSON", 2), "./1.json and ./2.JSON are results of different builds");
    search(1, "1.json", 0);

    // A script counts behind any program, also without the permission to run it.
    for (shard, text, status) in [(1, "a", 2), (2, "b", 2), (2, "a", 0)] {
        fs::write(root.join("helper.py"), text).unwrap();
        let words =
            format!("explore -w echo --nemesis none --seeds 1 --shard {shard}/2 --summary {shard}.summary");
        run_in(&root, &format!("{words} --bin ./node.py -- helper.py"), 0);
        run_in(&root, if shard == 1 { "merge 1.summary" } else { "merge 1.summary 2.summary" }, status);
    }
}

#[test]
fn a_build_is_the_code_that_a_script_starts_or_imports() {
    let Some(root) = with_node("imports") else { return };
    fs::create_dir_all(root.join("app/parts")).unwrap();
    fs::write(root.join("app/__main__.py"), format!("from app.parts import logic\n{NODE}")).unwrap();
    fs::write(root.join("app/parts/logic.py"), "").unwrap();
    fs::write(root.join("start.sh"), "exec python3 -m app").unwrap();
    let search = |shard: usize| {
        let words =
            format!("explore -w echo --nemesis none --seeds 1 --shard {shard}/2 --summary {shard}.json");
        run_in(&root, &format!("{words} --bin sh -- start.sh"), 0);
    };

    search(1);
    for (file, status) in [("plot.py", 0), ("app/notes.txt", 0), ("app/parts/logic.py", 2)] {
        fs::write(root.join(file), "# changed").unwrap();
        search(2);
        run_in(&root, "merge 1.json 2.json", status);
    }
}

#[test]
fn last_of_a_submission_does_not_test_the_project_above() {
    let Some(root) = with_node("submission") else { return };
    let student = root.join("class/ada");
    fs::create_dir_all(&student).unwrap();
    python(&student.join("node.py"), &NODE.replace("'wrong' in sys.argv", "True")).unwrap();
    fs::write(root.join("messenger.toml"), "bin = './node.py'").unwrap();
    run_in(&root, "grade gossip-glomers --task 1 --sim --submissions class --bin ./node.py", 1);

    let last = "test --last --store ../../store/submissions/ada";
    assert_has(&run_in(&student, last, 254), "--bin is missing");
    assert_has(&run_in(&root, "test --last --store store/submissions/ada", 254), "--bin is missing");
    assert!(!run_in(&student, &format!("{last} --bin ./node.py"), 1).contains("its folder"));

    assert_has(&run_in(&root, "test --sim --plan store/submissions/ada/latest", 0), "of the submission ada");
    assert_has(&run_in(&student, "test --sim --task 1", 0), "to test the one in this folder");
}

#[test]
fn a_mistake_in_the_flags_of_a_shard_leaves_no_earlier_success() {
    let root = folder("shard");
    for _ in 0..2 {
        run_in(&root, "explore -w echo --seeds 1 --summary shard", 0);
    }
    run_in(&root, "merge shard", 0);
    run_in(&root, "explore -w echo --seeds 1 --summary shard --bogus", 254);
    assert_has(&run_in(&root, "merge shard", 2), "ended without results");
}

#[test]
fn results_say_whether_the_task_has_passed() {
    let root = folder("passed");
    for (latency, status) in [(0, 0), (900, 1)] {
        run_in(&root, &format!("test --sim --task 3d --latency {latency} --time-limit 3 --seed 1"), status);
        let results = read(&root.join("store/latest/results.json"));
        assert_eq!([&results["valid"], &results["passed"]], [true, status == 0]);
    }
    assert_has(
        &run_in(&root, "explore --plan store/latest --seeds 1", 0),
        "only `test --plan` checks the task",
    );
}

#[test]
fn a_search_names_the_flags_that_change_its_task() {
    let root = folder("changes");
    assert!(!run_in(&root, "explore --task 3b --nemesis none --seeds 1", 0).contains("is changed"));
    for flag in ["--time-limit 20", "--rate 5"] {
        assert_has(
            &run_in(&root, &format!("explore --task 3b {flag} --seeds 1"), 0),
            "not verified: the task is changed",
        );
    }
}

#[test]
fn last_repeats_an_unknown_test_and_refuses_a_newer_format() {
    let root = folder("unknown");
    run_in(&root, "test -w kafka --sim --rate 0.1 --time-limit 3 --seed 1", 2);
    let report = root.join("store/latest").canonicalize().unwrap();
    assert_has(&run_in(&root, "test --last", 2), report.file_name().unwrap().to_str().unwrap());

    fs::write(report.join("results.json"), r#"{"version": 2, "verdict": {"later": 1}}"#).unwrap();
    assert_has(&run_in(&root, "test --last", 254), "version 2 needs a newer messenger");
    run_in(&root, "clean", 0);
    assert!(report.exists());
}

#[test]
fn last_reads_the_failed_task_of_version_0_1_6() {
    let root = folder("released");
    run_in(&root, "test -w broadcast --sim --node-count 3 --time-limit 2 --rate 10 --latency 1000", 0);
    let report = fs::read_link(root.join("store/latest")).unwrap();
    let record =
        json!({"time": "30000101T000000.000", "name": "3d-broadcast", "repetition": {"report": report}});
    fs::write(root.join("store/failed-task"), record.to_string()).unwrap();
    assert_has(&run_in(&root, "test --last", 1), "task 3d-broadcast: FAILED");
}

#[test]
fn a_typo_during_a_repetition_and_a_benchmark_leave_the_last_failure() {
    let Some(root) = with_node("typo") else { return };
    run_in(&root, &format!("{TEST} -- wrong"), 1);
    let failure = repeating_latest(&root);

    run_in(&root, "test --last --bin false", 255);
    run_in(&root, "bench -w echo --bin ./node.py -- wrong", 1);
    run_in(&root, "clean", 0);
    assert_has(&run_in(&root, &format!("{LAST} -- wrong"), 1), &failure);
    assert_has(&run_in(&root, LAST, 0), "note: the report of this plan is a test of ./node.py wrong");
}

#[test]
fn a_node_that_does_not_start_is_no_saved_failure() {
    let root = folder("no-start");
    run_in(&root, "explore -w echo --nemesis none --seeds 1 --regressions saved --bin false", 1);
    assert!(!root.join("saved").exists());
}

#[test]
fn last_does_not_pass_with_the_default_node_in_place_of_a_planted_one() {
    let root = folder("planted");
    run_in(&root, "explore -w broadcast --planted --regressions saved", 1);
    assert!(!root.join("saved").exists());
    assert_has(&run_in(&root, "test --last", 254), "a planted bug");
    run_in(&root, "test --last --planted", 1);
}

#[test]
fn last_counts_a_failed_grade() {
    let Some(root) = with_node("grade") else { return };
    let suite = r#"
        about = ""
        [[task]]
        name = "quick"
        about = ""
        test = "-w echo --node-count 1 --time-limit 1"
        seeds = 1
        limit = [{what = "latency", value = "/stats/all/latencies_ms/1", max = 50}]
    "#;
    fs::write(root.join("suite.toml"), suite).unwrap();
    let grade = "grade suite.toml --sim --seeds 1 --bin ./node.py";

    run_in(&root, &format!("{grade} -- slow"), 1);
    assert_has(
        &run_in(&root, &format!("{LAST} -- slow"), 1),
        "task quick: FAILED: latency: expected at most 50",
    );
    assert_has(&run_in(&root, LAST, 0), "this test meets the rules of task quick");

    let talk = "about = ''\n[[task]]\nname = 'talk'\nabout = ''\nconversation = [{script = '== hello'}]";
    fs::write(root.join("talk.toml"), talk).unwrap();
    run_in(&root, "grade talk.toml --bin true", 1);
    assert_has(
        &run_in(&root, LAST, 254),
        "repeats that check: messenger grade talk.toml --task talk --bin true",
    );

    run_in(&root, &format!("{grade} -- wrong"), 1);
    let failure = repeating_latest(&root);
    assert_has(&run_in(&root, &format!("{LAST} -- wrong"), 1), &failure);
}

#[test]
fn last_checks_the_limit_of_an_exercise_again() {
    let root = folder("exercise");
    run_in(&root, "test --task 3d --sim --seed 1 --node-count 3 --time-limit 2 --rate 10 --latency 1000", 1);
    let output = run_in(&root, "test --last", 1);
    assert_has(&output, "with the rules of task 3d-broadcast");
    assert_has(&output, "task 3d-broadcast: FAILED");
    assert_has(
        read(&root.join("store/latest/results.json"))["task"].as_str().unwrap(),
        "changed by --node-count 3",
    );
    run_in(&root, "test --sim --plan store/latest", 1);
}

#[test]
fn a_search_saves_its_reduced_plan_and_runs_it_first() {
    let Some(root) = with_node("saved") else { return };
    let output = run_in(&root, &format!("{EXPLORE} -- wrong"), 1);
    let file = output.lines().find_map(|line| line.strip_prefix("  saved: ")).unwrap();
    assert!(file.starts_with("saved/echo-"), "{file}");
    assert!(read(&root.join(file))["operations"].as_array().unwrap().len() <= 1);
    assert_eq!(read(&root.join("store/latest/results.json"))["reduced"], true);
    let reduced = repeating_latest(&root);
    assert_has(&run_in(&root, LAST, 0), &reduced);

    for flags in ["--json", "--keep-going"] {
        let output = run_in(&root, &format!("{EXPLORE} {flags} --summary s.json --junit j.xml -- wrong"), 1);
        assert_has(&output, &format!("saved failures: 1 ran, 0 skipped\n{file} still fails"));
        assert_eq!(output.contains(r#""verdict":"invalid""#), flags == "--json");
        assert_has(&fs::read_to_string(root.join("j.xml")).unwrap(), r#"failures="1""#);
        assert_has(&run_in(&root, "merge s.json", 1), "failed");
    }
    assert_eq!(fs::read_dir(root.join("saved")).unwrap().count(), 1);
    assert_has(&run_in(&root, EXPLORE, 0), "saved failures: 1 ran, 0 skipped");

    fs::write(root.join("saved/damaged.json"), "{").unwrap();
    assert_has(&run_in(&root, EXPLORE, 254), "saved/damaged.json: invalid plan");
}

#[test]
fn a_search_skips_plans_that_ask_for_more_than_it_does() {
    let Some(root) = with_node("skipped") else { return };
    fs::create_dir(root.join("saved")).unwrap();
    let changes = [
        json!({}),
        json!({"faults": ["partition n0|n1 at 0s"]}),
        json!({"faults": ["kill n0 at 0s"]}),
        json!({"nodes": 3}),
        json!({"workload": "g-set"}),
        json!({"availability": "total"}),
        json!({"latency": "1s"}),
        json!({"consistency_models": "serializable"}),
    ];
    for (number, mut plan) in changes.into_iter().enumerate() {
        for (key, value) in [("workload", json!("echo")), ("nodes", json!(2)), ("time_limit", json!("1s"))] {
            plan.as_object_mut().unwrap().entry(key).or_insert(value);
        }
        fs::write(root.join(format!("saved/{number}.json")), plan.to_string()).unwrap();
    }

    let search = "explore -w echo --seeds 1 --regressions saved";
    assert_has(&run_in(&root, search, 254), "--bin is missing");
    let explore = |flags| run_in(&root, &format!("{search} --bin ./node.py {flags}"), 0);
    assert_has(&explore("--node-count 2 --latency 1 --nemesis none"), "1 ran, 7 skipped");
    assert_has(&explore("--nemesis partition --verbose"), "4 ran, 4 skipped\n  saved/2.json has another");
}

#[test]
fn all_plans_of_a_folder_run_also_after_a_failure() {
    let Some(root) = with_node("folder") else { return };
    let test = "test --plan saved --sim --junit j.xml --bin ./node.py -- wrong";
    fs::create_dir(root.join("saved")).unwrap();
    assert_has(&run_in(&root, test, 254), "no other *.json");

    let write = |name: &str, text: &str| fs::write(root.join("saved").join(name), text).unwrap();
    write("a.json", r#"{"workload": "echo", "nodes": 1, "time_limit": "1s"}"#);
    write("b.json", r#"{"workload": "echo", "nodes": 1, "time_limit": "1s", "operations": []}"#);
    write("c.json", "<<<<<<< HEAD");
    write("README", "no plan");
    assert_has(&run_in(&root, test, 254), "saved/c.json: invalid plan");
    assert!(!root.join("store").exists());

    fs::remove_file(root.join("saved/c.json")).unwrap();
    assert_has(&run_in(&root, test, 1), "1 of 2 plans passed\n  not valid: saved/a.json\n");
    let junit = fs::read_to_string(root.join("j.xml")).unwrap();
    assert_has(&junit, r#"tests="2" skipped="1" failures="1""#);
    assert!(junit.find(r#"name="a.json""#).unwrap() < junit.find(r#"name="b.json""#).unwrap());
}
