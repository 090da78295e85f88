//! The deliveries to one peer, and the choice of the next attempt.
//!
//! A delivery is in one place: unsent, in flight, `due` after a timeout, or `paused` after a response that does not end it.
//! None has a timer.
//!
//! The receiver restores the order of a series: an attempt [says](AttemptName::follows) whether it has to wait for its
//! predecessor. A series begins when all deliveries of the earlier ones have started.

use std::collections::{BTreeMap, BTreeSet};

use crate::node::call::outcome::CallError;
use crate::node::executor::oneshot::Sender;
use crate::rpc::link::Link;
use crate::rpc::name::{AttemptName, CallName, OpenCalls, Series};
use crate::rpc::window::cost;
use crate::time::{Duration, Instant};

/// A response to an attempt is accepted for this time. A later attempt gets the stored response.
const ATTEMPT_LASTS: Duration = Duration::from_secs(60);

/// The place of a delivery in its queue: the index of its series, and its number.
pub(super) type Key = (usize, u64);

#[derive(Default)]
pub(super) struct Queue {
    /// The oldest first, each with the numbers that were sent and have not ended.
    series: Vec<(Series, OpenCalls)>,
    /// The number of the next delivery of this start.
    next: u64,
    pub(super) waiting: BTreeMap<Key, Delivery>,
    /// The failed deliveries that stay in the log.
    pub(super) kept: BTreeMap<Key, (Box<[u8]>, CallError)>,
    /// This process has sent no delivery from here on.
    unsent: Key,
    due: BTreeSet<Key>,
    /// Some of these have ended.
    paused: BTreeSet<(Instant, Key)>,
    /// The first delivery that the receiver cannot read. All later ones wait.
    unreadable: Option<Key>,
    /// The attempts that take a place in the window, by their `msg_id`.
    in_flight: BTreeMap<u64, Attempt>,
    /// The sum of their costs.
    pub(super) load: usize,
    /// The other attempts that can still get a response.
    overdue: BTreeMap<u64, Attempt>,
    /// When the oldest attempt in flight last got its response. Those behind it can be waiting in a slow link.
    progress: Instant,
    /// Number of attempts.
    sent: u64,
    /// The `msg_id` of the last attempt that has followed a timeout.
    last_retry: u64,
    /// The earliest time of the next line in the log about an unreadable delivery.
    pub(super) next_warning: Instant,
}

pub(super) struct Delivery {
    pub(super) fields: Box<[u8]>,
    pub(super) added: Instant,
    pub(super) receipt: Option<Sender<Result<(), CallError>>>,
    /// An earlier start of the node counts as one attempt, which may have taken effect.
    pub(super) attempts: u32,
    /// Number of attempts without a definite error.
    pub(super) unrefused: u32,
    step: Step,
}

/// What the last response has shown of a delivery that goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// There is no response, or the receiver cannot read the request.
    Unstarted,
    Running,
    /// The handler has returned an error, and runs again.
    Refused,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Attempt {
    pub(super) key: Key,
    pub(super) sent: Instant,
    pub(super) cost: usize,
    /// Whether the receiver can hold it.
    follows: bool,
}

/// Where an attempt comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Due,
    Unsent,
    Paused,
}

impl Queue {
    /// Number of waiting and kept deliveries.
    pub(super) fn len(&self) -> usize {
        self.waiting.len() + self.kept.len()
    }

    pub(super) fn key(&mut self, name: CallName) -> Key {
        let index = self.series.iter().rposition(|(series, _)| *series == name.series).unwrap_or_else(|| {
            self.series.push((name.series, OpenCalls::default()));
            self.series.len() - 1
        });
        (index, name.number)
    }

    pub(super) fn name(&self, (index, number): Key) -> CallName {
        CallName { series: self.series[index].0, number }
    }

    /// Adds a delivery of this start.
    pub(super) fn add(&mut self, start: u64, fields: &[u8], now: Instant) -> (CallName, &mut Delivery) {
        let name = CallName { series: Series { start, is_delivery: true }, number: self.next };
        self.next += 1;
        let key = self.key(name);
        (name, self.waiting.entry(key).or_insert(Delivery::new(fields, now, 0)))
    }

    /// Adds a delivery of an earlier start.
    pub(super) fn recover(&mut self, key: Key, fields: &[u8]) {
        self.waiting.insert(key, Delivery::new(fields, Instant::START, 1));
    }

