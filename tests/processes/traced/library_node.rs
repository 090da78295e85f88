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
    assert!(output.contains(" ok, 0 fail, 0 info"), "{output}");
}

#[test]
fn the_line_about_a_dropped_response_is_no_error_of_a_failed_test() {
    let root = &numbered_folder();
    let output = run_in(root, &test("-w unique-ids"), 1);
    assert!(!output.contains("one-way"), "{output}");

    let log = fs::read_to_string(root.join("store/latest/node-logs/n0.log")).unwrap();
    assert!(log.contains(r#"info: dropped "vote_ok""#) && log.contains(r#"info: dropped "error""#), "{log}");
}
