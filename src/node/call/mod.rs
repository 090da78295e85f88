//! Calls to one node.
//!
//! [`builder`] makes a call with one of the [`callbacks`], and [`future`] a call that is awaited. For both, [`attempts`] sends
//! the request, retries it, and matches its response. The result is an [`outcome`].

pub(super) mod attempts;
pub(super) mod builder;
pub(super) mod callbacks;
pub(super) mod future;
pub(super) mod outcome;
