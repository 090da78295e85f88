//! Checks the errors that state something about a register: its value is not `from`, or it has no value.
//!
//! Such a refusal is a read with a partial result, so it needs a place in the order of its key.

use super::by_key;
use super::operation::{Action, RegisterOperation};
use super::register::SearchEnd;
use super::rules::Rules;
use super::search::Search;
use crate::workbench::checker::Completion;
use crate::workbench::history::Names;

/// A refusal that fits into no order of the other operations and the earlier refusals.
#[derive(Debug)]
pub(crate) struct Contradiction {
    pub(crate) refusal: RegisterOperation,
    /// An operation that shows the value of the key, or an operation that has no place in an order with the refusal.
    evidence: Option<RegisterOperation>,
}

/// The search of this key has reached its limit, and no earlier key has a contradiction.
#[derive(Debug)]
pub(crate) struct UncheckedKey(pub(crate) i64);

/// Returns a wrong refusal of a history that is linearizable without its refusals.
///
/// Each refusal is a failed operation. A cas states that the value is not `from`, which is also true of a key without a
/// value. A read states its value. `steps` limits each search.
pub(crate) fn find(
    initial: Option<i64>,
    operations: &[RegisterOperation],
    refusals: &[RegisterOperation],
    steps: u64,
) -> Result<Option<Contradiction>, UncheckedKey> {
    let mut keys = by_key(operations);
    for (key, mut refusals) in by_key(refusals) {
        let operations = keys.remove(&key).unwrap_or_default();
        refusals.sort_by_key(|refusal| refusal.completed());
        if let Some(found) = find_in_key(initial, &operations, &refusals, steps)? {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// `refusals` are in the order of their responses.
fn find_in_key(
    initial: Option<i64>,
    operations: &[&RegisterOperation],
    refusals: &[&RegisterOperation],
    steps: u64,
) -> Result<Option<Contradiction>, UncheckedKey> {
    // No operation removes a key, so this needs no search.
    let showing = operations.iter().filter(|operation| operation.value_after().is_some());
    if let Some(first) = showing.clone().min_by_key(|operation| operation.completed())
        && let Some(refusal) =
            refusals.iter().find(|refusal| refusal.action == Action::Read(None) && precedes(first, refusal))
    {
        return Ok(Some(Contradiction { refusal: **refusal, evidence: Some(**first) }));
    }

    let search =
        |count| Search::with_refusals(operations, &refusals[..count], Rules::from(initial), steps).run();
    let mut wrong = match search(refusals.len()) {
        SearchEnd::Linearizable => return Ok(None),
        SearchEnd::Stuck(wrong) => wrong,
        SearchEnd::LimitReached => return Err(UncheckedKey(refusals[0].key)),
    };

    // A refusal can force an order that only a later operation contradicts. Bisection finds that refusal.
    let (mut fitting, mut stuck) = (0, refusals.len());
    while fitting + 1 < stuck {
        let middle = usize::midpoint(fitting, stuck);
        match search(middle) {
            SearchEnd::Stuck(earlier) => (stuck, wrong) = (middle, earlier),
            SearchEnd::Linearizable | SearchEnd::LimitReached => fitting = middle,
        }
    }

    let refusal = *refusals[stuck - 1];
    let evidence = if wrong.operation.completion == Completion::Ok {
        Some(wrong.operation)
    } else {
        let earlier =
            showing.filter(|other| other.value_after() == refusal.needs() && precedes(other, &refusal));
        earlier.max_by_key(|other| other.completed()).map(|other| **other)
    };
    Ok(Some(Contradiction { refusal, evidence }))
}

fn precedes(first: &RegisterOperation, second: &RegisterOperation) -> bool {
    first.interval.completed < second.interval.invoked
}

impl Contradiction {
    /// Names the refusal, and the operation that contradicts it.
    pub(crate) fn explain(&self, names: &Names) -> String {
        let Self { refusal, evidence } = *self;
        let (error, truth) = match refusal.action {
            Action::Cas { from, to } => {
                let [from, to] = [from, to].map(|value| names.value(value));
                (format!("error 22 for a cas from {from} to {to}"), format!("the value {from}"))
            }
            Action::Read(_) | Action::Write(_) => ("error 20".to_owned(), "a value".to_owned()),
        };

        // The times of the request and of the response matter, as for a success.
        let refusal = RegisterOperation { completion: Completion::Ok, ..refusal };
        let refused = refusal.describe_as(&format!("got {error}"), names, evidence.as_slice());
        let key = names.value(refusal.key);
        let sentence = format!("{refused}, but the other results show that key {key} had {truth}");
        match evidence {
            Some(evidence) => format!("{sentence}: {}", evidence.describe_among(names, &[refusal])),
            None => sentence,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::{final_states, interval};

    const STEPS: u64 = 1_000_000;

    fn operation(action: Action, completion: Completion, from: u64, to: u64) -> RegisterOperation {
        let interval = interval(from * 1_000, to * 1_000);
        RegisterOperation { key: 0, process: 1, action, interval, completion }
    }

    fn mismatch(from: i64, at: u64) -> RegisterOperation {
        operation(Action::Cas { from, to: 9 }, Completion::Fail, at, at)
    }

    fn random_operation(rng: &mut fastrand::Rng) -> RegisterOperation {
        let cas = Action::Cas { from: rng.i64(0..2), to: rng.i64(0..3) };
        let completion = if rng.u8(0..3) == 0 { Completion::Info } else { Completion::Ok };
        let (action, completion) = match rng.u8(0..12) {
            0..4 => (Action::Write(rng.i64(0..3)), completion),
            4..6 => (cas, completion),
            6 => (Action::Read(Some(rng.i64(0..3))), completion),
            7 => (Action::Read(None), Completion::Fail),
            _ => (cas, Completion::Fail),
        };
        let invoked = rng.u64(0..12);
        operation(action, completion, invoked, invoked + rng.u64(0..4))
    }

    /// Tries all orders. Each failed operation is a refusal.
    fn has_order(history: &[RegisterOperation], initial: Option<i64>) -> bool {
        let entry = |operation: &RegisterOperation| {
            let is_refused = operation.completion == Completion::Fail;
            let completion = if is_refused { Completion::Ok } else { operation.completion };
            (operation.interval, completion, (operation.action, is_refused))
        };
        let apply = |operation, &value: &Option<i64>| match operation {
            (Action::Read(seen), _) if seen == value => vec![value],
            (Action::Write(to), _) => vec![Some(to)],
            (Action::Cas { from, to }, false) if value == Some(from) => vec![Some(to)],
            (Action::Cas { from, .. }, true) if value != Some(from) => vec![value],
            _ => Vec::new(),
        };
        !final_states(&history.iter().map(entry).collect::<Vec<_>>(), &initial, &apply).is_empty()
    }

    #[test]
    fn the_check_agrees_with_brute_force() {
        let mut rng = fastrand::Rng::with_seed(1);
        let (mut right, mut wrong) = (0, 0);
        for _ in 0..std::env::var("BRUTE_FORCE").map_or(10_000, |count| count.parse().unwrap()) {
            let initial = rng.bool().then_some(0);
            let mut history: Vec<_> = (0..rng.u8(2..9)).map(|_| random_operation(&mut rng)).collect();
            let (refusals, operations): (Vec<RegisterOperation>, Vec<_>) =
                history.iter().partition(|operation| operation.completion == Completion::Fail);
            if refusals.is_empty() || !has_order(&operations, initial) {
                continue;
            }

            if let Some(Contradiction { refusal, .. }) = find(initial, &operations, &refusals, STEPS).unwrap()
            {
                history.retain(|other| !refusals.contains(other) || other.completed() <= refusal.completed());
                assert!(refusals.contains(&refusal) && !has_order(&history, initial), "{history:?}");
                wrong += 1;
            } else {
                assert!(has_order(&history, initial), "{history:?}");
                let [operations, refusals] = [&operations, &refusals].map(Vec::from_iter);
                assert!(!matches!(find_in_key(initial, &operations, &refusals, rng.u64(0..20)), Ok(Some(_))));
                right += 1;
            }
        }
        assert!(right < 4 * wrong && wrong < 4 * right, "{right} right, {wrong} wrong");
    }

    #[test]
    fn an_indeterminate_write_explains_a_refusal_unless_a_later_read_excludes_it() {
        let operations = [
            operation(Action::Write(1), Completion::Ok, 1, 2),
            operation(Action::Write(2), Completion::Info, 3, 4),
            operation(Action::Read(Some(1)), Completion::Ok, 8, 9),
        ];
        let refusals = [mismatch(1, 0), mismatch(1, 5), mismatch(3, 6)];
        assert!(find(None, &operations[..2], &refusals, STEPS).unwrap().is_none());
        let [all, refused] = [&operations, &refusals].map(Vec::from_iter);
        assert!(matches!(find_in_key(None, &all, &refused, 1), Err(UncheckedKey(0))));
        assert_eq!(
            find(None, &operations, &refusals, STEPS).unwrap().unwrap().explain(&Names::default()),
            "c1 got error 22 for a cas from 1 to 9 (0.005 s), but the other results show that key 0 had the value 1: \
             c1 read 1 (0.008 s to 0.009 s)"
        );

        // The second refusal is right, although the order that the first one forces has no place for it.
        let refusals = [mismatch(1, 5), mismatch(2, 6)];
        assert_eq!(find(None, &operations, &refusals, STEPS).unwrap().unwrap().refusal, refusals[0]);
    }
}
