//! Command lines and exit statuses, also those of Maelstrom's tutorial and of Gossip Glomers.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use clojure_reader::edn::{self, Edn};

use crate::support::{self, Need, folder, lacks, messenger, messenger_path, run, run_text, watch};
use crate::test::workbench::{outcome, test};

const VALID: &str = "Everything looks good! ヽ(‘ー`)ノ";
const INVALID: &str = "Analysis invalid! (ﾉಥ益ಥ）ﾉ ┻━┻";
const UNKNOWN: &str = "Errors occurred during analysis, but no anomalies found. ಠ~ಠ";

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Parses a command line without running it: clap parses all arguments before `--help`.
#[track_caller]
fn assert_parses(line: &str) {
    let mut words = shlex::split(line).unwrap();
    let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
    words.insert(end, "--help".to_owned());
    let output = run(messenger(&words.iter().map(String::as_str).collect::<Vec<_>>()), b"");
    assert_eq!(output.status.code(), Some(0), "{line}: {}", text(&output.stderr));
}

#[test]
fn command_lines_of_maelstrom_are_accepted() {
    let store = folder("maelstrom-lines");
    for line in include_str!("maelstrom_lines.txt").lines() {
        assert_parses(line);
        let mut words = shlex::split(line).unwrap();
        // Test Messenger's own node instead of the line's.
        let bin = words.iter().position(|word| word == "--bin").unwrap();
        words.drain(bin..bin + 2);
        // A line of Gossip Glomers has a dash instead of two hyphens, so it is an argument for the node.
        words.truncate(words.iter().position(|word| word.starts_with('–')).unwrap_or(words.len()));
        let words: Vec<&str> = words[1..].iter().map(String::as_str).collect();
        let short = ["--time-limit", "1", "--test-count", "1", "--sim", "--seed", "1"];
        let (status, stdout) = outcome(&test(&store, &[&words[..], &short].concat()));
        let last = match status {
            Some(0) => VALID,
            Some(1) => INVALID,
            Some(2) => UNKNOWN,
            _ => panic!("{line}: {status:?} {stdout}"),
        };
        assert_eq!(stdout.lines().last(), Some(last), "{line}: {stdout}");
    }
}

/// Writes an echo node that logs its name, all names and its arguments, and then runs `then`.
fn python(path: &Path, then: &str) -> Option<()> {
    let log = "    if body[\"type\"] == \"init\":\n        print(body[\"node_id\"], body[\"node_ids\"], sys.argv[1:], file=sys.stderr, flush=True)\n";
    let node =
        include_str!("../../nodes/echo.py").replace("    reply = {", &format!("{log}{then}    reply = {{"));
    support::python(path, &node)
}

fn in_folder(folder: &Path, words: &str) -> (Option<i32>, String, String) {
    let words = shlex::split(words).unwrap();
    let mut command = messenger(&words.iter().map(String::as_str).collect::<Vec<_>>());
    command.current_dir(folder);
    run_text(command, b"")
}

#[test]
#[ignore = "slow"]
fn nodes_have_the_names_and_arguments_of_the_command_line() {
    let folder = folder("names");
    // The program in the folder is run, not the `echo` on the PATH.
    let Some(()) = python(&folder.join("echo"), "") else { return };
    fs::write(folder.join("names.txt"), "x\n y \n").unwrap();
    for (words, first, log) in [
        (
            "--no-ssh one --username me two -- --three",
            "n1",
            "n1 ['n1', 'n2', 'n3', 'n4', 'n5'] ['one', 'two', '--three']",
        ),
        ("--node-count 9 --node-count 2", "n0", "n0 ['n0', 'n1'] []"),
        ("--nodes n1", "n1", "n1 ['n1'] []"),
        ("-n n3 --node n4", "n3", "n3 ['n3', 'n4'] []"),
        ("--nodes 'a, b,c' --latency 1ms", "n1", "a ['a', 'b', 'c'] []"),
        ("--nodes-file names.txt -n z", "n1", "x ['x', 'y', 'z'] []"),
    ] {
        let (status, stdout, stderr) =
            in_folder(&folder, &format!("test -w echo --bin echo --time-limit 1s --rate 10 {words}"));
        assert_eq!(status, Some(0), "{words}: {stdout}{stderr}");
        assert!(
            stdout.starts_with("testing ./echo") && stdout.ends_with(&format!("\n{VALID}\n")),
            "{stdout}"
        );
        let found = fs::read_to_string(folder.join(format!("store/latest/node-logs/{first}.log"))).unwrap();
        assert_eq!(found.lines().next(), Some(log), "{words}");
        let note = "note: these options have no effect, because the nodes are local processes: --username, --no-ssh\n";
        assert_eq!(stderr.contains(note), words.contains("ssh"), "{stderr}");
    }
    let log = fs::read_to_string(folder.join("store/echo/latest/jepsen.log")).unwrap();
    assert_eq!(log.lines().last(), Some(VALID));
}

