//! The servers, programs, processes and memory that a submission can reach. Each is one that the test has set up.

use std::io::ErrorKind;
use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use serde_json::Value;

use crate::support::{
    Need, imitation, interpreter, lacks, messenger, messenger_path, numbered_folder, run_in, run_text,
};

const ECHO: &str = r"
for line in sys.stdin:
    message = json.loads(line)
    request = message['body']
    body = dict(type=request['type'] + '_ok', in_reply_to=request['msg_id'])
    if 'echo' in request: body['echo'] = request['echo']
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=body)), flush=True)
";

const TEST: &str = "seeds = 1\ntest = '-w echo --node-count 1 --time-limit 1 --rate 20'\n";

const CONVERSATION: &str = r#"[[task.conversation]]
script = """
-> {"src":"c0","dest":"n1","body":{"type":"init","msg_id":1}}
<- {"src":"n1","dest":"c0","body":"$any"}"""
"#;

/// Returns a folder with a suite of one task, and a class of echo nodes that first run some code.
fn class(task: &str, starts: &[(&str, &str)]) -> Option<PathBuf> {
    if lacks(Need::VirtualTime) || interpreter().is_none() {
        return None;
    }
    let root = numbered_folder();
    fs::write(root.join("suite.toml"), format!("about = 'a'\n[[task]]\nname = 'a'\nabout = 'a'\n{task}"))
        .unwrap();
    for (name, start) in starts {
        let folder = root.join("class").join(name);
        fs::create_dir_all(&folder).unwrap();
        let code = format!("import contextlib, json, os, socket, subprocess, sys, time\n{start}{ECHO}");
        fs::write(folder.join("node.py"), code).unwrap();
    }
    Some(root)
}

/// Returns the task of each submission.
#[track_caller]
fn grade_with(mut command: Command, root: &Path, flags: &str) -> Vec<Value> {
    command.args("grade suite.toml --submissions class --json".split(' ')).args(flags.split_whitespace());
    command.args(["--bin", interpreter().unwrap(), "--", "node.py"]).current_dir(root);
    let (_, stdout, stderr) = run_text(command, b"");
    let grade: Value = serde_json::from_str(&stdout).unwrap_or_else(|_| panic!("{stdout}{stderr}"));
    grade["submissions"].as_array().unwrap().iter().map(|row| row["tasks"][0].clone()).collect()
}

#[track_caller]
fn grade(root: &Path, flags: &str) -> Vec<Value> {
    grade_with(messenger(&[]), root, flags)
}

#[track_caller]
fn assert_passed(task: &Value) {
    assert!(task["reason"].is_null(), "{task:#}");
}

#[track_caller]
fn assert_reason(task: &Value, part: &str) {
    assert!(task["reason"].as_str().is_some_and(|reason| reason.contains(part)), "{task:#}");
}

#[test]
fn only_a_flag_lets_a_submission_reach_a_server_of_the_machine() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();
    let port = server.local_addr().unwrap().port();
    let start = format!("with contextlib.suppress(OSError): socket.create_connection(('127.0.0.1', {port}))");

    for sockets in ["", "sockets = true\n"] {
        let Some(root) = class(&format!("{sockets}{TEST}{CONVERSATION}"), &[("a", &start)]) else { return };
        assert_passed(&grade(&root, "")[0]);
        assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
    }
    assert_passed(&grade(&class(TEST, &[("a", &start)]).unwrap(), "--allow-network")[0]);
    server.accept().unwrap();
}

#[test]
fn a_task_with_sockets_has_a_network_of_its_own() {
    let start =
        "server = socket.create_server(('127.0.0.1', 0)); socket.create_connection(server.getsockname())";
    let Some(root) = class(&format!("sockets = true\n{TEST}{CONVERSATION}"), &[("a", start)]) else { return };
    for time in ["--sim", "--no-sim"] {
        assert_passed(&grade(&root, time)[0]);
    }
    assert_passed(&grade(&class(TEST, &[("a", start)]).unwrap(), "--sim --hosts")[0]);

    let Some(mut container) = imitation("container") else { return };
    container.arg(messenger_path());
    assert_reason(&grade_with(container, &root, "")[0], "pass --allow-network");
}

