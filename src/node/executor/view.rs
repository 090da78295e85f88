//! The part of a node's state that async code reads at once, without a command.

use std::cell::{Cell, RefCell};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::time::Instant;

/// The state that a node shares with its [handles](crate::node::Handle).
pub(in crate::node) struct View {
    /// The value of [`Context::now`](crate::node::Context::now).
    pub(in crate::node) now: Cell<Instant>,
    pub(in crate::node) date: Cell<Date>,
    /// The text of the latest panic, for the requests and tasks that it has ended.
    pub(in crate::node) last_panic: RefCell<String>,
}

/// The source of [`Context::date`](crate::node::Context::date).
#[derive(Clone, Copy)]
pub(crate) enum Date {
    /// The date advances with the node's time. This is its value at [`Instant::START`], as Unix time in microseconds.
    Since(u64),
    /// A function reads the date, which can jump at any time.
    Read(fn() -> SystemTime),
}

impl View {
    pub(in crate::node) fn new() -> Self {
        Self { now: Instant::START.into(), date: Date::Since(0).into(), last_panic: RefCell::default() }
    }

    pub(in crate::node) fn read_date(&self) -> SystemTime {
        match self.date.get() {
            Date::Since(start) => {
                UNIX_EPOCH + Duration::from_micros(start.saturating_add(self.now.get().as_micros()))
            }
            Date::Read(read) => read(),
        }
    }
}
