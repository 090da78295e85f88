//! The search for an order of the operations on one key.
//!
//! The method is by Wing and Gong (1993), with Lowe's memory of configurations (2017). Each step places one of the remaining
//! operations. It must have been invoked before any other remaining operation completed, and no remaining operation of its client
//! may form a tie with it. If no operation fits, the search removes the last one from the order. A configuration is the set of placed operations and the state after them. It is skipped
//! if a stored configuration has the same successful operations, the same state, and no additional indeterminate operations.
//!
//! The problem is NP-complete, so the number of steps has a limit.

use std::collections::HashMap;
use std::hash::Hash;

use super::ring::Ring;
use crate::workbench::checker::Interval;
use crate::workbench::checker::client_order::{Client, Latest};

/// Number of operations in a word of a bitmap.
const WORD: usize = u64::BITS as usize;

/// The memory of a configuration in a table that is half full, apart from its words and counts.
const ENTRY_BYTES: usize = 256;

/// The object whose operations need an order.
pub(super) trait Model: Sized {
    type Operation: Copy;
    type State: Copy + Eq + Hash;

    /// Whether the operation with the earliest response is tried before the others, which have the order of their requests.
    const TRIES_DUE_FIRST: bool;

    fn interval(operation: Self::Operation) -> Interval;

    /// The client of an operation, if its ties are ordered.
    fn client(&self, operation: Self::Operation) -> Option<Client>;

    /// Whether an operation fits this state, and would change no state. Such a read is placed without an alternative.
    fn observes(operation: Self::Operation, state: Self::State) -> bool;

    /// Returns the state after an operation, or `None` if it does not fit, or if no order needs it here.
    fn effect(search: &mut Search<Self>, operation: Self::Operation) -> Option<Self::State>;

    /// Lets [`effect`](Self::effect) return another state for this operation. Returns `false` after the last one.
    fn select_next_effect(_: &mut Search<Self>, _: Self::Operation) -> bool {
        false
    }

    /// Notes a configuration in which no operation fits, for the explanation.
    fn record_dead_end(search: &mut Search<Self>);
}

/// The search for an order of one key's operations.
///
/// Each choice of the next operation has a number. The lowest numbers are the successful operations, in the order of their
/// responses. Then each group of indeterminate operations has a number, for its first operation that is not placed.
pub(super) struct Search<M: Model> {
    pub(super) model: M,
    pub(super) successful: Vec<M::Operation>,
    /// Groups of indeterminate operations with the same effect, each in the order of its requests.
    pub(super) indeterminate: Vec<Vec<M::Operation>>,
    /// The successful operations that are not placed, in the order of their requests.
    pub(super) remaining: Ring,
    /// For each successful operation, the previous one of its client, if the two form a tie.
    previous: Vec<Option<usize>>,
    /// The last successful operation of each client. Its indeterminate operation follows that one.
    latest: Latest,
    /// A bit for each successful operation.
    is_placed: Vec<u64>,
    /// Number of placed operations of each group in `indeterminate`.
    pub(super) used: Vec<usize>,
    pub(super) placed: Vec<Placed<M>>,
    /// Number of operations at the start of `placed` that have stayed since the model set this number.
    pub(super) unchanged: usize,
    /// The state after the placed operations.
    pub(super) state: M::State,
    /// The first successful operation that is not placed. Operations that were invoked after its completion cannot come next.
    pub(super) first: usize,
    /// For each configuration that was entered: the values of `used` at that time.
    entered: HashMap<Configuration<M::State>, Visits>,
    /// An estimate of the memory of `entered`.
    pub(super) stored_bytes: usize,
    pub(super) steps_left: u64,
}

type Visits = Vec<Box<[usize]>>;

/// The placed successful operations, and the state after them.
#[derive(PartialEq, Eq, Hash)]
struct Configuration<S> {
    /// Number of words at the start of the bitmap in which all bits are set.
    full_words: usize,
    /// The other words, up to the last word that is not empty.
    words: Box<[u64]>,
    state: S,
}

/// An operation in the order.
pub(super) struct Placed<M: Model> {
    pub(super) operation: M::Operation,
    choice: usize,
    pub(super) state_before: M::State,
    /// Number of words of the bitmap up to the last word that is not empty, after this operation.
    words: usize,
}