#[test]
fn a_node_that_crashes_or_never_answers_init_ends_a_test_with_status_255() {
    let folder = folder("crash");
    for (then, expected) in [
        ("    if body[\"type\"] == \"echo\": sys.exit(3)\n", 255),
        ("    if body[\"type\"] == \"init\": continue\n", 255),
        ("    if body[\"type\"] == \"echo\": body[\"echo\"] = 1\n", 1),
    ] {
        let Some(()) = python(&folder.join("node.py"), then) else { return };
        let (status, stdout, stderr) =
            in_folder(&folder, "test -w echo --bin ./node.py --nodes n1 --time-limit 1 --rate 10");
        assert_eq!(status, Some(expected), "{then}{stdout}{stderr}");
        assert!(stdout.ends_with(&format!("\n{INVALID}\n")), "{stdout}");
    }
}

#[test]
fn errors_suggest_the_right_command_line() {
    for (words, reason) in [
        ("test echo", "did you mean `messenger test -w echo`?"),
        (
            "test -w echo ./node.py --rate 5",
            "did you mean `messenger test -w echo --bin ./node.py --rate 5`?",
        ),
        ("test -w echo -bin ./node.py", "Did you mean `messenger test -w echo --bin ./node.py`?"),
        (
            "test -nemesis partition --bin ./node.py",
            "Did you mean `messenger test --nemesis partition --bin ./node.py`?",
        ),
        ("--bin ./node.py -w echo", "Did you mean `messenger test --bin ./node.py -w echo`?"),
        (
            "test -w lin-kv --node rafft",
            "expected default, raft, g-counter-over-seq-kv, or a name such as n1",
        ),
        ("test -w echo --sim --nodes n1,lin-kv", "different names, none of them a client's or a service's"),
        ("test -w echo --sim --nodes n1,n1", "different names"),
        (
            "test -w echo --sim --fault 'kill n6 at 1s'",
            "--fault 'kill n6 at 1s': no node n6; this test has n1 to n5",
        ),
        ("demo", "`messenger test -w echo`"),
        ("doc", "`messenger help broadcast`"),
        ("analyze -t -1", "`messenger check -w broadcast store/latest/history.edn`"),
        ("man dance", "expected a subcommand"),
    ] {
        let (status, stdout, stderr) = in_folder(Path::new("."), words);
        assert_eq!((status, &*stdout), (Some(254), ""), "{words}: {stderr}");
        assert!(stderr.contains(reason), "{words}: {stderr}");
    }
}

#[test]
fn with_a_fault_for_n0_the_nodes_are_n0_to_n4() {
    let folder = folder("fault-n0");
    let (status, stdout, stderr) =
        in_folder(&folder, "test -w echo --sim --time-limit 2 --fault 'pause n0 at 1s for 100ms'");
    assert_eq!(status, Some(0), "{stdout}{stderr}");
    let plan = fs::read_to_string(folder.join("store/latest/plan.json")).unwrap();
    assert!(plan.contains("\"first_node\": 0") && plan.contains("pause n0 at 1s for 100ms"), "{plan}");
}

