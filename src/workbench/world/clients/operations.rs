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

/// See the [module](self).
#[derive(Debug)]
pub struct Operations {
    pub(super) generator: Box<dyn Generator>,
    /// Random numbers for the generator.
    pub(super) rng: Rng,
    /// The operations so far, in the order of their invocations.
    pub history: Vec<Invocation>,
    /// The outcome that an operation has while it is open. The next operation reuses its memory.
    pub(super) unfinished: Option<Outcome>,
    /// Length of the history at the start of the final phase, or 0.
    before: usize,
    /// Number of values in responses. The final phase counts from 0 again.
    pub(super) values: usize,
    /// The limit that ended the operations early, and when.
    pub cut_short: Option<(String, Instant)>,
    /// The newest results of each worker that are long lists, as indexes into `history`.
    lists: BTreeMap<usize, Vec<usize>>,
}

/// Minimum number of integers in a long list.
const LONG: usize = 100;

/// Number of long lists of a worker after which the prefixes of the last list share its memory.
const SHARED: usize = 32;

impl Operations {
    pub(super) const fn new(rng: Rng, generator: Box<dyn Generator>) -> Self {
        Self {
            generator,
            rng,
            history: Vec::new(),
            unfinished: None,
            before: 0,
            values: 0,
            cut_short: None,
            lists: BTreeMap::new(),
        }
    }

    pub(super) fn operation(&self, invocation: usize) -> &Operation {
        &self.history[invocation].operation
    }

    /// Whether a limit is reached.
    pub(super) fn are_full(&mut self, limits: &Limits, now: Instant) -> bool {
        let Limits { operations, values, .. } = *limits;
        let bound = if self.history.len() - self.before >= operations {
            format!("{} operations", thousands(operations))
        } else if self.values >= values {
            format!("{} values in responses", thousands(values))
        } else {
            return false;
        };
        self.cut_short.get_or_insert((bound, now));
        true
    }

    /// Shares the memory of a worker's results, because each read of a growing set returns all elements again.
    pub(super) fn share(&mut self, worker: usize, invocation: usize) {
        let list = self.history[invocation].answer().and_then(Data::as_ints);
        if list.is_none_or(|list| list.len() < LONG) {
            return;
        }
        let places = self.lists.entry(worker).or_default();
        places.push(invocation);
        if places.len() == SHARED {
            let take = |place: &usize| self.history[*place].outcome.value_mut().map(mem::take);
            let mut lists: Vec<Data> = places.iter().filter_map(take).collect();
            Data::share(&mut lists);
            for (place, list) in places.drain(..).zip(lists) {
                self.history[place].outcome = Outcome::Ok(list);
            }
        }
    }

    /// Starts the final phase. All limits apply to this phase separately.
    pub(super) fn start_final(&mut self) {
        (self.before, self.values) = (self.history.len(), 0);
    }
}
