//! Calls to one node.
//!
//! [`builder`] makes a call with one of the [`callbacks`], and [`future`] a call that is awaited. For both, [`attempts`] sends
//! the request, retries it, and matches its response. The result is an [`outcome`].
//!
//! A [`guarded`] call has a name, or a peer whose [`health`] the node observes.

pub(super) mod attempts;
pub(super) mod builder;
pub(super) mod callbacks;
pub(super) mod future;
pub(super) mod guarded;
mod health;
pub(super) mod outcome;