    /// The sources of the next attempt, in their order. They take turns, so that neither starves.
    pub(super) const fn sources(&self) -> &'static [Source] {
        if self.sent.is_multiple_of(2) {
            &[Source::Due, Source::Unsent, Source::Paused]
        } else {
            &[Source::Paused, Source::Due, Source::Unsent]
        }
    }

    /// Starts an attempt from the first of these sources that has one. Returns its name and its delivery.
    pub(super) fn start_attempt(
        &mut self,
        sources: &[Source],
        msg_id: u64,
        now: Instant,
    ) -> Option<(AttemptName, &Delivery)> {
        let (key, source) = sources.iter().find_map(|&source| Some((self.take(source, now)?, source)))?;
        if source == Source::Due {
            self.last_retry = msg_id;
        }
        let predecessor = key.1.checked_sub(1).and_then(|number| self.waiting.get(&(key.0, number)));
        let follows = predecessor.is_some_and(|predecessor| predecessor.step != Step::Refused);

        let call = self.name(key);
        let delivery = self.waiting.get_mut(&key).expect("it has not ended");
        let name = AttemptName { follows, ..self.series[key.0].1.name(call, delivery.attempts.into()) };
        delivery.attempts = delivery.attempts.saturating_add(1);
        delivery.unrefused = delivery.unrefused.saturating_add(1);

        let attempt = Attempt { key, sent: now, cost: cost(delivery.fields.len()), follows };
        self.in_flight.insert(msg_id, attempt);
        self.load += attempt.cost;
        self.sent += 1;
        Some((name, delivery))
    }

    fn take(&mut self, source: Source, now: Instant) -> Option<Key> {
        let unreadable = self.unreadable;
        let may_leave = |key: &Key| unreadable.is_none_or(|unreadable| *key <= unreadable);
        match source {
            Source::Due => self.due.first().copied().filter(may_leave).and_then(|_| self.due.pop_first()),
            Source::Unsent => {
                let key = self.waiting.range(self.unsent..).next().map(|(&key, _)| key).filter(may_leave)?;
                let mut earlier = self.waiting.range(..key).rev().map(|(_, delivery)| delivery.step);
                if key.0 != self.unsent.0 && earlier.any(|step| step == Step::Unstarted) {
                    return None;
                }
                self.unsent = (key.0, key.1 + 1);
                self.series[key.0].1.open(key.1);
                Some(key)
            }
            Source::Paused => loop {
                self.paused.first().filter(|(until, _)| *until <= now)?;
                let (_, key) = self.paused.pop_first()?;
                match self.waiting.contains_key(&key) {
                    true if may_leave(&key) => return Some(key),
                    true => _ = self.due.insert(key),
                    false => {}
                }
            },
        }
    }

    /// Takes the attempt that has got a response, and frees its place in the window.
    pub(super) fn take_attempt(&mut self, msg_id: u64, now: Instant) -> Option<Attempt> {
        if self.in_flight.first_key_value().is_some_and(|(&oldest, _)| oldest == msg_id) {
            self.progress = now;
        }
        self.leave_window(msg_id).or_else(|| self.overdue.remove(&msg_id))
    }

    /// Whether the time to a response is a round trip. It is none if the attempt has waited for a retry, or for its handler.
    pub(super) fn measures_link(&self, msg_id: u64, attempt: Attempt) -> bool {
        let is_running =
            self.waiting.get(&attempt.key).is_some_and(|delivery| delivery.step == Step::Running);
        !is_running && (!attempt.follows || msg_id > self.last_retry)
    }

    /// Handles a response that does not end its delivery. The next attempt follows after a pause.
    pub(super) fn pause(&mut self, msg_id: u64, attempt: Attempt, step: Step, now: Instant, link: &Link) {
        let key = attempt.key;
        let delivery = self.waiting.get_mut(&key).expect("it has not ended");
        delivery.step = step;
        if self.due.remove(&key) {
            self.paused.insert((now + link.delivery_timeout(delivery.attempts), key));
        }

        self.unreadable = match self.unreadable {
            first if step == Step::Unstarted => Some(first.map_or(key, |first| first.min(key))),
            first => first.filter(|&first| first != key),
        };
        if step == Step::Running {
            // It can be a copy of the attempt for which the handler runs.
            self.overdue.insert(msg_id, attempt);
        }
    }

    /// Removes a delivery that has ended.
    pub(super) fn end(&mut self, key: Key) -> Delivery {
        self.due.remove(&key);
        self.unreadable = self.unreadable.filter(|&first| first != key);
        self.series[key.0].1.close(key.1);
        self.waiting.remove(&key).expect("it has not ended")
    }

    /// Handles the timeouts at `now`. Returns their number, and when the first of these attempts was sent.
    pub(super) fn expire(&mut self, now: Instant, link: &Link) -> Option<(u64, Instant)> {
        while self.overdue.first_key_value().is_some_and(|(_, oldest)| now - oldest.sent > ATTEMPT_LASTS) {
            self.overdue.pop_first();
        }
        self.timeout(link).filter(|&due| due <= now)?;

        let (mut count, first) = (0, self.in_flight.first_key_value()?.1.sent);
        while let Some((&msg_id, &attempt)) = self.in_flight.first_key_value()
            && attempt.sent + self.wait_of(attempt, link) <= now
        {
            self.leave_window(msg_id);
            self.overdue.insert(msg_id, attempt);
            count += 1;
        }
        Some((count, first))
    }

    /// When the oldest attempt in flight times out.
    pub(super) fn timeout(&self, link: &Link) -> Option<Instant> {
        let (_, &oldest) = self.in_flight.first_key_value()?;
        Some(oldest.sent.max(self.progress) + self.wait_of(oldest, link))
    }

    /// When the first pause ends.
    pub(super) fn pause_end(&self) -> Option<Instant> {
        self.paused.first().map(|&(until, _)| until)
    }

    fn wait_of(&self, attempt: Attempt, link: &Link) -> Duration {
        link.delivery_timeout(self.waiting.get(&attempt.key).map_or(1, |delivery| delivery.attempts))
    }

    /// Removes an attempt in flight. Its delivery becomes due, unless it has ended.
    fn leave_window(&mut self, msg_id: u64) -> Option<Attempt> {
        let attempt = self.in_flight.remove(&msg_id)?;
        self.load -= attempt.cost;
        if self.waiting.contains_key(&attempt.key) {
            self.due.insert(attempt.key);
        }
        Some(attempt)
    }
}

impl Delivery {
    fn new(fields: &[u8], added: Instant, attempts: u32) -> Self {
        let (fields, step) = (fields.into(), Step::Unstarted);
        Self { fields, added, receipt: None, attempts, unrefused: attempts, step }
    }
}
