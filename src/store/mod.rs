//! The durable log: records that a handler persists, and recovers at its next start.
//!
//! A handler appends records with [`Context::persist`](crate::Context::persist). The node collects the records of a turn.
//! The reactor commits them together with [`Store::commit`], and then sends the messages of the turn.

mod backend;
mod blocks;
mod database;
mod error;
mod folder;
mod header;
mod mark;
mod memory;
mod names;
mod owner;
mod record;
#[cfg(test)]
mod simulated_disk;
mod staged;
mod tables;
#[cfg(test)]
mod tests;

#[cfg(unix)]
pub(crate) use self::backend::log_error;
pub use self::backend::{Store, StoreError, TakeRecord};
pub use self::folder::Folder;
pub use self::memory::Memory;
pub(crate) use self::record::check_readable;
pub use self::record::{BadRecord, Records, parse_record};
