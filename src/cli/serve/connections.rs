//! Accepts connections, and gives each a thread. Idle connections do not keep others waiting.

use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

/// Maximum open connections. A browser opens up to six, and macOS gives a process 256 file descriptors.
const CONNECTIONS_MAX: usize = 100;

/// Time that a connection has for its request before a new connection can replace it.
const GRACE: Duration = Duration::from_millis(500);

/// Pause while all connections are busy, and after a failed `accept`, whose cause may last.
const PAUSE: Duration = Duration::from_millis(20);

pub(super) struct Connection {
    pub(super) stream: TcpStream,
    /// Whether a request has arrived, and its response is not written yet.
    pub(super) is_busy: AtomicBool,
    opened: Instant,
}

/// Handles connections until a signal ends the process.
pub(super) fn accept_all(listener: &TcpListener, handle: impl Fn(&Connection) + Sync) {
    let handle = &handle;
    thread::scope(|scope| {
        let mut open = Vec::new();
        for stream in listener.incoming() {
            let Ok(stream) = stream else {
                thread::sleep(PAUSE);
                continue;
            };
            make_room(&mut open);

            let connection = Arc::new(Connection { stream, is_busy: false.into(), opened: Instant::now() });
            open.push(Arc::downgrade(&connection));
            // Without a thread, the connection is closed.
            let _ = thread::Builder::new().spawn_scoped(scope, move || handle(&connection));
        }
    });
}

/// Waits until there is room for one more connection. Closes the oldest idle one if necessary.
fn make_room(open: &mut Vec<Weak<Connection>>) {
    let is_idle = |connection: Arc<Connection>| {
        !connection.is_busy.load(Ordering::Relaxed) && connection.opened.elapsed() > GRACE
    };
    loop {
        open.retain(|connection| connection.strong_count() > 0);
        if open.len() < CONNECTIONS_MAX {
            return;
        }
        if let Some(index) = open.iter().position(|connection| connection.upgrade().is_some_and(is_idle)) {
            if let Some(oldest) = open.remove(index).upgrade() {
                // The peer may have closed it.
                let _ = oldest.stream.shutdown(Shutdown::Both);
            }
            return;
        }
        thread::sleep(PAUSE);
    }
}
