//! Histories of a serial database: small ones against a search that tries all orders, and large ones.

use std::ops::Range;

use fastrand::Rng;

use super::{Failure, Moments, STORED_MAX, Serial};
use crate::time::Instant;
use crate::workbench::checker::isolation::versions::Versions;
use crate::workbench::checker::isolation::writes::Search;
use crate::workbench::checker::isolation::{Notes, orders};
use crate::workbench::checker::models::{Model, Order};
use crate::workbench::checker::rw_register::{Assumptions, check, order_values};
use crate::workbench::checker::transactions::Transactions;
use crate::workbench::checker::{Completion, Interval, Verdict, final_states, interval};

const KEYS: usize = 4;

type State = [Option<i64>; KEYS];

#[derive(Clone, Copy, Debug)]
enum Op {
    Read(usize, Option<i64>),
    Write(usize, i64),
}

#[derive(Debug)]
struct Txn {
    interval: Interval,
    completion: Completion,
    ops: Vec<Op>,
}

/// Returns transactions that ran one at a time, each at a random moment of its interval. About `clients` are open at a time.
fn history(rng: &mut Rng, count: u64, clients: u64) -> Vec<Txn> {
    let mut state = State::default();
    let mut written = 0;
    let mut history = Vec::new();
    for moment in clients..clients + count {
        let is_ok = rng.u8(..20) > 0;
        let mut ops = Vec::new();
        for _ in 0..rng.u8(1..=4) {
            let key = rng.usize(..KEYS);
            if rng.bool() {
                written += 1;
                state[key] = Some(written);
                ops.push(Op::Write(key, written));
            } else if is_ok {
                ops.push(Op::Read(key, state[key]));
            }
        }

        let interval = interval(moment - rng.u64(..clients), moment + rng.u64(..clients));
        history.push(Txn {
            interval,
            completion: if is_ok { Completion::Ok } else { Completion::Info },
            ops,
        });
    }
    rng.shuffle(&mut history);
    history
}

fn transactions(history: &[Txn]) -> Transactions {
    let mut transactions = Transactions::over_registers();
    for (process, txn) in history.iter().enumerate() {
        transactions.begin(process, 0, txn.interval, txn.completion);
        for &op in &txn.ops {
            match op {
                Op::Read(key, value) => transactions.read(key.try_into().unwrap(), value),
                Op::Write(key, value) => transactions.write(key.try_into().unwrap(), value),
            }
        }
    }
    transactions
}

fn verdict(history: &[Txn], model: Model) -> Verdict {
    check(&mut transactions(history), &[model], Assumptions::default()).verdict
}

/// The state after a transaction, or `None` if one of its reads does not fit.
fn apply(ops: &[Op], mut state: State) -> Option<State> {
    for &op in ops {
        match op {
            Op::Read(key, value) if state[key] != value => return None,
            Op::Read(..) => {}
            Op::Write(key, value) => state[key] = Some(value),
        }
    }
    Some(state)
}

fn has_order(history: &[Txn]) -> bool {
    let all: Vec<_> = history.iter().map(|txn| (txn.interval, txn.completion, &txn.ops)).collect();
    !final_states(&all, &State::default(), &|ops, state| Vec::from_iter(apply(ops, *state))).is_empty()
}

/// Calls `run` with the versions of a history and their dependencies in real time.
fn with_search<T>(history: &[Txn], run: impl FnOnce(Search<'_>) -> T) -> T {
    let transactions = transactions(history);
    let mut versions = Versions::new(&transactions);
    let accesses = versions.accesses();
    order_values(&mut versions, &accesses, Assumptions::default(), &mut Notes::default());

    let (edges, vertices) = versions.dependencies();
    run(Search { versions: &versions, graph: &orders::graph(&transactions, &Order::ALL, edges, vertices) })
}

/// Whether the search finds an order. Asserts that the order keeps real time and explains all reads.
fn finds_order(history: &[Txn]) -> bool {
    with_search(history, |search| {
        let Some(Ok(ranks)) = search.serial_ranks(Moments::One) else { return false };
        let mut order: Vec<_> = (0..).zip(history).collect();
        order.retain(|(index, txn)| {
            txn.completion == Completion::Ok || search.versions.writers.contains(index)
        });
        order.sort_by_key(|&(index, _)| ranks[index as usize]);

        let mut state = State::default();
        let mut now = Instant::START;
        for (_, txn) in order {
            now = now.max(txn.interval.invoked);
            assert!(txn.completion != Completion::Ok || now <= txn.interval.completed);
            state = apply(&txn.ops, state).expect("each read fits");
        }
        true
    })
}

/// `count` seeds, or the number in the variable `BRUTE_FORCE`.
fn seeds(count: u64) -> Range<u64> {
    0..std::env::var("BRUTE_FORCE").map_or(count, |count| count.parse().unwrap())
}

#[test]
fn agrees_with_trying_all_orders() {
    let mut counts = [0, 0];
    for seed in seeds(1_000) {
        let mut rng = Rng::with_seed(seed);
        let mut history = history(&mut rng, 7, 4);
        for txn in &mut history[..2] {
            let moment = rng.u64(..12);
            txn.interval = interval(moment, moment + rng.u64(..4));
        }

        let has_order = has_order(&history);
        assert_eq!(
            verdict(&history, Model::StrictSerializable) != Verdict::Invalid,
            has_order,
            "seed {seed}"
        );
        assert_eq!(finds_order(&history), has_order, "seed {seed}");
        counts[usize::from(has_order)] += 1;
    }
    assert!(counts.iter().all(|&count| count > 0), "{counts:?}");
}

#[test]
fn the_order_of_a_serial_database_is_found() {
    for seed in seeds(20) {
        assert!(finds_order(&history(&mut Rng::with_seed(seed), 300, 5 + seed % 20 * 5)), "seed {seed}");
    }
}

#[test]
fn the_search_ends_at_its_limits() {
    with_search(&history(&mut Rng::with_seed(1), 300, 50), |search| {
        let serial = || search.serial(Moments::One).unwrap();
        assert!(matches!(Serial { stored: STORED_MAX, ..serial() }.run(), Err(Failure::LimitReached)));

        let mut serial = Serial { steps_left: 0, ..serial() };
        let overlap = serial.replay().unwrap();
        assert!(matches!(serial.separate(overlap), Err(Failure::LimitReached)));
    });
}

#[test]
fn fifty_clients_of_a_serial_database_are_valid() {
    for model in [Model::StrictSerializable, Model::Serializable, Model::SnapshotIsolation] {
        assert_eq!(verdict(&history(&mut Rng::with_seed(1), 3_000, 50), model), Verdict::Valid, "{model}");
    }
}

#[test]
fn a_stale_read_after_fifty_clients_is_invalid() {
    let mut history = history(&mut Rng::with_seed(1), 3_000, 50);
    for (moment, op) in (4_000..).zip([Op::Write(0, -1), Op::Write(0, -2), Op::Read(0, Some(-1))]) {
        history.push(Txn { interval: interval(moment, moment), completion: Completion::Ok, ops: vec![op] });
    }
    assert_eq!(verdict(&history, Model::StrictSerializable), Verdict::Invalid);
}