impl<M: Model> Search<M> {
    /// The `successful` operations of each client are in its order.
    pub(super) fn of_model(
        model: M,
        mut successful: Vec<M::Operation>,
        indeterminate: Vec<Vec<M::Operation>>,
        initial: M::State,
        steps: u64,
    ) -> Self {
        successful.sort_by_key(|&operation| M::interval(operation).completed);
        let mut latest = Latest::default();
        let previous = successful.iter().enumerate().map(|(choice, &operation)| {
            let (client, interval) = (model.client(operation), M::interval(operation));
            let previous = latest.tie(client, interval);
            latest.insert(client, choice, interval);
            previous
        });
        let previous: Vec<_> = previous.collect();
        let by_request = by_request::<M>(&successful, &previous);
        Self {
            previous,
            latest,
            model,
            remaining: Ring::new(&by_request),
            is_placed: vec![0; successful.len().div_ceil(WORD)],
            used: vec![0; indeterminate.len()],
            successful,
            indeterminate,
            placed: Vec::new(),
            unchanged: 0,
            state: initial,
            first: 0,
            entered: HashMap::new(),
            stored_bytes: 0,
            steps_left: steps,
        }
    }

    /// Returns whether the operations have an order, or `None` at the limit.
    pub(super) fn has_order(&mut self) -> Option<bool> {
        self.place_reads();
        let mut choice = self.first_choice();
        while self.first < self.successful.len() {
            self.steps_left = self.steps_left.checked_sub(1)?;
            if choice < self.choice_count() {
                choice = self.try_choice(choice);
                continue;
            }
            M::record_dead_end(self);
            let Some(following) = self.backtrack() else { return Some(false) };
            choice = following;
        }
        Some(true)
    }

    /// Places the operation of a choice if it fits. Returns the next choice, or the number of choices at a dead end.
    fn try_choice(&mut self, choice: usize) -> usize {
        let group = self.group_of(choice);
        let operation = match group {
            Some(group) => self.indeterminate[group].get(self.used[group]).copied(),
            None => Some(self.successful[choice]),
        };
        let Some(operation) = operation.filter(|&operation| self.may_come_next(operation)) else {
            // The next successful operations were invoked even later, so they cannot come next either.
            return self.following(choice).max(self.successful.len());
        };

        let waits = if group.is_some() { self.indeterminate_waits(operation) } else { self.waits(choice) };
        if waits {
            return self.following(choice);
        }
        let Some(state) = M::effect(self, operation) else { return self.after(choice, operation) };
        self.place(choice, operation, state);
        self.place_reads();
        if self.enter() { self.first_choice() } else { self.choice_count() }
    }

    fn first_choice(&self) -> usize {
        if M::TRIES_DUE_FIRST { self.first } else { self.remaining.first() }
    }

    fn choice_count(&self) -> usize {
        self.successful.len() + self.indeterminate.len()
    }

    /// The index of a choice in `indeterminate`, or `None` for a successful operation.
    fn group_of(&self, choice: usize) -> Option<usize> {
        choice.checked_sub(self.successful.len())
    }

    /// The choice to try after one effect of an operation: the same one, if the operation has a further effect.
    fn after(&mut self, choice: usize, operation: M::Operation) -> usize {
        if M::select_next_effect(self, operation) { choice } else { self.following(choice) }
    }

    /// The choice after this one. The ring ends at the number of the first indeterminate group.
    fn following(&self, choice: usize) -> usize {
        if choice >= self.successful.len() {
            return choice + 1;
        }
        let is_due = |choice| M::TRIES_DUE_FIRST && choice == self.first;
        let next = if is_due(choice) { self.remaining.first() } else { self.remaining.next(choice) };
        if is_due(next) { self.remaining.next(next) } else { next }
    }

    /// Whether this operation was invoked before any other remaining operation completed.
    pub(super) fn may_come_next(&self, operation: M::Operation) -> bool {
        self.successful
            .get(self.first)
            .is_some_and(|&first| M::interval(operation).invoked <= M::interval(first).completed)
    }

    /// Whether a successful operation has to wait for the previous one of its client.
    fn waits(&self, choice: usize) -> bool {
        self.previous[choice].is_some_and(|previous| !self.has_placed(previous))
    }

