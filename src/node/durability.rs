//! Holds the output and the new timers of a turn until the records of this turn are durable.
//!
//! At the end of a turn, the turn's lines are moved out of the output. They are moved back when the records of this and all
//! earlier turns are committed. Later output is held as well, because it can depend on records that are not durable.
//! The timers wait with the lines, so that no call times out before it is sent.
//!
//! A node that has [halted](Halt) drops its records and its output. It commits only the errors of the named calls
//! at which it has panicked.

use std::mem;

use super::timers::TimerEvent;
use crate::store::{CALLS_MARK, Halt, Records};
use crate::time::{Duration, Instant};
use crate::timer::{TimerKey, Wheel};
use crate::wire::out::OutBuffer;

/// The records of a node that are not durable yet, and what depends on them.
#[derive(Debug, Default)]
pub(super) struct TurnLog {
    /// The records of the commit in progress.
    committing: Option<Records>,
    /// What waits for the commit in progress.
    held: Held,
    /// The records of the next commit.
    next: Records,
    /// What waits for the next commit.
    held_for_next: Held,
    /// Timers whose commit has ended. They start when the node next learns the time.
    released: Vec<HeldTimer>,
    /// Whether the node has recovered a record, or has tried to persist one.
    is_used: bool,
    /// Whether records have no place: neither a folder, nor memory by choice.
    pub(super) lacks_folder: bool,
    /// The text of the first panic.
    panic: Option<String>,
    /// Whether the node has panicked since [`take_new_panic`](Self::take_new_panic).
    has_new_panic: bool,
    /// The error of the last record that was refused, unless a snapshot has replaced it.
    pub(super) refusal: Option<Box<str>>,
    halt: Option<Box<Halt>>,
    /// The only records that are committed after a halt.
    pub(super) last_records: Records,
}

/// A timer that has not started, and its delay.
type HeldTimer = (TimerKey, Duration);

#[derive(Debug, Default)]
struct Held {
    lines: Vec<u8>,
    timers: Vec<HeldTimer>,
}

impl Held {
    fn release(&mut self, out: &mut OutBuffer, released: &mut Vec<HeldTimer>) {
        out.append_lines(&self.lines);
        self.lines.clear();
        released.append(&mut self.timers);
    }
}

impl TurnLog {
    /// Whether there are records that are not durable, or the node has halted.
    #[inline(always)]
    pub(super) const fn is_busy(&self) -> bool {
        self.committing.is_some() || !self.next.is_empty() || self.halt.is_some()
    }

    pub(super) fn halt(&self) -> Option<&Halt> {
        self.halt.as_deref()
    }

    /// Returns the records of the next commit, to add one. Without a folder, the node halts.
    #[inline]
    pub(super) fn records(&mut self) -> &mut Records {
        self.note_use();
        if self.lacks_folder {
            self.halt.get_or_insert_with(|| Box::new(Halt::NoFolder));
        }
        &mut self.next
    }

    /// Halts the node if a record of the handler could be taken for a record of calls.
    #[inline]
    pub(super) fn check_mark(&mut self, record: &[u8]) {
        if record.starts_with(CALLS_MARK) {
            self.refusal =
                Some("a record cannot be stored: its first 8 bytes are reserved for the node's calls".into());
            self.halt_after_refusal();
        }
    }

    /// Like [`records`](Self::records), for the node's own records. They are no use of the log by the handler.
    pub(super) const fn records_of_calls(&mut self) -> &mut Records {
        &mut self.next
    }

    /// Records that the node uses its log. After a panic, the node halts. Returns whether this is the first use.
    #[inline]
    pub(super) fn note_use(&mut self) -> bool {
        let is_first = !mem::replace(&mut self.is_used, true);
        if is_first {
            self.halt_after_panic();
        }
        is_first
    }

    /// Records a panic. If the node uses its log, it halts.
    #[cold]
    pub(super) fn note_panic(&mut self, text: &str) {
        self.panic.get_or_insert_with(|| text.to_owned());
        self.has_new_panic = true;
        if self.is_used {
            self.halt_after_panic();
        }
    }

    /// Whether the node has panicked since the last call.
    #[inline(always)]
    pub(super) fn take_new_panic(&mut self) -> bool {
        self.has_new_panic && mem::take(&mut self.has_new_panic)
    }

    /// Halts the node if a record was refused.
    #[cold]
    pub(super) fn halt_after_refusal(&mut self) {
        if let Some(text) = self.refusal.take() {
            self.halt.get_or_insert_with(|| Box::new(Halt::RefusedRecord(text.into())));
        }
    }

    #[cold]
    fn halt_after_panic(&mut self) {
        if let Some(text) = &self.panic {
            self.halt.get_or_insert_with(|| Box::new(Halt::Panic(text.clone())));
        }
    }

    /// Number of bytes that are held.
    pub(super) const fn held_len(&self) -> usize {
        self.held.lines.len() + self.held_for_next.lines.len()
    }

    /// Holds the output of a turn: `out` from `start` on. After a halt, drops it with the records.
    pub(super) fn hold(&mut self, start: usize, out: &mut OutBuffer) {
        out.take_from(start, &mut self.held_for_next.lines);
        if self.halt.is_some() {
            self.held_for_next = Held::default();
            self.next.clear();
        }
    }

    /// Holds the new timers of the turn that started at `now`.
    pub(super) fn hold_new_timers(&mut self, now: Instant, wheel: &mut Wheel<TimerEvent>) {
        wheel.take_held(|_, key, deadline| self.held_for_next.timers.push((key, deadline - now)));
    }

    /// Whether timers wait for [`start_released_timers`](Self::start_released_timers).
    #[inline(always)]
    pub(super) const fn has_released_timers(&self) -> bool {
        !self.released.is_empty()
    }

    /// Starts the timers whose commits have ended: they count from `now`.
    #[inline(never)]
    pub(super) fn start_released_timers(&mut self, now: Instant, wheel: &mut Wheel<TimerEvent>) {
        for (key, delay) in self.released.drain(..) {
            wheel.start(key, now + delay);
        }
    }

    /// Starts the next commit and returns its records, unless a commit is in progress.
    #[inline]
    pub(super) fn poll(&mut self) -> Option<&Records> {
        let records = if self.halt.is_some() { &mut self.last_records } else { &mut self.next };
        if self.committing.is_some() || records.is_empty() {
            return None;
        }

        mem::swap(&mut self.held, &mut self.held_for_next);
        self.committing = Some(mem::take(records));
        self.committing.as_ref()
    }

    /// Ends the commit, and releases what was held for it. The lines are moved to `out`.
    pub(super) fn handle_durable(&mut self, out: &mut OutBuffer) {
        let Some(mut records) = self.committing.take() else { return };
        self.held.release(out, &mut self.released);

        // Without further records, the later turns depend only on this commit.
        if !self.is_busy() {
            self.held_for_next.release(out, &mut self.released);
            records.clear();
            self.next = records;
        }
    }
}
