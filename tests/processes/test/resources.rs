//! Nodes that end because of a limit of the test.

use std::process::Command;

use crate::support::{Need, folder, lacks, messenger_path, run_text};

/// A file size limit that allows the report, in KiB.
const ROOMY: u32 = 200;

/// Runs `messenger test` with a file size limit in KiB. Returns stdout.
fn test_with_file_size_limit(kibibytes: u32, name: &str, args: &[&str]) -> String {
    // The unit of `sh` differs between systems.
    let mut command = Command::new("bash");
    let script = format!("ulimit -c 0; ulimit -f {kibibytes}; exec \"$@\"");
    command.args(["-c", &script, "sh", messenger_path()]);
    command.args(["test", "-w", "broadcast", "--node-count", "1", "--time-limit", "1"]).args(args);
    command.current_dir(folder(name));
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(255), "{stdout}{stderr}");
    stdout
}

#[track_caller]
fn assert_unknown(stdout: &str) {
    assert!(
        stdout.contains("broadcast: UNKNOWN\n") && stdout.contains("the test's file size limit"),
        "{stdout}"
    );
}

const FILL: &str = "head -c 1000000 /dev/zero > \"$MESSENGER_DATA/log\"";

#[test]
fn a_node_that_reaches_the_file_size_limit_is_unknown() {
    for script in
        [format!("exec {FILL}"), format!("exec 2>&-; {FILL}"), format!("trap '' XFSZ; LC_ALL=C {FILL}")]
    {
        assert_unknown(&test_with_file_size_limit(ROOMY, "script", &["--bin", "sh", "--", "-c", &script]));
    }
}

#[test]
fn an_own_node_that_reaches_the_file_size_limit_is_unknown() {
    // A new log has 72 KiB. At the default rate, a test of a second can have only reads, which write no log.
    assert_unknown(&test_with_file_size_limit(64, "own", &["--rate", "100"]));
}

#[test]
fn the_file_size_limit_is_also_found_in_virtual_time() {
    if lacks(Need::VirtualTime) {
        return;
    }
    assert_unknown(&test_with_file_size_limit(ROOMY, "virtual", &["--sim", "--bin", "sh", "--", "-c", FILL]));
}

#[test]
fn another_crash_under_a_file_size_limit_is_invalid() {
    let stdout = test_with_file_size_limit(ROOMY, "crash", &["--bin", "sh", "--", "-c", "exit 3"]);
    assert!(stdout.contains("broadcast: INVALID\n"), "{stdout}");
}
