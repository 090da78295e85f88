//! Pending calls, retry policies and circuit breakers.

mod attempts;
pub mod breaker;
pub(crate) mod pending;
pub mod retry;
