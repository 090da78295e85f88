//! The deliveries to one peer, and the choice of the next attempt.
//!
//! A delivery has a [`Place`], and no timer. The receiver restores the order of a series, because an attempt
//! [has a mark](AttemptName::follows) if it has to wait for its predecessor. A series begins when all deliveries of the
//! earlier ones have started.

use std::collections::{BTreeMap, BTreeSet};

use crate::node::call::outcome::CallError;
use crate::node::executor::oneshot::Sender;
use crate::rpc::link::{Link, Timeouts};
use crate::rpc::name::{AttemptName, CallName, OpenCalls, Series};
use crate::rpc::retries::RETRIES_KEPT_IF_FOLLOWING;
use crate::rpc::window::cost;
use crate::time::{Duration, Instant};

/// Of this many attempts, one prefers an unsent delivery. The waiting handlers of all retries can depend on it.
const UNSENT_TURN: u64 = 4;

/// A delivery at the receiver is tried again in case its result is dropped, or the receiver is restarted. The pause grows with
/// each attempt.
const POLL_MIN: Duration = Duration::from_secs(1);
const POLL_MAX: Duration = Duration::from_secs(4);

/// The position of a delivery in its queue: the index of its series, and its number.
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
    /// The deliveries that need a retry, by its earliest time.
    due: BTreeSet<(Instant, Key)>,
    /// The first delivery that the receiver cannot read, and the later ones that have become due behind it.
    unreadable: Option<(Key, Vec<Key>)>,
    /// The attempts that take a place in the window, by their `msg_id`.
    in_flight: BTreeMap<u64, Attempt>,
    /// The sum of their costs.
    pub(super) load: usize,
    /// The other attempts that can still get a response.
    late: BTreeMap<u64, Attempt>,
    /// When the oldest attempt in flight last got its response. Those behind it can be waiting in a slow link.
    progress: Instant,
    /// Number of attempts.
    sent: u64,
    /// The `msg_id` of the last retry that has got a result. It can have released earlier attempts, which were held.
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
    place: Place,
    /// The `msg_id`s of its first late attempt, and of the newest ones.
    late: Vec<u64>,
}

#[derive(Clone, Copy)]
enum Place {
    /// It is unsent, behind an unreadable delivery, or held behind one that has not started.
    Queued,
    /// The attempt with this `msg_id` is in the window.
    InFlight(u64),
    Due(Instant),
}

