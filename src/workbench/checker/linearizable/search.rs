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

use super::operation::{Action, RegisterOperation};
use crate::workbench::checker::Completion;

/// Number of operations in a word of a bitmap.
const WORD: usize = u64::BITS as usize;

/// The result of a search.
pub(super) enum SearchEnd {
    Explained,
    /// No order includes this operation, but the operations before it have an order.
    Stuck(RegisterOperation, DeadEnd),
    TookTooLong,
}

/// The search for an order of one key's operations.
///
/// Each choice of the next operation has a number. The lowest numbers are the successful operations, in the order of their
/// responses. Then each action of indeterminate operations has a number, for its first operation that is not placed.
pub(super) struct Search<'a> {
    /// The successful operations.
    sure: Vec<&'a RegisterOperation>,
    /// The indeterminate operations by action, in the order of their requests.
    indefinite: Vec<Vec<&'a RegisterOperation>>,
    /// Indeterminate operations that no other operation needs. An order is complete without them.
    unneeded: Vec<&'a RegisterOperation>,
    /// A linked ring of the successful operations that are not placed, in the order of their requests. The ring begins and ends
    /// at the number after the last successful operation.
    next: Vec<usize>,
    previous: Vec<usize>,
    /// A bit for each successful operation.
    is_placed: Vec<u64>,
    /// Number of placed operations of each action in `indefinite`.
    used: Vec<usize>,
    placed: Vec<Placed<'a>>,
    /// The value after the placed operations.
    value: Option<i64>,
    /// The first successful operation that is not placed. Operations that were invoked after its completion cannot come next.
    first: usize,
    /// For each configuration that was entered: the values of `used` at that time.
    entered: HashMap<Configuration, Vec<Box<[usize]>>>,
    /// Number of remaining steps.
    steps: u64,
    furthest: DeadEnd,
}

/// The placed successful operations as a bitmap, and the value after them. The bitmap is stored as the number of full words at
/// its start, and its other words up to the last word that is not empty.
type Configuration = (usize, Box<[u64]>, Option<i64>);

/// A placed operation, and the value before it.
struct Placed<'a> {
    operation: &'a RegisterOperation,
    choice: usize,
    value: Option<i64>,
}

/// The state with the greatest [`Search::first`] in which no operation fitted.
pub(super) struct DeadEnd {
    first: usize,
    /// The placed operations.
    pub(super) order: Vec<RegisterOperation>,
    /// The values that the register can hold in all dead ends with this `first`.
    pub(super) values: BTreeSet<Option<i64>>,
    /// For each action in [`Search::indefinite`]: the least number of operations that such a dead end used.
    used: Vec<usize>,
}

