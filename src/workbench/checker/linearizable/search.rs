//! The search for an order of the operations on one key.
//!
//! The method is by Wing and Gong (1993), with Lowe's memory of configurations (2017). Each step places one of the remaining
//! operations. It must have been invoked before any other remaining operation completed. If no operation fits, the search
//! removes the last write or cas from the order. A configuration is the set of placed operations and the value after them.
//! Four rules keep the search short:
//!
//! - A read that fits is placed at once, because it does not change the value.
//! - An indeterminate operation is only placed if the next operation can need its value.
//! - Indeterminate operations with the same action are placed in the order of their requests.
//! - A configuration is skipped if a stored configuration has the same successful operations, the same value, and no
//!   additional indeterminate operations.
//!
//! The problem is NP-complete, so the number of steps has a limit.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem;

use super::operation::{Action, RegisterOperation};
use super::ring::Ring;
use crate::workbench::checker::Completion;

/// Number of operations in a word of a bitmap.
const WORD: usize = u64::BITS as usize;

/// Number of indeterminate actions whose counts take about as much time and memory as the rest of a step.
const ACTIONS_PER_STEP: usize = 8;

/// The result of a search.
pub(super) enum SearchEnd {
    Linearizable,
    Stuck(Misfit),
    LimitReached,
}

/// An operation that no order includes, although the operations before it have an order.
pub(super) struct Misfit {
    pub(super) operation: RegisterOperation,
    /// An order of the earlier operations.
    pub(super) order: Vec<RegisterOperation>,
    /// The values that the register can hold after the earlier operations.
    pub(super) values: BTreeSet<Option<i64>>,
}

/// The search for an order of one key's operations.
///
/// Each choice of the next operation has a number. The lowest numbers are the successful operations, in the order of their
/// responses. Then each action of indeterminate operations has a number, for its first operation that is not placed.
pub(super) struct Search<'a> {
    /// The successful operations. A refusal counts as a successful read.
    successful: Vec<&'a RegisterOperation>,
    /// The indeterminate operations by action, in the order of their requests.
    indeterminate: Vec<Vec<&'a RegisterOperation>>,
    /// Indeterminate operations that no other operation needs. An order is complete without them.
    unneeded: Vec<&'a RegisterOperation>,
    /// The successful operations that are not placed, in the order of their requests.
    remaining: Ring,
    /// A bit for each successful operation.
    is_placed: Vec<u64>,
    /// Number of placed operations of each action in `indeterminate`.
    used: Vec<usize>,
    placed: Vec<Placed<'a>>,
    /// The value after the placed operations.
    value: Option<i64>,
    /// The first successful operation that is not placed. Operations that were invoked after its completion cannot come next.
    first: usize,
    /// For each configuration that was entered: the values of `used` at that time.
    entered: HashMap<Configuration, Vec<Box<[usize]>>>,
    steps_left: u64,
    furthest: DeadEnd,
}

/// The placed successful operations, and the value after them.
#[derive(PartialEq, Eq, Hash)]
struct Configuration {
    /// Number of words at the start of the bitmap in which all bits are set.
    full_words: usize,
    /// The other words, up to the last word that is not empty.
    words: Box<[u64]>,
    value: Option<i64>,
}

/// An operation in the order.
struct Placed<'a> {
    operation: &'a RegisterOperation,
    choice: usize,
    value_before: Option<i64>,
    /// Number of words of the bitmap up to the last word that is not empty, after this operation.
    words: usize,
}

/// The state with the greatest [`Search::first`] in which no operation fitted.
#[derive(Default)]
struct DeadEnd {
    first: usize,
    /// The placed operations.
    order: Vec<RegisterOperation>,
    /// Number of operations at the start of `order` that are still placed.
    shared: usize,
    /// The values that the register can hold in all dead ends with this `first`.
    values: BTreeSet<Option<i64>>,
    /// For each action in [`Search::indeterminate`]: the least number of operations that such a dead end used.
    used: Vec<usize>,
}

