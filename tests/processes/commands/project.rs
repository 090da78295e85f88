//! `messenger.toml`: its keys, its errors, its build, and the flags that win over it.

use std::fs;
use std::os::unix::fs::{chown, symlink};
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};

use rustix::process::geteuid;
use serde_json::{Value, json};

use crate::support::{Need, lacks, messenger, messenger_path, numbered_folder, run, run_in, run_text};

/// The build adds a line to the file `builds`.
const PROGRAM: &str =
    "bin = \"./node\"\nargs = [\"node\", \"echo\"]\nbuild = \"echo built | tee -a builds\"\n";

const SHORT_TEST: &str = "workload = \"echo\"\ntime-limit = 0.1\nrate = 200\nnode_count = 2\nseed = 7\n";

/// Returns a folder with this project file, and with messenger as the program `node`.
fn project(text: impl AsRef<[u8]>) -> PathBuf {
    let folder = numbered_folder();
    fs::write(folder.join("messenger.toml"), text).unwrap();
    symlink(messenger_path(), folder.join("node")).unwrap();
    folder
}

fn builds(folder: &Path) -> usize {
    fs::read_to_string(folder.join("builds")).unwrap_or_default().lines().count()
}

fn latest(folder: &Path, file: &str) -> Value {
    serde_json::from_slice(&fs::read(folder.join("store/latest").join(file)).unwrap()).unwrap()
}

/// Runs a command that succeeds, and returns the keys that its first line names.
fn used_keys(folder: &Path, words: &str) -> String {
    let output = run_in(folder, words, 0);
    output.lines().next().unwrap().strip_prefix("using messenger.toml: ").expect(&output).to_owned()
}

#[test]
fn the_file_gives_the_program_its_build_and_defaults() {
    let folder = project([PROGRAM, SHORT_TEST, "seeds = 3\ncsv = \"points.csv\"\n"].concat());
    assert_eq!(used_keys(&folder, "test"), "bin, args, build, workload, time-limit, rate, node-count, seed");
    assert_eq!(builds(&folder), 1);

    let command = "messenger test --no-project --bin ./node -w echo --time-limit 0.1 --rate 200 --node-count 2 --seed 7 -- node echo";
    let repeated = latest(&folder, "results.json")["command"].as_str().unwrap().to_owned();
    assert!(repeated.starts_with("sh -c 'echo built | tee -a builds' && "), "{repeated}");
    assert!(repeated.ends_with(command), "{repeated}");
}

#[test]
fn stdout_has_only_json() {
    let mut command = messenger(&["test", "--json"]);
    command.current_dir(project([PROGRAM, SHORT_TEST].concat()));
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(0), "{stderr}");
    assert_eq!(serde_json::from_str::<Value>(&stdout).unwrap()["subject"]["name"], "./node node echo");
    assert!(
        stderr.starts_with("note: using messenger.toml: bin") && stderr.contains("\nbuilt\n"),
        "{stderr}"
    );
}

#[test]
fn flags_win() {
    let folder = project([PROGRAM, SHORT_TEST].concat());
    for (flags, keys) in [
        ("--rate 300 --nodes a,b", "bin, args, build, workload, time-limit, seed"),
        ("--node n1 -- node echo", "bin, build, workload, time-limit, rate, seed"),
        ("--plan store/latest", "bin, args, build"),
        ("--task 1 --time-limit 0.1 --rate 200", "bin, args, build"),
        ("--bin ./node", "workload, time-limit, rate, node-count, seed"),
    ] {
        assert_eq!(used_keys(&folder, &format!("test {flags}")), keys, "{flags}");
    }
    assert_eq!(builds(&folder), 5);

    assert_eq!(
        used_keys(&folder, "explore -w lin-kv --node raft --seeds 1 --rate 50 --time-limit 3"),
        "node-count"
    );
    assert!(
        run_in(&folder, "test --no-project -w echo --sim", 0).starts_with("testing messenger's own node")
    );
    assert_eq!(builds(&folder), 5);
}

