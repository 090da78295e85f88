//! Ends the running tests of this process after a signal. The command line installs the handler.
//!
//! A driver needs no check of its own: its world [is over](World::is_over).

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};

use super::world::World;

/// The latest signal, or 0.
static SIGNAL: LazyLock<Arc<AtomicUsize>> = LazyLock::new(Arc::default);

/// The running tests with their seeds, and the flags that abandon them.
static RUNNING: Mutex<Vec<(u64, Arc<AtomicBool>)>> = Mutex::new(Vec::new());

/// Returns the place in which a handler stores the number of its signal.
pub(crate) fn share_signal() -> Arc<AtomicUsize> {
    Arc::clone(&SIGNAL)
}

/// The signal that has interrupted this process, if there is one.
pub(crate) fn signal() -> Option<i32> {
    i32::try_from(SIGNAL.load(Ordering::SeqCst)).ok().filter(|&signal| signal != 0)
}

/// Runs a test that [`abandon_tests`] can end. After a signal, it does not start the test and returns `None`.
pub(crate) fn run<T>(world: &mut World, drive: impl FnOnce(&mut World) -> T) -> Option<T> {
    // The test is listed first, so that no signal arrives between the check and the entry.
    running().push((world.settings().seed, world.share_is_abandoned()));
    let result = signal().is_none().then(|| drive(world));
    release(world);
    result
}

/// Prevents a later signal from abandoning a test that has ended.
pub(crate) fn release(world: &World) {
    let is_abandoned = world.share_is_abandoned();
    running().retain(|(_, other)| !Arc::ptr_eq(other, &is_abandoned));
}

/// Ends each running test when its current turn is over.
pub(crate) fn abandon_tests() {
    for (_, is_abandoned) in running().iter() {
        is_abandoned.store(true, Ordering::Relaxed);
    }
}

pub(crate) fn running_seeds() -> Vec<u64> {
    running().iter().map(|&(seed, _)| seed).collect()
}

fn running() -> MutexGuard<'static, Vec<(u64, Arc<AtomicBool>)>> {
    RUNNING.lock().expect("no thread panics while it has the lock")
}
