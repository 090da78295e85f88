//! Messages of many kinds and handlers for them, for benches, instruction counts and flamegraphs.

pub mod behaviour;
mod forms;
pub mod handlers;
pub mod input;
#[allow(missing_docs, reason = "the names are those in the messages")]
pub mod messages;
#[allow(missing_docs, reason = "the names are those in the messages")]
pub mod recorded;
pub mod state;
#[allow(missing_docs, reason = "the names are those in the messages")]
pub mod store;
