//! What the runtime of Go needs.

pub(super) mod collector;
pub(super) mod environment;
pub(super) mod monitor;
