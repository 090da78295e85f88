//! `messenger bench --flamegraph` with perf, and with scripts in its place.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use roxmltree::{Document, ParsingOptions};

use super::{Bench, ONE_REQUEST, results};
use crate::support::{Node, installed, kill, run_text};

/// A `perf record` that only creates its file, and runs its command.
const RECORD: &str = r#"if [ "$1" = record ]; then
  while [ "$1" != --output ]; do shift; done
  : > "$2"
  exec /bin/cat
fi"#;

impl Bench {
    /// Returns a command with `--flamegraph`, whose `PATH` has only a `perf` with this script.
    fn with_perf(&self, flags: &str, script: &str) -> Command {
        let perf = self.0.join("perf");
        fs::write(&perf, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(perf, Permissions::from_mode(0o755)).unwrap();

        let mut command = self.command(&format!("--flamegraph {flags}"));
        command.env("PATH", &self.0);
        command
    }

    fn has_perf_data(&self) -> bool {
        let mut runs = fs::read_dir(self.0.join("store/echo")).unwrap();
        runs.any(|run| run.unwrap().path().join("node-logs/perf.data").exists())
    }

    /// Returns the names in the boxes of a flamegraph.
    fn functions(&self, file: &str) -> BTreeSet<String> {
        let svg = self.read(file);
        let options = ParsingOptions { allow_dtd: true, ..ParsingOptions::default() };
        let picture = Document::parse_with_options(&svg, options).unwrap();
        let titles = picture.descendants().filter(|element| element.has_tag_name("title"));
        titles.map(|title| title.text().unwrap().rsplit_once(" (").unwrap().0.to_owned()).collect()
    }
}

#[test]
fn a_perf_that_cannot_record_is_explained_before_the_node_starts() {
    let bench = Bench::new("perf-errors");
    let assert_refused = |command, reason: &str| {
        let (status, _, stderr) = run_text(command, b"");
        assert_eq!(status, Some(255), "{stderr}");
        assert!(stderr.contains(reason), "expected {reason}: {stderr}");
    };

    // A start of this node would end with another error.
    let flags = "--bin ./missing";
    for (message, reason) in [
        ("Consider adjusting /proc/sys/kernel/perf_event_paranoid", "sysctl kernel.perf_event_paranoid=1"),
        ("No permission to enable cpu-clock event.", "--cap-add PERFMON"),
        ("Permission error mapping pages.", "ulimit -l"),
        ("You may need to install linux-tools-6.8", "You may need to install linux-tools-6.8"),
    ] {
        assert_refused(bench.with_perf(flags, &format!("echo '{message}' >&2; exit 255")), reason);
    }

    let command = bench.with_perf(flags, "");
    fs::remove_file(bench.0.join("perf")).unwrap();
    assert_refused(command, "perf is not on PATH: install it");
}

#[test]
fn a_perf_that_refuses_some_options_is_started_with_others() {
    let bench = Bench::new("old-perf");
    for cases in ["*--synth*) exit 129", "*--user-callchains*) ;; record*) exit 255"] {
        let script = format!("case $* in {cases};; esac\n{RECORD}");
        assert_eq!(results(bench.with_perf(&format!("--json {ONE_REQUEST}"), &script))["verdict"], "valid");
    }
}

#[test]
fn a_failure_of_perf_after_the_loads_is_quoted() {
    let bench = Bench::new("perf-fails");
    let script = format!("{RECORD}\necho 'damaged file' >&2; exit 3");
    let (status, _, stderr) = run_text(bench.with_perf(ONE_REQUEST, &script), b"");
    assert_eq!(status, Some(255));
    assert!(stderr.contains("perf failed (exit status: 3): damaged file"), "{stderr}");
    assert!(!bench.has_perf_data());
}

#[test]
fn a_run_without_samples_has_figures_and_a_note() {
    let bench = Bench::new("no-samples");
    let results = results(bench.with_perf(&format!("--json {ONE_REQUEST}"), RECORD));
    let flamegraph = &results["programs"][0]["flamegraph"];
    assert!(flamegraph["file"].is_null(), "{results}");
    assert!(flamegraph["notes"][0].as_str().unwrap().starts_with("too few samples"), "{results}");
    assert!(!bench.read("index.html").contains("<img"));
}

#[test]
fn each_program_has_a_picture_in_which_names_stay_text() {
    let Some(bench) = Bench::with_python("names") else { return };
    // The node writes a sample for each request.
    let node = |function: &str| {
        format!(
            r##"print("#1 %f: dwarf:\n\t1 {function} (/a b/node)\n" % time.monotonic(), file=open("samples", "a"))"##
        )
    };
    let script = format!("{RECORD}\nexec /bin/cat samples");
    let mut command = bench.with_perf(&format!("{ONE_REQUEST} --rounds 1 --bin node.py --against"), &script);
    command.args([
        &format!("./node.py 1 '{}'", node("other")),
        "--",
        "1",
        &node(r"<b>\a&f<fn() -> [u8; 1]>"),
    ]);

    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(0), "{stdout}{stderr}");
    assert!(stdout.contains("the figures include the cost of perf"), "{stdout}");
    assert!(!bench.has_perf_data());