impl<'a> Search<'a> {
    pub(super) fn new(operations: &[&'a RegisterOperation], steps: u64) -> Self {
        let ended = |completion| operations.iter().copied().filter(move |of| of.completion == completion);
        let mut sure: Vec<_> = ended(Completion::Ok).collect();
        sure.sort_by_cached_key(|operation| operation.completed());
        let mut by_request: Vec<_> = (0..sure.len()).collect();
        by_request.sort_by_cached_key(|&choice| sure[choice].interval.invoked);
        let end = sure.len();
        let ring = [&[end], &by_request[..], &[end]].concat();
        let (mut next, mut previous) = (vec![end; end + 1], vec![end; end + 1]);
        for pair in ring.windows(2) {
            (next[pair[0]], previous[pair[1]]) = (pair[1], pair[0]);
        }

        let (mut needed, unneeded) = needed(&sure, ended(Completion::Info).collect());
        needed.sort_by_cached_key(|operation| operation.interval.invoked);
        let mut sorts = BTreeMap::<Action, Vec<_>>::new();
        for operation in needed {
            sorts.entry(operation.action).or_default().push(operation);
        }
        let indefinite: Vec<_> = sorts.into_values().collect();
        Self {
            next,
            previous,
            is_placed: vec![0; sure.len().div_ceil(WORD)],
            used: vec![0; indefinite.len()],
            sure,
            indefinite,
            unneeded,
            placed: Vec::new(),
            value: None,
            first: 0,
            entered: HashMap::new(),
            steps,
            furthest: DeadEnd { first: 0, order: Vec::new(), values: BTreeSet::new(), used: Vec::new() },
        }
    }

    pub(super) fn run(mut self) -> SearchEnd {
        let (end_of_sure, end) = (self.sure.len(), self.sure.len() + self.indefinite.len());
        self.place_reads();
        let mut choice = self.next[end_of_sure];
        while self.first < self.sure.len() {
            if self.steps == 0 {
                return SearchEnd::TookTooLong;
            }
            self.steps -= 1;
            if choice == end {
                self.note_dead_end();
                match self.take_back() {
                    Some(following) => choice = following,
                    None => return SearchEnd::Stuck(*self.sure[self.furthest.first], self.furthest),
                }
                continue;
            }
            let operation = match self.sure.get(choice) {
                Some(operation) => Some(*operation),
                None => self.indefinite[choice - end_of_sure].get(self.used[choice - end_of_sure]).copied(),
            };
            choice = match operation {
                Some(operation) if self.may_come_next(operation) => match operation.effect(self.value) {
                    Some(value) if choice < end_of_sure || self.needs(value) => {
                        self.place(choice, operation, Some(value));
                        self.place_reads();
                        if self.enter() { self.next[end_of_sure] } else { end }
                    }
                    _ => self.following(choice),
                },
                // The next successful operations were invoked even later, so they cannot come next either.
                _ => self.following(choice).max(end_of_sure),
            };
        }
        SearchEnd::Explained
    }

    /// The choice after this one. The ring ends at the number of the first indeterminate action.
    fn following(&self, choice: usize) -> usize {
        if choice < self.sure.len() { self.next[choice] } else { choice + 1 }
    }

    /// Whether this operation was invoked before any other remaining operation completed.
    fn may_come_next(&self, operation: &RegisterOperation) -> bool {
        self.sure.get(self.first).is_some_and(|first| operation.interval.invoked <= first.completed())
    }

    /// Whether an operation that can come next needs this value, and the register has another value.
    fn needs(&mut self, value: i64) -> bool {
        if self.value == Some(value) {
            return false;
        }
        let mut choice = self.next[self.sure.len()];
        while let Some(&operation) = self.sure.get(choice).filter(|of| self.may_come_next(of)) {
            self.steps = self.steps.saturating_sub(1);
            if operation.needs() == Some(value) {
                return true;
            }
            choice = self.next[choice];
        }
        let mut sorts = self.indefinite.iter().zip(&self.used);
        sorts.any(|(sort, &used)| sort[0].needs() == Some(value) && used < sort.len())
    }

    /// Places all reads of the current value that can come next.
    fn place_reads(&mut self) {
        let mut choice = self.next[self.sure.len()];
        while let Some(&operation) = self.sure.get(choice).filter(|of| self.may_come_next(of)) {
            self.steps = self.steps.saturating_sub(1);
            let following = self.next[choice];
            if operation.action == Action::Read(self.value) {
                self.place(choice, operation, self.value);
            }
            choice = following;
        }
    }

    fn place(&mut self, choice: usize, operation: &'a RegisterOperation, value: Option<i64>) {
        self.placed.push(Placed { operation, choice, value: self.value });
        self.value = value;
        if let Some(sort) = choice.checked_sub(self.sure.len()) {
            self.used[sort] += 1;
            return;
        }
        let (previous, next) = (self.previous[choice], self.next[choice]);
        (self.next[previous], self.previous[next]) = (next, previous);
        self.is_placed[choice / WORD] |= 1 << (choice % WORD);
        while self.is_placed.get(self.first / WORD).is_some_and(|word| word >> (self.first % WORD) & 1 == 1) {
            self.first += 1;
        }
    }

    /// Removes the last write or cas, and the reads after it, from the order. Returns the choice that follows the removed write
    /// or cas, or `None` if no write or cas is placed.
    fn take_back(&mut self) -> Option<usize> {
        while let Some(Placed { operation, choice, value }) = self.placed.pop() {
            self.value = value;
            if let Some(sort) = choice.checked_sub(self.sure.len()) {
                self.used[sort] -= 1;
            } else {
                let (previous, next) = (self.previous[choice], self.next[choice]);
                (self.next[previous], self.previous[next]) = (choice, choice);
                self.is_placed[choice / WORD] &= !(1 << (choice % WORD));
                self.first = self.first.min(choice);
            }
            if !matches!(operation.action, Action::Read(_)) {
                return Some(self.following(choice));
            }
        }
        None
    }

    /// Stores the configuration. Returns `false` if a stored configuration has the same successful operations and the same
    /// value, and did not use more indeterminate operations of any action.
    fn enter(&mut self) -> bool {
        let (words, full) = (&self.is_placed[..], self.first / WORD);
        let end = words.iter().rposition(|&word| word != 0).map_or(full, |last| last + 1);
        let entered = self.entered.entry((full, words[full..end].into(), self.value)).or_default();

        let known = entered.iter().position(|those| those.iter().zip(&self.used).all(|(a, b)| a <= b));
        self.steps = self.steps.saturating_sub(known.map_or(entered.len(), |place| place + 1) as u64);
        if known.is_none() {
            entered.push(self.used[..].into());
        }
        known.is_none()
    }

    fn note_dead_end(&mut self) {
        if self.first > self.furthest.first || self.furthest.values.is_empty() {
            let order = self.placed.iter().map(|placed| *placed.operation).collect();
            self.furthest =
                DeadEnd { first: self.first, order, values: BTreeSet::new(), used: self.used.clone() };
        }
        let DeadEnd { values, used, .. } = &self.furthest;
        let has_more_left = self.used.iter().zip(used).any(|(now, least)| now < least);
        if self.first == self.furthest.first && (has_more_left || !values.contains(&self.value)) {
            let values = self.values();
            self.furthest.values.extend(values);
            for (least, now) in self.furthest.used.iter_mut().zip(&self.used) {
                *least = (*least).min(*now);
            }
        }
    }

    /// Returns the values that the register can hold here, after any of the indeterminate operations that are not placed.
    fn values(&self) -> BTreeSet<Option<i64>> {
        let left = self.indefinite.iter().zip(&self.used).filter_map(|(sort, &used)| sort.get(used));
        let left = left.chain(&self.unneeded).filter(|of| of.writes().is_some() && self.may_come_next(of));
        let left: Vec<_> = left.collect();
        let mut values = BTreeSet::from([self.value]);
        loop {
            let fits = |of: &&&&RegisterOperation| of.needs().is_none() || values.contains(&of.needs());
            let more: Vec<_> = left.iter().filter(fits).map(|of| of.writes()).collect();
            let before = values.len();
            values.extend(more);
            if values.len() == before {
                return values;
            }
        }
    }
}

/// Splits indeterminate operations: those that write a value that another operation can need, and the others.
fn needed<'a>(
    sure: &[&'a RegisterOperation],
    mut open: Vec<&'a RegisterOperation>,
) -> (Vec<&'a RegisterOperation>, Vec<&'a RegisterOperation>) {
    let mut unneeded = Vec::new();
    loop {
        let values: BTreeSet<_> = sure.iter().chain(&open).filter_map(|of| of.needs()).collect();
        let before = unneeded.len();
        unneeded.extend(open.extract_if(.., |of| of.writes().is_none_or(|value| !values.contains(&value))));
        if unneeded.len() == before {
            return (open, unneeded);
        }
    }
}
