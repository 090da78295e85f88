//! Single cases, and comparisons with all possible executions of small random histories.

use std::collections::BTreeSet;

use fastrand::Rng;

use super::*;
use crate::workbench::checker::counter::Add;
use crate::workbench::checker::{Completion, Interval, Verdict, ends, interval};

fn anomalies(results: &ObjectResults) -> Vec<&str> {
    results.wrong.listed.iter().map(|wrong| wrong.anomaly).collect()
}

#[test]
fn a_bank_keeps_its_total() {
    let read = |balances: &[Option<i64>]| -> Balances {
        (0, balances.iter().enumerate().map(|(account, &balance)| (account.to_string(), balance)).collect())
    };
    let reads = [read(&[Some(5), Some(5)]), read(&[Some(7), Some(3)]), read(&[Some(7), Some(5)])];
    assert_eq!(check_bank(&reads[..2], None).verdict, Verdict::Valid);
    let results = check_bank(&reads, None);
    assert_eq!(results.explain(), ["wrong-total: a read returned balances with a total of 12, expected 10"]);
    assert_eq!(anomalies(&check_bank(&reads[..2], Some(11))), ["wrong-total"; 2]);
    assert_eq!(anomalies(&check_bank(&[read(&[Some(12), Some(-2)])], None)), ["negative-balance"]);
    assert_eq!(anomalies(&check_bank(&[read(&[Some(12), None])], None)), ["missing-balance"]);
    assert_eq!(check_bank(&[], None).verdict, Verdict::Unknown);
}

fn enqueue(element: i64, from: u64, to: u64, completion: Completion) -> Enqueue {
    Enqueue { element: element.to_string(), interval: interval(from, to), completion }
}

fn dequeue(element: Option<i64>, from: u64, to: u64, completion: Completion) -> Dequeue {
    let elements: Vec<String> = element.iter().map(ToString::to_string).collect();
    let is_empty = elements.is_empty() && completion == Completion::Ok;
    Dequeue { operation: 0, elements, is_empty, interval: interval(from, to), completion }
}

#[test]
fn a_queue_returns_each_element_once() {
    use Completion::{Fail, Info, Ok};
    let puts = [enqueue(1, 0, 1, Ok), enqueue(2, 2, 3, Info), enqueue(3, 4, 5, Fail)];
    let (one, end) = (dequeue(Some(1), 10, 11, Ok), dequeue(None, 90, 91, Ok));
    for (takes, verdict, names) in [
        (vec![], Verdict::Unknown, &[][..]),
        (vec![&one, &end], Verdict::Valid, &[]),
        (vec![&end], Verdict::Invalid, &["lost-element"]),
        (vec![&dequeue(None, 20, 21, Info), &end], Verdict::Valid, &[]),
        (vec![&one, &one, &end], Verdict::Invalid, &["duplicate-element"]),
        (vec![&one, &dequeue(Some(3), 12, 13, Ok), &end], Verdict::Invalid, &["unexpected-element"]),
    ] {
        let results = check_queue(&puts, &takes.into_iter().cloned().collect::<Vec<_>>());
        assert_eq!((results.verdict, &anomalies(&results)[..]), (verdict, names));
    }
}

/// The seeds of the random histories for each object.
fn seeds() -> std::ops::Range<u64> {
    0..crate::workbench::checker::random_histories(2_000).cases.into()
}

fn random_interval(rng: &mut Rng) -> Interval {
    let from = rng.u64(..20);
    interval(from, from + rng.u64(1..8))
}

fn random_completion(rng: &mut Rng) -> Completion {
    [Completion::Ok, Completion::Ok, Completion::Ok, Completion::Info, Completion::Fail][rng.usize(..5)]
}

