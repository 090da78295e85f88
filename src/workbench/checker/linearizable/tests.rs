//! Single cases, and comparisons with a search that tries all orders of small random histories.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::time::Instant;
use crate::workbench::checker::{final_states, interval};

const STEPS: u64 = 1_000_000;

fn results_of(operations: &[RegisterOperation], steps: u64) -> LinearizableResults {
    check(operations, Ties::Concurrent, steps, &Arc::default())
}

const fn operation(process: u64, action: Action, from: u64, to: u64) -> RegisterOperation {
    RegisterOperation { key: 3, process, action, interval: interval(from, to), completion: Completion::Ok }
}

const fn read(value: i64, from: u64, to: u64) -> RegisterOperation {
    operation(7, Action::Read(Some(value)), from, to)
}

const fn write(value: i64, from: u64, to: u64) -> RegisterOperation {
    operation(8, Action::Write(value), from, to)
}

const fn cas(from: i64, to: i64, invoked: u64, completed: u64) -> RegisterOperation {
    operation(9, Action::Cas { from, to }, invoked, completed)
}

const fn read_missing(from: u64, to: u64) -> RegisterOperation {
    operation(7, Action::Read(None), from, to)
}

const fn failed(operation: RegisterOperation) -> RegisterOperation {
    RegisterOperation { completion: Completion::Fail, ..operation }
}

const fn indeterminate(operation: RegisterOperation) -> RegisterOperation {
    RegisterOperation { completion: Completion::Info, ..operation }
}

fn is_valid(operations: &[RegisterOperation]) -> bool {
    results_of(operations, STEPS).verdict == Verdict::Valid
}

#[test]
fn concurrent_operations_have_any_one_order() {
    assert!(is_valid(&[write(1, 0, 10), write(2, 0, 10), read(1, 11, 12)]));
    assert!(is_valid(&[write(1, 0, 10), write(2, 0, 10), read(2, 11, 12)]));
    assert!(is_valid(&[write(1, 0, 10), write(2, 0, 10), read(1, 5, 6), read(2, 7, 8)]));
    assert!(!is_valid(&[write(1, 0, 10), write(2, 0, 10), read(1, 11, 12), read(2, 13, 14)]));
}

#[test]
fn a_read_sees_the_writes_that_completed_before_it() {
    assert!(!is_valid(&[write(1, 0, 1), write(2, 2, 3), read(1, 4, 5)]));
    assert!(is_valid(&[write(1, 0, 1), write(2, 2, 4), read(1, 4, 5)]), "in the same microsecond");
}

#[test]
fn a_value_is_not_read_before_it_is_written() {
    assert!(!is_valid(&[read(1, 0, 1), write(1, 2, 3)]));
    assert!(is_valid(&[read(1, 0, 2), write(1, 2, 3)]));
}

#[test]
fn a_key_has_no_value_until_its_first_write() {
    assert!(is_valid(&[read_missing(0, 1), write(1, 2, 3)]));
    assert!(!is_valid(&[write(1, 2, 3), read_missing(4, 5)]));
}

#[test]
fn a_cas_needs_the_value_that_it_replaces() {
    assert!(is_valid(&[write(1, 0, 1), cas(1, 2, 2, 3), read(2, 4, 5)]));
    assert!(!is_valid(&[write(1, 0, 1), cas(2, 3, 2, 3)]));
    assert!(!is_valid(&[write(1, 0, 1), cas(1, 2, 2, 4), cas(1, 3, 2, 4)]), "one of them has to fail");
    assert!(!is_valid(&[cas(1, 2, 0, 1)]), "the key has no value");
}

#[test]
fn an_indeterminate_operation_takes_effect_at_any_later_time_or_never() {
    let open = indeterminate(write(2, 2, 3));
    assert!(is_valid(&[write(1, 0, 1), open, read(1, 4, 5)]));
    assert!(is_valid(&[write(1, 0, 1), open, read(1, 4, 5), read(2, 6, 7), read(2, 8, 9)]));
    assert!(!is_valid(&[write(1, 0, 1), open, read(2, 4, 5), read(1, 6, 7)]));
    assert!(!is_valid(&[write(1, 0, 1), read(2, 0, 1), open]), "not before its request");
}

