//! The operations of `lin-kv` in a search, in which later writes hide less of an earlier mistake.

use std::collections::{BTreeMap, BTreeSet};

use super::{Registers, VALUES, cas, key_and_action, read, write};
use crate::time::{Duration, Instant};
use crate::workbench::checker::linearizable::Action;
use crate::workbench::history::{Invocation, Operation};
use crate::workbench::workload::contract::{FinalStep, Generator, GeneratorContext};

/// The share of the operations that write a new key. More would leave too few races on the other keys.
const NEW_KEYS: f64 = 0.3;

/// Time after which a client without a final read checks for one again.
const IDLE_PAUSE: Duration = Duration::from_millis(20);

/// Changes the usual operations: each value is unique, and some keys are written only once. The final phase reads each
/// written key.
#[derive(Debug)]
pub(super) struct WithEvidence {
    registers: Registers,
    next_value: i64,
    /// The keys that an operation has tried to change, and that no final read has requested.
    unread: BTreeSet<i64>,
    /// Number of final reads without a result. Each of them can fail, and then needs another client.
    open: usize,
    /// The end and the length of each client's last pause after a failed final read.
    pauses: BTreeMap<usize, (Instant, Duration)>,
}

impl WithEvidence {
    pub(super) const fn new(registers: Registers) -> Self {
        Self { registers, next_value: VALUES, unread: BTreeSet::new(), open: 0, pauses: BTreeMap::new() }
    }
}

impl Generator for WithEvidence {
    fn next(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        let usual = self.registers.next(client, cx);
        let (key, action) = key_and_action(&usual).expect("the operation is generated");
        let value = self.next_value;
        self.next_value += 1;

        // A test without a successful `cas` is unknown, so the first one takes precedence.
        match (action, self.registers.first_swap_from(client)) {
            (Action::Write(_) | Action::Cas { .. }, Some(from)) => cas(key, from, value),
            _ if cx.rng.f64() < NEW_KEYS => write(self.registers.new_key(), value),
            (Action::Read(_), _) => usual,
            (Action::Write(_), _) => write(key, value),
            (Action::Cas { from, .. }, _) => cas(key, from, value),
        }
    }

    fn completed(&mut self, client: usize, invocation: &Invocation) {
        self.registers.completed(client, invocation);
        let Some((key, action)) = key_and_action(&invocation.operation) else { return };
        let is_final_read = invocation.is_final && !invocation.is_probe;
        self.open -= usize::from(is_final_read);
        let is_refused = is_final_read && invocation.answer().is_none();
        if is_refused {
            // The node may wait for an election, or refer all clients to a leader, whose clients then take the key.
            let pause = self.pauses.get(&client).map_or(IDLE_PAUSE, |&(_, pause)| pause) * 2;
            self.pauses.insert(client, (invocation.interval.completed + pause, pause));
        }
        if is_refused || !matches!(action, Action::Read(_)) {
            self.unread.insert(key);
        }
    }

    fn final_step(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> FinalStep {
        let has_pause = self.pauses.get(&client).is_some_and(|&(end, _)| cx.now < end);
        if !has_pause && let Some(key) = self.unread.pop_first() {
            self.open += 1;
            return FinalStep::Do(read(key));
        }
        if self.unread.is_empty() && self.open == 0 { FinalStep::Done } else { FinalStep::Wait(IDLE_PAUSE) }
    }

    fn probe(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        self.registers.probe(client, cx)
    }
}

/// Returns a note if the final phase has ended without the value of a key that it has requested.
pub(super) fn unread_keys(history: &[Invocation]) -> Option<String> {
    let mut is_read = BTreeMap::<i64, bool>::new();
    for read in history.iter().filter(|invocation| invocation.is_final && !invocation.is_probe) {
        *is_read.entry(key_and_action(&read.operation)?.0).or_default() |= read.answer().is_some();
    }
    let (key, _) = is_read.into_iter().find(|&(_, is_read)| !is_read)?;
    Some(format!("no final read of key {key} succeeded, so the test can have missed a lost write"))
}
