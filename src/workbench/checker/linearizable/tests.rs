//! Single cases, and comparisons with a search that tries all orders of small random histories.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::time::Instant;
use crate::workbench::checker::{ends, interval};

const STEPS: u64 = 1_000_000;

const fn operation(process: u64, action: Action, from: u64, to: u64) -> RegisterOperation {
    RegisterOperation { key: 3, process, action, interval: interval(from, to), completion: Completion::Ok }
}

const fn read(value: i64, from: u64, to: u64) -> RegisterOperation {
    operation(7, Action::Read(Some(value)), from, to)
}

const fn write(value: i64, from: u64, to: u64) -> RegisterOperation {
    operation(8, Action::Write(value), from, to)
}

const fn indefinite(operation: RegisterOperation) -> RegisterOperation {
    RegisterOperation { completion: Completion::Info, ..operation }
}

fn is_valid(operations: &[RegisterOperation]) -> bool {
    check(operations, STEPS).verdict == Verdict::Valid
}

#[test]
fn keys_are_registers_of_their_own() {
    let other = |operation| RegisterOperation { key: 4, ..operation };
    assert!(is_valid(&[write(1, 0, 1), other(write(2, 2, 3)), read(1, 4, 5), other(read(2, 4, 5))]));
    let report = check(&[write(1, 0, 1), other(read(1, 4, 5))], STEPS);
    assert_eq!((report.keys, report.anomalies.listed[0].operation.key), (2, 4));
}

#[test]
fn the_report_says_what_cannot_be_explained() {
    let operations = [
        write(1, 0, 500_000),
        indefinite(write(4, 600_000, 5_600_000)),
        read(1, 700_000, 800_000),
        read(2, 1_100_000, 1_203_000),
        read(9, 2_000_000, 2_100_000),
    ];
    let report = check(&operations, STEPS);
    let anomaly = &report.anomalies.listed[0];
    assert_eq!((anomaly.operation, &anomaly.values[..]), (operations[3], &[Some(1), Some(4)][..]));
    assert_eq!(
        report.explain(),
        [
            "not linearizable: c7 read 2 (1.100 s to 1.203 s) on key 3, which could only hold 1 or 4; a possible order \
             of the earlier operations ends with: c8 wrote 1 (0.000 s to 0.500 s), c7 read 1 (0.700 s to 0.800 s); \
             no operation wrote this value"
        ]
    );
}

#[test]
fn the_write_of_a_value_is_named() {
    let origin = |operations: &[RegisterOperation]| check(operations, STEPS).anomalies.listed[0].origin;
    let seen = read(2, 20, 21);
    assert_eq!(origin(&[write(1, 0, 1), seen]), Origin::Nobody);
    let refused = RegisterOperation { completion: Completion::Fail, ..write(2, 2, 3) };
    assert_eq!(origin(&[write(1, 0, 1), refused, seen]), Origin::Failed(refused));
    let later = write(2, 30, 31);
    assert_eq!(origin(&[write(1, 0, 1), seen, later]), Origin::Later(later));
    assert_eq!(origin(&[write(2, 0, 1), write(1, 2, 3), seen]), Origin::Written);
}

#[test]
fn the_missed_write_is_the_newest_one() {
    let missed = |operations: &[RegisterOperation]| {
        check(operations, STEPS).anomalies.listed[0].missed_write().copied()
    };
    let (one, two) = (write(1, 0, 1), write(2, 2, 3));
    assert_eq!(missed(&[one, two, read(1, 4, 5)]), Some(two));
    let lasts = write(3, 4, 20);
    assert_eq!(missed(&[one, two, lasts, read(1, 6, 7)]), Some(two));
    assert_eq!(missed(&[one, two, lasts, read(3, 6, 7), read(2, 8, 9)]), Some(lasts));
}

#[test]
fn a_search_that_takes_too_long_is_unknown() {
    for value in [1, 2] {
        let report = check(&[write(1, 0, 1), read(value, 2, 3)], 1);
        assert_eq!((report.verdict, report.explain().len()), (Verdict::Unknown, 1));
    }
}

#[test]
fn times_that_make_no_sense_do_no_harm() {
    assert!(is_valid(&[write(1, 5, 2), read(1, 9, 0)]));
}

/// The values after all possible orders of the operations.
fn orders(operations: &[RegisterOperation]) -> BTreeSet<Option<i64>> {
    let happened = operations.iter().filter(|of| of.completion != Completion::Fail);
    let happened: Vec<_> = happened.map(|of| (of.interval, of.completion, of.action)).collect();
    ends(&happened, &None, &|action, value| match action {
        Action::Write(to) => vec![Some(to)],
        Action::Cas { from, to } if *value == Some(from) => vec![Some(to)],
        Action::Read(read) if read == *value => vec![read],
        _ => Vec::new(),
    })
}