#[test]
fn an_indeterminate_operation_takes_effect_at_most_once() {
    let open = indeterminate(write(2, 0, 1));
    assert!(!is_valid(&[open, read(2, 2, 3), write(1, 4, 5), read(2, 6, 7)]));
    assert!(is_valid(&[open, open, read(2, 2, 3), write(1, 4, 5), read(2, 6, 7)]));
}

#[test]
fn an_indeterminate_cas_needs_its_value_only_to_take_effect() {
    let open = indeterminate(cas(4, 5, 2, 3));
    assert!(is_valid(&[write(1, 0, 1), open, read(1, 9, 9)]));
    assert!(!is_valid(&[write(1, 0, 1), open, read(5, 9, 9)]));
    assert!(is_valid(&[write(4, 0, 1), open, read(5, 9, 9)]));
    assert!(is_valid(&[write(1, 0, 1), open, indeterminate(cas(1, 4, 4, 5)), read(5, 9, 9)]));
}

#[test]
fn a_failed_write_has_no_effect() {
    assert!(is_valid(&[write(1, 0, 1), failed(write(2, 2, 3)), read(1, 4, 5)]));
    assert!(!is_valid(&[write(1, 0, 1), failed(write(2, 2, 3)), read(2, 4, 5)]));
}

#[test]
fn only_successful_reads_are_checked() {
    assert!(is_valid(&[write(1, 0, 1), indeterminate(read(5, 2, 3)), failed(read(5, 2, 3))]));
    assert!(!is_valid(&[write(1, 0, 1), read(5, 2, 3)]));
}

#[test]
fn a_history_without_a_success_is_unknown() {
    let report = results_of(&[failed(write(2, 2, 3))], STEPS);
    assert_eq!(report.verdict, Verdict::Unknown);
    assert_eq!(report.explain(), ["no operation succeeded, so nothing was checked"]);
}

#[test]
fn sentences_have_the_names_of_the_history() {
    let mut names = Names::of_clients([(7, 17), (9, 19)].into());
    names.add_event(4, None);
    let [key, old, new] = ["key", "old", "new"].map(|name| names.number(&name.into(), None));
    let operations = [failed(cas(old, new, 0, 1)), read(new, 0, 1)]
        .map(|operation| RegisterOperation { key, ..operation });

    assert_eq!(
        check(&operations, Ties::Concurrent, STEPS, &Arc::new(names)).explain(),
        ["not linearizable: c17 read new (line 4) on key key, which could only hold no value; the write of \
          this value failed: c19 changed old to new (line 4, failed)"]
    );
}

#[test]
fn a_sentence_has_at_most_eight_values() {
    for (count, end) in [(7, "or 5 or 6. Maelstrom"), (8, "or 5 or 6 or …. Maelstrom")] {
        let mut anomaly = results_of(&[write(1, 0, 1), read_missing(2, 3)], STEPS).anomalies.listed.remove(0);
        anomaly.values = (-1..count).map(Some).collect();
        anomaly.order.clear();
        assert!(anomaly.explain(&Names::default()).contains(end), "{count}");
    }
}

#[test]
fn an_operation_is_displayed_with_default_names() {
    assert_eq!(indeterminate(write(4, 2_000, 3_000)).to_string(), "c8 wrote 4 (0.002 s, indeterminate)");
}

#[test]
fn each_key_is_a_register() {
    let other = |operation| RegisterOperation { key: 4, ..operation };
    assert!(is_valid(&[write(1, 0, 1), other(write(2, 2, 3)), read(1, 4, 5), other(read(2, 4, 5))]));
    let report = results_of(&[write(1, 0, 1), other(read(1, 4, 5))], STEPS);
    assert_eq!((report.keys, report.anomalies.listed[0].operation.key), (2, 4));
}

