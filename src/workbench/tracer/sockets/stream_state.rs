//! What a Unix socket cannot pass between a node and the tracer: whether a connection has ended in order, or by a reset.

use std::cell::Cell;

use nix::libc;

/// The socket of a node and the tracer's end share this.
#[derive(Default)]
pub(crate) struct StreamState {
    /// Whether the connection stays within its node.
    pub(crate) is_local: bool,
    /// Whether the node has set `SO_LINGER` to 0 s, so that `close` sends a reset.
    pub(crate) aborts: Cell<bool>,
    is_reset: Cell<bool>,
    /// Whether a call has returned the error of the reset.
    is_reported: Cell<bool>,
    has_peer_closed: Cell<bool>,
    has_shut_input: Cell<bool>,
    has_shut_output: Cell<bool>,
}

impl StreamState {
    pub(super) fn new(is_local: bool) -> Self {
        Self { is_local, ..Self::default() }
    }

    /// Notes the node's call of `shutdown`.
    pub(crate) fn note_shutdown(&self, how: i32) {
        if matches!(how, libc::SHUT_RD | libc::SHUT_RDWR) {
            self.has_shut_input.set(true);
        }
        if matches!(how, libc::SHUT_WR | libc::SHUT_RDWR) {
            self.has_shut_output.set(true);
        }
    }

    pub(super) fn note_peer_close(&self) {
        self.has_peer_closed.set(true);
    }

    pub(super) fn note_reset(&self) {
        self.is_reset.set(true);
        // A connection that has ended in both directions has no error.
        self.is_reported.set(self.has_shut_output.get() && self.has_peer_closed.get());
    }

    /// Whether a hang-up of the node's socket is a reset. A socket also hangs up without `close`, when both directions end.
    pub(super) fn is_abort(&self) -> bool {
        let has_input_ended = self.has_shut_input.get() || self.has_peer_closed.get();
        self.aborts.get() && !(self.has_shut_output.get() && has_input_ended)
    }

    pub(super) fn has_shut_output(&self) -> bool {
        self.has_shut_output.get()
    }

    pub(crate) fn is_reset(&self) -> bool {
        self.is_reset.get()
    }

    /// Returns the error of a reset once, as `SO_ERROR` does.
    pub(crate) fn take_error(&self) -> Option<i32> {
        let errno = if self.has_peer_closed.get() { libc::EPIPE } else { libc::ECONNRESET };
        (self.is_reset.get() && !self.is_reported.replace(true)).then_some(errno)
    }

    /// Returns `true` for the one read that fails with `ECONNRESET`. After the peer's close, a read leaves the error.
    pub(crate) fn fails_read(&self) -> bool {
        !self.has_peer_closed.get() && self.take_error().is_some()
    }
}