#[test]
fn a_counter_agrees_with_every_set_of_adds() {
    for seed in seeds() {
        let mut rng = Rng::with_seed(seed);
        let mut add = || {
            let interval = random_interval(&mut rng);
            (interval, Add { delta: rng.i64(-3..6), completion: random_completion(&mut rng) })
        };
        let adds: Vec<(Interval, Add)> = (0..5).map(|_| add()).collect();
        let reads: Vec<CounterRead> =
            (0..rng.usize(1..4)).map(|place| (place, random_interval(&mut rng), rng.i64(-3..12))).collect();
        let is_possible = |(_, interval, value): &CounterRead| {
            let sums = adds.iter().fold(BTreeSet::from([0]), |sums, (of, add)| {
                let must = add.completion == Completion::Ok && of.completed < interval.invoked;
                let may = add.completion != Completion::Fail && of.invoked <= interval.completed;
                let next = |sum| [(!must).then_some(sum), may.then_some(sum + add.delta)];
                sums.into_iter().flat_map(next).flatten().collect()
            });
            sums.contains(value)
        };
        let expected: Vec<usize> =
            reads.iter().filter(|read| !is_possible(read)).map(|read| read.0).collect();
        let found: Vec<usize> =
            check_counter(&adds, &reads).wrong.listed.iter().map(|wrong| wrong.operation).collect();
        assert_eq!(found, expected, "seed {seed}: {adds:?} {reads:?}");
    }
}

/// The effect of an operation on a queue.
#[derive(Clone, Copy)]
enum Effect<'a> {
    Put(&'a str),
    /// Takes this element, or any element if `None`.
    Take(Option<&'a str>),
    FindEmpty,
}

/// Whether the operations have an order that their times allow.
fn is_possible(puts: &[Enqueue], takes: &[Dequeue]) -> bool {
    let puts = puts.iter().map(|of| (of.interval, of.completion, Effect::Put(&of.element)));
    let takes = takes.iter().map(|of| {
        let effect = Effect::Take(of.elements.first().map(|element| &**element));
        (of.interval, of.completion, if of.is_empty { Effect::FindEmpty } else { effect })
    });
    let operations: Vec<_> = puts.chain(takes).filter(|of| of.1 != Completion::Fail).collect();
    let ends = ends(&operations, &Vec::new(), &|effect, queue| {
        let without = |at| [&queue[..at], &queue[at + 1..]].concat();
        match effect {
            Effect::Put(element) => vec![[&queue[..], &[element]].concat()],
            Effect::Take(None) => (0..queue.len()).map(without).collect(),
            Effect::Take(Some(element)) => {
                queue.iter().position(|of| *of == element).map(without).into_iter().collect()
            }
            Effect::FindEmpty => vec![Vec::new(); usize::from(queue.is_empty())],
        }
    });
    !ends.is_empty()
}

/// The checker ignores most times, so it can accept an impossible history. But an invalid history must have no possible order.
/// If all operations are concurrent, a history without a possible order must be invalid.
#[test]
fn a_queue_agrees_with_every_order() {
    let mut invalid = 0;
    for seed in seeds() {
        let mut rng = Rng::with_seed(seed);
        let puts: Vec<Enqueue> = (0..rng.i64(1..4))
            .map(|element| {
                let completion = random_completion(&mut rng);
                Enqueue { interval: random_interval(&mut rng), ..enqueue(element, 0, 0, completion) }
            })
            .collect();
        let takes: Vec<Dequeue> = (0..rng.usize(1..4))
            .map(|_| {
                let element = rng.bool().then(|| rng.i64(..3));
                let completion =
                    if element.is_none() && rng.bool() { Completion::Info } else { Completion::Ok };
                Dequeue { interval: random_interval(&mut rng), ..dequeue(element, 0, 0, completion) }
            })
            .collect();
        let results = check_queue(&puts, &takes);
        if results.verdict == Verdict::Invalid {
            invalid += 1;
            assert!(!is_possible(&puts, &takes), "seed {seed}: {puts:?} {takes:?} {:?}", results.explain());
        }
        let at_once = interval(0, 1_000);
        let puts: Vec<Enqueue> = puts.into_iter().map(|of| Enqueue { interval: at_once, ..of }).collect();
        let takes = takes.into_iter().filter(|of| !of.is_empty);
        let takes: Vec<Dequeue> = takes.map(|of| Dequeue { interval: at_once, ..of }).collect();
        let is_invalid = check_queue(&puts, &takes).verdict == Verdict::Invalid;
        assert_eq!(is_invalid, !is_possible(&puts, &takes), "seed {seed}, at once: {puts:?} {takes:?}");
    }
    assert!(invalid > 100, "{invalid}");
}
