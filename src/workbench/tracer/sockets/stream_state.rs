//! What a Unix socket cannot pass between a node and the tracer: whether a connection has ended in order, or by a reset.

use std::cell::Cell;

use nix::libc;

/// The socket of a node and the tracer's end share this.
#[derive(Default)]
pub(in crate::workbench::tracer) struct StreamState {
    /// Whether the connection stays within its node.
    pub(in crate::workbench::tracer) is_local: bool,
    /// Whether the node has set `SO_LINGER` to 0 s, so that `close` sends a reset.
    pub(in crate::workbench::tracer) aborts: Cell<bool>,
    /// Whether a reset has arrived, and no call has reported it.
    is_reset: Cell<bool>,
    has_peer_closed: Cell<bool>,
    has_shut_input: Cell<bool>,
    has_shut_output: Cell<bool>,
}

impl StreamState {
    pub(super) fn new(is_local: bool) -> Self {
        Self { is_local, ..Self::default() }
    }

    /// Notes the node's call of `shutdown`.
    pub(in crate::workbench::tracer) fn note_shutdown(&self, how: i32) {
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
    }

    /// Whether a hang-up of the node's socket is a reset. A socket also hangs up without `close`, when both directions end.
    pub(super) fn is_abort(&self) -> bool {
        let has_input_ended = self.has_shut_input.get() || self.has_peer_closed.get();
        self.aborts.get() && !(self.has_shut_output.get() && has_input_ended)
    }

    /// Whether a reset has arrived, and no call has reported it.
    pub(in crate::workbench::tracer) fn is_reset(&self) -> bool {
        self.is_reset.get()
    }

    /// Returns `true` for the one call that fails with `ECONNRESET`. After the peer's close, Linux has only `EPIPE`.
    pub(in crate::workbench::tracer) fn take_reset(&self) -> bool {
        self.is_reset.take() && !self.has_peer_closed.get()
    }
}
