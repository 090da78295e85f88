//! Events in order of time. At one instant, faults come first and operations last, no matter when they were
//! scheduled.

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

/// Takes the events of the earliest instant that is due. Returns the first event, and puts the others into the empty
/// stack `rest`.
///
/// A test that repeats a recorded plan schedules its events in another order than the original test. The sorting makes
/// both tests equal.
pub(super) fn take_due<R>(agenda: &mut Agenda<R>, now: Instant, rest: &mut Vec<Due<R>>) -> Option<Due<R>> {
    let (at, first) = agenda.pop_expired(now)?;
    let Some((_, second)) = agenda.pop_expired(at) else { return Some(first) };
    rest.extend([first, second]);
    while let Some((_, event)) = agenda.pop_expired(at) {
        rest.push(event);
    }
    rest.sort_by_key(|event| match event {
        Due::Fault(_) => 0,
        Due::LastReminder(_) => 2,
        _ => 1,
    });
    rest.reverse();
    rest.pop()
}
