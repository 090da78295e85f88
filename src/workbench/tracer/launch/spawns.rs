//! Keeps the start of a process apart from the work of other threads with sockets.
//!
//! Until a new process has loaded its program, it has a copy of each descriptor of all tests. A socket that is closed
//! meanwhile stays open, and its peer would see the end at a time that depends on the machine.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

static LOCK: RwLock<()> = RwLock::new(());

/// Without sockets, starts need not wait for each other.
static HAS_SOCKETS: AtomicBool = AtomicBool::new(false);

/// While the guard exists, no new process has a copy of a descriptor.
pub(in crate::workbench::tracer) fn exclude() -> RwLockReadGuard<'static, ()> {
    HAS_SOCKETS.store(true, Ordering::Relaxed);
    LOCK.read().unwrap_or_else(PoisonError::into_inner)
}

/// The guard has to exist until the new process runs its program.
pub(in crate::workbench::tracer) fn begin() -> Option<RwLockWriteGuard<'static, ()>> {
    HAS_SOCKETS.load(Ordering::Relaxed).then(|| LOCK.write().unwrap_or_else(PoisonError::into_inner))
}