fn action() -> impl Strategy<Value = Action> {
    prop_oneof![
        4 => prop::option::weighted(0.9, 0..3i64).prop_map(Action::Read),
        3 => (0..3i64).prop_map(Action::Write),
        2 => (0..3i64, 0..3i64).prop_map(|(from, to)| Action::Cas { from, to }),
    ]
}

fn completion() -> impl Strategy<Value = Completion> {
    prop_oneof![6 => Just(Completion::Ok), 2 => Just(Completion::Info), 1 => Just(Completion::Fail)]
}

/// Generates operations whose times can be equal.
fn history() -> impl Strategy<Value = Vec<RegisterOperation>> {
    let operation =
        (action(), completion(), 0..20u64, 0..8u64).prop_map(|(action, completion, from, took)| {
            RegisterOperation { completion, ..operation(0, action, from, from + took) }
        });
    prop::collection::vec(operation, 0..7)
}

proptest! {
    #![proptest_config(crate::workbench::checker::random_histories(5_000))]

    #[test]
    fn agrees_with_trying_all_orders(history in history()) {
        let verdict = match history.iter().any(|of| of.completion == Completion::Ok) {
            _ if orders(&history).is_empty() => Verdict::Invalid,
            false => Verdict::Unknown,
            true => Verdict::Valid,
        };
        prop_assert_eq!(check(&history, STEPS).verdict, verdict);
    }

    /// The operations before the anomaly have an order, but not together with the anomaly. `values` has all possible values.
    #[test]
    fn an_anomaly_is_the_first_operation_without_an_order(
        actions in prop::collection::vec((action(), completion()), 1..7),
        times in Just((0..14).collect::<Vec<_>>()).prop_shuffle(),
    ) {
        let history: Vec<_> = actions.iter().zip(times.chunks(2)).map(|(&(action, completion), times)| {
            let (from, to) = (times[0].min(times[1]), times[0].max(times[1]));
            RegisterOperation { completion, ..operation(0, action, from, to) }
        }).collect();
        let report = check(&history, STEPS);
        let Some(anomaly) = report.anomalies.listed.first() else { return Ok(()) };

        // The operations that were invoked before the response of the anomaly, with their results at that time.
        let answered = anomaly.operation.interval.completed;
        let until = |is_seen: &dyn Fn(Instant) -> bool| -> Vec<_> {
            let asked = history.iter().filter(|of| of.interval.invoked < answered);
            let unseen =
                |of: &&RegisterOperation| of.completion == Completion::Ok && !is_seen(of.interval.completed);
            asked
                .filter(|of| !(unseen(of) && matches!(of.action, Action::Read(_))))
                .map(|of| if unseen(&of) { indefinite(*of) } else { *of })
                .collect()
        };
        prop_assert!(orders(&until(&|completed| completed <= answered)).is_empty());
        let before = until(&|completed| completed < answered);
        prop_assert_eq!(Vec::from_iter(orders(&before)), &anomaly.values[..]);
        prop_assert!(before.iter().all(|of| of.completion != Completion::Ok || anomaly.order.contains(of)));
    }
}

/// Returns 500 operations of ten clients on a correct register. 200 of them have no response. All values are below `values`. If
/// `has_stale_read`, a stale read follows.
fn with_open_operations(seed: u64, values: i64, has_stale_read: bool) -> Vec<RegisterOperation> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let (mut value, mut history) = (None, Vec::new());
    for moment in 1..=500 {
        let (from, to) = (rng.i64(..values), rng.i64(..values));
        let is_open = moment % 5 < 2;
        let action = match rng.u8(..3) {
            0 if !is_open => Action::Read(value),
            1 if is_open => Action::Cas { from, to },
            1 if value.is_some() => Action::Cas { from: value.unwrap(), to },
            _ => Action::Write(to),
        };
        let (at, early, late) = (100 * moment, rng.u64(..500), rng.u64(..500));
        let done = operation(moment % 10, action, at.saturating_sub(early), at + late);
        if !is_open || rng.bool() {
            value = done.effect(value).or(value);
        }
        history.push(if is_open { indefinite(done) } else { done });
    }
    if has_stale_read {
        history.extend([write(values, 60_000, 60_001), write(values + 1, 60_002, 60_003)]);
        history.push(read(values, 60_004, 60_005));
    }
    history
}

#[test]
fn two_hundred_open_operations_are_decided_in_few_steps() {
    for (seed, values) in [(0, 5), (1, 1_000)] {
        for (has_stale_read, verdict) in [(false, Verdict::Valid), (true, Verdict::Invalid)] {
            let report = check(&with_open_operations(seed, values, has_stale_read), STEPS);
            assert_eq!(report.verdict, verdict, "seed {seed}, {values} values");
        }
    }
}
