//! Calls that take effect once, as in RIFL (Lee and others, 2015).
//!
//! **The receiver.** Each attempt has the [name](crate::rpc::name) of its call. [`admission`] looks that name up in
//! [`received`], which has the [`calls`] of each start of a sender. [`ending`] stores the response, and a further attempt gets
//! it. A [`waiting`] handler runs again only if it has had no [`effects`] of its own.
//!
//! **The sender** keeps each [`delivery`] in its [`outbox`] until the receiver has responded. The [`queue`] of a peer chooses
//! the next attempt, and [`sending`] sends it.
//!
//! The tables of both sides are part of the node's log. [`saving`] adds their changes to the commit of the handler's records,
//! in the form of [`journal`].

pub(super) mod admission;
mod calls;
pub(super) mod delivery;
mod effects;
mod ending;
pub(super) mod failed;
pub(super) mod journal;
mod number_map;
pub(super) mod outbox;
mod queue;
pub(super) mod received;
mod saving;
mod sending;
pub(super) mod waiting;