    let html = bench.read("index.html");
    let page = Document::parse(html.strip_prefix("<!DOCTYPE html>").unwrap()).unwrap();
    let images: Vec<_> = page.descendants().filter_map(|element| element.attribute("src")).collect();
    assert_eq!(images, ["flamegraph.svg", "flamegraph-against-1.svg", "flamegraph-diff-1.svg"]);
    // The samples of `init` and of the first request are not under load.
    assert_eq!(html.matches("1 sample under load").count(), 2);
    assert_eq!(bench.read("flamegraph-against-1.folded"), "#1;other 1\n");
    let difference = bench.read("flamegraph-diff-1.svg");
    assert!(
        difference.contains("[u8: 1]&gt; (1 samples, 100.00%; 0.00%)"),
        "one sample is no clear change: {difference}"
    );
    assert!(
        stdout.contains("100.0 %  other") && stdout.contains("no function has clearly changed"),
        "{stdout}"
    );

    for (file, function) in images.into_iter().zip([r"<b>\u{7}&f<fn() → [u8: 1]>", "other"]) {
        assert!(
            stdout.lines().any(|line| line.starts_with("flamegraph: ") && line.ends_with(file)),
            "{stdout}"
        );
        assert_eq!(bench.functions(file), [function, "#1", "all"].map(str::to_owned).into());
    }
}

#[test]
fn an_interrupt_ends_the_drawing_and_deletes_the_data() {
    let bench = Bench::new("perf-interrupt");
    let fifo = bench.0.join("fifo");
    assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
    let script = format!("{RECORD}\n: > fifo; /bin/sleep 1000");
    let driver = Node::spawn(&mut bench.with_perf(ONE_REQUEST, &script));

    fs::read(fifo).unwrap();
    assert!(bench.has_perf_data());
    kill(driver.child.id(), "INT");
    assert_eq!(driver.wait().code(), Some(255));
    assert!(!bench.has_perf_data());
}

#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
#[test]
fn a_binary_without_names_gets_a_note_before_perf_starts() {
    let Some(compiler) = installed(&["cc"]) else { return };
    let bench = Bench::new("symbols");
    fs::write(bench.0.join("node.c"), "void _start(void) {}").unwrap();

    let notes = ["./node has no symbols", "./node has no debug information"];
    for (flag, expected) in [("-s", [true, false]), ("-g0", [false, true]), ("-g", [false, false])] {
        let mut compile = Command::new(&compiler);
        compile.current_dir(&bench.0).args([flag, "-nostdlib", "-o", "node", "node.c"]);
        assert!(compile.status().unwrap().success());

        let (_, _, stderr) = run_text(bench.with_perf("--bin node", "exit 1"), b"");
        assert_eq!(notes.map(|note| stderr.contains(note)), expected, "{stderr}");
    }
}

#[test]
#[ignore = "slow"]
fn perf_records_the_children_of_each_process_but_not_the_driver() {
    let Some(perf) = installed(&["perf"]) else { return };
    let Some(bench) = Bench::with_python("perf") else { return };
    // Each round names its process after the number of earlier rounds, and computes in it.
    let code = "
if msg_id == 1:
    os.makedirs('rounds', exist_ok=True)
    name = 'round-%d' % len(os.listdir('rounds'))
    os.mkdir('rounds/' + name)
    with open('/proc/self/comm', 'w') as comm: comm.write(name)
if msg_id == 3:
    end = time.process_time() + 0.1
    while time.process_time() < end: sum(range(10000))";
    let mut command = bench.command(&format!("--flamegraph {ONE_REQUEST} --rounds 2 --timeout 100"));
    command.args(["--bin", "sh", "--", "-c", r#"./node.py 1 "$0"; exit"#, code]);

    let (status, stdout, stderr) = run_text(command, b"");
    assert!(!bench.has_perf_data());
    let mut plain = Command::new(perf);
    plain.current_dir(&bench.0).args(["record", "--event", "cpu-clock", "--no-buildid-cache", "true"]);
    if !plain.output().unwrap().status.success() {
        assert!(status == Some(255) && stderr.contains("--flamegraph: "), "{stdout}{stderr}");
        return;
    }
    assert_eq!(status, Some(0), "{stdout}{stderr}");

    let functions = bench.functions("flamegraph.svg");
    assert!(["round-0", "round-1"].iter().all(|&name| functions.contains(name)), "{functions:?}");
    assert!(!functions.iter().any(|name| name.starts_with("messenger")), "{functions:?}");
}
