//! Help, errors and colours of the command line.

use std::collections::BTreeSet;
use std::fs;

use messenger::workbench::test_cluster::TestCluster;
use messenger::{Answer, Duration, ErrorCode, handler_fn};
use serde_json::Value;

use crate::support::{INIT, INIT_OK, folder, messenger, repository, run, run_text};

fn output(args: &[&str]) -> (Option<i32>, String, String) {
    run_text(messenger(args), b"")
}

#[test]
fn help_and_version_are_printed() {
    let (status, help, _) = output(&["--help"]);
    assert_eq!(status, Some(0));
    for word in ["Maelstrom", "test", "explore", "grade", "new", "messenger node --help"] {
        assert!(help.contains(word), "{word} is not in\n{help}");
    }
    assert!(!help.contains("--max-line"), "the options of nodes are in\n{help}");
    let (_, help, _) = output(&["node", "--help"]);
    assert!(
        help.contains("--max-line") && help.contains("64MiB") && help.contains("--drain-timeout"),
        "{help}"
    );
    assert_eq!(output(&["--version"]).1, format!("messenger {}\n", env!("CARGO_PKG_VERSION")));
}

#[test]
fn help_has_a_page_for_each_workload_and_subcommand() {
    for (args, words) in [
        (
            &["help", "broadcast"][..],
            r#"{"src":"n1","dest":"c1","body":{"type":"read_ok","in_reply_to":1,"messages":"#,
        ),
        (&["help", "lin-kv"], "error 22: the value is not `from`"),
        (&["help", "test"], "--nemesis"),
        (&["help"], "  lin-kv "),
    ] {
        let (status, help, _) = output(args);
        assert_eq!(status, Some(0), "{args:?}");
        assert!(help.contains(words), "{words} is not in\n{help}");
    }
    let (status, _, stderr) = output(&["help", "dance"]);
    assert_eq!(status, Some(254));
    assert!(
        stderr.contains("'dance'") && stderr.contains("g-counter") && stderr.contains("explore"),
        "{stderr}"
    );
}

#[test]
fn the_short_help_fits_a_screen_and_the_long_help_has_its_options() {
    let help = |subcommand, flag| {
        let mut command = messenger(&[subcommand, flag]);
        command.env("COLUMNS", "80");
        let (status, help, errors) = run_text(command, b"");
        assert_eq!(status, Some(0), "{subcommand} {flag}: {errors}");
        help
    };
    for subcommand in
        ["test", "explore", "logs", "merge", "bench", "grade", "check", "trace", "clean", "new", "node"]
    {
        let (short, long) = (help(subcommand, "-h"), help(subcommand, "--help"));
        assert!(short.lines().count() <= 24, "{short}");
        for option in short.split_whitespace().filter(|word| word.starts_with("--")) {
            assert!(long.contains(option.trim_end_matches([']', ',', ';'])), "{subcommand} {option}");
        }
    }
    let (_, commands, _) = run_text(messenger(&["-h"]), b"");
    assert!(commands.lines().count() <= 24 && commands.lines().all(|line| line.len() <= 80), "{commands}");
    assert!(
        !help("test", "-h").contains("--zipf-writes") && help("test", "--help").contains("--zipf-writes")
    );
}

