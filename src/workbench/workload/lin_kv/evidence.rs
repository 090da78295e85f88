//! The operations of `lin-kv` in a search, in which later writes hide less of an earlier mistake.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::operations::{cas, key_and_action, read, write};
use super::registers::{Registers, VALUES};
use crate::time::{Duration, Instant};
use crate::workbench::checker::linearizable::Action;
use crate::workbench::history::{Invocation, Operation};
use crate::workbench::text::format::share;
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
    /// The keys that an operation has tried to change.
    written: BTreeSet<i64>,
    /// Those of them that wait for a final read.
    unread: VecDeque<i64>,
    /// Number of final reads without a result. Each of them can fail, and then needs another client.
    open: usize,
    /// The end and the length of the pause of each client whose last final read has failed.
    pauses: BTreeMap<usize, (Instant, Duration)>,
}

impl WithEvidence {
    pub(super) const fn new(registers: Registers) -> Self {
        Self {
            registers,
            next_value: VALUES,
            written: BTreeSet::new(),
            unread: VecDeque::new(),
            open: 0,
            pauses: BTreeMap::new(),
        }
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
        if !matches!(action, Action::Read(_)) && self.written.insert(key) {
            self.unread.push_back(key);
        }
        if !invocation.is_final_operation() {
            return;
        }

        self.open -= 1;
        let last_pause = self.pauses.remove(&client).map_or(IDLE_PAUSE, |(_, pause)| pause);
        if invocation.answer().is_none() {
            // The node may wait for an election, or refer all clients to a leader, whose clients then take the key.
            let pause = last_pause * 2;
            self.pauses.insert(client, (invocation.interval.completed + pause, pause));
            self.unread.push_back(key);
        }
    }

    fn final_step(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> FinalStep {
        let has_pause = self.pauses.get(&client).is_some_and(|&(end, _)| cx.now < end);
        if !has_pause && let Some(key) = self.unread.pop_front() {
            self.open += 1;
            return FinalStep::Do(read(key));
        }
        if self.unread.is_empty() && self.open == 0 { FinalStep::Done } else { FinalStep::Wait(IDLE_PAUSE) }
    }

    fn probe(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        self.registers.probe(client, cx)
    }
}

/// Returns a sentence if the final reads have ended without the value of each key that has an acknowledged write.
pub(crate) fn unread_keys(history: &[Invocation]) -> Option<String> {
    history.iter().rfind(|invocation| invocation.is_final_operation())?;
    let keys = |is_counted: fn(&Invocation) -> bool| -> BTreeSet<i64> {
        let selected =
            history.iter().filter(|invocation| invocation.answer().is_some() && is_counted(invocation));
        selected.filter_map(|invocation| Some(key_and_action(&invocation.operation)?.0)).collect()
    };
    let written = keys(|invocation| !invocation.is_probe && invocation.operation.f != "read");
    let read = keys(Invocation::is_final_operation);

    let first = written.difference(&read).next()?;
    let unread = share(written.difference(&read).count(), written.len(), "written key");
    Some(format!("no final read succeeded for {unread}, such as key {first}, so a lost write can be missed"))
}
