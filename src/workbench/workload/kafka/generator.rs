//! The generator of `kafka`.

use std::collections::{BTreeMap, BTreeSet};

use super::polls;
use super::value::{acknowledged_send, assign, highest_offsets};
use crate::time::{Duration, Instant};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Operation, Outcome};
use crate::workbench::workload::contract::{FinalStep, Generator, GeneratorContext};
use crate::workbench::workload::key_pool::KeyPool;

/// Default number of keys, as in Maelstrom.
const KEYS: usize = 10;

/// On average, one of 64 operations is an `assign`, as in Maelstrom. Each process also begins with an `assign`.
const ASSIGN_EACH: u32 = 64;

/// Mean time between two crashes of a client.
const CRASH_EACH: Duration = Duration::from_secs(30);

/// Maximum pause between two final polls of a client.
const FINAL_PAUSE: Duration = Duration::from_millis(400);

/// Maximum of keys times clients at which each client polls all keys in the final phase. In a larger test, the clients of a
/// node divide the keys among themselves.
const FINAL_KEYS_MAX: usize = 100_000;

/// Maximum sends at which each client polls all keys in the final phase. The response to such a poll has about 8 bytes for
/// each message. A node can forward it, and Maelstrom's Go library reads lines of at most 64 KiB.
const FINAL_MESSAGES_MAX: usize = 5_000;

#[derive(Debug)]
pub(super) struct Logs {
    keys: KeyPool,
    /// The operation that follows the last `assign`.
    pending: Option<Operation>,
    ends: BTreeMap<Box<str>, Ends>,
    /// The keys with an acknowledged message that no poll has returned.
    unpolled: BTreeSet<Box<str>>,
    /// Number of acknowledged sends.
    messages: usize,
    nodes: usize,
    /// Mean time between two crashes in the whole test.
    crash_each: Duration,
    crash_at: Option<Instant>,
    clients: Vec<ClientState>,
}

/// The highest offsets of a key that were acknowledged and polled.
#[derive(Clone, Copy, Debug, Default)]
struct Ends {
    sent: Option<i64>,
    polled: Option<i64>,
}

#[derive(Clone, Debug, Default)]
struct ClientState {
    /// The client's last process that assigned keys.
    assigned: Option<usize>,
    phase: FinalPhase,
    /// The highest offset of each key in the client's final polls.
    reached: BTreeMap<Box<str>, i64>,
    /// Whether the client's last poll returned new messages.
    has_advanced: bool,
}

/// The progress of a client in the final phase.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum FinalPhase {
    #[default]
    NotStarted,
    Crashed,
    /// The client has assigned its keys and polls after a pause.
    Waiting,
    Polling,
}

impl Logs {
    pub(super) fn new(settings: &Settings) -> Self {
        let clients = settings.workers.max(1);
        Self {
            keys: KeyPool::new(settings.key_count.unwrap_or(KEYS), Some(settings.max_writes_per_key)),
            pending: None,
            ends: BTreeMap::new(),
            unpolled: BTreeSet::new(),
            messages: 0,
            nodes: settings.nodes.max(1),
            crash_each: Duration::from_micros(
                (CRASH_EACH * settings.search.time_scale.0).as_micros() / clients as u64,
            ),
            crash_at: None,
            clients: vec![ClientState::default(); clients],
        }
    }

    /// Whether a client crashes now. The time between crashes is uniform up to twice the mean.
    fn is_crash_due(&mut self, cx: &mut GeneratorContext<'_>) -> bool {
        let is_due = self.crash_at.is_some_and(|at| at <= cx.now);
        if is_due || self.crash_at.is_none() {
            let span = cx.rng.u64(0..=2 * self.crash_each.as_micros());
            self.crash_at = Some(cx.now + Duration::from_micros(span));
        }
        is_due
    }

    /// An assign of a key. One in three also assigns all keys with messages that no poll has returned.
    fn assign(&self, key: i64, cx: &mut GeneratorContext<'_>) -> Operation {
        let mut keys: Vec<Box<str>> = vec![key.to_string().into()];
        if cx.rng.u32(0..3) == 0 {
            let others: Vec<_> = self.unpolled.iter().filter(|other| **other != keys[0]).cloned().collect();
            keys.extend(others);
        }
        Operation::new("assign", Data::list(keys.into_iter().map(Data::Text)))
    }

