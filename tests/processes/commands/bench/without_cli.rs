//! The benchmark of the README's first command.

use std::path::Path;
use std::time::Duration;
use std::{fs, io, thread};

use messenger::internals::measure_echo;

use crate::support::{example, folder, python};

const TIME_LIMIT: Duration = Duration::from_millis(200);

/// Measures `node.py`, which runs `code` for its first measured request.
fn measure(name: &str, code: &str) -> Option<io::Result<String>> {
    let folder = folder(name);
    let script = include_str!("node.py")
        .replace("sys.argv[1]", "0")
        .replace("sys.argv[2]", &format!("\"if msg_id == {}: {code}\"", super::MEASURED));
    python(&folder.join("node.py"), &script)?;

    // The child of another test can briefly inherit the descriptor through which this test wrote its program.
    let is_busy = |error: &io::Error| error.kind() == io::ErrorKind::ExecutableFileBusy;
    let mut results = (0..100).map(|attempt| {
        thread::sleep(Duration::from_millis(attempt));
        measure_echo(name, &folder.join("node.py"), TIME_LIMIT)
    });
    let result = results.find(|result| !result.as_ref().is_err_and(is_busy)).unwrap();
    assert_eq!(fs::read_dir(folder).unwrap().count(), 1, "only the node is left");
    Some(result)
}

#[test]
fn the_node_of_the_readme_gets_a_row_for_each_default_load() {
    let text = measure_echo("readme", Path::new(example("typed_echo").get_program()), TIME_LIMIT).unwrap();
    assert!(text.starts_with("echo of 100 bytes: readme\n"), "{text}");

    let table = text.lines().skip_while(|line| !line.contains("p99.9")).take(8);
    let loads: Vec<_> = table.filter_map(|row| row.split_whitespace().next()).collect();
    assert_eq!(loads, ["load", "flood", "1", "rate", "rate", "rate", "rate", "rate"], "{text}");
}

#[test]
fn a_changed_or_lost_response_is_an_error() {
    for (name, code, reason) in [
        ("changed", "body['echo'] += 'x'", "wrong echo"),
        ("without-value", "del body['echo']", "echo: expected a value, found nothing"),
        ("lost", "response = None", "missing response"),
    ] {
        let Some(result) = measure(name, code) else { return };
        let error = result.unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn a_stall_is_in_the_latencies() {
    let Some(text) = measure("stall", "time.sleep(0.05)").map(Result::unwrap) else { return };
    let flood = text.lines().find(|line| line.starts_with("  flood")).unwrap();
    let without_unit = flood.trim_end_matches(char::is_alphabetic);
    let max: f64 = without_unit.split_whitespace().last().unwrap().replace(',', "").parse().unwrap();
    assert!(matches!((max, &flood[without_unit.len()..]), (50.0.., "ms") | (_, "s")), "{text}");
}