#[test]
fn a_foreign_unix_socket_is_refused_or_named_at_the_start() {
    let path = env::temp_dir().join(format!("messenger-reach-{}", std::process::id()));
    let start = format!(
        "with contextlib.suppress(OSError): socket.socket(socket.AF_UNIX).connect('{}')",
        path.display()
    );
    let Some(root) = class(TEST, &[("a", &start)]) else { return };
    let server = UnixListener::bind(&path).unwrap();
    server.set_nonblocking(true).unwrap();

    let words = format!("grade suite.toml --submissions class --bin {} -- node.py", interpreter().unwrap());
    let output = run_in(&root, &words, 0);
    fs::remove_file(path).unwrap();
    assert_eq!(server.accept().is_ok(), output.contains("Unix sockets such as that of Docker"), "{output}");
}

#[test]
fn a_submission_cannot_run_messenger_or_a_solution_on_the_path() {
    let run = |program| format!("os.execvp('{program}', ['messenger', 'node', 'echo'])");
    let starts = [("a", &*run("messenger")), ("b", &run("./link")), ("c", &run("solution"))];
    let Some(root) = class(TEST, &starts) else { return };
    fs::create_dir(root.join("installed")).unwrap();
    symlink(messenger_path(), root.join("installed/messenger")).unwrap();
    symlink(messenger_path(), root.join("class/b/link")).unwrap();
    fs::copy("/bin/true", root.join("installed/solution")).unwrap();

    let mut command = messenger(&[]);
    command.env("PATH", format!("{}:{}", root.join("installed").display(), env::var("PATH").unwrap()));
    // Some runners of tests put the folder of the program there.
    command.env_remove("LD_LIBRARY_PATH");
    for task in grade_with(command, &root, "--sim") {
        assert!(task["stderr"].to_string().contains("Permission denied"), "{task:#}");
    }
}

#[test]
fn a_refused_file_is_named_with_the_flag_that_allows_it() {
    let hint = "my notes; if it should, pass that file or its folder to --allow-read";
    let start = "open('../../own/my notes')";
    for task in [TEST, CONVERSATION] {
        let Some(root) = class(task, &[("a", start)]) else { return };
        fs::create_dir(root.join("own")).unwrap();
        fs::write(root.join("own/my notes"), "").unwrap();

        let failed = grade(&root, "--sim").remove(0);
        if task == TEST {
            let results = fs::read_to_string(root.join("store/submissions/a/latest/results.json")).unwrap();
            assert!(results.contains(hint), "{results}");
        } else {
            assert_reason(&failed, hint);
        }
        assert_passed(&grade(&root, "--sim --allow-read own")[0]);
    }
}

#[test]
fn no_process_outlives_its_task() {
    let start = "quiet = dict.fromkeys(('stdin', 'stdout', 'stderr'), subprocess.DEVNULL)
child = subprocess.Popen(['/bin/sleep', '30'], env={}, start_new_session=True, **quiet)
print(child.pid, file=open('children', 'a'), flush=True)";
    let Some(root) = class(&format!("{TEST}{CONVERSATION}"), &[("a", start)]) else { return };
    assert_passed(&grade(&root, "")[0]);

    let children = fs::read_to_string(root.join("class/a/children")).unwrap();
    assert_eq!(children.lines().count(), 2);
    for child in children.lines() {
        let command = fs::read_to_string(format!("/proc/{child}/cmdline")).unwrap_or_default();
        assert!(!command.contains("sleep"), "{child}");
    }
}

