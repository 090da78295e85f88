//! The order of timers behind a backlog: input that is waiting, or a full output.
//!
//! 1. A timeout waits for the input that had arrived by its deadline, because that input can have the response. The first
//!    turn that finds it due, and has room in the output, gives it a *mark*: the end of the input that has arrived.
//! 2. While the output is full, all timers wait.
//! 3. The timers of one task run in the order of their deadlines. Timers of other tasks and of the handler pass them.
//! 4. A timeout waits at most [`DELAY_MAX`], and the attempts of a call share that time. At this *limit* it runs, after the
//!    earlier timers of its task.
//!
//! The wait counts from the time at which the node finds the timeout due, because a stop of the process is no backlog. So the
//! node also looks for due timers while its output is full, and between the lines of a long turn.
//!
//! Behind a backlog, each due timer leaves its slot in the wheel ([`due`]), and each turn applies the rules to the list of
//! these timers. Without a backlog, timers run straight from the wheel.

mod due;

use std::collections::BTreeSet;

use super::call::attempts::Due;
use crate::time::{Duration, Instant};
use crate::timer::TimerKey;

/// Maximum time by which a backlog delays a timeout. After the default timeout of 1 s, the error then still precedes
/// [`Config::answer_within`](super::Config::answer_within).
const DELAY_MAX: Duration = Duration::from_secs(3);

/// The list frees its memory if its capacity is larger than this.
const CAPACITY_KEPT: usize = 4096;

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

/// The timers that are due behind a backlog.
#[derive(Debug)]
pub(super) struct Overdue {
    timers: Vec<DueTimer>,
    /// The index at which this turn continues in `timers`.
    next: usize,
    /// The earliest limit of the timeouts, or [`Instant::END`].
    limit: Instant,
    /// The count of lines from which the node reads its clock again.
    pub(super) next_check: u64,
}

/// A timer that is suspended in the wheel. Attempts that share a timer have one entry each.
#[derive(Clone, Copy, Debug)]
struct DueTimer {
    key: TimerKey,
    due: Due,
    deadline: Instant,
    /// When the node has found the timer due.
    found: Instant,
    /// The index of the task that waits for the timer.
    task: Option<usize>,
    /// `None` unless the timer is a timeout.
    limit: Option<Instant>,
    mark: Option<u64>,
    /// Whether the timer runs in this turn.
    may_run: bool,
}

impl Overdue {
    pub(super) const fn new() -> Self {
        Self { timers: Vec::new(), next: 0, limit: Instant::END, next_check: 0 }
    }

    /// Whether the list has a timer.
    #[inline(always)]
    pub(super) const fn is_waiting(&self) -> bool {
        !self.timers.is_empty()
    }

    /// The earliest time at which a timeout stops waiting, or [`Instant::END`].
    pub(super) const fn limit(&self) -> Instant {
        self.limit
    }

    fn push(&mut self, timer: DueTimer) {
        self.limit = self.limit.min(timer.limit.unwrap_or(Instant::END));
        self.timers.push(timer);
    }

    /// Keeps the timers that have neither run nor been cancelled.
    fn retain(&mut self, is_pending: impl FnMut(&DueTimer) -> bool) {
        self.timers.retain(is_pending);
        self.next = 0;
        self.limit = self.timers.iter().filter_map(|timer| timer.limit).min().unwrap_or(Instant::END);
        if self.timers.is_empty() {
            self.timers.shrink_to(CAPACITY_KEPT);
        } else {
            self.next_check = 0;
        }
    }

    /// Selects the timers that run in the turn at `now`. `progress` is `None` while the output is full.
    fn select(&mut self, now: Instant, progress: Option<Progress>) {
        // A long turn can find timers whose deadlines follow `now`, and then start earlier ones.
        self.timers.sort_by_key(|timer| timer.deadline);
        let count = self.timers.partition_point(|timer| timer.deadline <= now);
        self.timers.iter_mut().for_each(|timer| timer.may_run = false);

        select_at_limit(&mut self.timers[..count], now);
        if let Some(progress) = progress {
            select_after_input(&mut self.timers[..count], progress);
        }
    }

    /// Returns the next timer that is [selected](Self::select).
    fn next_selected(&mut self) -> Option<DueTimer> {
        self.next += self.timers[self.next..].iter().position(|timer| timer.may_run)? + 1;
        Some(self.timers[self.next - 1])
    }
}

/// Selects each timeout that has reached its limit, and the earlier timers of its task.
fn select_at_limit(timers: &mut [DueTimer], now: Instant) {
    let mut tasks_at_limit = BTreeSet::new();
    for timer in timers.iter_mut().rev() {
        if timer.limit.is_some_and(|limit| limit <= now) {
            tasks_at_limit.extend(timer.task);
            timer.may_run = true;
        }
        timer.may_run |= timer.task.is_some_and(|task| tasks_at_limit.contains(&task));
    }
}

/// Selects each timer that waits neither for input nor for an earlier timer of its task.
fn select_after_input(timers: &mut [DueTimer], progress: Progress) {
    let mut waiting_tasks = BTreeSet::new();
    for timer in timers.iter_mut().filter(|timer| !timer.may_run) {
        let mark = *timer.mark.get_or_insert(progress.arrived);
        let waits_for_input = timer.limit.is_some() && progress.handled < mark && !progress.is_complete();
        if waits_for_input || timer.task.is_some_and(|task| waiting_tasks.contains(&task)) {
            waiting_tasks.extend(timer.task);
        } else {
            timer.may_run = true;
        }
    }
}

#[cfg(test)]
mod tests;
