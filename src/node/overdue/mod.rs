//! The order of timers behind a backlog: input that is waiting, or a full output.
//!
//! 1. A timeout waits for the input that had arrived by its deadline, because that input can have the response. The first
//!    turn that finds it due, and has room in the output, gives it a *mark*: the end of the input that has arrived.
//! 2. While the output is full, all timers wait.
//! 3. The timers of one task run in the order of their deadlines. Timers of other tasks and of the handler pass them.
//! 4. A timeout waits at most [`DELAY_MAX`], and the attempts of a call share that time. At this *limit* it runs, after the
//!    earlier timers of its task.
//!
//! The time before the node finds a timeout due counts only if it was part of a turn, because a stop of an idle process is no
//! backlog. So the node also looks for due timers while its output is full, and between the lines of a long turn.
//!
//! Behind a backlog, each due timer leaves its slot in the wheel ([`due`]), and waits in [`Overdue`]. A turn visits only those
//! that have reached their mark or limit. Without a backlog, timers run straight from the wheel.

mod due;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use super::timers::Due;
use crate::time::{Duration, Instant};
use crate::timer::TimerKey;

/// Maximum time by which a backlog delays a timeout. After the default timeout of 1 s, the error then still precedes
/// [`Config::answer_within`](super::Config::answer_within).
const DELAY_MAX: Duration = Duration::from_secs(3);

/// Two positions in the input of a node. The input between them is waiting.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    pub(super) handled: u64,
    pub(super) arrived: u64,
}

impl Progress {
    /// No input is waiting.
    pub(super) const COMPLETE: Self = Self { handled: 0, arrived: 0 };

    /// An unknown amount of input is waiting.
    pub(super) const UNCOUNTED: Self = Self { handled: 0, arrived: u64::MAX };

    #[inline(always)]
    pub(super) const fn is_complete(self) -> bool {
        self.handled >= self.arrived
    }
}

/// Orders the timers: the deadline, and the number of timers that were found earlier.
type Place = (Instant, u64);

const FIRST_PLACE: Place = (Instant::START, 0);

/// The timers that are due behind a backlog. A timer that is cancelled stays until its mark or limit.
#[derive(Debug, Default)]
pub(super) struct Overdue {
    timers: BTreeMap<Place, DueTimer>,
    count: u64,
    /// The timers that no turn with room in the output has seen.
    unmarked: Vec<Place>,
    /// The timeouts that wait for input, with their ascending marks.
    marks: VecDeque<(u64, Place)>,
    limits: BTreeSet<(Instant, Place)>,
    /// The timers of each task, by its index.
    tasks: BTreeSet<(usize, Place)>,
    /// The timers that wait for no input.
    ready: BTreeSet<Place>,
    /// The place at which this turn continues in `ready`.
    next: Place,
    /// Whether the output has room in this turn.
    has_room: bool,
    /// The start and the end of the last turn.
    pub(super) last_turn: Range<Instant>,
    /// The count of lines from which the node reads its clock again.
    pub(super) next_check: u64,
}

/// A timer that is suspended in the wheel. Attempts that share a timer have one entry each.
#[derive(Clone, Copy, Debug)]
struct DueTimer {
    key: TimerKey,
    due: Due,
    deadline: Instant,
    /// The time from which its delay counts.
    since: Instant,
    /// The index of the task that waits for the timer.
    task: Option<usize>,
    /// `None` unless the timer is a timeout.
    limit: Option<Instant>,
    /// Whether this timer, or a later one of its task, has reached its limit.
    is_at_limit: bool,
}

impl Overdue {
    /// Whether a timer waits here.
    #[inline(always)]
    pub(super) fn is_waiting(&self) -> bool {
        !self.timers.is_empty()
    }

    /// The earliest time at which a timeout stops waiting, or [`Instant::END`].
    pub(super) fn limit(&self) -> Instant {
        self.limits.first().map_or(Instant::END, |&(limit, _)| limit)
    }

