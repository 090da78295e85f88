//! Calls that take effect once, as in RIFL (Lee and others, 2015).
//!
//! Each attempt has the [name](crate::rpc::name) of its call. [`admission`] looks that name up in [`received`], which has an
//! entry for each call that its sender still awaits. A further attempt gets the stored response. The sender keeps each
//! [`delivery`] in its [`outbox`] until the receiver has responded.
//!
//! Both tables are part of the node's log. [`saving`] adds their changes to the commit of the handler's records, in the
//! form of [`journal`].

pub(super) mod admission;
mod delivery;
pub(super) mod failed;
pub(super) mod journal;
mod number_map;
pub(super) mod outbox;
pub(super) mod received;
mod saving;
