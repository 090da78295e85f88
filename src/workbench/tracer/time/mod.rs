//! The clocks and timers that a node sees.

pub(super) mod boot;
mod clock;
pub(super) mod epoch;
mod skew;
pub(super) mod timers;
pub(super) mod vdso;