#[test]
fn a_submission_over_a_limit_loses_only_its_task() {
    let starts = [
        ("big", "memory = b'a' * (150 << 20); time.sleep(30)"),
        ("many", "for _ in range(12): subprocess.run('sleep 30 &', shell=True)\ntime.sleep(30)"),
        ("small", ""),
    ];
    for task in [TEST, CONVERSATION] {
        let Some(root) = class(task, &starts) else { return };
        let tasks = grade(&root, "--max-memory 100 --max-processes 10");
        assert_reason(&tasks[0], "more than 100 MiB of memory (--max-memory)");
        assert_reason(&tasks[1], "more than 10 processes (--max-processes)");
        assert_passed(&tasks[2]);
    }
}

#[test]
fn each_repetition_of_a_test_is_confined() {
    let start = "if 'TOKEN' not in os.environ and not os.path.exists('fixed'): open('../../suite.toml')";
    let Some(root) = class(TEST, &[("ann", start)]) else { return };
    let command = grade(&root, "--sim")[0]["command"].as_str().unwrap().to_owned();
    fs::write(root.join("class/ann/messenger.toml"), "build = 'touch built'\nbin = './node.py'").unwrap();

    let last = format!(
        "cd class/ann && messenger test --last --no-project --store ../../store/submissions/ann --bin {} -- node.py",
        interpreter().unwrap()
    );
    let repeat = |command: &str, status| {
        let mut shell = Command::new("sh");
        let folder = Path::new(messenger_path()).parent().unwrap().display().to_string();
        shell.env("PATH", format!("{folder}:{}", env::var("PATH").unwrap())).env("TOKEN", "1");
        shell.args(["-c", command]).current_dir(&root);
        let (found, stdout, stderr) = run_text(shell, b"");
        assert_eq!(found, Some(status), "{command}: {stdout}{stderr}");
        let results = fs::read(root.join("store/submissions/ann/latest/results.json")).unwrap();
        let results: Value = serde_json::from_slice(&results).unwrap();
        assert_eq!(results["submission"], "ann");
        results["command"].as_str().unwrap().to_owned()
    };
    let next = repeat(&command, 255);
    fs::remove_file(root.join("store/grades.html")).unwrap();
    repeat(&last, 255);
    repeat(&next, 255);
    fs::write(root.join("class/ann/fixed"), "").unwrap();
    repeat(&command, 0);
    assert!(!root.join("class/ann/built").exists());
}

#[test]
fn a_link_of_a_submission_does_not_open_a_solution() {
    let Some(root) = class(CONVERSATION, &[("a", "")]) else { return };
    crate::support::python(
        &root.join("solution.py"),
        &format!("#!/usr/bin/env python3\nimport json, sys{ECHO}"),
    )
    .unwrap();
    symlink("../../solution.py", root.join("class/a/start")).unwrap();
    symlink("class", root.join("link")).unwrap();
    let output = run_in(&root, "grade suite.toml --submissions link --bin ./start --json", 1);
    assert!(output.contains("a submission cannot read"), "{output}");
}

#[test]
fn an_earlier_grade_is_hidden_in_a_store_that_contains_the_class() {
    let page = "grades-20260101T000000.000.html";
    let start = format!(
        "open('../../suite.toml')\nwith contextlib.suppress(PermissionError): open('../../{page}'); sys.exit(1)"
    );
    let Some(root) = class(TEST, &[("a", &start)]) else { return };
    fs::write(root.join(page), "").unwrap();
    assert_passed(&grade(&root, "--store . --allow-read .")[0]);
}

#[test]
fn a_store_in_the_folder_of_a_submission_is_refused() {
    let Some(root) = class(TEST, &[("a", "")]) else { return };
    let folder = root.join("class/a");
    for store in ["store", "../a/store", folder.join("new/store").to_str().unwrap()] {
        let flags = format!("--submission {} --store {store}", folder.display());
        let output = run_in(&folder, &format!("test --no-project -w echo --bin ./node.py {flags}"), 254);
        assert!(output.contains("its folder contains the store"), "{store}: {output}");
    }
}