    /// Whether an indeterminate operation has to wait for the previous one of its client.
    pub(super) fn indeterminate_waits(&self, operation: M::Operation) -> bool {
        let previous = self.latest.tie(self.model.client(operation), M::interval(operation));
        previous.is_some_and(|previous| !self.has_placed(previous))
    }

    fn has_placed(&self, choice: usize) -> bool {
        self.is_placed[choice / WORD] & bit(choice) != 0
    }

    /// The operation of a choice, if it is successful and can come next.
    pub(super) fn candidate(&self, choice: usize) -> Option<M::Operation> {
        self.successful.get(choice).copied().filter(|&operation| self.may_come_next(operation))
    }

    pub(super) fn spend_steps(&mut self, steps: usize) {
        self.steps_left = self.steps_left.saturating_sub(steps as u64);
    }

    /// Places all reads of the current state that can come next.
    fn place_reads(&mut self) {
        let mut choice = self.remaining.first();
        while let Some(operation) = self.candidate(choice) {
            self.spend_steps(1);
            let following = self.remaining.next(choice);
            if M::observes(operation, self.state) && !self.waits(choice) {
                self.place(choice, operation, self.state);
            }
            choice = following;
        }
    }

    fn place(&mut self, choice: usize, operation: M::Operation, state: M::State) {
        let own_words = if self.group_of(choice).is_some() { 0 } else { choice / WORD + 1 };
        let words = own_words.max(self.words());
        self.placed.push(Placed { operation, choice, state_before: self.state, words });
        self.state = state;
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

    /// Removes the last chosen operation, and the reads after it. Returns the next choice, or `None` if none was chosen.
    fn backtrack(&mut self) -> Option<usize> {
        while let Some(Placed { operation, choice, state_before, .. }) = self.placed.pop() {
            self.unchanged = self.unchanged.min(self.placed.len());
            self.state = state_before;
            if let Some(group) = self.group_of(choice) {
                self.used[group] -= 1;
            } else {
                self.remaining.restore(choice);
                self.is_placed[choice / WORD] &= !bit(choice);
                self.first = self.first.min(choice);
            }

            if !M::observes(operation, state_before) {
                return Some(self.after(choice, operation));
            }
        }
        None
    }

    /// Stores the configuration. Returns `false` if a stored configuration has the same successful operations and the same
    /// state, and did not use more indeterminate operations of any group.
    fn enter(&mut self) -> bool {
        let full_words = self.first / WORD;
        let words: Box<[u64]> = self.is_placed[full_words..self.words()].into();
        let entry_bytes = ENTRY_BYTES + size_of_val(&*words);
        let visits = self.entered.entry(Configuration { full_words, words, state: self.state }).or_default();

        let covering =
            visits.iter().position(|used| used.iter().zip(&self.used).all(|(then, now)| then <= now));
        if let Some(index) = covering {
            self.spend_steps(index + 1);
            return false;
        }

        let compared = visits.len();
        visits.push(self.used[..].into());
        self.stored_bytes +=
            size_of_val(&*self.used) + if compared == 0 { entry_bytes } else { size_of::<Box<[usize]>>() };
        self.spend_steps(compared);
        true
    }
}

/// Returns the numbers of the operations in the order of their requests.
///
/// The requests of a client with one time are spread evenly over that time, so the search lets no client run ahead.
fn by_request<M: Model>(operations: &[M::Operation], previous: &[Option<usize>]) -> Vec<usize> {
    let invoked = |choice: usize| M::interval(operations[choice]).invoked;
    let simultaneous = |choice: usize| previous[choice].filter(|&other| invoked(other) == invoked(choice));

    let mut ranks = vec![0_u64; operations.len()];
    for choice in 0..operations.len() {
        ranks[choice] = simultaneous(choice).map_or(0, |other| ranks[other] + 1);
    }
    let mut last_ranks = ranks.clone();
    for choice in (0..operations.len()).rev() {
        if let Some(other) = simultaneous(choice) {
            last_ranks[other] = last_ranks[choice];
        }
    }

    let mut choices: Vec<_> = (0..operations.len()).collect();
    choices.sort_by_key(|&choice| (invoked(choice), (ranks[choice] << u32::BITS) / (last_ranks[choice] + 1)));
    choices
}

/// The bit of a successful operation in its word.
const fn bit(choice: usize) -> u64 {
    1 << (choice % WORD)
}
