//! Calls to one node.
//!
//! [`builder`] makes a call with one of the [`callbacks`], and [`future`] a call that is awaited. For both, [`attempts`] sends
//! the request, retries it, and matches its response. The result is an [`outcome`].
//!
//! A [`guarded`] call has a name, or a peer whose [`health`] the node observes. Its attempts are [`held`] while that peer
//! is down.

pub(super) mod attempts;
pub(super) mod builder;
pub(super) mod callbacks;
pub(super) mod future;
pub(super) mod guarded;
mod health;
mod held;
pub(super) mod outcome;
