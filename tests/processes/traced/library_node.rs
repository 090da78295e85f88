//! A node of this crate in virtual time: a waker on another thread, and responses to one-way messages.

use std::fs;

use crate::support::{example, numbered_folder, run_in};

fn test(flags: &str) -> String {
    let node = example("woken").get_program().display().to_string();
    format!("test {flags} --sim --seed 1 --node-count 1 --concurrency 1 --rate 2 --time-limit 5 --bin {node}")
}

#[test]
fn a_waker_on_another_thread_wakes_the_node() {
    let output = run_in(&numbered_folder(), &test("-w echo --availability total --strict"), 0);
    assert!(output.contains(" ok, 0 fail, 0 info") && !output.contains("one-way"), "{output}");
}

#[test]
fn a_failed_test_names_each_type_of_dropped_response_once() {
    let root = &numbered_folder();
    let output = run_in(root, &test("-w unique-ids").replace("count 1", "count 3"), 1);
    for part in [r#"dropped "vote_ok""#, r#"dropped "error""#, r#"(code 11, text "no\nleader")"#] {
        assert_eq!(output.matches(part).count(), 1, "{part}: {output}");
    }
    assert!(!output.contains("on stderr of"), "it is no error: {output}");

    let log = fs::read_to_string(root.join("store/latest/node-logs/n0.log")).unwrap();
    assert!(log.contains(r#"info: dropped "vote_ok""#) && log.contains(r#"info: dropped "error""#), "{log}");
}
