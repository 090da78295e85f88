//! The messages that a node sends.
//!
//! A [`message`] is built in the output, from the header of the [`writer`] and its [`fields`]. A [`deferred`] request gets one
//! of the [`responses`] later, such as the [`answer`] of async code. [`one_way`] recognises a response that no code gets.
//! A [`late`] response is dropped.

pub(super) mod answer;
pub(super) mod deferred;
pub(super) mod fields;
pub(super) mod message;
pub(super) mod one_way;
pub(super) mod responses;
pub(super) mod writer;
