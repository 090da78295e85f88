//! The [search](super::search) for an object that is known only by a function, which judges one operation in one state.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::collections::hash_map::Entry;

use super::search::{Model, Search};
use crate::workbench::checker::Interval;

/// Maximum steps of a search. Most of them use a known result of the function.
const STEPS_MAX: u64 = 10_000_000;

/// Maximum earlier operations in an explanation.
const CHANGES_MAX: usize = 3;

/// The number of a state. The first state is 0.
pub(crate) type State = usize;

/// The next state, or why the operation is wrong.
pub(crate) type Stepped = Result<State, Box<str>>;

#[derive(Clone, Copy)]
pub(crate) struct Operation {
    pub(crate) index: usize,
    pub(crate) interval: Interval,
    pub(crate) is_indeterminate: bool,
}

pub(crate) enum Order {
    Found,
    Impossible(Stuck),
    /// With the operation that has fitted no order so far, if there is one.
    LimitReached(Option<Stuck>),
}

/// The first operation that fits no order, and the end of one of the longest orders before it.
pub(crate) struct Stuck {
    pub(crate) operation: usize,
    pub(crate) state: State,
    pub(crate) reason: Box<str>,
    /// The last operations that changed the state, the newest first, each with the state before it.
    pub(crate) changes: Vec<(usize, State)>,
}

/// Searches for an order. `step` gets each pair of an operation and a state at most once, and returns `None` to give up.
pub(crate) fn find_order(
    operations: &[Operation],
    step: &mut dyn FnMut(usize, State) -> Option<Stepped>,
) -> Order {
    let (indeterminate, successful): (Vec<Operation>, _) =
        operations.iter().partition(|operation| operation.is_indeterminate);
    // An operation that timed out has usually taken effect soon, or never. So the newest ones are tried first.
    let groups = indeterminate.into_iter().rev().map(|operation| vec![operation]).collect();
    let model = Function { step, results: HashMap::new(), furthest: None };
    let mut search = Search::of_model(model, successful, groups, 0, STEPS_MAX);
    match (search.has_order(), search.model.furthest) {
        (Some(true), _) => Order::Found,
        (Some(false), Some((_, stuck))) => Order::Impossible(stuck),
        (_, furthest) => Order::LimitReached(
            furthest.filter(|((first, ..), _)| *first >= search.first).map(|(_, stuck)| stuck),
        ),
    }
}

struct Function<'a> {
    step: &'a mut dyn FnMut(usize, State) -> Option<Stepped>,
    results: HashMap<(usize, State), Stepped>,
    furthest: Option<(Rank, Stuck)>,
}

/// The best dead end gets furthest, with the fewest indeterminate operations, and then with most others.
type Rank = (usize, Reverse<usize>, usize);

impl Search<Function<'_>> {
    fn next_state(&mut self, operation: Operation, state: State) -> Option<State> {
        let result = match self.model.results.entry((operation.index, state)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => {
                let Some(result) = (self.model.step)(operation.index, state) else {
                    self.steps_left = 0;
                    return None;
                };
                unknown.insert(result)
            }
        };
        result.as_ref().ok().copied()
    }
}

impl Model for Function<'_> {
    type Operation = Operation;
    type State = State;

    // Each wrong guess costs calls, and most operations take effect in the order of their responses.
    const TRIES_DUE_FIRST: bool = true;

    fn interval(operation: Operation) -> Interval {
        operation.interval
    }

    /// An operation that keeps one state can change another one, as a write of the present value does.
    fn observes(_: Operation, _: State) -> bool {
        false
    }

    fn effect(search: &mut Search<Self>, operation: Operation) -> Option<State> {
        let next = search.next_state(operation, search.state)?;
        if operation.is_indeterminate && next == search.state {
            return None;
        }
        // If the operation erases the effect of an indeterminate one, the order without that one is as good.
        let last = search.placed.last().filter(|last| last.operation.is_indeterminate);
        if let Some(before) = last.map(|last| last.state_before)
            && search.next_state(operation, before) == Some(next)
        {
            return None;
        }
        // Each configuration stores a count for each indeterminate operation, so the steps also limit the memory.
        search.spend_steps(search.used.len() / 4);
        Some(next)
    }

    fn record_dead_end(search: &mut Search<Self>) {
        let (operation, state) = (search.successful[search.first].index, search.state);
        let Some(Err(reason)) = search.model.results.get(&(operation, state)) else { return };
        let rank = (search.first, Reverse(search.used.iter().sum()), search.placed.len());
        if search.model.furthest.as_ref().is_none_or(|(best, _)| rank > *best) {
            let mut after = state;
            let newest_first =
                search.placed.iter().rev().map(|placed| (placed.operation.index, placed.state_before));
            let changes = newest_first.filter(|&(_, before)| std::mem::replace(&mut after, before) != before);
            let changes = changes.take(CHANGES_MAX).collect();
            search.model.furthest = Some((rank, Stuck { operation, state, reason: reason.clone(), changes }));
        }
    }
}