    /// A send or a poll, and a key for the assign that may come before it.
    fn send_or_poll(&mut self, cx: &mut GeneratorContext<'_>) -> (i64, Operation) {
        let (key, message) = self.keys.draw(cx.rng);
        let Some(message) = message else { return (key, polls::request()) };
        let send = Data::List(vec!["send".into(), (&*key.to_string()).into(), message.into()]);
        (key, Operation::new("send", Data::List(vec![send])))
    }

    /// The keys that a client polls in the final phase. Each key is polled at each node that has a client.
    fn final_keys(&self, client: usize) -> impl Iterator<Item = (&str, &Ends)> {
        let is_large =
            self.ends.len() * self.clients.len() > FINAL_KEYS_MAX || self.messages > FINAL_MESSAGES_MAX;
        // Clients are assigned to nodes in turn.
        let clients_of_node = (self.clients.len() - client % self.nodes).div_ceil(self.nodes);
        let parts = if is_large { clients_of_node } else { 1 };
        let part = client / self.nodes % parts;

        // The part of a key must not change if a final poll shows a new key.
        let is_own = move |key: &str| key.parse().unwrap_or(0) % parts == part;
        self.ends.iter().map(|(key, ends)| (&**key, ends)).filter(move |(key, _)| is_own(key))
    }

    /// Whether a client's final polls returned all known messages of its keys.
    fn has_polled_all(&self, client: usize) -> bool {
        let reached = &self.clients[client].reached;
        self.final_keys(client).all(|(key, ends)| reached.get(key).copied() >= ends.sent.max(ends.polled))
    }

    /// Returns the `assign` with which a client starts its final polls from the beginning.
    fn rewind(&mut self, client: usize, process: usize) -> Operation {
        let state = &mut self.clients[client];
        state.phase = FinalPhase::Polling;
        state.assigned = Some(process);
        state.reached.clear();

        let keys = Data::list(self.final_keys(client).map(|(key, _)| key.into()));
        Operation::new("assign", assign(keys, "beginning", None))
    }

    fn record_poll(&mut self, client: usize, result: &Data) {
        self.clients[client].has_advanced = false;
        for (key, offset) in highest_offsets(result) {
            let state = &mut self.clients[client];
            let reached = state.reached.entry(key.clone()).or_insert(i64::MIN);
            if offset > *reached {
                *reached = offset;
                state.has_advanced = true;
            }
            self.raise_ends(key, None, Some(offset));
        }
    }

    fn raise_ends(&mut self, key: Box<str>, sent: Option<i64>, polled: Option<i64>) {
        let ends = self.ends.entry(key.clone()).or_default();
        ends.sent = ends.sent.max(sent);
        ends.polled = ends.polled.max(polled);

        if ends.sent > ends.polled {
            self.unpolled.insert(key);
        } else {
            self.unpolled.remove(&key);
        }
    }
}

fn crash() -> Operation {
    Operation::new("crash", Data::Null)
}

impl Generator for Logs {
    fn next(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        if self.is_crash_due(cx) {
            return crash();
        }
        if self.clients[client].assigned != Some(cx.process) {
            self.clients[client].assigned = Some(cx.process);
            return self.assign(self.keys.key(cx.rng), cx);
        }
        if let Some(pending) = self.pending.take() {
            return pending;
        }

        let (key, operation) = self.send_or_poll(cx);
        if cx.rng.u32(0..ASSIGN_EACH) == 0 {
            self.pending = Some(operation);
            return self.assign(key, cx);
        }
        operation
    }

    fn completed(&mut self, client: usize, invocation: &Invocation) {
        match (invocation.operation.f, &invocation.outcome) {
            // Repeat a refused `assign` only in the final phase: a node that always refuses would get no other request.
            ("assign", Outcome::Fail(_) | Outcome::Silence { .. }) if invocation.is_final => {
                self.clients[client].assigned = None;
            }
            ("send", Outcome::Ok(result)) => {
                if let Some(sent) = acknowledged_send(result) {
                    self.messages += 1;
                    self.raise_ends(sent.key, sent.offset, None);
                }
            }
            ("poll", Outcome::Ok(result)) => self.record_poll(client, result),
            _ => {}
        }
    }

