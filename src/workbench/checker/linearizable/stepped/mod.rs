//! Finds an order for an object that is known only by a function, which judges one operation in one state.
//!
//! A [guess] finds the order of most valid histories in few calls. The [complete] search decides the others.

mod complete;
mod guess;
mod proof;
mod steps;
#[cfg(test)]
mod tests;

pub(crate) use self::proof::{Judged, Stuck};
use self::steps::{Budget, Steps};
pub(crate) use self::steps::{Object, Operation, State, Stepped};

/// Maximum results of the function in the complete search. Each state of a result counts.
pub(crate) const STATES_MAX: usize = 20_000;

/// Maximum size of the new results in the complete search.
pub(crate) const MEBIBYTES_MAX: usize = 256;

/// The limits of the complete search, of the guess before it, and of the proof after it.
const SEARCH: Budget = Budget { states: STATES_MAX, bytes: MEBIBYTES_MAX << 20 };
const GUESS: Budget = Budget { states: SEARCH.states / 2, bytes: SEARCH.bytes / 2 };
const PROOF: Budget = Budget { states: SEARCH.states / 10, bytes: SEARCH.bytes / 10 };

/// Maximum steps of the complete search. Most of them use a known result of the function.
const TRIES_MAX: u64 = 10_000_000;

pub(crate) enum Order {
    Found,
    Impossible(Stuck),
    /// With the operation that has fitted no order so far, if there is one.
    LimitReached(Limit, Option<Judged>),
}

#[derive(Clone, Copy)]
pub(crate) enum Limit {
    /// With the results that the complete search has used.
    Results(usize),
    Memory,
}

/// Searches for an order of operations, which are in the order of their requests.
pub(crate) fn find_order(operations: &[Operation], object: &mut dyn Object) -> Order {
    let mut steps = Steps::new(object);
    steps.begin_phase(GUESS);
    if guess::finds_order(operations, &mut steps) {
        return Order::Found;
    }

    steps.begin_phase(SEARCH);
    match complete::search(operations, &mut steps, TRIES_MAX) {
        (Some(true), _) => Order::Found,
        (Some(false), Some(dead_end)) => {
            steps.extend_phase(PROOF);
            Order::Impossible(Stuck::of(&dead_end, operations, &mut steps))
        }
        (_, dead_end) => {
            let limit =
                if steps.is_full() { Limit::Memory } else { Limit::Results(STATES_MAX - steps.states_left) };
            Order::LimitReached(limit, dead_end.map(|dead_end| Judged::of(&dead_end, &steps)))
        }
    }
}
