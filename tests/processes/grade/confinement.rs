//! What a submission of `messenger grade --submissions` can read, write and run.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use crate::support::{
    Need, imitation, interpreter, lacks, messenger, messenger_path, numbered_folder, python, run_in, run_text,
};

/// An echo node. Each start adds a line to `starts`, with each access that is not as expected, and its `TMPDIR`.
const NODE: &str = r#"#!/usr/bin/env python3
import json, os, socket, sys

root, temporary, data = os.path.abspath('../..'), os.environ['TMPDIR'], os.environ.get('MESSENGER_DATA')
def write(path): open(path, 'w').close()
def move(): write('own'); os.rename('own', temporary + '/own'); os.remove(temporary + '/own')
def read_environment(): assert open(f'/proc/{os.getppid()}/environ').read()
allowed = [
    "write(temporary + '/a')", "write('/dev/null')", "open('../shared')", "open('/etc/passwd')",
    "socket.socketpair()",
    "os.environ['PASSED']", "os.environ['HOME']", "os.listdir('..')", "__import__('multiprocessing').Lock()",
]
if os.stat('.').st_dev == os.stat(temporary).st_dev: allowed += ["move()"]
forbidden = [
    "open('../bob/notes')", "write('../bob/notes')", "os.truncate('../bob/notes', 0)",
    "os.link('../bob/notes', 'link')", "open(root + '/elsewhere/notes')", "write('../new')", "write(root + '/new')",
    "open('../store/.gitignore')", "open(root + '/suite.toml')", "open(root + '/a.csv')", "open('/etc/shadow')",
    "open('/dev/ptmx')", "socket.socket()", "socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)",
    "os.environ['TOKEN']", "os.environ['JAVA_TOOL_OPTIONS'].index('secret')",
]
if data:
    allowed += ["write(data + '/a') or os.rename(data + '/a', 'a')"]
    forbidden += ["write(data + '/../../results.json')", "write(data + '/../../node-logs/n0.log')"]
if os.getppid() > 1: forbidden += ["read_environment()"]

def works(code):
    try: eval(code)
    except Exception: return False
    return True
wrong = [code for code in allowed + forbidden if works(code) != (code in allowed)]
with open('starts', 'a') as file: print(wrong, temporary, file=file)

for line in sys.stdin:
    message = json.loads(line)
    request = message['body']
    body = dict(type=request['type'] + '_ok', in_reply_to=request['msg_id'])
    if 'echo' in request: body['echo'] = request['echo']
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=body)), flush=True)
"#;

const SUITE: &str = r#"about = 'a'
[[task]]
name = 'a'
about = 'a'
seeds = 1
test = "-w echo --node-count 1 --time-limit 1 --rate 20 FAULT"
[[task.conversation]]
script = """
-> {"src":"c0","dest":"n1","body":{"type":"init","msg_id":1}}
<- {"src":"n1","dest":"c0","body":"$any"}"""
"#;

/// Returns a folder with a class, a link to it, and a submission that is a link. Only `ann` has a program.
fn prepare(fault: &str) -> Option<PathBuf> {
    let root = numbered_folder();
    for folder in ["class/ann", "class/bob", "elsewhere"] {
        fs::create_dir_all(root.join(folder)).unwrap();
    }
    for file in ["class/bob/notes", "class/shared", "elsewhere/notes"] {
        fs::write(root.join(file), "original").unwrap();
    }
    symlink("class", root.join("link")).unwrap();
    symlink("../elsewhere", root.join("class/cy")).unwrap();
    fs::write(root.join("suite.toml"), SUITE.replace("FAULT", fault)).unwrap();
    python(&root.join("class/ann/node.py"), NODE)?;
    Some(root)
}

/// Runs a grade in which a task fails. Returns its CSV, followed by its JSON.
#[track_caller]
fn grade(mut command: Command, root: &Path, words: &str) -> String {
    command.args("grade suite.toml --submissions link --store link/store --csv a.csv --json".split(' '));
    command.args(words.split(' ')).current_dir(root);
    command.envs([("TOKEN", "secret"), ("JAVA_TOOL_OPTIONS", "-Dsecret"), ("PASSED", "1"), ("HOME", "/")]);
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(1), "{words}: {stdout}{stderr}");
    fs::read_to_string(root.join("a.csv")).unwrap() + &stdout
}

