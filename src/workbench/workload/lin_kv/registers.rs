//! The usual operations of `lin-kv`, which are those of Maelstrom.

use std::collections::BTreeSet;

use super::operations::{cas, read, register_operation, write};
use crate::workbench::checker::Completion;
use crate::workbench::checker::linearizable::Action;
use crate::workbench::environment::settings::{SearchOptions, Settings};
use crate::workbench::history::{Invocation, Operation};
use crate::workbench::workload::contract::{Generator, GeneratorContext};

/// Maximum processes of a key. Each process can end with an indeterminate operation, which makes the search harder.
const PROCESSES_PER_KEY: usize = 20;

/// Values are below this limit. The limit is small, so some `cas` find the value that they expect.
pub(super) const VALUES: i64 = 5;

/// Generates operations on one register for each group of clients.
///
/// As in Maelstrom, a group has twice as many clients as there are nodes, and half of the clients only read. A third of
/// the other operations are writes, the rest `cas`. Half of the `cas` expect the newest known value. Until a `cas` has
/// succeeded, every `cas` expects this value, so that even a short test has a successful `cas`.
///
/// Some of the other `cas` name a key that no operation writes. On the key of the group, they would delay its first write.
#[derive(Debug)]
pub(super) struct Registers {
    next_key: i64,
    /// The current key of each group.
    keys: Vec<Key>,
    group_size: usize,
    /// Number of clients of a group that only read. With `None`, half of all operations are reads.
    readers: Option<usize>,
    /// Whether a `cas` has succeeded.
    has_swapped: bool,
    /// Whether a `cas` has failed because its key was missing.
    has_missed_key: bool,
    options: SearchOptions,
}

#[derive(Clone, Debug, Default)]
struct Key {
    name: i64,
    processes: BTreeSet<usize>,
    /// The value after the last successful operation, if there is one.
    value: Option<i64>,
}

impl Key {
    fn new(name: i64) -> Self {
        Self { name, ..Self::default() }
    }
}

impl Registers {
    pub(super) fn new(settings: &Settings) -> Self {
        let group_size = (2 * settings.nodes).min(settings.workers);
        let groups = settings.workers.div_ceil(group_size);
        let has_full_groups = settings.workers.is_multiple_of(2 * settings.nodes);
        Self {
            next_key: i64::try_from(groups).unwrap_or(i64::MAX),
            keys: (0..).take(groups).map(Key::new).collect(),
            group_size,
            readers: has_full_groups.then_some(settings.nodes),
            has_swapped: false,
            has_missed_key: false,
            options: settings.search,
        }
    }

    /// Returns the key of a client's group. Replaces the key if this process would exceed its limit of processes.
    fn key(&mut self, client: usize, process: usize) -> i64 {
        let group = client / self.group_size;
        let processes = &self.keys[group].processes;
        if processes.len() == PROCESSES_PER_KEY.max(self.group_size) && !processes.contains(&process) {
            self.keys[group] = Key::new(self.new_key());
        }

        self.keys[group].processes.insert(process);
        self.keys[group].name
    }

    pub(super) const fn new_key(&mut self) -> i64 {
        self.next_key += 1;
        self.next_key - 1
    }

    /// Returns the value that a client's key is known to have, if the test still needs a successful `cas`.
    pub(super) fn first_swap_from(&self, client: usize) -> Option<i64> {
        self.keys[client / self.group_size].value.filter(|_| !self.has_swapped && !self.options.omits_cas)
    }
}

impl Generator for Registers {
    fn next(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        let key = self.key(client, cx.process);
        let known = self.keys[client / self.group_size].value;
        let is_read = match self.readers {
            Some(readers) => client % self.group_size < readers,
            None => cx.rng.bool(),
        };

        // A read also picks these numbers: the history of a seed depends on the number of random choices.
        let mut from = cx.rng.i64(0..VALUES);
        let to = cx.rng.i64(0..VALUES);
        let expects_known = cx.rng.bool() || !self.has_swapped;
        if expects_known {
            from = known.unwrap_or(from);
        }
        let is_write = cx.rng.u8(0..3) == 0 || known.is_none() || self.options.omits_cas;

        if is_read {
            read(key)
        } else if is_write {
            write(key, to)
        } else if !expects_known && !self.options.omits_missing_keys && (from == to || !self.has_missed_key) {
            cas(self.new_key(), from, to)
        } else {
            cas(key, from, to)
        }
    }

