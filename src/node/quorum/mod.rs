//! Calls to several nodes that need only some responses.
//!
//! [`builder`] fills a [`tally`], which stays in the [`table`] while [`voting`] sends the requests and counts the responses.
//! The result is [`votes`].

pub(super) mod builder;
pub(super) mod table;
pub(super) mod tally;
pub(super) mod votes;
pub(super) mod voting;