impl<'a> Search<'a> {
    pub(super) fn new(operations: &[&'a RegisterOperation], initial: Option<i64>, steps: u64) -> Self {
        Self::with_refusals(operations, &[], initial, steps)
    }

    /// Creates a search whose order also has these [refusals](super::refusal::find).
    pub(super) fn with_refusals(
        operations: &[&'a RegisterOperation],
        refusals: &[&'a RegisterOperation],
        initial: Option<i64>,
        mut steps: u64,
    ) -> Self {
        let with_result = |completion| -> Vec<_> {
            operations.iter().copied().filter(|operation| operation.completion == completion).collect()
        };

        let mut successful = with_result(Completion::Ok);
        successful.extend(refusals);
        successful.sort_by_key(|operation| operation.completed());
        let mut by_request: Vec<_> = (0..successful.len()).collect();
        by_request.sort_by_key(|&choice| successful[choice].interval.invoked);

        let mut indeterminate = with_result(Completion::Info);
        let unneeded = if refusals.is_empty() {
            remove_unneeded(&mut indeterminate, &successful)
        } else {
            // A write of any value can explain a refused cas.
            indeterminate.extract_if(.., |operation| !operation.can_write()).collect()
        };
        let indeterminate = by_action(indeterminate);
        if !refusals.is_empty() {
            steps /= (indeterminate.len() / ACTIONS_PER_STEP).max(1) as u64;
        }

        Self {
            remaining: Ring::new(&by_request),
            is_placed: vec![0; successful.len().div_ceil(WORD)],
            used: vec![0; indeterminate.len()],
            successful,
            indeterminate,
            unneeded,
            placed: Vec::new(),
            value: initial,
            first: 0,
            entered: HashMap::new(),
            steps_left: steps,
            furthest: DeadEnd::default(),
        }
    }

    pub(super) fn run(mut self) -> SearchEnd {
        self.place_reads();
        let mut choice = self.remaining.first();
        while self.first < self.successful.len() {
            if self.steps_left == 0 {
                return SearchEnd::LimitReached;
            }
            self.steps_left -= 1;

            if choice < self.choice_count() {
                choice = self.try_choice(choice);
                continue;
            }
            self.record_dead_end();
            let Some(following) = self.backtrack() else {
                let DeadEnd { first, order, values, .. } = self.furthest;
                return SearchEnd::Stuck(Misfit { operation: *self.successful[first], order, values });
            };
            choice = following;
        }
        SearchEnd::Linearizable
    }

    /// Places the operation of a choice if it fits. Returns the next choice, or the number of choices at a dead end.
    fn try_choice(&mut self, choice: usize) -> usize {
        let group = self.group_of(choice);
        let operation = match group {
            Some(group) => self.indeterminate[group].get(self.used[group]).copied(),
            None => Some(self.successful[choice]),
        };
        let Some(operation) = operation.filter(|operation| self.may_come_next(operation)) else {
            // The next successful operations were invoked even later, so they cannot come next either.
            return self.following(choice).max(self.successful.len());
        };

        let Some(value) = operation.effect(self.value) else { return self.following(choice) };
        if group.is_some() && !self.is_needed(value) {
            return self.following(choice);
        }

        self.place(choice, operation, Some(value));
        self.place_reads();
        if self.enter() { self.remaining.first() } else { self.choice_count() }
    }

    fn choice_count(&self) -> usize {
        self.successful.len() + self.indeterminate.len()
    }

    /// The index of a choice in `indeterminate`, or `None` for a successful operation.
    fn group_of(&self, choice: usize) -> Option<usize> {
        choice.checked_sub(self.successful.len())
    }

    /// The choice after this one. The ring ends at the number of the first indeterminate action.
    fn following(&self, choice: usize) -> usize {
        if choice < self.successful.len() { self.remaining.next(choice) } else { choice + 1 }
    }

    /// Whether this operation was invoked before any other remaining operation completed.
    fn may_come_next(&self, operation: &RegisterOperation) -> bool {
        self.successful.get(self.first).is_some_and(|first| operation.interval.invoked <= first.completed())
    }

    /// The operation of a choice, if it is successful and can come next.
    fn candidate(&self, choice: usize) -> Option<&'a RegisterOperation> {
        self.successful.get(choice).copied().filter(|operation| self.may_come_next(operation))
    }

    fn spend_steps(&mut self, steps: usize) {
        self.steps_left = self.steps_left.saturating_sub(steps as u64);
    }

    /// Whether an operation that can come next needs this value, and the register has another value.
    fn is_needed(&mut self, value: i64) -> bool {
        if self.value == Some(value) {
            return false;
        }

        let mut choice = self.remaining.first();
        while let Some(operation) = self.candidate(choice) {
            self.spend_steps(1);
            if operation.needs() == Some(value) || operation.observes(Some(value)) {
                return true;
            }
            choice = self.remaining.next(choice);
        }

        let mut groups = self.indeterminate.iter().zip(&self.used);
        groups.any(|(group, &used)| group[0].needs() == Some(value) && used < group.len())
    }

    /// Places all reads of the current value that can come next.
    fn place_reads(&mut self) {
        let mut choice = self.remaining.first();
        while let Some(operation) = self.candidate(choice) {
            self.spend_steps(1);
            let following = self.remaining.next(choice);
            if operation.observes(self.value) {
                self.place(choice, operation, self.value);
            }
            choice = following;
        }
    }

    fn place(&mut self, choice: usize, operation: &'a RegisterOperation, value: Option<i64>) {
        let own_words = if self.group_of(choice).is_some() { 0 } else { choice / WORD + 1 };
        let words = own_words.max(self.words());
        self.placed.push(Placed { operation, choice, value_before: self.value, words });
        self.value = value;
        if let Some(group) = self.group_of(choice) {
            self.used[group] += 1;
            return;
        }

        self.remaining.remove(choice);
        self.is_placed[choice / WORD] |= bit(choice);
        while self.is_placed.get(self.first / WORD).is_some_and(|word| word & bit(self.first) != 0) {
            self.first += 1;
        }
    }

    /// Number of words of the bitmap up to the last word that is not empty.
    fn words(&self) -> usize {
        self.placed.last().map_or(0, |placed| placed.words)
    }

    /// Removes the last write or cas, and the reads after it, from the order. Returns the choice that follows the removed write
    /// or cas, or `None` if no write or cas is placed.
    fn backtrack(&mut self) -> Option<usize> {
        while let Some(Placed { operation, choice, value_before, .. }) = self.placed.pop() {
            self.furthest.shared = self.furthest.shared.min(self.placed.len());
            self.value = value_before;
            if let Some(group) = self.group_of(choice) {
                self.used[group] -= 1;
            } else {
                self.remaining.restore(choice);
                self.is_placed[choice / WORD] &= !bit(choice);
                self.first = self.first.min(choice);
            }

            if operation.can_write() {
                return Some(self.following(choice));
            }
        }
        None
    }

    /// Stores the configuration. Returns `false` if a stored configuration has the same successful operations and the same
    /// value, and did not use more indeterminate operations of any action.
    fn enter(&mut self) -> bool {
        let full_words = self.first / WORD;
        let words = self.is_placed[full_words..self.words()].into();
        let visits = self.entered.entry(Configuration { full_words, words, value: self.value }).or_default();

        let covering =
            visits.iter().position(|used| used.iter().zip(&self.used).all(|(then, now)| then <= now));
        if let Some(index) = covering {
            self.spend_steps(index + 1);
            return false;
        }

        let compared = visits.len();
        visits.push(self.used[..].into());
        self.spend_steps(compared);
        true
    }

    fn record_dead_end(&mut self) {
        if self.first > self.furthest.first || self.furthest.values.is_empty() {
            let mut order = mem::take(&mut self.furthest.order);
            order.truncate(self.furthest.shared);
            order.extend(self.placed[order.len()..].iter().map(|placed| *placed.operation));

            let (shared, used) = (order.len(), self.used.clone());
            self.furthest = DeadEnd { first: self.first, order, shared, values: BTreeSet::new(), used };
        }
        if self.first != self.furthest.first {
            return;
        }

        let has_more_left = self.used.iter().zip(&self.furthest.used).any(|(now, least)| now < least);
        if has_more_left || !self.furthest.values.contains(&self.value) {
            let values = self.possible_values();
            self.furthest.values.extend(values);
            for (least, now) in self.furthest.used.iter_mut().zip(&self.used) {
                *least = (*least).min(*now);
            }
        }
    }

    /// Returns the values that the register can hold here, after any of the indeterminate operations that are not placed.
    fn possible_values(&self) -> BTreeSet<Option<i64>> {
        let unused = self.indeterminate.iter().zip(&self.used).filter_map(|(group, &used)| group.get(used));
        let writes: Vec<_> = unused
            .chain(&self.unneeded)
            .filter(|operation| operation.writes().is_some() && self.may_come_next(operation))
            .collect();

        let mut values = BTreeSet::from([self.value]);
        loop {
            let count = values.len();
            for write in &writes {
                if write.needs().is_none() || values.contains(&write.needs()) {
                    values.insert(write.writes());
                }
            }
            if values.len() == count {
                return values;
            }
        }
    }
}

/// The bit of a successful operation in its word.
const fn bit(choice: usize) -> u64 {
    1 << (choice % WORD)
}

/// Removes and returns the indeterminate operations that write no value that another operation can need.
fn remove_unneeded<'a>(
    indeterminate: &mut Vec<&'a RegisterOperation>,
    successful: &[&'a RegisterOperation],
) -> Vec<&'a RegisterOperation> {
    let mut unneeded = Vec::new();
    // A removed cas needs no value, which can make further operations unneeded.
    loop {
        let operations = successful.iter().chain(&*indeterminate);
        let needed: BTreeSet<_> = operations.filter_map(|operation| operation.needs()).collect();

        let count = unneeded.len();
        unneeded.extend(
            indeterminate
                .extract_if(.., |operation| operation.writes().is_none_or(|value| !needed.contains(&value))),
        );
        if unneeded.len() == count {
            return unneeded;
        }
    }
}

/// Groups operations by their action. Each group is in the order of the requests.
fn by_action(mut operations: Vec<&RegisterOperation>) -> Vec<Vec<&RegisterOperation>> {
    operations.sort_by_key(|operation| operation.interval.invoked);
    let mut groups = BTreeMap::<Action, Vec<_>>::new();
    for operation in operations {
        groups.entry(operation.action).or_default().push(operation);
    }
    groups.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::interval;

    fn operation(action: Action, completion: Completion) -> RegisterOperation {
        RegisterOperation { key: 0, process: 0, action, interval: interval(0, 10), completion }
    }

    #[test]
    fn an_indeterminate_cas_needs_only_the_value_that_it_expects() {
        let cas = operation(Action::Cas { from: 1, to: 2 }, Completion::Info);
        let read = operation(Action::Read(Some(2)), Completion::Ok);
        let mut search = Search::new(&[&cas, &read], None, 100);

        assert!(search.is_needed(1));
        assert!(!search.is_needed(3));
    }
}