#[test]
fn help_has_the_services_the_error_codes_and_the_data_folder() {
    for (args, words) in [
        (&["help", "seq-kv"][..], "create_if_not_exists"),
        (&["help", "lin-tso"], r#""type":"ts_ok""#),
        (&["help", "lin-kv"], "  help services "),
        (&["help", "data"], "MESSENGER_DATA"),
        (&["test", "--help"], "MESSENGER_DATA"),
        (&["help"], "\n  errors "),
    ] {
        let (status, help, _) = output(args);
        assert_eq!(status, Some(0), "{args:?}");
        assert!(help.contains(words), "{words} is not in\n{help}");
    }
}

#[test]
fn the_services_give_the_responses_in_their_help() {
    let (_, help, _) = output(&["help", "services"]);
    let examples: Vec<Value> = help.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    assert_eq!(examples.len(), 8);

    let relay = handler_fn(|request, cx| {
        let service: String = request.field("service")?;
        cx.wait(request, |node| {
            let call = node.call(&service, request.kind()).fields_of(request);
            async move { Ok(Answer::forward(&call.await?.body())) }
        })
    });
    let mut cluster = TestCluster::of(["n1"]).with_services();
    cluster.start("n1", relay);

    for pair in examples.chunks(2) {
        let mut request = pair[0]["body"].clone();
        request["service"] = pair[0]["dest"].clone();
        cluster.tell("c1", "n1", request);

        let mut response = cluster.next(Duration::from_secs(1)).unwrap().body;
        response.as_object_mut().unwrap().remove("msg_id");
        assert_eq!(response, pair[1]["body"]);
    }
}

#[test]
fn the_help_has_the_name_and_result_of_each_error_code() {
    let (_, help, _) = output(&["help", "errors"]);
    let rows = help.lines().filter(|line| line.starts_with(|c: char| c.is_ascii_digit()));
    let rows: Vec<_> = rows.map(|row| row.split_whitespace().take(3).collect::<Vec<_>>().join(" ")).collect();

    let row = |code: ErrorCode| {
        Some(format!("{} {} {}", code.0, code.name()?, if code.is_definite() { "fail" } else { "info" }))
    };
    assert_eq!(rows, (0..1000).map(ErrorCode).filter_map(row).collect::<Vec<_>>());
}

#[test]
fn invalid_arguments_are_refused_with_status_254() {
    for (args, reason) in [
        (&["dance"][..], "dance"),
        (&["node", "dance"], "dance"),
        (&["--max-line", "0"], "1 byte to 1 GiB"),
        (&["--max-line", "2GiB"], "1 byte to 1 GiB"),
        (&["--max-line", "10 parsecs"], "unit"),
        (&["--drain-timeout", "-1"], "-1"),
        (&["--drain-timeout", "soon"], "number of seconds"),
        (&["--log-level", "loud"], "loud"),
        (&["--chaos", "drop=0.1,drop=0.2"], r#"once each, found "drop twice""#),
        (&["--chaos", "drop=0.1", "--chaos", "drop=0.2"], "cannot be used multiple times"),
        (&["echo"], "Did you mean `messenger test -w echo`?"),
        (&["broadcast", "--bin", "./x"], "Did you mean `messenger test -w broadcast --bin ./x`?"),
        (&["-w", "echo", "--bin", "./x"], "Did you mean `messenger test -w echo --bin ./x`?"),
        (&["--workload=echo"], "Did you mean `messenger test --workload=echo`?"),
    ] {
        let (status, stdout, stderr) = output(args);
        assert_eq!((status, &*stdout), (Some(254), ""), "{args:?}");
        assert!(stderr.contains(reason), "{args:?} gave {stderr}");
    }
}

#[test]
fn the_default_node_runs_with_and_without_its_name() {
    for args in [
        &[][..],
        &["node"],
        &["node", "messenger"],
        &["node", "messenger", "--max-line", "1000"],
        &["--max-line", "1K"],
    ] {
        let output = run(messenger(args), INIT.as_bytes());
        assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("{INIT_OK}\n"), "{args:?}");
    }
}

#[test]
fn node_runs_the_named_node() {
    for (name, request, answer) in [
        ("unique-ids", r#""type":"generate""#, r#""type":"generate_ok""#),
        ("broadcast", r#""type":"read""#, r#""messages":[]"#),
        ("g-set", r#""type":"read""#, r#""value":[]"#),
        ("g-counter", r#""type":"add","delta":-1"#, r#""code":12"#),
        ("pn-counter", r#""type":"add","delta":-1"#, r#""type":"add_ok""#),
        ("lin-kv", r#""type":"read","key":1"#, r#""type":"read","key":1"#),
    ] {
        let request = format!(r#"{{"src":"c1","dest":"n1","body":{{{request},"msg_id":2}}}}"#);
        let args = ["node", name, "--drain-timeout", "0"];
        let output = run(messenger(&args), format!("{INIT}\n{request}\n").as_bytes());
        let stdout = String::from_utf8(output.stdout).unwrap();
        assert!(stdout.lines().nth(1).is_some_and(|line| line.contains(answer)), "{name}: {stdout}");
    }
}

#[test]
fn the_log_level_sets_the_lines_on_stderr() {
    let input = format!("{INIT}\nnonsense\n");
    let stderr = |level| {
        let output = run(messenger(&["--log-level", level]), input.as_bytes());
        String::from_utf8(output.stderr).unwrap().lines().count()
    };
    assert_eq!([stderr("off"), stderr("error"), stderr("warn"), stderr("info")], [0, 0, 1, 3]);
}

#[test]
fn verdicts_without_a_terminal_have_colours_only_on_request() {
    let store = folder("colours");
    let summary = |variables: &[(&str, &str)]| {
        let mut command = messenger(&["test", "-w", "echo", "--sim", "--time-limit", "1", "--store"]);
        command
            .arg(&store)
            .env_remove("NO_COLOR")
            .env_remove("CLICOLOR_FORCE")
            .envs(variables.iter().copied());
        String::from_utf8(run(command, b"").stdout).unwrap()
    };
    assert!(summary(&[("CLICOLOR_FORCE", "1")]).contains("echo: \u{1b}[1m\u{1b}[32mvalid\u{1b}[0m\n"));
    for variables in [&[][..], &[("NO_COLOR", "1")], &[("NO_COLOR", "1"), ("CLICOLOR_FORCE", "1")]] {
        assert!(summary(variables).contains("\necho: valid\n"), "{variables:?}");
    }
}

#[test]
fn an_exploration_without_a_verdict_exits_with_status_2() {
    for (workload, rate, expected) in [("lin-kv", "0", 2), ("echo", "100", 0)] {
        let args = ["explore", "-w", workload, "--seeds", "2", "--time-limit", "1", "--rate", rate];
        let (status, _, stderr) = output(&args);
        assert_eq!(status, Some(expected), "{stderr}");
    }
}

#[test]
fn a_topic_can_have_any_case_and_a_wrong_one_gets_a_short_error() {
    assert_eq!(output(&["help", "g1a"]), output(&["help", "G1a"]));

    let (status, _, error) = output(&["help", "lots"]);
    assert_eq!(status, Some(254));
    assert!(error.contains("'lost'") && !error.contains("G1a"), "{error}");
}

#[test]
fn a_term_can_be_typed_as_a_screen_shows_it() {
    let expected = output(&["help", "time-scale"]);
    assert!(expected.1.starts_with("time scale (") && expected.1.contains("--time-scale"), "{expected:?}");
    for words in [&["help", "time", "scale"][..], &["help", "Time scale"], &["help", "time", "scale:"]] {
        assert_eq!(output(words), expected);
    }
    for term in ["shared starts", "drawn times", "stall", "G-nonadjacent-item"] {
        assert!(output(&["help", term]).1.starts_with(term), "{term}");
    }

    let (status, _, error) = output(&["help", "time", "scal"]);
    assert_eq!(status, Some(254));
    assert!(error.contains("'time-scale'") && error.contains("glossary"), "{error}");
}

#[test]
fn the_words_of_searches_benchmarks_and_workload_programs_have_a_help() {
    for term in [
        "missing values",
        "wrong results",
        "skipped",
        "also not tried",
        "random memory addresses",
        "state before",
        "a response fits no order",
        "checked responses",
        "peak memory",
        "progress",
    ] {
        let words: Vec<_> = ["help"].into_iter().chain(term.split(' ')).collect();
        let (_, help, error) = output(&words);
        assert!(help.starts_with(&format!("{term} (")), "{term}: {help}{error}");
    }
}

#[test]
fn a_label_can_be_typed_with_its_count() {
    let expected = output(&["help", "at a time"]);
    assert!(expected.1.starts_with("at a time ("), "{expected:?}");
    for words in [&["help", "1", "at", "a", "time"][..], &["help", "1,000 at a time:"]] {
        assert_eq!(output(words), expected);
    }
    assert_eq!(output(&["help", "2", "skipped"]), output(&["help", "skipped"]));
}

#[test]
fn each_task_of_a_built_in_suite_has_a_help() {
    for (suite, count) in [("gossip-glomers", 14), ("the-messenger", 15)] {
        let text = fs::read_to_string(repository().join(format!("src/workbench/grade/suites/{suite}.toml")));
        let tasks = messenger::internals::Suite::parse(&text.unwrap()).unwrap().tasks;
        assert_eq!(tasks.len(), count);
        for task in tasks {
            let (status, help, error) = output(&["help", &task.name]);
            assert_eq!(status, Some(0), "{error}");
            assert!(help.starts_with(&format!("task {}: {}\n", task.name, task.about)), "{help}");
            assert!(help.contains(&task.hint) && !help.contains("](") && !help.contains("```"), "{help}");
            assert_eq!(output(&["help", suite, &task.name]).1, help);
        }
    }
}

#[test]
fn a_task_of_the_course_has_several_spellings() {
    let (_, expected, _) = output(&["help", "1-2-4"]);
    for part in ["send_fire_forget", "cx.pending_calls()", "messenger grade the-messenger --task 1-2-4\n"] {
        assert!(expected.contains(part), "{part} is not in {expected}");
    }
    for name in ["1.2.4", "1 2 4", "Task 1-2-4:", "task-1-2-4", "the-messenger task 1-2-4", "Callback reaper"]
    {
        let words: Vec<_> = ["help"].into_iter().chain(name.split(' ')).collect();
        assert_eq!(output(&words).1, expected, "{name}");
    }
    assert!(output(&["help", "course"]).1.contains("- 1-2-4: Callback reaper\n"));
    assert_eq!(output(&["help", "1-2-6"]).0, Some(254));
}

#[test]
fn an_error_code_leads_to_the_table_of_errors() {
    let expected = output(&["help", "errors"]);
    for words in [&["help", "error", "22"][..], &["help", "Error 13:"], &["help", "20"]] {
        assert_eq!(output(words), expected);
    }
}

#[test]
fn each_word_has_a_help_that_no_other_topic_hides() {
    let (_, list, _) = output(&["help", "glossary"]);
    let sections = list.split("\n\n").filter_map(|section| section.trim().split_once('\n'));
    let listed: Vec<_> =
        sections.map(|(_, names)| names.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    assert!(listed.len() > 10, "{list}");

    let terms: BTreeSet<_> = listed.iter().flat_map(|names| names.split(", ")).collect();
    for term in terms {
        let (_, help, error) = output(&["help", term]);
        assert!(help.lines().any(|line| line.starts_with(&format!("{term} ("))), "{term}: {help}{error}");
    }
}

/// Returns the labels in a source file: up to three words at the start of a text, before a colon or its subject.
fn labels(source: &str) -> Vec<String> {
    let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let texts = code
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"))
        .flat_map(|line| line.split('"').skip(1).step_by(2));
    let label = |text: &str| {
        let (start, _) = text.trim_start().split_once(": ")?;
        let words = match start.split_once(" {") {
            Some((words, subject)) if subject.ends_with('}') && !subject.contains(' ') => {
                words.trim_end_matches(" of key").trim_end_matches(" of")
            }
            _ => start,
        };
        let is_plain =
            !words.is_empty() && words.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b' ');
        (is_plain && words.split(' ').count() <= 3).then(|| words.to_owned())
    };
    texts.filter_map(label).collect()
}

#[test]
fn each_label_of_a_summary_has_a_help() {
    /// These texts are errors, parts of a sentence, or patterns for the stderr of nodes.
    const OTHERS: [&str; 4] = ["messenger", "expected", "is damaged", "unknown consistency model"];

    let mut paths = [
        "workbench/checker",
        "workbench/verdict",
        "workbench/events/calls",
        "workbench/report/summary.rs",
        "cli/print",
    ]
    .map(|path| repository().join("src").join(path))
    .to_vec();
    let mut found =
        BTreeSet::from(["why", "note", "help", "repeat with", "violated models"].map(str::to_owned));
    while let Some(path) = paths.pop() {
        if path.file_stem().is_some_and(|name| name == "tests") {
            continue;
        }
        match fs::read_dir(&path) {
            Ok(entries) => paths.extend(entries.map(|entry| entry.unwrap().path())),
            Err(_) => found.extend(labels(&fs::read_to_string(path).unwrap())),
        }
    }
    assert!(found.contains("lost value") && found.len() > 20, "{found:?}");

    found.retain(|label| !OTHERS.contains(&&**label) && output(&["help", label]).0 != Some(0));
    assert!(found.is_empty(), "{found:?}");
}

#[test]
fn no_topic_has_markup() {
    for topic in
        ["workload", "verdicts", "glossary", "project", "course", "errors", "services", "data", "agree"]
    {
        let (_, text, _) = output(&["help", topic]);
        assert!(text.len() > 500, "{topic}: {text}");
        for markup in ["](#", "```", "| ---", "\n#", "**", ".md"] {
            assert!(!text.contains(markup), "{topic} has {markup:?}: {text}");
        }
    }
}
