//! The watchdog of the other tests.

use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use crate::support::watchdog::{Limits, watch_with};
use crate::support::{Need, lacks};

const SHORT: Duration = Duration::from_millis(500);

fn run(script: &str, limits: Limits) -> ExitStatus {
    let mut child = Command::new("sh").args(["-c", script]).spawn().unwrap();
    let _watchdog = watch_with(&child, limits);
    child.wait().unwrap()
}

#[test]
fn a_process_that_sleeps_is_killed() {
    assert_eq!(run("exec sleep 1000", Limits { idle: SHORT, cpu: Duration::MAX }).signal(), Some(9));
}

#[test]
fn an_endless_loop_is_killed() {
    if lacks(Need::Proc) {
        return;
    }
    assert_eq!(run("while :; do :; done", Limits { idle: Duration::MAX, cpu: SHORT }).signal(), Some(9));
}

/// The child ends after two seconds of CPU time.
#[test]
#[ignore = "slow"]
fn a_process_whose_child_computes_is_not_idle() {
    if lacks(Need::Proc) {
        return;
    }
    let script = "(ulimit -t 2; while :; do :; done); exit 0";
    assert!(run(script, Limits { idle: 3 * SHORT, cpu: Duration::MAX }).success());
}