#[test]
fn a_workload_wins_over_the_task_and_real_time_over_sim() {
    let folder = project("task = \"3a\"\nsim = true\n");
    assert_eq!(used_keys(&folder, "test"), "task, sim");
    assert_eq!(used_keys(&folder, "test -w echo"), "sim");
    for flags in ["--rate 200 --no-sim", "--rate max"] {
        assert_eq!(used_keys(&folder, &format!("test -w echo --time-limit 0.1 {flags}")), "no key applies");
        assert_eq!(latest(&folder, "results.json")["subject"]["is_virtual"], false);
    }
}

#[test]
fn the_encoding_does_not_change_the_test() {
    let clean = "# Zoë\nsim = true\nworkload = \"broadcast\"\nseed = 1\nnemesis = [\"partition\", \"loss\"]\nstore = \"résumés\"\n";
    let windows = format!("\u{feff}{}", clean.replace('\n', "\r\n"));
    let utf16 = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let plans = [clean.into(), windows.into_bytes(), utf16].map(|text: Vec<u8>| {
        let folder = project(text);
        assert_eq!(used_keys(&folder, "test"), "sim, workload, seed, nemesis, store");
        assert!(run_in(&folder, "logs --type fault", 0).contains("partition"));
        fs::read_to_string(folder.join("résumés/latest/plan.json")).unwrap()
    });
    assert!(plans.iter().all(|plan| *plan == plans[0]));
}

#[test]
fn an_error_in_the_file_has_its_line() {
    for (text, error) in [
        ("sim = true\n\ntime-limt = 3", "line 3: unknown key `time-limt`: the nearest key is `time-limit`"),
        ("# Zoë\r\nbuidl = \"make\"", "line 2: unknown key `buidl`: the nearest key is `build`"),
        ("bni = \"./node\"", "line 1: unknown key `bni`: the nearest key is `bin`"),
        ("plan = \"saved\"", "line 1: --plan has no key"),
        ("sim = true\nbin = ./node", "line 2: "),
        ("\nrate = -1", "line 2: rate: invalid value '-1'"),
        ("sim = \"yes\"", "line 1: sim: expected true or false"),
        ("store = true", "line 1: store: expected a string or a number"),
        ("node-count = 1\nnode_count = 2", "line 2: node-count: line 1 has the same key"),
        ("build = \"make\"", "line 1: build: the program is missing"),
        ("bin = [\"python3\", \"node.py\"]", "line 1: bin: expected one string"),
        ("bin = \"python3\"\nargs = \"node.py\"", "line 2: args: expected a list"),
    ] {
        let output = run_in(&project(text), "test", 254);
        assert!(output.starts_with(&format!("messenger: messenger.toml: {error}")), "{output}");
    }
    assert!(run_in(&project("sim = "), "test --help", 0).contains("--no-project"));
    run_in(&project("sim = "), "clean --store store", 0);
}

