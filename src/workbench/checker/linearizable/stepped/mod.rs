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
use self::steps::Steps;
pub(crate) use self::steps::{Object, Operation, State, Stepped};

/// Maximum results of the function in the complete search. Each state of a result counts.
pub(crate) const STATES_MAX: usize = 20_000;

/// The same for the guess before it, and for the proof after it.
const GUESS_STATES_MAX: usize = STATES_MAX / 2;
const PROOF_STATES_MAX: usize = STATES_MAX / 10;

/// Maximum steps of the complete search. Most of them use a known result of the function.
const TRIES_MAX: u64 = 10_000_000;

pub(crate) enum Order {
    Found,
    Impossible(Stuck),
    /// With the operation that has fitted no order so far, if there is one.
    LimitReached(Option<Stuck>),
}

/// Searches for an order of operations, which are in the order of their requests.
pub(crate) fn find_order(operations: &[Operation], object: &mut dyn Object) -> Order {
    let mut steps = Steps::new(object);
    steps.begin_phase(GUESS_STATES_MAX);
    if guess::finds_order(operations, &mut steps) {
        return Order::Found;
    }

    steps.begin_phase(STATES_MAX);
    match complete::search(operations, &mut steps, TRIES_MAX) {
        (Some(true), _) => Order::Found,
        (Some(false), Some(dead_end)) => {
            steps.extend_phase(PROOF_STATES_MAX);
            Order::Impossible(Stuck::of(&dead_end, operations, &mut steps))
        }
        (_, dead_end) => {
            Order::LimitReached(dead_end.map(|dead_end| Stuck::of(&dead_end, operations, &mut steps)))
        }
    }
}