#[test]
fn the_sentence_has_the_first_operation_without_an_order() {
    let operations = [
        write(1, 0, 500_000),
        indeterminate(write(4, 600_000, 5_600_000)),
        read(1, 700_000, 800_000),
        read(2, 1_100_000, 1_203_000),
        read(9, 2_000_000, 2_100_000),
    ];
    let report = results_of(&operations, STEPS);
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
    let origin = |operations: &[RegisterOperation]| results_of(operations, STEPS).anomalies.listed[0].origin;
    let seen = read(2, 20, 21);
    assert_eq!(origin(&[write(1, 0, 1), seen]), Origin::Nobody);
    let refused = failed(write(2, 2, 3));
    assert_eq!(origin(&[write(1, 0, 1), refused, seen]), Origin::Failed(refused));
    let later = write(2, 30, 31);
    assert_eq!(origin(&[write(1, 0, 1), seen, later]), Origin::Later(later));
    assert_eq!(origin(&[write(2, 0, 1), write(1, 2, 3), seen]), Origin::Written);
    assert_eq!(origin(&[cas(2, 2, 0, 1)]), Origin::Nobody, "a cas does not see its own write");
}

#[test]
fn the_missed_write_is_the_newest_one() {
    let missed = |operations: &[RegisterOperation]| {
        results_of(operations, STEPS).anomalies.listed[0].missed_write().copied()
    };
    let one = write(1, 0, 1);
    let two = write(2, 2, 3);
    assert_eq!(missed(&[one, two, read(1, 4, 5)]), Some(two));
    let slow = write(3, 4, 20);
    assert_eq!(missed(&[one, two, slow, read(1, 6, 7)]), Some(two));
    assert_eq!(missed(&[one, two, slow, read(3, 6, 7), read(2, 8, 9)]), Some(slow));

    let concurrent = write(3, 4, 6);
    assert_eq!(missed(&[one, two, concurrent, read(1, 6, 7)]), Some(two));
}

#[test]
fn a_search_that_takes_too_long_is_unknown() {
    for value in [1, 2] {
        let report = results_of(&[write(1, 0, 1), read(value, 2, 3)], 1);
        assert_eq!((report.verdict, report.explain().len()), (Verdict::Unknown, 1));
    }
}

#[test]
fn a_response_before_its_request_counts_at_the_time_of_the_request() {
    assert!(is_valid(&[write(1, 5, 2), read(1, 9, 0)]));
}

/// The values after all possible orders of the operations.
fn orders(operations: &[RegisterOperation]) -> BTreeSet<Option<i64>> {
    orders_from(None, operations)
}

