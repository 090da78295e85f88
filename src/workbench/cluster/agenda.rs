//! Events in order of time. At one instant, faults come first and operations last, no matter when they were
//! scheduled.

use crate::time::Instant;
use crate::timer::Wheel;
use crate::workbench::relay::{Control, Datagram, Flow};

pub(super) type Agenda<E> = Wheel<Event<E>>;

/// A scheduled event.
#[derive(Debug)]
pub(super) enum Event<E> {
    /// The fault of this source begins or ends.
    Fault(usize),
    /// The packet with this key arrives.
    Arrival(usize),
    /// A segment of this flow is due.
    Segment(Box<Flow>),
    /// The control segment with this number in the journal arrives.
    Control(Box<(u64, Flow, Control)>),
    /// The datagram with this number in the journal arrives.
    Datagram(Box<(u64, Datagram)>),
    /// A node has not responded to `init` in time.
    InitTimeout(usize),
    /// A node that has exited after a disk error restarts.
    Restart(usize),
    /// A node that starts later than the test begins to run.
    DelayedStart(usize),
    /// An event of the owner.
    Owner(E),
    /// An event of the owner, after all other events of the instant.
    OwnerLast(E),
}

/// Takes the events of the earliest instant that is due. Returns the first event, and puts the others into the empty
/// stack `simultaneous`.
///
/// A test that repeats a recorded plan schedules its events in another order than the original test. The sorting makes
/// both tests equal.
pub(super) fn take_due<E>(
    agenda: &mut Agenda<E>,
    now: Instant,
    simultaneous: &mut Vec<Event<E>>,
) -> Option<Event<E>> {
    let (at, first) = agenda.pop_expired(now)?;
    let Some((_, second)) = agenda.pop_expired(at) else { return Some(first) };

    simultaneous.extend([first, second]);
    while let Some((_, event)) = agenda.pop_expired(at) {
        simultaneous.push(event);
    }

    simultaneous.sort_by_key(|event| match event {
        Event::Fault(_) => 0,
        Event::OwnerLast(_) => 2,
        _ => 1,
    });
    simultaneous.reverse();
    simultaneous.pop()
}
