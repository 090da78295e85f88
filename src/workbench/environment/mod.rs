//! The environment of the nodes: network, faults, services, disks, the journal, and their settings.

pub(crate) mod disk;
pub(crate) mod draw;
pub mod fault;
mod fault_syntax;
pub mod journal;
pub mod limits;
#[doc(hidden)]
pub mod nemesis;
pub mod network;
mod partition;
pub(crate) mod scenario;
pub mod settings;

/// Maelstrom's services `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso`.
#[doc(hidden)]
pub mod services {
    pub use crate::services::{Service, Services};
}