    /// The client crashes, assigns its keys from the beginning, and polls until it has all messages. After a timeout it
    /// starts again, unlike a client of Maelstrom.
    fn final_step(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> FinalStep {
        let state = &mut self.clients[client];
        match state.phase {
            FinalPhase::NotStarted => {
                state.phase = FinalPhase::Crashed;
                FinalStep::Do(crash())
            }
            FinalPhase::Crashed => FinalStep::Do(self.rewind(client, cx.process)),
            _ if state.assigned != Some(cx.process) => FinalStep::Do(self.rewind(client, cx.process)),
            FinalPhase::Polling => {
                if self.has_polled_all(client) {
                    return FinalStep::Done;
                }

                let state = &mut self.clients[client];
                state.phase = FinalPhase::Waiting;
                // Poll again at once after new messages, because a node may return few messages at a time.
                let pause = if state.has_advanced { 1 } else { cx.rng.u64(1..=FINAL_PAUSE.as_micros()) };
                FinalStep::Wait(Duration::from_micros(pause))
            }
            FinalPhase::Waiting => {
                state.phase = FinalPhase::Polling;
                FinalStep::Do(polls::request())
            }
        }
    }

    fn probe(&mut self, _: usize, _: &mut GeneratorContext<'_>) -> Operation {
        polls::request()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn in_a_large_test_each_key_is_polled_once_at_each_node() {
        let nodes = 3;
        let clients = 10;
        let mut logs = Logs::new(&Settings { nodes, workers: clients, ..Settings::default() });
        let keys = FINAL_KEYS_MAX / clients;
        (0..keys).for_each(|key| logs.raise_ends(key.to_string().into(), Some(0), None));
        assert!((0..clients).all(|client| logs.final_keys(client).count() == keys));
        logs.raise_ends("not a number".into(), Some(0), None);
        for node in 0..nodes {
            let polled = (node..clients).step_by(nodes).flat_map(|client| logs.final_keys(client));
            let mut polled: Vec<_> = polled.map(|(key, _)| key).collect();
            polled.sort_unstable();
            assert!(polled.into_iter().eq(logs.ends.keys().map(|key| &**key)), "n{node}");
        }
    }

    #[test]
    fn after_many_sends_the_clients_of_a_node_divide_the_keys() {
        let mut logs = Logs::new(&Settings { nodes: 2, workers: 4, ..Settings::default() });
        (0..10).for_each(|key| logs.raise_ends(key.to_string().into(), Some(0), None));
        for (messages, keys) in [(FINAL_MESSAGES_MAX, 10), (FINAL_MESSAGES_MAX + 1, 5)] {
            logs.messages = messages;
            assert!((0..4).all(|client| logs.final_keys(client).count() == keys));
        }
    }

    #[test]
    fn a_process_first_assigns_keys_and_then_sends_and_polls_as_often() {
        let mut logs = Logs::new(&Settings { workers: 2, ..Settings::default() });
        let mut rng = fastrand::Rng::with_seed(3);
        let mut next = |turn: usize| {
            let now = Instant::from_micros(10_000 * turn as u64);
            logs.next(turn % 2, &mut GeneratorContext { rng: &mut rng, now, process: turn % 2 })
        };
        let operations: Vec<Operation> = (0..20_000).map(&mut next).collect();
        assert_eq!((operations[0].f, operations[1].f), ("assign", "assign"));
        // The test lasts 200 s. Each of its two clients crashes about every 30 s.
        for (f, expected) in
            [("send", 9_500..10_200), ("poll", 9_500..10_200), ("assign", 250..400), ("crash", 8..20)]
        {
            let count = operations.iter().filter(|operation| operation.f == f).count();
            assert!(expected.contains(&count), "{count} {f}");
        }
        let mut sent = HashSet::new();
        let mut sends = operations.iter().filter(|operation| operation.f == "send");
        assert!(sends.all(|send| sent.insert(send.to_string())));
    }
}