    fn completed(&mut self, client: usize, invocation: &Invocation) {
        let Some(operation) = register_operation(invocation) else { return };
        let is_cas = matches!(operation.action, Action::Cas { .. });
        let key = &mut self.keys[client / self.group_size];
        // A node can also return error 22 for a missing key.
        self.has_missed_key |= is_cas && invocation.is_mismatch() && operation.key != key.name;
        if operation.completion != Completion::Ok {
            return;
        }

        self.has_swapped |= is_cas;
        if operation.key == key.name {
            key.value = operation.value_after();
        }
    }

    fn probe(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        read(self.key(client, cx.process))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Instant;
    use crate::workbench::workload::lin_kv::operations::key_and_action;

    /// The keys and actions of 6,000 operations, each with its client.
    fn actions(settings: &Settings, process: fn(usize, usize) -> usize) -> Vec<(usize, i64, Action)> {
        let mut rng = fastrand::Rng::with_seed(1);
        let mut registers = Registers::new(settings);
        (registers.has_swapped, registers.has_missed_key) = (true, true);
        // No `cas` uses this value.
        registers.keys.iter_mut().for_each(|key| key.value = Some(99));
        let mut next = |turn: usize| {
            let client = turn % settings.workers;
            let process = process(turn, client);
            let mut cx = GeneratorContext { rng: &mut rng, now: Instant::START, process };
            let (key, action) = key_and_action(&registers.next(client, &mut cx)).unwrap();
            (client, key, action)
        };
        (0..6_000).map(&mut next).collect()
    }

    fn count(actions: &[(usize, i64, Action)], is_counted: fn(Action) -> bool) -> usize {
        actions.iter().filter(|(.., action)| is_counted(*action)).count()
    }

    /// The settings of a plan without operations.
    fn without_missing_keys(nodes: usize, workers: usize) -> Settings {
        let search = SearchOptions { omits_missing_keys: true, ..SearchOptions::default() };
        Settings { nodes, workers, search, ..Settings::default() }
    }

    #[test]
    fn a_tenth_of_the_cas_name_a_key_of_their_own() {
        let actions = actions(&Settings { nodes: 1, workers: 2, ..Settings::default() }, |_, client| client);
        let missing: Vec<_> = actions.into_iter().filter(|&(_, key, _)| key > 0).collect();
        let keys: BTreeSet<_> = missing.iter().map(|&(_, key, _)| key).collect();
        assert_eq!(count(&missing, |action| matches!(action, Action::Cas { .. })), keys.len());
        assert!((150..250).contains(&missing.len()) && missing.len() == keys.len(), "{missing:?}");
    }

    #[test]
    fn half_of_the_clients_of_a_key_only_read() {
        let settings = without_missing_keys(3, 12);
        let actions = actions(&settings, |_, client| client);
        for &(client, key, action) in &actions {
            assert_eq!(key, [0, 1][client / 6]);
            assert_eq!(matches!(action, Action::Read(_)), client % 6 < 3);
        }
        let writes = count(&actions, |action| matches!(action, Action::Write(_)));
        let expecting = count(&actions, |action| matches!(action, Action::Cas { from: 99, .. }));
        assert!((900..1_100).contains(&writes), "{writes}");
        assert!((900..1_100).contains(&expecting), "{expecting} of {} cas", 3_000 - writes);
    }

    #[test]
    fn a_key_has_twenty_processes() {
        let settings = without_missing_keys(1, 2);
        // Each client continues as another process after 100 operations.
        let actions = actions(&settings, |turn, client| 2 * (turn / 200) + client);
        let keys: Vec<i64> = actions.iter().step_by(2_000).map(|&(_, key, _)| key).collect();
        assert_eq!((keys, actions[1_999].1), (vec![0, 1, 2], 0));
    }
}
