//! The generator of `kafka`.

use std::collections::{BTreeMap, BTreeSet};

use super::polls::Polls;
use super::value::{assign, highest, sent};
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

#[derive(Debug)]
pub(super) struct Logs {
    keys: KeyPool,
    polls: Polls,
    /// The operation that follows the last `assign`.
    pending: Option<Operation>,
    known: BTreeMap<Box<str>, Ends>,
    /// The keys with an acknowledged message that no poll has returned.
    behind: BTreeSet<Box<str>>,
    nodes: usize,
    crash_each: Duration,
    crash_at: Option<Instant>,
    workers: Vec<Worker>,
}

/// The highest offsets of a key that were acknowledged and polled.
#[derive(Clone, Copy, Debug, Default)]
struct Ends {
    sent: Option<i64>,
    polled: Option<i64>,
}

#[derive(Clone, Debug, Default)]
struct Worker {
    /// The worker's last process that assigned keys.
    assigned: Option<usize>,
    last: LastSteps,
    /// The highest offset of each key in the worker's final polls.
    reached: BTreeMap<Box<str>, i64>,
    /// Whether the worker's last poll returned new messages.
    goes_on: bool,
}

/// The progress of a worker in the final phase.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum LastSteps {
    #[default]
    Before,
    Crashed,
    /// The worker has assigned its keys and polls after a pause.
    Waiting,
    Polling,
}

impl Logs {
    pub fn new(settings: &Settings) -> Self {
        let workers = settings.workers.max(1);
        Self {
            keys: KeyPool::new(settings.key_count.unwrap_or(KEYS), Some(settings.max_writes_per_key)),
            polls: Polls::new(settings),
            pending: None,
            known: BTreeMap::new(),
            behind: BTreeSet::new(),
            nodes: settings.nodes.max(1),
            crash_each: Duration::from_micros(CRASH_EACH.as_micros() / workers as u64),
            crash_at: None,
            workers: vec![Worker::default(); workers],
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
            let others: Vec<_> = self.behind.iter().filter(|other| **other != keys[0]).cloned().collect();
            keys.extend(others);
        }
        Operation::new("assign", Data::list(keys.into_iter().map(Data::Text)))
    }

    /// A send or a poll, and a key for the assign that may come before it.
    fn send_or_poll(&mut self, cx: &mut GeneratorContext<'_>) -> (i64, Operation) {
        let (key, message) = self.keys.draw(cx.rng);
        let send = |message: i64| {
            let send = Data::List(vec!["send".into(), (&*key.to_string()).into(), message.into()]);
            Operation::new("send", Data::List(vec![send]))
        };
        (key, message.map_or_else(|| self.polls.request(), send))
    }

    /// The keys that a worker polls in the final phase. Each key is polled at each node that has a client.
    fn final_keys(&self, worker: usize) -> impl Iterator<Item = (&str, &Ends)> {
        let is_large = self.known.len() * self.workers.len() > FINAL_KEYS_MAX;
        // Workers are assigned to nodes in turn.
        let parts =
            if is_large { (self.workers.len() - worker % self.nodes).div_ceil(self.nodes) } else { 1 };
        let part = worker / self.nodes % parts;
        // The part of a key must not change if a final poll shows a new key.
        let is_own = move |key: &str| key.parse().unwrap_or(0) % parts == part;
        self.known.iter().map(|(key, ends)| (&**key, ends)).filter(move |(key, _)| is_own(key))
    }

    /// Whether a worker's final polls returned all known messages of its keys.
    fn has_all(&self, worker: usize) -> bool {
        let reached = &self.workers[worker].reached;
        self.final_keys(worker).all(|(key, ends)| reached.get(key).copied() >= ends.sent.max(ends.polled))
    }

    /// Raises the ends of a key.
    fn note(&mut self, key: Box<str>, sent: Option<i64>, polled: Option<i64>) {
        let ends = self.known.entry(key.clone()).or_default();
        *ends = Ends { sent: ends.sent.max(sent), polled: ends.polled.max(polled) };
        if ends.sent > ends.polled {
            self.behind.insert(key);
        } else {
            self.behind.remove(&key);
        }
    }
}

fn crash() -> Operation {
    Operation::new("crash", Data::Null)
}

