//! Each printed command repeats its test and its exit status.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use fastrand::Rng;
use serde_json::Value;

use crate::support::{has_all_seeds, messenger_path, numbered_folder, python, run_text};

/// Returns a folder with messenger as `tools/messenger`, and with a subfolder.
fn root() -> PathBuf {
    let root = numbered_folder().join("a project");
    for folder in ["tools", "src"] {
        fs::create_dir_all(root.join(folder)).unwrap();
    }
    symlink(messenger_path(), root.join("tools/messenger")).unwrap();
    root
}

/// Runs a command in a subfolder of the root, as a user's shell does. Returns its status, and stdout followed by stderr.
fn shell(root: &Path, folder: &str, line: &str) -> (i32, String) {
    let path = format!("{}:{}", root.join("tools").display(), env::var("PATH").unwrap());
    let mut sh = Command::new("sh");
    sh.args(["-c", line]).current_dir(root.join(folder)).env("PATH", path);
    let (status, stdout, stderr) = run_text(sh, b"");
    (status.unwrap(), stdout + &stderr)
}

/// Flags of which a test has at most one each, with the values to draw from.
const SETTINGS: [(&str, &[&str]); 8] = [
    ("node-count", &["1", "3"]),
    ("rate", &["20", "7.5"]),
    ("latency", &["0", "5", "20ms"]),
    ("nemesis", &["none", "partition,loss"]),
    ("fault", &["pause n0 at 0.1s for 0.2s"]),
    ("topology", &["line", "tree"]),
    ("seed", &["0", "77"]),
    ("test-count", &["2"]),
];

/// Draws the keys of a project file and a command line.
fn draw(rng: &mut Rng) -> (String, String) {
    let (mut keys, mut flags) = (String::from("sim = true\n"), String::from("--time-limit 0.5"));
    if rng.bool() {
        keys +=
            "bin = 'tools/messenger'\nargs = ['node', 'broadcast']\nbuild = \"true && true\\ntouch built\"\n";
    }
    keys +=
        rng.choice(["task = '3b'\n", "workload = 'broadcast'\n", "task = '3c'\njunit = 'j.xml'\n"]).unwrap();
    flags +=
        rng.choice(["", " -w broadcast", " --task 3c", " --task=3a,3b --json --store-limit 1GB"]).unwrap();
    for (name, values) in SETTINGS {
        if rng.u8(..3) == 0 {
            keys = format!("{keys}{name} = '{}'\n", rng.choice(values).unwrap());
        }
        if rng.u8(..3) == 0 {
            flags = format!(
                "{flags} --{name}{}'{}'",
                rng.choice([' ', '=']).unwrap(),
                rng.choice(values).unwrap()
            );
        }
    }
    (keys, flags)
}

#[test]
fn the_command_of_a_report_resolves_to_the_same_job() {
    for seed in 0..if has_all_seeds() { 60 } else { 12 } {
        let mut rng = Rng::with_seed(seed);
        let (root, (keys, flags)) = (root(), draw(&mut rng));
        let folder = rng.choice(["", "src"]).unwrap();
        fs::write(root.join("messenger.toml"), &keys).unwrap();

        let job = |line: &str| {
            let (status, output) = shell(&root, folder, line);
            let read = |name| fs::read_to_string(root.join("store/latest").join(name)).expect(&output);
            let results: Value = serde_json::from_str(&read("results.json")).unwrap();
            let command = results["command"].as_str().unwrap().to_owned();
            // A command without the project file names no folder and no build.
            let test = command.rsplit(" && ").next().unwrap().replace("--no-project ", "");
            let fields = ["subject", "task", "verdict"].map(|name| results[name].clone());
            (command, (test, fields, read("plan.json"), status, fs::remove_file(root.join("built")).is_ok()))
        };
        let (command, first) = job(&format!("messenger test {flags}"));
        assert_eq!(job(&command).1, first, "seed {seed}: {flags} in `{folder}` with\n{keys}");
    }
}

/// Each node keeps its registers for itself.
const UNREPLICATED: &str = "
import json, sys
registers = {}
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    reply = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'], txn=body.get('txn', []))
    for step in reply['txn']:
        if step[0] == 'r': step[2] = registers.get(step[1])
        else: registers[step[1]] = step[2]
    if not reply['txn']: del reply['txn']
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)
";

const SUITE: &str = "about = ''
[[task]]
name = 'limit'
about = ''
test = '-w echo --node-count 1 --time-limit 1'
limit = [{what = 'seed', value = '/seed', max = 1}]
[[task]]
name = 'invalid'
about = ''
test = '-w broadcast --planted --nemesis loss --nemesis-interval 0.1 --rate 20 --time-limit 2'
";

/// Runs a command that fails, and then each command that it has printed.
#[track_caller]
fn assert_repeated(root: &Path, folder: &str, line: &str) {
    let (status, output) = shell(root, folder, line);
    let commands: Vec<_> =
        output.lines().filter_map(|line| Some(line.split_once("repeat with: ")?.1)).collect();
    assert!(status == 1 && !commands.is_empty(), "{line}: {output}");
    for command in commands {
        let (status, again) = shell(root, folder, command);
        assert_eq!(status, 1, "{line}: {command}: {again}");
    }
}

#[test]
fn each_command_after_repeat_with_fails_again() {
    let root = root();
    fs::write(root.join("suite.toml"), SUITE).unwrap();
    for line in [
        "test -w broadcast --sim --planted --nemesis partition --nemesis-interval 1 --test-count 9",
        "test --plan store/latest --sim --planted",
        "test --last --planted",
        "test --task 3d --sim --node-count 3 --time-limit 2 --rate 10 --latency 1000",
        "test --last",
        "explore -w broadcast --planted --jobs 1",
        "grade suite.toml --sim",
        "grade suite.toml --sim --task limit; messenger test --last",
    ] {
        assert_repeated(&root, "", &format!("messenger {line}"));
    }
}

#[test]
#[ignore = "slow"]
fn the_commands_of_a_project_keep_the_requirements_of_a_task() {
    let root = root();
    let Some(()) = python(&root.join("node.py"), UNREPLICATED) else { return };
    fs::write(root.join("messenger.toml"), "bin = './node.py'\nsim = true\n").unwrap();
    for line in ["grade gossip-glomers --task 6b", "test --last", "explore --task 6b --shrink 1"] {
        assert_repeated(&root, "src", &format!("messenger {line}"));
    }
}