/// What the last response has shown of a delivery that goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// There is no response, or the receiver cannot read the request.
    Unstarted,
    /// The receiver has the request, which waits for its predecessor.
    Held,
    Running,
    /// The handler has returned an error, and runs again.
    Refused,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Attempt {
    pub(super) key: Key,
    pub(super) sent: Instant,
    pub(super) cost: usize,
    is_retry: bool,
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

    /// Takes the delivery for the next attempt.
    pub(super) fn take_next(&mut self, now: Instant) -> Option<Key> {
        // All others can be held behind the first one, so every second attempt prefers it.
        if !self.sent.is_multiple_of(2)
            && let Some((&first, &Delivery { place: Place::Due(due), .. })) = self.waiting.first_key_value()
            && due <= now
        {
            self.move_to(first, Place::Queued);
            return Some(first);
        }
        let unsent = self.sent.is_multiple_of(UNSENT_TURN).then(|| self.take_unsent()).flatten();
        unsent.or_else(|| self.take_due(now)).or_else(|| self.take_unsent())
    }

    pub(super) fn take_unsent(&mut self) -> Option<Key> {
        let (&key, _) = self.waiting.range(self.unsent..).next().filter(|_| self.unreadable.is_none())?;
        let mut earlier = self.waiting.range(..key).rev().map(|(_, delivery)| delivery.step);
        if key.0 != self.unsent.0 && earlier.any(|step| !step.has_started()) {
            return None;
        }
        self.unsent = (key.0, key.1 + 1);
        self.series[key.0].1.open(key.1);
        Some(key)
    }

    pub(super) fn take_due(&mut self, now: Instant) -> Option<Key> {
        loop {
            self.next_due().filter(|&due| due <= now)?;
            let (_, key) = self.due.pop_first()?;
            self.waiting.get_mut(&key)?.place = Place::Queued;
            match &mut self.unreadable {
                Some((first, behind)) if *first < key => behind.push(key),
                _ => return Some(key),
            }
        }
    }

    /// The earliest time of a retry.
    pub(super) fn next_due(&self) -> Option<Instant> {
        self.due.first().map(|&(due, _)| due)
    }

    /// Starts an attempt of a delivery that was taken. Returns its name and its fields.
    pub(super) fn start_attempt(&mut self, key: Key, msg_id: u64, now: Instant) -> (AttemptName, &[u8]) {
        let follows = self.step_before(key).is_some_and(|step| step != Step::Refused);
        let call = self.name(key);
        let delivery = self.waiting.get_mut(&key).expect("it has not ended");
        let name = AttemptName { follows, ..self.series[key.0].1.name(call, delivery.attempts.into()) };

        delivery.attempts = delivery.attempts.saturating_add(1);
        delivery.unrefused = delivery.unrefused.saturating_add(1);
        delivery.place = Place::InFlight(msg_id);

        let cost = cost(delivery.fields.len());
        self.in_flight.insert(msg_id, Attempt { key, sent: now, cost, is_retry: !delivery.late.is_empty() });
        self.load += cost;
        self.sent += 1;
        (name, &delivery.fields)
    }

    /// Returns the attempt that has got a response.
    pub(super) fn take_attempt(&mut self, msg_id: u64, now: Instant) -> Option<Attempt> {
        if self.in_flight.first_key_value().is_some_and(|(&oldest, _)| oldest == msg_id) {
            self.progress = now;
        }
        self.in_flight.get(&msg_id).copied().or_else(|| self.late.remove(&msg_id))
    }

    /// Whether the time to a result is a round trip, without a wait for a retry or for the handler.
    pub(super) fn measures_link(&mut self, msg_id: u64, attempt: Attempt) -> bool {
        if attempt.is_retry {
            self.last_retry = self.last_retry.max(msg_id);
        }
        !self.waiting[&attempt.key].step.is_at_receiver() && msg_id >= self.last_retry
    }

    /// Handles a response that does not end its delivery. Unless a newer attempt is in flight, the next one follows a pause.
    pub(super) fn pause(&mut self, msg_id: u64, attempt: Attempt, step: Step, now: Instant, link: &Link) {
        let key = attempt.key;
        let is_behind = step == Step::Held && self.step_before(key).is_some_and(|step| !step.has_started());
        let delivery = self.waiting.get_mut(&key).expect("it has not ended");
        delivery.step = step;
        if !matches!(delivery.place, Place::InFlight(newer) if newer != msg_id) {
            let pause = if step.is_at_receiver() {
                (POLL_MIN * delivery.attempts).min(POLL_MAX).max(link.delivery_timeout())
            } else {
                link.delivery_pause(delivery.attempts)
            };
            self.move_to(key, if is_behind { Place::Queued } else { Place::Due(now + pause) });
        }

        if step.is_at_receiver() {
            // The result can be a further response to this attempt.
            self.keep_late(msg_id, attempt);
        }
        if step == Step::Unstarted {
            let (first, _) = self.unreadable.get_or_insert((key, Vec::new()));
            *first = key.min(*first);
        } else if step.has_started() {
            self.release_behind(key, now, link);
        }
    }

    /// Removes a delivery that has ended.
    pub(super) fn end(&mut self, key: Key, now: Instant, link: &Link) -> Delivery {
        self.move_to(key, Place::Queued);
        self.series[key.0].1.close(key.1);
        let delivery = self.waiting.remove(&key).expect("it has not ended");
        for msg_id in &delivery.late {
            self.late.remove(msg_id);
        }
        self.release_behind(key, now, link);
        delivery
    }

    /// Handles the timeouts at `now`.
    pub(super) fn expire(&mut self, now: Instant, link: &Link) -> Option<Timeouts> {
        self.timeout(link).filter(|&due| due <= now)?;
        let mut timeouts =
            Timeouts { count: 0, first_sent: self.in_flight.first_key_value()?.1.sent, cost: 0 };
        while let Some((&msg_id, &attempt)) = self.in_flight.first_key_value()
            && attempt.sent + link.delivery_timeout() <= now
        {
            self.move_to(attempt.key, Place::Due(now));
            self.keep_late(msg_id, attempt);
            timeouts.count += 1;
            timeouts.cost += attempt.cost;
        }
        Some(timeouts)
    }

    /// When the oldest attempt in flight times out.
    pub(super) fn timeout(&self, link: &Link) -> Option<Instant> {
        let (_, oldest) = self.in_flight.first_key_value()?;
        Some(oldest.sent.max(self.progress) + link.delivery_timeout())
    }

    fn move_to(&mut self, key: Key, place: Place) {
        let Some(delivery) = self.waiting.get_mut(&key) else { return };
        match std::mem::replace(&mut delivery.place, place) {
            Place::Queued => {}
            Place::InFlight(msg_id) => {
                self.load -= self.in_flight.remove(&msg_id).expect("it is in flight").cost;
            }
            Place::Due(due) => _ = self.due.remove(&(due, key)),
        }
        if let Place::Due(due) = place {
            self.due.insert((due, key));
        }
    }

    fn keep_late(&mut self, msg_id: u64, attempt: Attempt) {
        let ids = &mut self.waiting.get_mut(&attempt.key).expect("it has not ended").late;
        if ids.len() > RETRIES_KEPT_IF_FOLLOWING {
            self.late.remove(&ids.remove(1));
        }
        ids.push(msg_id);
        self.late.insert(msg_id, attempt);
    }

    fn step_before(&self, (index, number): Key) -> Option<Step> {
        Some(self.waiting.get(&(index, number.checked_sub(1)?))?.step)
    }

    /// Lets the deliveries go on that have waited for the start of this one.
    fn release_behind(&mut self, key: Key, now: Instant, link: &Link) {
        // The receiver starts the held ones at once, unless it has lost them.
        let mut next = (key.0, key.1 + 1);
        while let Some(Delivery { step: Step::Held, place: Place::Queued, .. }) = self.waiting.get(&next) {
            self.move_to(next, Place::Due(now + link.delivery_timeout()));
            next.1 += 1;
        }
        for later in
            self.unreadable.take_if(|(first, _)| *first == key).into_iter().flat_map(|(_, behind)| behind)
        {
            self.move_to(later, Place::Due(now));
        }
    }
}

impl Step {
    const fn has_started(self) -> bool {
        matches!(self, Self::Running | Self::Refused)
    }

    /// Whether the receiver sends a result without a further attempt.
    pub(super) const fn is_at_receiver(self) -> bool {
        matches!(self, Self::Held | Self::Running)
    }
}

impl Delivery {
    pub(super) fn new(fields: &[u8], added: Instant, attempts: u32) -> Self {
        let (fields, step, place) = (fields.into(), Step::Unstarted, Place::Queued);
        Self { fields, added, receipt: None, attempts, unrefused: attempts, step, place, late: Vec::new() }
    }
}
