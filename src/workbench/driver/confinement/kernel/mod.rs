//! What Linux enforces.

mod files;
mod network;
mod watch;

use std::io;
use std::path::PathBuf;

pub(super) use self::files::lacks;
pub(super) use self::network::enter_own_network;
pub(super) use self::watch::Watch;
use super::permissions::Network;

/// Restricts this thread and its later processes.
pub(super) fn restrict_thread(
    writable: &[PathBuf],
    readable: &[PathBuf],
    has_shared_memory: bool,
    network: Network,
) -> io::Result<()> {
    files::restrict_thread(writable, readable, has_shared_memory, network)?;
    network::restrict_thread(network)
}
