//! The operations of `lin-kv` in a search, in which later writes hide less of an earlier mistake.

use std::collections::BTreeSet;

use super::{Registers, VALUES, cas, key_and_action, read, write};
use crate::time::Duration;
use crate::workbench::checker::linearizable::Action;
use crate::workbench::history::{Invocation, Operation};
use crate::workbench::workload::contract::{FinalStep, Generator, GeneratorContext};

/// The share of the operations that write a new key. More would leave too few races on the other keys.
const NEW_KEYS: f64 = 0.3;

/// Time after which a client without a key checks whether another client's final read has failed.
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
    /// The clients whose final read has failed. Their node may refer all clients to a leader.
    refused: BTreeSet<usize>,
}

impl WithEvidence {
    pub(super) const fn new(registers: Registers) -> Self {
        Self { registers, next_value: VALUES, unread: BTreeSet::new(), open: 0, refused: BTreeSet::new() }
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
            self.refused.insert(client);
        }
        if is_refused || !matches!(action, Action::Read(_)) {
            self.unread.insert(key);
        }
    }

    fn final_step(&mut self, client: usize, _: &mut GeneratorContext<'_>) -> FinalStep {
        if self.refused.contains(&client) {
            return FinalStep::Done;
        }
        match self.unread.pop_first() {
            Some(key) => {
                self.open += 1;
                FinalStep::Do(read(key))
            }
            None if self.open > 0 => FinalStep::Wait(IDLE_PAUSE),
            None => FinalStep::Done,
        }
    }

    fn probe(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        self.registers.probe(client, cx)
    }
}
