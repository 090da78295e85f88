//! Keeps the start of a process apart from the work of other threads with sockets.
//!
//! Until a new process has loaded its program, it has a copy of each descriptor of all tests. A socket that is closed
//! meanwhile stays open, and its peer would see the end at a time that depends on the machine.

use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

pub(crate) static SPAWNS: Spawns = Spawns::new();

pub(crate) struct Spawns {
    /// Whether a test has used a socket. Until then, starts need not wait for each other.
    has_sockets: RwLock<bool>,
}

/// The guard of a start.
#[expect(dead_code, reason = "the guards are only dropped")]
pub(crate) enum Start<'a> {
    Shared(RwLockReadGuard<'a, bool>),
    Alone(RwLockWriteGuard<'a, bool>),
}

impl Spawns {
    const fn new() -> Self {
        Self { has_sockets: RwLock::new(false) }
    }

    /// While the guard exists, no new process has a copy of a descriptor.
    pub(crate) fn exclude(&self) -> RwLockReadGuard<'_, bool> {
        if !*self.read() {
            *self.write() = true;
        }
        self.read()
    }

    /// The guard has to exist until the new process runs its program.
    pub(crate) fn begin(&self) -> Start<'_> {
        let has_sockets = self.read();
        if !*has_sockets {
            return Start::Shared(has_sockets);
        }
        drop(has_sockets);
        Start::Alone(self.write())
    }

    fn read(&self) -> RwLockReadGuard<'_, bool> {
        self.has_sockets.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, bool> {
        self.has_sockets.write().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::thread;
    use std::time::Duration;

    use super::*;

    #[test]
    fn without_sockets_starts_overlap() {
        let spawns = Spawns::new();
        let _first = spawns.begin();
        assert!(thread::scope(|scope| scope
            .spawn(|| matches!(spawns.begin(), Start::Shared(_)))
            .join()
            .unwrap()));
    }

    #[test]
    fn the_first_socket_and_later_ones_wait_for_a_start() {
        let spawns = Spawns::new();
        for _ in 0..2 {
            let (sender, receiver) = mpsc::channel();
            thread::scope(|scope| {
                let start = spawns.begin();
                scope.spawn(|| sender.send(*spawns.exclude()));
                assert!(receiver.recv_timeout(Duration::from_millis(50)).is_err());
                drop(start);
                assert_eq!(receiver.recv(), Ok(true));
            });
        }
    }
}