fn orders_from(initial: Option<i64>, operations: &[RegisterOperation]) -> BTreeSet<Option<i64>> {
    let happened: Vec<_> = operations
        .iter()
        .filter(|operation| operation.completion != Completion::Fail)
        .map(|operation| (operation.interval, operation.completion, operation.action))
        .collect();
    final_states(&happened, &initial, &|action, value| match action {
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
        let verdict = if orders(&history).is_empty() {
            Verdict::Invalid
        } else if history.iter().any(|operation| operation.completion == Completion::Ok) {
            Verdict::Valid
        } else {
            Verdict::Unknown
        };
        prop_assert_eq!(results_of(&history, STEPS).verdict, verdict);
    }

    /// The operations before the anomaly have an order, but not together with the anomaly. `values` has all possible values.
    #[test]
    fn an_anomaly_is_the_first_operation_without_an_order(
        actions in prop::collection::vec((action(), completion()), 1..7),
        times in Just((0..14).collect::<Vec<_>>()).prop_shuffle(),
    ) {
        let history: Vec<_> = actions.iter().zip(times.chunks(2)).map(|(&(action, completion), times)| {
            let from = times[0].min(times[1]);
            let to = times[0].max(times[1]);
            RegisterOperation { completion, ..operation(0, action, from, to) }
        }).collect();
        let report = results_of(&history, STEPS);
        let Some(anomaly) = report.anomalies.listed.first() else { return Ok(()) };

        let end = anomaly.operation.interval.completed;
        prop_assert!(orders(&prefix(&history, end, |completed| completed <= end)).is_empty());

        let before = prefix(&history, end, |completed| completed < end);
        prop_assert_eq!(Vec::from_iter(orders(&before)), &anomaly.values[..]);
        let mut successful = before.iter().filter(|operation| operation.completion == Completion::Ok);
        prop_assert!(successful.all(|operation| anomaly.order.contains(operation)));
    }
}

/// Returns the operations that were invoked before `end`. A success whose response is not known yet is indeterminate.
fn prefix(
    history: &[RegisterOperation],
    end: Instant,
    is_known: impl Fn(Instant) -> bool,
) -> Vec<RegisterOperation> {
    let mut prefix = Vec::new();
    for &operation in history.iter().filter(|operation| operation.interval.invoked < end) {
        if operation.completion != Completion::Ok || is_known(operation.interval.completed) {
            prefix.push(operation);
        } else if !matches!(operation.action, Action::Read(_)) {
            prefix.push(indeterminate(operation));
        }
    }
    prefix
}

/// Returns 500 operations of ten clients on a correct register. 200 of them have no response. All values are below `values`. If
/// `has_stale_read`, a stale read follows.
fn with_open_operations(seed: u64, values: i64, has_stale_read: bool) -> Vec<RegisterOperation> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut value = None;
    let mut history = Vec::new();
    for moment in 1..=500 {
        let from = rng.i64(..values);
        let to = rng.i64(..values);
        let is_open = moment % 5 < 2;
        let action = match rng.u8(..3) {
            0 if !is_open => Action::Read(value),
            1 if is_open => Action::Cas { from, to },
            1 if value.is_some() => Action::Cas { from: value.unwrap(), to },
            _ => Action::Write(to),
        };

        let at = 100 * moment;
        let early = rng.u64(..500);
        let late = rng.u64(..500);
        let done = operation(moment % 10, action, at.saturating_sub(early), at + late);
        if !is_open || rng.bool() {
            value = done.effect(value).or(value);
        }
        history.push(if is_open { indeterminate(done) } else { done });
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
            let report = results_of(&with_open_operations(seed, values, has_stale_read), STEPS);
            assert_eq!(report.verdict, verdict, "seed {seed}, {values} values");
        }
    }
}

#[test]
fn an_initial_value_lasts_until_the_first_write() {
    let check =
        |operations: &[RegisterOperation]| check_from(Some(0).into(), operations, STEPS, &Arc::default());
    assert_eq!(check(&[read(0, 0, 1), cas(0, 2, 2, 3), read(2, 4, 5)]).verdict, Verdict::Valid);
    assert_eq!(check(&[read_missing(0, 1)]).verdict, Verdict::Invalid);
    assert_eq!(check(&[write(1, 0, 1), read(0, 2, 3)]).anomalies.listed[0].origin, Origin::Written);
}

#[test]
fn an_initial_value_is_suggested_only_if_it_changes_the_verdict() {
    let suggested = |operations: &[RegisterOperation]| results_of(operations, STEPS).fitting_initial;
    assert_eq!(suggested(&[read(7, 0, 1), write(1, 2, 3)]), Some(7));
    assert_eq!(suggested(&[indeterminate(cas(0, 2, 0, 1)), read(2, 2, 3), read(0, 1, 2)]), Some(0));
    assert_eq!(suggested(&[read(0, 0, 1), write(1, 2, 3), read(0, 4, 5)]), None);
    assert_eq!(suggested(&[read(0, 0, 1), RegisterOperation { key: 4, ..read(1, 0, 1) }]), None);
}

/// Generates operations that write each value at most once. No two times are equal if `scale` is at least 16.
fn with_unique_values(scale: u64) -> impl Strategy<Value = Vec<RegisterOperation>> {
    let drawn = prop::collection::vec((0..3u8, -1..4i64, completion(), 0..12u64, 0..10u64), 1..8);
    drawn.prop_map(move |drawn| {
        let mut written = 0;
        let operations = (0..).zip(drawn).map(|(index, (kind, seen, completion, from, took))| {
            if kind > 0 {
                written += 1;
            }
            let action = match kind {
                0 => Action::Read(Some(seen).filter(|&seen| seen >= 0)),
                1 if seen >= 0 => Action::Cas { from: seen, to: written },
                _ => Action::Write(written),
            };
            let [from, to] =
                [(from, 2 * index), (from + took, 2 * index + 1)].map(|(at, rest)| at * scale + rest % scale);
            RegisterOperation { completion, ..operation(index, action, from, to) }
        });
        operations.collect()
    })
}

