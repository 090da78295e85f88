//! `messenger bench --against` and `--max-slowdown`.

use serde_json::Value;

use super::{Bench, results};
use crate::support::{Need, lacks, run_text};

/// Python that uses this CPU time. Other work on the machine does not change it.
fn spin(seconds: &str) -> String {
    format!("end = time.process_time() + {seconds}\nwhile time.process_time() < end: pass")
}

/// Compares two scripts of `node.py`, with one measured request in each round.
fn compare(bench: &Bench, flags: &str, first: &str, other: &str) -> Value {
    let mut command =
        bench.command(&format!("--json --rate 1 --time-limit 0.01 --timeout 60 {flags} --bin node.py"));
    command.args(["--against", &format!("./node.py 3 \"{other}\""), "--", "3", first]);
    results(command)
}

#[test]
fn the_limit_applies_to_the_first_program() {
    let Some(bench) = Bench::with_python("slowdown").filter(|_| !lacks(Need::Proc)) else { return };
    let (fast, slow) = (spin("0.03"), spin("0.15"));
    for (first, other, verdict, words) in
        [(&slow, &fast, "invalid", "TOO SLOW"), (&fast, &slow, "valid", "within the limit")]
    {
        let results = compare(&bench, "--rounds 5 --max-slowdown 10%", first, other);
        assert_eq!(results["verdict"], verdict, "{results}");
        assert!(results["explanations"][0].as_str().unwrap().ends_with(words), "{results}");

        let cpu = &results["comparisons"][0]["cpu_us_per_message"];
        let [low, ratio, high] = [&cpu["interval"][0], &cpu["ratio"], &cpu["interval"][1]].map(Value::as_f64);
        assert!(low < ratio && ratio < high && (ratio > Some(1.0)) == (verdict == "valid"), "{cpu}");
        assert_eq!(cpu["rounds"].as_array().unwrap().len(), results["rounds"]);

        let page = bench.read("index.html");
        assert!(page.find("95 % interval").unwrap() < page.find("capacity: ").unwrap());
    }
}

#[test]
fn an_unclear_comparison_gets_more_rounds_and_then_status_2() {
    let Some(bench) = Bench::with_python("unclear").filter(|_| !lacks(Need::Proc)) else { return };
    let alternating = format!(
        "os.write(os.open('turns', os.O_CREAT | os.O_APPEND | os.O_WRONLY), b'x')\n{}",
        spin("[0.01, 0.16][os.path.getsize('turns') % 2]")
    );
    let results = compare(&bench, "--rounds 2 --max-slowdown 5", &alternating, &spin("0.04"));
    assert_eq!((&results["verdict"], &results["rounds"]), (&"unknown".into(), &10.into()), "{results}");

    let page = bench.read("index.html");
    let line = page.split("<li>").find(|line| line.contains("× the CPU/message")).unwrap();
    assert!(line.contains("10 rounds)") && page.contains("unknown after 10 rounds"), "{line}");
}

#[test]
#[ignore = "slow"]
fn work_that_only_a_long_round_shows_is_no_pass() {
    let Some(bench) = Bench::with_python("long-round").filter(|_| !lacks(Need::Proc)) else { return };
    // A short round has 4 requests, and the long one 14.
    let (late, steady) = (spin("(0.2 if msg_id > 9 else 0.002)"), spin("0.02"));
    let mut command = bench
        .command("--json --rate 10 --time-limit 4 --rounds 10 --timeout 60 --max-slowdown 5 --bin node.py");
    command.args(["--against", &format!("./node.py 3 \"{steady}\""), "--", "3", &late]);
    let results = results(command);
    assert_eq!(results["verdict"], "unknown", "{results}");
    assert!(
        results["explanations"][0].as_str().unwrap().ends_with("too slow in a longer round"),
        "{results}"
    );
}

#[test]
fn one_round_has_no_interval() {
    let Some(bench) = Bench::with_python("one-round") else { return };
    let results = compare(&bench, "--rounds 1", "pass", "pass");
    let latency = &results["comparisons"][0]["median_latency"];
    assert!(latency["ratio"].is_f64() && latency["interval"].is_null(), "{results}");
    assert!(bench.read("index.html").contains("an interval needs two rounds"));
}

#[test]
fn a_failed_comparison_is_listed_under_both_programs() {
    let Some(bench) = Bench::with_python("failed-comparison") else { return };
    let results = compare(&bench, "--rounds 1", "pass", "os._exit(3)");
    assert_eq!(results["verdict"], "invalid", "{results}");
    let names = results["compared"].as_array().unwrap();
    assert_eq!((names.len(), &names[1]), (2, &results["program"]), "{results}");

    let index = bench.read("../../index.html");
    assert_eq!(index.matches("os._exit(3)").count(), 2, "the reason names the program that failed: {index}");
    assert!(index.contains("node.py 3 pass") && index.contains("os._exit(3)"), "{index}");
}

#[test]
fn a_limit_needs_another_program_and_a_percentage() {
    let bench = Bench::new("limit");
    for flags in ["--max-slowdown 5", "--against x --max-slowdown=-1", "--against x --max-slowdown NaN"] {
        assert_eq!(run_text(bench.command(flags), b"").0, Some(254), "{flags}");
    }
}