#[test]
fn results_edn_has_the_fields_of_jepsen() {
    let store = folder("edn");
    let args =
        ["-w", "broadcast", "--sim", "--time-limit", "3", "--rate", "20", "--node-count", "3", "--seed", "1"];
    assert_eq!(outcome(&test(&store, &args)).0, Some(0));
    let results = fs::read_to_string(store.join("latest/results.edn")).unwrap();
    let edn = edn::read_string(&results).unwrap_or_else(|error| panic!("{error:?} in {results}"));
    let get = |path: &[&str]| {
        path.iter().fold(&edn, |edn, key| match edn {
            Edn::Map(map) => map
                .get(&Edn::Key((*key).to_owned().into()))
                .unwrap_or_else(|| panic!("no {key} in {results}")),
            other => panic!("{key} in {other:?}"),
        })
    };
    for path in [&["valid?"][..], &["stats", "valid?"], &["availability", "valid?"], &["workload", "valid?"]]
    {
        assert_eq!(get(path).to_string(), "true");
    }
    for path in [
        &["net", "servers", "msgs-per-op"][..],
        &["net", "all", "send-count"],
        &["stats", "by-f", "read", "ok-count"],
        &["availability", "ok-fraction"],
        &["workload", "stable-latencies"],
        &["workload", "lost-count"],
    ] {
        get(path);
    }
    assert!(results.trim_end().ends_with(":valid? true}"), "{results}");
    let history = run(
        messenger(&["check", "-w", "broadcast", store.join("latest/history.edn").to_str().unwrap()]),
        b"",
    );
    assert_eq!(history.status.code(), Some(0), "{}", text(&history.stdout));
}

/// `cp -r` copies the link `latest` as a folder.
#[test]
fn a_folder_called_latest_is_renamed() {
    let store = folder("copied");
    fs::create_dir_all(store.join("latest")).unwrap();
    fs::write(store.join("latest/results.json"), "old").unwrap();
    assert_eq!(outcome(&test(&store, &["-w", "echo", "--sim", "--time-limit", "1"])).0, Some(0));
    assert!(fs::read_to_string(store.join("latest/results.json")).unwrap().contains("\"valid\": true"));
    assert_eq!(fs::read_to_string(store.join("latest-1/results.json")).unwrap(), "old");
}

#[test]
fn a_program_called_maelstrom_behaves_like_it() {
    let folder = folder("maelstrom");
    let program = folder.join("maelstrom");
    symlink(messenger_path(), &program).unwrap();
    let call = |args: &[&str]| {
        let output = Command::new(&program).args(args).current_dir(&folder).output().unwrap();
        (output.status.code(), text(&output.stdout) + &text(&output.stderr))
    };
    let (status, help) = call(&[]);
    assert!(status == Some(254) && help.contains("test"), "{status:?} {help}");
    let (status, refused) = call(&["test", "-w", "echo"]);
    assert!(status == Some(254) && refused.contains("--bin"), "{status:?} {refused}");
    let Some(()) = python(&folder.join("echo.py"), "") else { return };
    let (status, output) =
        call(&["test", "-w", "echo", "--bin", "echo.py", "--nodes", "n1", "--time-limit", "1"]);
    assert!(status == Some(0) && output.ends_with(&format!("{VALID}\n")), "{output}");
}

