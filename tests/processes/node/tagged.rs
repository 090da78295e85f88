//! What the author of a node with `#[serde(tag)]` sees.

use crate::support::{INIT, echo, example, folder, messenger, run_text, sim};

#[test]
fn only_a_buffered_body_is_logged_and_only_once() {
    let other_type = echo(3, "1").replacen("echo", "other", 1);
    let input = [INIT, &echo(1, r#""a""#), &echo(2, r#""b""#), &other_type, ""].join("\n");
    for (node, count) in [("tagged", 1), ("typed_echo", 0)] {
        let mut process = example(node);
        process.env("MESSENGER_DATA", ":memory:");
        let (_, stdout, stderr) = run_text(process, input.as_bytes());
        assert_eq!(stdout.matches(r#""type":"echo_ok""#).count(), 2, "{stdout}");
        for part in ["messenger: info: serde buffers", "delete `#[serde(tag)]`", "docs/performance.md"] {
            assert_eq!(stderr.matches(part).count(), count, "{stderr}");
        }
    }
}

fn test(name: &str, flags: &[&str]) -> (Option<i32>, String) {
    let mut test =
        messenger(&["test", "-w", "echo", "--seed", "1", "--node-count", "1", "--time-limit", "3"]);
    test.args(sim())
        .args(flags)
        .arg("--store")
        .arg(folder(name))
        .arg("--bin")
        .arg(example("tagged").get_program());
    let (status, stdout, _) = run_text(test, b"");
    (status, stdout)
}

#[test]
fn the_logged_line_is_no_error() {
    let (status, stdout) = test("tagged-valid", &["--strict"]);
    assert!(status == Some(0) && !stdout.contains("serde"), "{stdout}");
}

#[test]
fn the_reason_for_a_refused_record_is_the_cause_of_the_exit() {
    let (status, stdout) = test("tagged-record", &["--json", "--fault", "kill n0 at 1s for 0.5s"]);
    let cause = stdout.parse::<serde_json::Value>().unwrap()["stderr_cause"].to_string();
    assert_eq!(status, Some(255));
    assert!(cause.contains("stored record 1: ") && cause.contains("`#[serde(tag)]`"), "{cause}");
}
