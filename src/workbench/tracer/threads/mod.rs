//! The threads of a node: their states, their turns, and what they wait for.

mod awaited;
mod blocked;
pub(super) mod busy;
pub(super) mod effort;
mod kill;
mod schedule;
mod stops;
pub(super) mod thread;
