//! A register as a program, against brute force.

use std::os::unix::fs::PermissionsExt as _;
use std::{env, fs};

use fastrand::Rng;

use super::*;
use crate::time::Instant;
use crate::workbench::checker::linearizable::stepped::STATES_MAX;
use crate::workbench::checker::{Completion, Interval, Verdict};
use crate::workbench::history::Outcome;
use crate::workbench::history::data::Data;

const REGISTER: &str = r#"#!/usr/bin/env python3
import json, sys
for line in sys.stdin:
    call = json.loads(line)
    state, request = call["state"] or 0, call["request"]
    fits = request.get("from", state) == state
    print(json.dumps({"state": request.get("to", state)} if fits else {"wrong": "another value"}), flush=True)
"#;

/// Returns `None` without Python, except in CI.
fn register(name: &str) -> Option<&'static dyn Workload> {
    let has_python = std::process::Command::new("python3").arg("-V").output().is_ok();
    assert!(has_python || env::var_os("CI").is_none());
    let path = env::current_exe().unwrap().with_file_name(name);
    fs::write(&path, REGISTER).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    has_python
        .then(|| named(&path))
        .inspect(|workload| workload.properties().program.unwrap().start(|_| {}).unwrap())
}

/// A read has only `from`, a write only `to`, and a cas both.
fn invocation(fields: &[(&str, i64)], from: u64, to: u64, outcome: Outcome) -> Invocation {
    let fields = fields.iter().map(|&(name, value)| (name.into(), value.into()));
    let operation = Operation::new("cas", Data::Map(fields.collect()));
    Invocation::new(
        operation,
        Interval { invoked: Instant::from_micros(from), completed: Instant::from_micros(to) },
        outcome,
    )
}

fn has_order(rest: &[&Invocation], state: i64) -> bool {
    let Some(due) =
        rest.iter().filter(|open| open.answer().is_some()).map(|open| open.interval.completed).min()
    else {
        return true;
    };
    rest.iter().enumerate().any(|(index, next)| {
        let field = |name| next.operation.value.get(name).and_then(Data::as_int).unwrap_or(state);
        next.outcome.completion() != Completion::Fail
            && next.interval.invoked <= due
            && field("from") == state
            && has_order(&[&rest[..index], &rest[index + 1..]].concat(), field("to"))
    })
}

#[test]
#[ignore = "slow"]
fn the_verdicts_are_those_of_brute_force() {
    let Some(workload) = register("brute-force.py") else { return };
    let (mut rng, mut invalid) = (Rng::with_seed(1), 0);
    for _ in 0..10_000 {
        let random = |index: u64| {
            let fields = [("from", rng.i64(0..3)), ("to", rng.i64(0..3))];
            let outcome = match rng.u8(..8) {
                0..3 if index > 0 => Outcome::Info("".into()),
                3 if index > 0 => Outcome::Fail("".into()),
                _ => Outcome::Ok(Data::Null),
            };
            invocation(
                [&fields[..1], &fields[1..], &fields[..]][rng.usize(..3)],
                index,
                index + rng.u64(..5),
                outcome,
            )
        };
        let history: Vec<_> = (0..8).map(random).collect();
        let is_valid = has_order(&history.iter().collect::<Vec<_>>(), 0);
        let verdict = workload.check(&history, &Settings::default()).verdict();
        assert_eq!(verdict, if is_valid { Verdict::Valid } else { Verdict::Invalid }, "{history:#?}");
        invalid += usize::from(!is_valid);
    }
    assert!((2_000..8_000).contains(&invalid), "{invalid}");
}

#[test]
#[ignore = "slow"]
fn a_key_of_a_test_is_unknown_above_the_limit_of_calls() {
    let Some(workload) = register("limit.py") else { return };
    let write = |at| invocation(&[("key", 7), ("to", 1)], at, at, Outcome::Ok(Data::Null));
    let history: Vec<_> = (0..).take(STATES_MAX + 1).map(write).collect();
    let program = lock(&ALL).iter().find(|known| known.0.name == workload.name()).unwrap().0;
    let check = |history| checker::check(program, history, &Names::default(), Source::Test);
    assert_eq!(check(&history[1..]).verdict(), Verdict::Valid);

    let finding = check(&history);
    assert_eq!(finding.verdict(), Verdict::Unknown);
    assert!(
        finding.explain()[0].contains("on key 7 reached its limit after 20,000 calls of step: use more keys")
    );
}

#[test]
fn a_field_comes_from_the_key_that_a_response_has_given() {
    let response = |name: &str, value: i64| Outcome::Ok(Data::Map(vec![(name.into(), value.into())]));
    let history = [
        invocation(&[], 0, 1, response("id", 1)),
        invocation(&[("key", 1)], 2, 3, response("token", 7)),
        invocation(&[], 4, 5, response("id", 2)),
    ];
    let put = Operation::new(
        "put",
        Data::Map(vec![("key".into(), "$id".into()), ("token".into(), "$token".into())]),
    );
    let mut received = workload::placeholders::Received::default();
    let filled = received.fill(&put, 0, &history[..2]).unwrap().unwrap();
    assert_eq!(filled.value.get("token"), Some(&7_i64.into()));
    assert!(received.fill(&put, 0, &history).is_err());
}
