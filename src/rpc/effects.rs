//! Counts the possible effects of each open request, for the code of its error.
//!
//! An effect is a record, a one-way message, or a call that is no read of a service. A call counts from the moment at which
//! it is sent, until it fails with a definite error. A background task can still send after its request has failed, so it
//! counts while it runs.
//!
//! All code runs for an [`Origin`]: a handler for its request, and a task, closure, callback or one-shot timer for the origin
//! of the code that has started it.

use crate::burst::CAPACITY_KEPT;
use crate::wire::error::{ErrorCode, RpcError};

/// The request for which code runs. After the response to that request, its effects are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    slot: u32,
    /// Distinguishes the requests that have used the slot.
    serial: u32,
}

impl Origin {
    /// The origin of code that runs for no request, such as a periodic timer.
    pub const NONE: Self = Self { slot: NO_SLOT, serial: 0 };
}

impl Default for Origin {
    fn default() -> Self {
        Self::NONE
    }
}

const NO_SLOT: u32 = u32::MAX;

/// The effects of the deferred requests, and of the request in the handler.
#[derive(Debug)]
pub(crate) struct Effects {
    /// The origin of the code that runs.
    pub(crate) current: Origin,
    /// The newest request. The next request reuses its slot, so [`keep`](Self::keep) replaces that slot.
    handled: Origin,
    slots: Vec<Slot>,
    /// The first vacant slot, or [`NO_SLOT`].
    vacant: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct Slot {
    serial: u32,
    /// In a vacant slot, the next one.
    next_vacant: u32,
    count: u32,
    /// Number of background tasks that run.
    tasks: u32,
}

impl Effects {
    pub(crate) fn new() -> Self {
        let handled = Origin { slot: 0, serial: 0 };
        Self { current: Origin::NONE, handled, slots: vec![Slot::default()], vacant: NO_SLOT }
    }

    /// Makes a new request the current origin.
    #[inline(always)]
    pub(crate) fn start_request(&mut self) {
        self.handled.serial = self.handled.serial.wrapping_add(1);
        self.current = self.handled;
    }

    /// Keeps the effects of the request in the handler until [`release`](Self::release), and returns its origin.
    #[inline(always)]
    pub(crate) fn keep(&mut self) -> Origin {
        let origin = self.handled;
        self.slot(origin);
        match self.slots.get(self.vacant as usize) {
            Some(slot) => (self.handled.slot, self.vacant) = (self.vacant, slot.next_vacant),
            None => self.grow(),
        }
        origin
    }

    #[cold]
    fn grow(&mut self) {
        self.handled.slot =
            u32::try_from(self.slots.len()).expect("fewer than four billion requests are open");
        self.slots.push(Slot::default());
    }

    /// Frees the slot of a kept request.
    #[inline(always)]
    pub(crate) fn release(&mut self, origin: Origin) {
        self.slots[origin.slot as usize].next_vacant = self.vacant;
        self.vacant = origin.slot;
    }

    /// Frees the memory of a burst of requests, unless one is kept. No handler may run.
    #[inline(always)]
    pub(crate) fn shrink(&mut self, is_any_kept: impl FnOnce() -> bool) {
        if self.slots.len() > CAPACITY_KEPT + 1 && !is_any_kept() {
            *self = Self { handled: Origin { slot: 0, ..self.handled }, ..Self::new() };
        }
    }

    /// Counts an effect of the code that runs.
    #[inline(always)]
    pub(crate) fn add(&mut self) {
        self.add_for(self.current);
    }

    #[inline(always)]
    pub(crate) fn add_for(&mut self, origin: Origin) {
        if let Some(slot) = self.slot(origin) {
            slot.count = slot.count.saturating_add(1);
        }
    }

    /// Removes the effect of a call that has failed with a definite error.
    pub(crate) fn retract(&mut self, origin: Origin) {
        if let Some(slot) = self.slot(origin) {
            slot.count = slot.count.saturating_sub(1);
        }
    }

    #[inline]
    pub(crate) fn start_task(&mut self, origin: Origin) {
        if let Some(slot) = self.slot(origin) {
            slot.tasks += 1;
        }
    }

    #[inline]
    pub(crate) fn end_task(&mut self, origin: Origin) {
        if let Some(slot) = self.slot(origin) {
            slot.tasks = slot.tasks.saturating_sub(1);
        }
    }

    /// Counts the running tasks of a request as effects, because the code that has started them fails.
    ///
    /// The response to a deferred request can come from such a task, so it does not count them.
    pub(crate) fn add_tasks(&mut self, origin: Origin) {
        if let Some(slot) = self.slot(origin) {
            slot.count = slot.count.saturating_add(slot.tasks);
        }
    }

    /// Returns the error for the response to a request, if `error` would make a false promise.
    pub(crate) fn replace_error(&mut self, origin: Origin, error: &RpcError) -> Option<RpcError> {
        let has_effect = self.slot(origin)?.count > u32::from(error.is_counted_as_effect);
        (has_effect && error.has_inherited_promise()).then(|| {
            RpcError::new(
                ErrorCode::TIMEOUT,
                format!("the request may have had an effect, and then got {error}"),
            )
        })
    }

    /// Returns the slot of a request that has no response yet. Most requests never use theirs, so the first use clears it.
    #[inline(always)]
    fn slot(&mut self, origin: Origin) -> Option<&mut Slot> {
        let slot = self.slots.get_mut(origin.slot as usize)?;
        if slot.serial != origin.serial {
            if origin != self.handled {
                return None;
            }
            *slot = Slot { serial: origin.serial, ..Slot::default() };
        }
        Some(slot)
    }
}

/// Whether a request of this type has no effect on a service.
#[inline(always)]
pub(crate) const fn is_read(kind: &[u8]) -> bool {
    matches!(kind, b"read" | b"ts")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_leaves_no_memory_and_no_valid_origin() {
        let mut effects = Effects::new();
        let keep = |_| {
            effects.start_request();
            effects.keep()
        };
        let origins: Vec<_> = (0..=CAPACITY_KEPT).map(keep).collect();
        effects.shrink(|| true);
        for &origin in &origins {
            effects.release(origin);
        }
        effects.shrink(|| false);
        assert_eq!(effects.slots.capacity(), 1);

        effects.start_request();
        assert!(origins.iter().all(|&origin| effects.slot(origin).is_none()));
    }
}
