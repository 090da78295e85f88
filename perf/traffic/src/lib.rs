//! Messages of many kinds and handlers for them, for benches, instruction counts and flamegraphs.

mod forms;
pub mod handlers;
pub mod input;
#[allow(missing_docs, reason = "the names are those in the messages")]
pub mod messages;
pub mod state;
#[allow(missing_docs, reason = "the names are those in the messages")]
pub mod store;
