//! What a learner sees after a first mistake: a program that cannot start, an exception, a fault copied from a report.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::support::{folder, installed, messenger, python, run_in, run_text};

#[test]
fn a_program_that_cannot_start_has_a_reason_and_no_grade() {
    let folder = folder("start");
    let suite = "about = ''\n[[task]]\nname = 'a'\nabout = ''\n[[task.conversation]]\nscript = 'end'\n\
                 [[task]]\nname = 'b'\nabout = ''\ntest = '-w echo --time-limit 1'";
    fs::write(folder.join("suite.toml"), suite).unwrap();

    for (name, text, mode, reason) in [
        ("a", "#!/bin/sh\r\n", 0o755, "Windows line ends"),
        ("b", "#!/usr/bin/env sh\r\n", 0o755, "Windows line ends"),
        ("c", "#!/bin/sh\r\n", 0o644, "Windows line ends"),
        ("d", "\u{feff}#!/bin/sh\n", 0o755, "byte order mark"),
        ("e", "#! /usr/bin/env no-such-interpreter\n", 0o755, "no-such-interpreter, which is not installed"),
        ("e1", "#!/usr/bin/env -S /no/python -u\r\n", 0o755, "/no/python, which is not installed"),
        ("e2", "#!/usr/bin/env sh -e\n", 0o755, "env -S sh -e"),
        ("e3", "#!/usr/bin/env sh \r\n", 0o755, "Windows line ends"),
        ("e4", "#!/usr/bin/env -S sh -e\r\n", 0o644, "chmod +x"),
        ("e5", "\x7fELF\x02\0", 0o755, "another system"),
        ("f.py", "#!/bin/sh\n", 0o644, "chmod +x"),
        ("g.py", "import sys\n", 0o644, "--bin python3 -- "),
        ("main.go", "package main\n", 0o644, "`go build`"),
        ("main.rs", "fn main() {}\n", 0o755, "`cargo build`"),
    ] {
        fs::write(folder.join(name), text).unwrap();
        fs::set_permissions(folder.join(name), fs::Permissions::from_mode(mode)).unwrap();
        for time in ["", " --sim"] {
            let output = run_in(&folder, &format!("test -w echo --bin {name}{time}"), 255);
            assert!(output.contains(reason), "{output}");
        }
        let output = run_in(&folder, &format!("grade suite.toml --bin {name}"), 1);
        assert_eq!((output.matches("ERROR").count(), output.matches(reason).count()), (2, 2), "{output}");
    }

    assert_eq!(run_in(&folder, "grade suite.toml --bin python3 -- absent.py", 1).matches("ERROR").count(), 2);
    run_in(&folder, "test -w echo --bin b --junit a.xml", 255);
    assert!(fs::read_to_string(folder.join("a.xml")).unwrap().contains("errors=\"1\""));
}

/// Creates a starter without a project file, and replaces a part of its code. Returns its folder, and the place of that part.
fn starter(test: &str, language: &str, file: &str, [old, new]: [&str; 2]) -> Option<(PathBuf, String)> {
    let folder = folder(test);
    run_in(&folder, &format!("new node --lang {language}"), 0);
    let folder = folder.join("node");
    fs::remove_file(folder.join("messenger.toml")).unwrap();
    let code = fs::read_to_string(folder.join(file)).unwrap();
    let place = format!("{file}:{}", code.split_once(old).unwrap().0.matches('\n').count() + 1);

    let code = code.replace(old, new);
    if language == "python" {
        python(&folder.join(file), &code)?;
        return Some((folder, place));
    }
    installed(&[if language == "go" { "go" } else { "node" }])?;
    fs::write(folder.join(file), code).unwrap();
    if language == "go" {
        assert!(
            Command::new("go")
                .args(["build", "-buildvcs=false"])
                .current_dir(&folder)
                .status()
                .unwrap()
                .success()
        );
    }
    Some((folder, place))
}

#[test]
#[ignore = "slow"]
fn an_exception_comes_first_with_its_line_and_the_state() {
    let python = [
        "node.reply(request, {\"type\": \"read_ok\"",
        "node.state(ids={7}); node.state(ids={7}); {}[\"all\"]; node.reply(request, {\"type\": \"read_ok\"",
    ];
    let js = [
        "reply(request, { type: \"read_ok\"",
        "node.state({ ids: new Set([7]) }); node.state({ ids: [7] }); null.all; reply(request, { type: \"read_ok\"",
    ];
    let go = [
        "all := []int{}",
        "all := []int{}; node.state(\"ids\", []int{7}); node.state(\"ids\", []int{7}); all[0] = 1",
    ];
    for (language, file, program, change, error) in [
        ("python", "node.py", "./node.py", python, "KeyError: 'all'"),
        ("js", "node.js", "./node.js", js, "TypeError: Cannot read"),
        ("go", "main.go", "./node", go, "panic: runtime error: index out of range"),
    ] {
        let Some((folder, place)) = starter(language, language, file, change) else { continue };
        let options = format!("--sim --bin {program}");
        let summary = run_in(
            &folder,
            &format!("test -w broadcast --node-count 1 --time-limit 2 --seed 1 {options}"),
            1,
        );
        let first = summary.lines().nth(2).unwrap();
        assert!(first.contains(error) && first.contains(&format!("({place}")), "{place}: {summary}");
        assert!(summary.contains("\n    n0 ids=[7]\n"), "{summary}");
        assert_eq!(run_in(&folder, "logs --type state", 0).lines().count(), 1);

        for page in ["store/index.html", "store/latest/index.html"] {
            let html = fs::read_to_string(folder.join(page)).unwrap();
            assert!(html.split("responded to its final").next().unwrap().contains(&place), "{page}");
        }
        let grade = run_in(&folder, &format!("grade gossip-glomers --task 3a {options}"), 1);
        assert!(grade.contains(&place) && grade.contains("then: n0 responded to its final read"), "{grade}");
    }
}