    fn push(&mut self, timer: DueTimer) {
        let place = (timer.deadline, self.count);
        self.count += 1;
        self.unmarked.push(place);
        self.limits.extend(timer.limit.map(|limit| (limit, place)));
        self.tasks.extend(timer.task.map(|task| (task, place)));
        self.timers.insert(place, timer);
    }

    fn remove(&mut self, place: Place) {
        let timer = self.timers.remove(&place).expect("each place has a timer");
        self.ready.remove(&place);
        if let Some(limit) = timer.limit {
            self.limits.remove(&(limit, place));
        }
        if let Some(task) = timer.task {
            self.tasks.remove(&(task, place));
        }
        if self.timers.is_empty() {
            // This frees the memory of a burst.
            (self.unmarked, self.marks) = Default::default();
        }
    }

    /// Starts the turn at `now`. `progress` is `None` while the output is full.
    fn select(
        &mut self,
        now: Instant,
        progress: Option<Progress>,
        is_pending: impl FnMut(&DueTimer) -> bool,
    ) {
        (self.next, self.has_room) = (FIRST_PLACE, progress.is_some());
        self.select_at_limit(now, is_pending);
        if let Some(progress) = progress {
            self.select_after_input(now, progress);
        }
    }

    /// Makes each timeout ready that has reached its limit, and the earlier timers of its task.
    fn select_at_limit(&mut self, now: Instant, mut is_pending: impl FnMut(&DueTimer) -> bool) {
        for &(_, place) in self.limits.iter().take_while(|&&(limit, _)| limit <= now) {
            let timer = &self.timers[&place];
            if !is_pending(timer) {
                self.ready.insert(place);
                continue;
            }
            let task = timer.task;
            let earlier =
                task.into_iter().flat_map(|task| self.tasks.range((task, FIRST_PLACE)..(task, place)));
            for place in [place].into_iter().chain(earlier.rev().map(|&(_, place)| place)) {
                let timer = self.timers.get_mut(&place).expect("each place has a timer");
                if timer.is_at_limit {
                    break;
                }
                timer.is_at_limit = true;
                self.ready.insert(place);
            }
        }
    }

    /// Gives new timeouts their marks, and makes each timer ready that waits for no further input.
    fn select_after_input(&mut self, now: Instant, progress: Progress) {
        // A long turn can find timers whose deadlines follow its start.
        for place in self.unmarked.extract_if(.., |&mut (deadline, _)| deadline <= now) {
            match self.timers.get(&place) {
                Some(DueTimer { limit: Some(_), .. }) => self.marks.push_back((progress.arrived, place)),
                Some(_) => _ = self.ready.insert(place),
                None => {}
            }
        }
        while let Some(&(mark, place)) = self.marks.front() {
            if self.timers.contains_key(&place) {
                if progress.handled < mark && !progress.is_complete() {
                    break;
                }
                self.ready.insert(place);
            }
            self.marks.pop_front();
        }
    }

    /// Removes and returns the next timer that runs in this turn.
    fn take(&mut self, mut is_pending: impl FnMut(&DueTimer) -> bool) -> Option<DueTimer> {
        loop {
            let place = *self.ready.range(self.next..).next()?;
            self.next = (place.0, place.1 + 1);
            let timer = self.timers[&place];
            if !is_pending(&timer) {
                self.remove(place);
            } else if timer.is_at_limit || (self.has_room && self.is_first_of_task(place, &mut is_pending)) {
                self.remove(place);
                return Some(timer);
            }
        }
    }

    /// Whether no earlier timer of the same task is pending.
    fn is_first_of_task(&mut self, place: Place, mut is_pending: impl FnMut(&DueTimer) -> bool) -> bool {
        let Some(task) = self.timers[&place].task else { return true };
        while let Some(&(_, earlier)) = self.tasks.range((task, FIRST_PLACE)..(task, place)).next() {
            if is_pending(&self.timers[&earlier]) {
                return false;
            }
            self.remove(earlier);
        }
        true
    }
}

#[cfg(test)]
mod tests;