#[test]
fn serve_serves_only_the_reports() {
    let folder = folder("serve");
    let store = folder.join("store");
    fs::create_dir_all(store.join("echo/run/node-logs")).unwrap();
    fs::write(store.join("echo/run/index.html"), "<p>report</p>").unwrap();
    fs::write(store.join("echo/run/node-logs/n1.log"), "log").unwrap();
    fs::write(folder.join("secret"), "secret").unwrap();
    symlink("echo/run", store.join("latest")).unwrap();
    symlink("../secret", store.join("outside")).unwrap();
    fs::create_dir(store.join("a b")).unwrap();
    let mut server = messenger(&["serve", "--port", "0", "--store", store.to_str().unwrap()])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let alive = watch(&server);
    let mut line = String::new();
    BufReader::new(server.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let address = line.trim_end().split_once("http://").unwrap().1.trim_end_matches('/').to_owned();
    assert!(address.starts_with("127.0.0.1:"), "{line}");
    let request = |method: &str, path: &str| {
        let mut stream = TcpStream::connect(&address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        write!(stream, "{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        response
    };
    for (method, path, status, expected) in [
        ("GET", "/latest", "301", "Location: /latest/"),
        ("GET", "/latest/", "200", "<p>report</p>"),
        ("GET", "/latest/node-logs/n1.log", "200", "text/plain"),
        ("GET", "/latest/node-logs/", "200", "n1.log"),
        ("GET", "/../secret", "404", "no such file"),
        ("GET", "/%2e%2e/secret", "404", "no such file"),
        ("GET", "/outside", "404", "no such file"),
        ("GET", "//etc/passwd", "404", "no such file"),
        ("GET", "/a%20b/", "200", "<ul>"),
        ("GET", "/a%2", "404", "no such file"),
        ("GET", "/a%zz", "404", "no such file"),
        ("GET", "/a%00", "404", "no such file"),
        ("POST", "/latest/", "405", "read-only"),
        ("DELETE", "/latest/index.html", "405", "read-only"),
    ] {
        let response = request(method, path);
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{method} {path}: {response}");
        assert!(response.contains(expected), "{method} {path}: {response}");
    }
    server.kill().unwrap();
    server.wait().unwrap();
    drop(alive);
}

/// Runs a shell script with `messenger` as `$0`.
fn shell(folder: &Path, script: &str) -> (Option<i32>, String) {
    let output =
        Command::new("bash").args(["-c", script, messenger_path()]).current_dir(folder).output().unwrap();
    (output.status.code(), text(&output.stdout) + &text(&output.stderr))
}

#[test]
fn exit_statuses_are_right_with_a_closed_stdout_and_a_full_disk() {
    if lacks(Need::FullDevice) {
        return;
    }
    let folder = folder("full");
    let invalid = "(sleep 0.2; $0 test -w broadcast --sim --planted --seed 1 --time-limit 5 --rate 50 \
                   --nemesis partition --nemesis-interval 1 JSON) | true; exit ${PIPESTATUS[0]}";
    for (script, expected) in [
        (invalid.replace("JSON", "--json"), 1),
        (invalid.replace("JSON", ""), 1),
        ("$0 test -w echo --sim --time-limit 1 > /dev/full".to_owned(), 255),
        ("$0 test -w echo --sim --time-limit 1 --json > /dev/full".to_owned(), 255),
        ("$0 explore -w echo --seeds 3 --json > /dev/full".to_owned(), 255),
        ("$0 explore -w echo --seeds 3 > /dev/full".to_owned(), 255),
        ("$0 man > /dev/full".to_owned(), 255),
        ("$0 help > /dev/full".to_owned(), 255),
        ("$0 --help > /dev/full".to_owned(), 255),
        ("$0 completions bash > /dev/full".to_owned(), 255),
        ("ulimit -f 8; $0 test -w broadcast --sim --rate 200 --time-limit 2".to_owned(), 255),
    ] {
        let (status, output) = shell(&folder, &script);
        assert_eq!(status, Some(expected), "{script}: {output}");
    }
}

/// `nohup` ignores SIGHUP for the command that it starts.
#[test]
fn an_ignored_sighup_does_not_end_a_test() {
    let folder = folder("nohup");
    let signal = "while kill -HUP $!; do sleep 0.1; done";
    for command in
        ["test -w echo --node-count 1", "explore -w echo --bin $0 --seeds 1 --node-count 1 --rate 5"]
    {
        let script = format!("trap '' HUP; $0 {command} --time-limit 2 & {signal}; wait $!");
        let (status, output) = shell(&folder, &script);
        assert_eq!(status, Some(0), "{command}: {output}");
    }
}

#[test]
fn the_command_in_the_results_has_the_seed() {
    let folder = folder("command");
    let common = "test -w echo --time-limit 0.1 --store 'my store'";
    for (given, expected) in [
        ("--seed 3 --sim", "--sim --seed 3"),
        ("--seed=3 --test-count=1 --sim", "--sim --seed 3"),
        ("--seed 3 --node-count 1 -- --seed 5", "--node-count 1 --seed 3 -- --seed 5"),
    ] {
        let (_, stdout, stderr) = in_folder(&folder, &format!("{common} --json {given}"));
        let results: serde_json::Value = serde_json::from_str(&stdout).unwrap_or_else(|_| panic!("{stderr}"));
        let command = results["command"].as_str().unwrap();
        assert!(command.ends_with(&format!(" {common} {expected}")), "{command}");
    }
}
