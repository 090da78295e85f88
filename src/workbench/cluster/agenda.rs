//! Events in order of time. At one instant, faults come first and operations last, no matter when they were
//! scheduled.

use smallvec::SmallVec;

use crate::time::Instant;
use crate::timer::Wheel;

pub(super) type Agenda<R> = Wheel<Due<R>>;

/// A scheduled event.
#[derive(Debug)]
pub(super) enum Due<R> {
    /// The fault of this source begins or ends.
    Fault(usize),
    /// The packet in this place arrives.
    Arrival(usize),
    /// A node has not responded to `init` in time.
    InitTimeout(usize),
    /// A reminder of the owner.
    Reminder(R),
    /// A reminder of the owner, after all other events of the instant.
    LastReminder(R),
}

/// Takes the events of the earliest instant that is due.
///
/// A test that repeats a recorded plan schedules its events in another order than the original test. The sorting makes
/// both tests equal.
pub(super) fn take_due<R>(agenda: &mut Agenda<R>, now: Instant) -> Option<SmallVec<[Due<R>; 4]>> {
    let (at, first) = agenda.pop_expired(now)?;
    let mut events = SmallVec::new();
    events.push(first);
    while let Some((_, event)) = agenda.pop_expired(at) {
        events.push(event);
    }
    events.sort_by_key(|event| match event {
        Due::Fault(_) => 0,
        Due::LastReminder(_) => 2,
        _ => 1,
    });
    Some(events)
}