#[test]
fn an_error_that_a_fault_provokes_does_not_come_first() {
    let change = [
        "            if RETRY_EVERY is None:",
        "            log('ERROR no ack from', peer)\n            if True:",
    ];
    let Some((folder, _)) = starter("provoked", "python", "node.py", change) else { return };
    let options = "--node-count 2 --time-limit 6 --nemesis partition --nemesis-interval 1";
    let summary = run_in(&folder, &format!("test -w broadcast --sim --seed 1 --bin ./node.py {options}"), 1);
    assert!(summary.lines().nth(2).unwrap().starts_with("  lost value"), "{summary}");
    assert_eq!(summary.matches("on stderr").count(), 1, "{summary}");
}

#[test]
fn an_exception_after_the_wrong_operation_does_not_come_first() {
    let late = "node.every(1.5, lambda: {}['late'])\nnode.run()\n";
    let Some((folder, _)) = starter("late", "python", "node.py", ["node.run()\n", late]) else { return };
    let code = fs::read_to_string(folder.join("node.py")).unwrap();
    fs::write(folder.join("node.py"), code.replace("request[\"body\"][\"echo\"]", "7")).unwrap();

    let summary =
        run_in(&folder, "test -w echo --sim --seed 1 --node-count 1 --time-limit 3 --bin ./node.py", 1);
    assert!(
        summary.contains("KeyError") && !summary.lines().nth(2).unwrap().contains("KeyError"),
        "{summary}"
    );
}

#[test]
fn the_exception_that_ends_a_node_comes_first() {
    let Some((folder, place)) =
        starter("exit", "python", "node.py", ["messages = set()", "messages = sett()"])
    else {
        return;
    };
    let summary = run_in(&folder, "test -w echo --sim --node-count 1 --bin ./node.py", 255);
    let first = summary.lines().nth(2).unwrap();
    assert!(first.contains("NameError") && first.contains(&place), "{summary}");
}

#[test]
fn the_javascript_starter_names_a_missing_field() {
    let Some((folder, _)) = starter("missing", "js", "node.js", ["\"echo\")", "\"ecko\")"]) else { return };
    let summary =
        run_in(&folder, "test -w echo --sim --node-count 1 --time-limit 1 --rate 20 --bin ./node.js", 1);
    assert!(summary.lines().nth(2).unwrap().contains("error 12: ecko is missing"), "{summary}");
}

#[test]
fn each_printed_fault_is_the_fault_of_its_plan() {
    let folder = folder("faults");
    let read = |file: &str| -> Value {
        serde_json::from_str(&fs::read_to_string(folder.join("store/latest").join(file)).unwrap()).unwrap()
    };
    let mut command = messenger(&["test", "-w", "echo", "--sim", "--seed", "1", "--nemesis", "all"]);
    command.args(["--nemesis-interval", "1"]).current_dir(&folder);
    run_text(command, b"");

    let (results, plan) = (read("results.json"), read("plan.json"));
    let action = |text: &str| text.parse::<messenger::workbench::fault::PlannedFault>().unwrap().action;
    let planned: Vec<_> =
        plan["faults"].as_array().unwrap().iter().map(|text| action(text.as_str().unwrap())).collect();
    let printed: Vec<_> = results["faults"]
        .as_array()
        .unwrap()
        .iter()
        .map(|fault| {
            format!("{} {} at 1s", fault["fault"].as_str().unwrap(), fault["target"].as_str().unwrap())
        })
        .collect();

    assert!(printed.len() > 100 && printed.iter().any(|text| text.contains("ring")), "{printed:?}");
    for text in printed {
        assert!(planned.contains(&action(&text)), "{text}");
    }
}

#[test]
fn a_summary_names_the_help_for_its_anomaly() {
    let folder = folder("help");
    let summary = run_in(&folder, "test -w lin-kv --sim --planted --seed 1 --rate 100 --time-limit 5", 1);
    assert!(summary.contains(" help nonlinearizable\n"), "{summary}");
    assert!(run_in(&folder, "help nonlinearizable", 0).contains("usual cause: A read from a replica"));
    assert!(run_in(&folder, "help verdicts", 0).contains(" G1b,"));
}