impl Generator for Logs {
    fn next(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        if self.is_crash_due(cx) {
            return crash();
        }
        if self.workers[worker].assigned != Some(cx.process) {
            self.workers[worker].assigned = Some(cx.process);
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

    fn completed(&mut self, worker: usize, invocation: &Invocation) {
        let is_refused = matches!(invocation.outcome, Outcome::Fail(_) | Outcome::Silence { .. });
        if invocation.operation.f == "assign" && is_refused {
            // Repeat a refused `assign` only in the final phase: a node that always refuses would get no other request.
            let worker = &mut self.workers[worker];
            worker.assigned = worker.assigned.filter(|_| !invocation.is_final);
        }
        let Some(answer) = invocation.answer() else { return };
        match invocation.operation.f {
            "send" => {
                let Some((key, offset, _)) = sent(answer, true) else { return };
                self.note(key, offset, None);
            }
            "poll" => {
                self.workers[worker].goes_on = false;
                for (key, offset) in highest(answer) {
                    let of = &mut self.workers[worker];
                    let reached = of.reached.entry(key.clone()).or_insert(i64::MIN);
                    of.goes_on |= offset > *reached;
                    *reached = offset.max(*reached);
                    self.note(key, None, Some(offset));
                }
            }
            _ => {}
        }
    }

    /// The worker crashes, assigns its keys from the beginning, and polls until it has all messages. After a timeout it
    /// starts again, unlike a client of Maelstrom.
    fn final_step(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> FinalStep {
        let of = &mut self.workers[worker];
        match of.last {
            LastSteps::Before => {
                of.last = LastSteps::Crashed;
                FinalStep::Do(crash())
            }
            _ if of.last == LastSteps::Crashed || of.assigned != Some(cx.process) => {
                of.last = LastSteps::Polling;
                of.assigned = Some(cx.process);
                of.reached.clear();
                let keys = Data::list(self.final_keys(worker).map(|(key, _)| key.into()));
                FinalStep::Do(Operation::new("assign", assign(keys, "beginning", None)))
            }
            LastSteps::Polling => {
                if self.has_all(worker) {
                    return FinalStep::Done;
                }
                let of = &mut self.workers[worker];
                of.last = LastSteps::Waiting;
                // Poll again at once after new messages, because a node may return few messages at a time.
                let pause = if of.goes_on { 1 } else { cx.rng.u64(1..=FINAL_PAUSE.as_micros()) };
                FinalStep::Wait(Duration::from_micros(pause))
            }
            LastSteps::Crashed | LastSteps::Waiting => {
                of.last = LastSteps::Polling;
                FinalStep::Do(self.polls.request())
            }
        }
    }

    fn probe(&mut self, _: usize, _: &mut GeneratorContext<'_>) -> Operation {
        self.polls.request()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn in_a_large_test_each_key_is_polled_once_at_each_node() {
        let (nodes, workers) = (3, 10);
        let mut logs = Logs::new(&Settings { nodes, workers, ..Settings::default() });
        let keys = FINAL_KEYS_MAX / workers;
        (0..keys).for_each(|key| logs.note(key.to_string().into(), Some(0), None));
        assert!((0..workers).all(|worker| logs.final_keys(worker).count() == keys));
        logs.note("not a number".into(), Some(0), None);
        for node in 0..nodes {
            let polled = (node..workers).step_by(nodes).flat_map(|worker| logs.final_keys(worker));
            let mut polled: Vec<_> = polled.map(|(key, _)| key).collect();
            polled.sort_unstable();
            assert!(polled.into_iter().eq(logs.known.keys().map(|key| &**key)), "n{node}");
        }
    }

    #[test]
    fn a_process_first_assigns_keys_and_then_sends_and_polls_as_often() {
        let mut logs = Logs::new(&Settings { workers: 2, ..Settings::default() });
        let mut rng = fastrand::Rng::with_seed(3);
        let mut next = |place: usize| {
            let now = Instant::from_micros(10_000 * place as u64);
            logs.next(place % 2, &mut GeneratorContext { rng: &mut rng, now, process: place % 2 })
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
        assert!(operations.iter().filter(|of| of.f == "send").all(|of| sent.insert(of.to_string())));
    }
}