#[test]
fn a_failed_build_runs_no_test() {
    let folder =
        project("bin = \"./node\"\nbuild = \"echo main.go:7: undefined; exit 2\"\njunit = \"junit.xml\"\n");
    for command in ["test", "explore", "grade gossip-glomers"] {
        fs::write(folder.join("junit.xml"), "an earlier success").unwrap();
        let output = run_in(&folder, command, 255);
        assert!(output.contains("\nmain.go:7: undefined\nmessenger: the build failed"), "{output}");
        assert!(fs::read_to_string(folder.join("junit.xml")).unwrap().contains(r#"errors="1""#));
    }
    for (command, file) in
        [("explore --summary", "summary.json"), ("grade gossip-glomers --csv", "points.csv")]
    {
        fs::write(folder.join(file), "an earlier success").unwrap();
        run_in(&folder, &format!("{command} {file}"), 255);
        assert_eq!(fs::read_to_string(folder.join(file)).unwrap(), "");
    }
    assert!(run_in(&folder, "bench", 255).contains("the build failed"));
    run_in(&folder, "grade gossip-glomers --list", 0);
    assert!(!folder.join("store").exists());
}

#[test]
fn a_grade_builds_once_and_reads_no_file_of_a_submission() {
    let folder = project([PROGRAM, "latency = 5000\ntask = \"3c\"\nseeds = 9\n"].concat());
    let task = "[[task]]\nname = \"echo\"\nabout = \"\"\ntest = \"-w echo --node-count 1 --time-limit 0.1 --rate 200\"\n";
    fs::write(folder.join("suite.toml"), format!("about = \"\"\n{task}")).unwrap();
    assert_eq!(used_keys(&folder, "grade suite.toml"), "bin, args, build");
    let command = latest(&folder, "results.json")["command"].to_string();
    assert!(!command.contains("--latency"), "{command}");

    fs::create_dir_all(folder.join("class/ada")).unwrap();
    fs::write(folder.join("class/ada/messenger.toml"), "not TOML").unwrap();
    symlink(messenger_path(), folder.join("class/ada/node")).unwrap();
    let class = "grade suite.toml --submissions class --unconfined --bin ./node";
    assert_eq!(used_keys(&folder, class), "no key applies");
    assert!(run_in(&folder, "grade suite.toml --submissions class", 254).contains("--bin <FILE>"));
    assert_eq!(builds(&folder), 1);
}

#[test]
fn a_subfolder_uses_the_project_and_with_bin_only_its_store_and_build() {
    let root = project([PROGRAM, SHORT_TEST].concat());
    let inner = root.join("src/inner");
    fs::create_dir_all(&inner).unwrap();

    let output = run_in(&inner, "test --junit here.xml", 0);
    assert!(output.contains("\ntesting ./node node echo;"), "{output}");
    let page = output.lines().find_map(|line| line.strip_prefix("  report: ")).unwrap();
    assert!(inner.join(page).is_file() && inner.join("here.xml").is_file() && !inner.join("store").exists());
    assert!(run_in(&inner, "logs", 0).contains("echo_ok"));
    assert_eq!(builds(&root), 1);

    fs::copy(root.join("store/latest/plan.json"), inner.join("plan.json")).unwrap();
    run_in(&inner, "test --plan plan.json", 0);
    assert!(run_in(&inner, "clean", 0).starts_with("removed 1 report,"));

    for flags in ["--bin ../../node", "--no-project"] {
        let output =
            run_in(&inner, &format!("test -w echo --node-count 1 --time-limit 0.1 --rate 200 {flags}"), 0);
        assert!(output.starts_with("testing "), "{output}");
        assert_eq!(inner.join("store/latest").exists(), flags == "--no-project");
    }
    assert_eq!(builds(&root), 3);
}

#[test]
fn the_file_of_another_user_is_not_used_from_a_subfolder() {
    let root = project(PROGRAM);
    // Only root can give a file away.
    if chown(root.join("messenger.toml"), Some(geteuid().as_raw() + 1), None).is_ok() {
        fs::create_dir(root.join("inner")).unwrap();
        let output = run_in(&root.join("inner"), "test -w echo --sim", 0);
        assert!(output.contains("belongs to another user") && builds(&root) == 0, "{output}");
        run_in(&root.join("inner"), "test --task 1 --sim", 254);
        let output = run_in(&root.join("inner"), "test -w echo --strict --bin ../node", 254);
        assert!(output.contains("the build does not run") && builds(&root) == 0, "{output}");
    }
}

#[test]
fn each_command_can_ignore_the_file() {
    let folder = project("of = 'another program'");
    run_in(&folder, "test --no-project -w echo --sim --time-limit 1", 0);
    for command in ["logs", "clean"] {
        assert!(run_in(&folder, command, 254).contains("unknown key `of`"));
        run_in(&folder, &format!("{command} --no-project"), 0);
    }
    assert!(run_in(&folder, "serve --help", 0).contains("--no-project"));
}

#[test]
fn a_build_stops_at_its_first_failed_line() {
    let lines = [
        ("false\ntouch late", 255),
        ("false && true\n\n# a comment\ntouch late", 255),
        ("for part in 1 2; do\n  test $part = 2\ndone\ntouch late", 255),
        ("mkdir sub && cd sub\ntrue &&\n  touch ../late", 0),
        ("cat > text <<END\na && b\nEND\ntest \"$(cat text)\" = 'a && b' && \\\n  touch late", 0),
        ("false; touch late", 0),
    ];
    for (build, status) in lines {
        for end in ["\n", "\r\n"] {
            let text = format!("bin = './node'\nbuild = {0}\n{build}\n{0}\n{SHORT_TEST}", "'".repeat(3));
            let folder = project(text.replace('\n', end));
            run_in(&folder, "test", status);
            assert_eq!(folder.join("late").exists(), status == 0, "{build}");
        }
    }
}

#[test]
fn a_signal_ends_the_build_and_leaves_no_earlier_success() {
    // With a terminal, the signal reaches only the first shell on some systems.
    let inner = if fs::File::open("/dev/tty").is_ok() { "true" } else { "sleep 600" };
    let folder = project(format!(
        "bin = './node'\nbuild = 'sh -c \"kill -TERM $PPID; sleep 1; {inner}\"; touch late'\n"
    ));
    fs::write(folder.join("junit.xml"), "an earlier success").unwrap();
    let mut command = messenger(&["test", "--junit", "junit.xml"]);
    command.current_dir(&folder);
    let output = run(command, b"");
    assert_eq!(output.status.signal(), Some(15), "{output:?}");
    assert!(fs::read_to_string(folder.join("junit.xml")).unwrap().contains("was interrupted"));
    assert!(!folder.join("late").exists());
}

#[test]
fn a_signal_ends_the_commands_of_a_build_that_has_a_terminal() {
    if lacks(Need::Proc) {
        return;
    }
    let Some(python) = crate::support::interpreter() else { return };
    let build = r#"test -r /dev/tty && sh -c "trap 'touch signalled' TERM; echo \$\$ > inner; kill $PPID; sleep 9 & wait; exec sleep 20"; touch late"#;
    let folder = project(format!("bin = './node'\nbuild = {0}{build}{0}\n", "'".repeat(3)));
    // The outer shell keeps the terminal, whose end would send a signal of its own.
    let script = "./node test; sleep 1; cat /proc/$(cat inner)/cmdline > left";
    let mut command = std::process::Command::new(python);
    command.args(["-c", "import pty, sys; pty.spawn(sys.argv[1:])", "sh", "-c", script]).current_dir(&folder);
    let (_, output, _) = run_text(command, b"");
    assert!(output.contains("was interrupted") && !folder.join("late").exists(), "{output}");
    assert!(folder.join("signalled").exists());
    assert_eq!(fs::read_to_string(folder.join("left")).unwrap(), "");
}

#[test]
fn a_mistake_in_the_options_leaves_no_earlier_success() {
    let folder = numbered_folder();
    for command in
        ["test --task 9", "explore --task 9", "grade missing.toml", "test --rate fast", "test -nemesis kill"]
    {
        fs::write(folder.join("junit.xml"), r#"<testsuites name="messenger"/>"#).unwrap();
        run_in(&folder, &format!("{command} --junit junit.xml"), 254);
        assert!(fs::read_to_string(folder.join("junit.xml")).unwrap().contains(r#"errors="1""#));
    }
}

#[test]
fn a_task_or_a_workload_without_its_flag_is_refused() {
    let folder = project([PROGRAM, "task = '1'\n"].concat());
    for (words, flags) in
        [("test 3c", "test --task 3c"), ("explore 4", "explore --task 4"), ("test g-set", "test -w g-set")]
    {
        assert!(run_in(&folder, words, 254).contains(&format!("messenger {flags}`?")), "{words}");
    }
    assert!(run_in(&folder, "test --task 1 3a", 254).contains("--task 1 --task 3a"));
    assert!(run_in(&folder, "test 3b --bin ./node", 254).contains("--task 3b"));
    assert!(
        run_in(&numbered_folder(), "test -w echo --sim --time-limit 1 -n 5", 0)
            .contains("use --node-count 5")
    );
}

#[test]
fn a_grade_applies_isolate_or_refuses() {
    let folder = project([PROGRAM, "isolate = true\n"].concat());
    assert!(run_in(&folder, "grade gossip-glomers --task 1", 254).contains("needs virtual time"));
    if !lacks(Need::VirtualTime) {
        assert!(run_in(&folder, "grade the-messenger --sim", 254).contains("a conversation"));
        run_in(&folder, "grade gossip-glomers --task 1 --sim --seeds 1", 0);
        assert_eq!(latest(&folder, "plan.json")["isolate"], true);
    }
}

#[test]
fn the_last_line_names_the_flags_that_change_a_task() {
    let folder = numbered_folder();
    let last_line = |words: &str| run_in(&folder, words, 0).lines().last().unwrap().to_owned();
    for flags in
        ["--nemesis none", "--node-count 1", "--nodes a,b", "--time-limit 1", "--seed 2", "--test-count 2"]
    {
        let line = last_line(&format!("test --sim --task 3c {flags}"));
        assert!(line.starts_with("task 3c-broadcast: not verified: ") && line.ends_with(flags), "{line}");
    }
    for flags in ["--nemesis partition --time-limit 20s", "--test-count 9", "--verbose"] {
        assert!(
            last_line(&format!("test --sim --task 3c {flags}")).starts_with("task 3c-broadcast: passed ")
        );
    }
    for flags in ["--nemesis none", "--time-limit 1"] {
        assert!(
            last_line(&format!("explore --task 3c --seeds 1 {flags}"))
                .ends_with(&format!("changed by {flags}"))
        );
    }
    assert_eq!(
        last_line("grade gossip-glomers --sim --task 3b --seeds 1"),
        "1 of 1 passed, but only with --seeds 1"
    );
}

#[test]
fn no_other_key_changes_the_task_of_the_file() {
    let folder =
        project("sim = true\nnemesis = \"none\"\ntask = \"3c\"\nnode-count = 1\nworkload = \"echo\"\n");
    assert_eq!(used_keys(&folder, "test --seed 1"), "sim, task");
    assert_eq!(latest(&folder, "plan.json")["nodes"], 5);
}

#[test]
fn a_search_has_real_time_if_sim_is_false() {
    let folder = project([PROGRAM, SHORT_TEST, "sim = false\nnemesis = \"none\"\n"].concat());
    let output = run_in(&folder, "explore --seeds 1", 0);
    assert!(output.contains("\ntesting ./node node echo; seeds from"), "{output}");
}

#[test]
fn a_task_has_the_tests_of_its_grade() {
    let folder = numbered_folder();
    run_in(&folder, "grade gossip-glomers --sim --task 3c", 0);
    let graded = latest(&folder, "plan.json");
    let output = run_in(&folder, "test --sim --task 3c,1", 0);
    assert!(output.contains("task 1-echo: passed 3 tests with messenger's own node; use --bin"), "{output}");
    assert!(output.contains("task 3c-broadcast: passed 8 tests "), "{output}");
    assert_eq!(latest(&folder, "plan.json"), graded);

    let output = run_in(&folder, "test --sim --task 6a --seed 5 --time-limit 1", 0);
    assert!(output.contains("passed 1 test "), "{output}");
    assert_eq!(latest(&folder, "plan.json")["require"], json!(["stores-writes"]));
    assert!(run_in(&folder, "explore --task 3", 254).contains("expected one of 3a, 3b, 3c, 3d, 3e"));
}

#[test]
fn a_valid_test_can_exceed_a_limit_of_its_task() {
    let folder = numbered_folder();
    let output = run_in(&folder, "test --sim --task 3d --time-limit 3 --latency 900 --junit junit.xml", 1);
    let page = fs::read_to_string(folder.join("store/latest/index.html")).unwrap();
    assert!(
        page.contains("The test fails its task: milliseconds") && !page.contains("Every result is correct")
    );
    assert!(fs::read_to_string(folder.join("store/index.html")).unwrap().contains("task failed"));
    assert!(
        output.contains("broadcast: valid") && output.contains("task 3d-broadcast: FAILED: "),
        "{output}"
    );
    assert!(fs::read_to_string(folder.join("junit.xml")).unwrap().contains(r#"failures="1""#));
}