/// Lets two clients run the successful operations without a pause. Most of them take no time.
fn in_two_clients(mut history: Vec<RegisterOperation>) -> Vec<RegisterOperation> {
    history.retain(|operation| operation.completion == Completion::Ok);
    let mut clocks = [0; 2];
    for one in &mut history {
        let [from, to] = [one.interval.invoked, one.interval.completed].map(|at| at.as_micros() / 1_000);
        let (client, took) = (usize::from(from % 2 == 0), u64::from(to % 4 == 0));
        *one = operation(client as u64, one.action, clocks[client], clocks[client] + took);
        clocks[client] += took;
    }
    history.sort_by_key(|operation| operation.interval.invoked);
    history
}

proptest! {
    #![proptest_config(crate::workbench::checker::random_histories(5_000))]

    #[test]
    fn agrees_with_trying_all_orders_from_an_initial_value(history in history(), initial in 0..3i64) {
        let verdict = check_from(Some(initial).into(), &history, STEPS, &Arc::default()).verdict;
        prop_assert_eq!(verdict == Verdict::Invalid, orders_from(Some(initial), &history).is_empty());
    }

    #[test]
    fn unique_values_give_an_order_if_there_is_one(
        mut history in with_unique_values(1),
        initial in prop::option::of(Just(0)),
    ) {
        history.retain(|operation| operation.completion == Completion::Ok || operation.writes().is_some());
        let found = witness::find(&Vec::from_iter(&history), initial.into());
        prop_assert_eq!(found.is_none(), orders_from(initial, &history).is_empty());
    }

    #[test]
    fn unique_values_agree_with_the_search_among_ties(history in with_unique_values(1)) {
        let history = in_two_clients(history);
        let (operations, rules) = (Vec::from_iter(&history), Rules { initial: None, ties: Ties::Ordered });
        let has_order = Search::new(&operations, rules, STEPS).has_order().unwrap();
        prop_assert_eq!(witness::find(&operations, rules).is_some(), has_order);
        prop_assert!(has_order || bisection::first_wrong_operation(&operations, rules, STEPS).is_some());
    }

    #[test]
    fn bisection_and_search_find_the_same_wrong_operation(history in with_unique_values(16)) {
        let operations = Vec::from_iter(&history);
        let SearchEnd::Stuck(searched) = Search::new(&operations, Rules::default(), STEPS).run() else { return Ok(()) };
        let bisected = bisection::first_wrong_operation(&operations, Rules::default(), STEPS).unwrap();
        prop_assert!(bisected.order.iter().all(|operation| history.contains(operation)));
        prop_assert_eq!((bisected.operation, bisected.values), (searched.operation, searched.values));
    }
}

/// Returns 2,000 operations on a correct register with unique values. About 50 run at a time.
fn with_fifty_clients() -> Vec<RegisterOperation> {
    let mut rng = fastrand::Rng::with_seed(1);
    let mut value = None;
    let mut history = Vec::new();
    for moment in 0..2_000 {
        let action = match (rng.u8(..4), value) {
            (0, _) => Action::Write(moment),
            (1, Some(from)) => Action::Cas { from, to: moment },
            _ => Action::Read(value),
        };
        let at = 10 * moment.unsigned_abs() + 500;
        let done = operation(at, action, at - rng.u64(..500), at + rng.u64(..500));
        value = done.writes().or(value);
        history.push(if rng.u8(..20) == 0 { indeterminate(done) } else { done });
    }
    history
}

#[test]
fn fifty_clients_with_unique_values_need_no_search() {
    let mut history = with_fifty_clients();
    assert_eq!(results_of(&history, 2_000).verdict, Verdict::Valid);

    let stale = read(history.iter().find_map(RegisterOperation::writes).unwrap(), 15_000, 15_001);
    history.push(stale);
    assert_eq!(results_of(&history, 200_000).anomalies.listed[0].operation, stale);
}
