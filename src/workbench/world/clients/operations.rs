//! The operations of a test: their generator, their history, and its limits.

use std::collections::BTreeMap;
use std::mem;

use fastrand::Rng;

use crate::time::Instant;
use crate::workbench::environment::limits::Limits;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Operation, Outcome};
use crate::workbench::text::format::thousands;
use crate::workbench::workload::Generator;
use crate::workbench::workload::placeholders::Received;

/// See the [module](self).
#[derive(Debug)]
pub(crate) struct Operations {
    pub(super) generator: Box<dyn Generator>,
    /// Random numbers for the generator.
    pub(super) rng: Rng,
    /// The operations so far, in the order of their invocations.
    pub(super) history: Vec<Invocation>,
    /// The operations with a `"$field"` as a plan needs them, by their index in the history.
    pub(crate) templates: BTreeMap<usize, Operation>,
    /// The values for their `"$field"`s.
    pub(super) received: Received,
    /// The number of operations before the [last writes](super::last_write), if these have begun.
    closed_at: Option<usize>,
    /// The outcome that an operation has while it is open. The next operation reuses its memory.
    pub(super) unfinished: Option<Outcome>,
    /// Length of the history at the start of the final phase, or 0.
    phase_start: usize,
    /// Number of values in responses. The final phase counts from 0 again.
    values: usize,
    /// The limit that ended the operations early, and when.
    pub(crate) cut_short: Option<(String, Instant)>,
    /// The newest results of each worker that are long lists, as indexes into `history`.
    lists: BTreeMap<usize, Vec<usize>>,
}

/// Minimum number of integers in a long list.
const LONG_LIST_MIN: usize = 100;

/// Number of long lists of a worker after which the prefixes of the last list share its memory.
const LISTS_PER_SHARE: usize = 32;

impl Operations {
    pub(super) fn new(rng: Rng, generator: Box<dyn Generator>) -> Self {
        Self {
            generator,
            rng,
            history: Vec::new(),
            templates: BTreeMap::new(),
            received: Received::default(),
            closed_at: None,
            unfinished: None,
            phase_start: 0,
            values: 0,
            cut_short: None,
            lists: BTreeMap::new(),
        }
    }

    /// The operations for checkers and reports.
    pub(crate) fn checked(&self) -> &[Invocation] {
        &self.history[..self.closed_at.unwrap_or(self.history.len())]
    }

    pub(crate) fn last_writes(&self) -> &[Invocation] {
        &self.history[self.checked().len()..]
    }

    /// Leaves all further operations out of the [checked](Self::checked) ones.
    pub(super) const fn close_history(&mut self) {
        self.closed_at = Some(self.history.len());
    }

    pub(super) fn operation(&self, invocation: usize) -> &Operation {
        &self.history[invocation].operation
    }

    /// Returns whether a limit is reached, and notes the first such limit in `cut_short`.
    pub(super) fn reach_limit(&mut self, limits: &Limits, now: Instant) -> bool {
        let Limits { operations, values, .. } = *limits;
        let limit = if self.history.len() - self.phase_start >= operations {
            format!("{} operations", thousands(operations))
        } else if self.values >= values {
            format!("{} values in responses", thousands(values))
        } else {
            return false;
        };
        self.cut_short.get_or_insert((limit, now));
        true
    }

    /// Records the result of a worker's operation.
    pub(super) fn complete(&mut self, worker: usize, index: usize, outcome: Outcome, now: Instant) {
        let invocation = &mut self.history[index];
        self.unfinished = Some(mem::replace(&mut invocation.outcome, outcome));
        invocation.interval.completed = now;

        self.values += invocation.answer().map_or(0, Data::weight);
        self.generator.completed(worker, invocation);
        self.share(worker, index);
    }

    /// Shares the memory of a worker's results, because each read of a growing set returns all elements again.
    fn share(&mut self, worker: usize, invocation: usize) {
        let list = self.history[invocation].answer().and_then(Data::as_ints);
        if list.is_none_or(|list| list.len() < LONG_LIST_MIN) {
            return;
        }

        let indexes = self.lists.entry(worker).or_default();
        indexes.push(invocation);
        if indexes.len() < LISTS_PER_SHARE {
            return;
        }

        let take_list = |index: &usize| self.history[*index].outcome.value_mut().map(mem::take);
        let mut lists: Vec<Data> = indexes.iter().filter_map(take_list).collect();
        Data::share(&mut lists);
        for (index, list) in indexes.drain(..).zip(lists) {
            self.history[index].outcome = Outcome::Ok(list);
        }
    }

    /// Starts the final phase. All limits apply to this phase separately.
    pub(super) fn start_final_phase(&mut self) {
        self.phase_start = self.history.len();
        self.values = 0;
    }
}