#[test]
fn conversations_nodes_and_restarted_nodes_have_only_their_own_files_and_variables() {
    if lacks(Need::VirtualTime) {
        return;
    }
    for (time, fault, count) in [("--no-sim", "", 2), ("--sim", "--fault 'kill n0 at 0.5s for 0.1s'", 3)] {
        let Some(root) = &prepare(fault) else { return };
        let output = grade(
            messenger(&[]),
            root,
            &format!("{time} --pass-env PASSED --allow-read class --bin ./node.py"),
        );
        assert!(output.contains("\nann,1,"), "{output}");

        let starts = fs::read_to_string(root.join("class/ann/starts")).unwrap();
        assert_eq!(starts.lines().count(), count, "{starts}");
        for start in starts.lines() {
            let temporary = start.strip_prefix("[] ").unwrap_or_else(|| panic!("{time}: {start}"));
            assert!(!Path::new(temporary).exists(), "{temporary}");
        }
    }
}

#[test]
fn without_landlock_a_class_needs_a_flag() {
    let Some((root, mut mac)) = prepare("").zip(imitation("mac")) else { return };
    mac.arg(messenger_path()).args("grade suite.toml --submissions class --bin ./node.py".split(' '));
    mac.current_dir(&root);
    let (status, _, stderr) = run_text(mac, b"");
    assert!(status == Some(254) && stderr.contains("pass --unconfined"), "{stderr}");
    assert!(!root.join("store").exists() && !root.join("class/ann/starts").exists());

    let mut mac = imitation("mac").unwrap();
    mac.arg(messenger_path());
    assert!(grade(mac, &root, "--unconfined --bin ./node.py").contains("\nann,1,"));
    let starts = fs::read_to_string(root.join("class/ann/starts")).unwrap();
    assert!(starts.contains("write('../new')") && !starts.contains("TOKEN"), "{starts}");
}

#[test]
fn only_an_interpreter_for_a_file_of_the_submission_is_taken_from_the_path() {
    let Some(root) = &prepare("") else { return };
    if lacks(Need::VirtualTime) {
        return;
    }
    let installed = root.join("installed");
    fs::create_dir(&installed).unwrap();
    for name in ["node.py", "solution"] {
        python(&installed.join(name), NODE).unwrap();
    }
    symlink(interpreter().unwrap(), installed.join("snake")).unwrap();
    fs::write(root.join("class/ann/node.cfg"), "").unwrap();
    let path = format!("{}:{}", installed.display(), env::var("PATH").unwrap());

    for (bin, points_of_ann) in [
        ("node.py", 1),
        ("node.py -- notes", 1),
        ("solution", 0),
        ("solution -- node.cfg", 0),
        ("snake -- -S -m node", 1),
        ("snake -- -mnode", 1),
    ] {
        let mut command = messenger(&[]);
        command.env("PATH", &path);
        let output = grade(command, root, &format!("--sim --bin {bin}"));
        assert!(output.contains(&format!("\nann,{points_of_ann},")), "{bin}: {output}");
        assert!(output.contains("\nbob,0,1,0,a\n") && output.contains("taken from PATH"), "{bin}: {output}");
    }
}

#[test]
fn a_submission_that_contains_the_class_does_not_run() {
    let Some(root) = &prepare("") else { return };
    if lacks(Need::VirtualTime) {
        return;
    }
    symlink("..", root.join("class/up")).unwrap();
    python(&root.join("own.py"), NODE).unwrap();
    assert!(
        grade(messenger(&[]), root, "--bin ./own.py").contains("cannot be confined: its folder contains")
    );
    assert!(!root.join("starts").exists());

    let output = run_in(root, "grade suite.toml --submissions class --bin ./own.py --pass-env A=1", 254);
    assert!(output.contains("without a value"), "{output}");
}
