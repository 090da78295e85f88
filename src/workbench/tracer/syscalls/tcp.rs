//! Calls on the TCP [sockets of the test](crate::workbench::tracer::sockets).

use std::net::SocketAddr;

use nix::libc;

use super::message::Message;
use crate::workbench::relay::addresses::{Binding, Protocol, Route};
use crate::workbench::relay::{Endpoint, Flow};
use crate::workbench::tracer::action::{Action, failure};
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{is_nonblocking, socket_inode};
use crate::workbench::tracer::sockets::stand_in::Real;
use crate::workbench::tracer::sockets::table::{Kind, Socket};
use crate::workbench::tracer::sockets::{Error, StreamState, sockaddr};

impl Node {
    /// Returns `None` for a socket that is not mapped.
    pub(super) fn listen_mapped(&mut self, index: usize, call: &Call) -> Option<Action> {
        let [fd, ..] = call.args();
        if !self.with_socket(index, call, |socket| matches!(socket.kind, Kind::Bound))? {
            return Some(Action::Make);
        }
        let inode = self.mapped(index, call)?;
        let result = self.begin_listening(index, fd, inode);
        Some(self.conclude(result.map(|()| 0)))
    }

    fn begin_listening(&mut self, index: usize, fd: u64, old: u64) -> Result<(), Error> {
        self.show_processes();
        let binding = self.sockets.lock().table.check_listen(old)?;
        let inode = self.threads[index].replace_by_listener(fd)?;
        let socket = self.sockets.lock().table.release(old).expect("the socket is bound");
        self.sockets.lock().table.bind(Binding { socket: inode, is_listening: true, ..binding })?;
        self.add_socket(index, fd, inode, Socket { kind: Kind::Listener([].into()), ..socket });
        Ok(())
    }

    /// Connects to an address of the test. Returns `None` if the address leads outside.
    pub(super) fn connect_stream(
        &mut self,
        index: usize,
        call: &Call,
        real: Real,
        to: SocketAddr,
    ) -> Option<Action> {
        let [fd, ..] = call.args();
        self.show_processes();
        let node = match self.sockets.lock().table.route(self.number, Protocol::Tcp, to) {
            Route::Node(node) => node,
            Route::Nowhere => return Some(Action::error(libc::ECONNREFUSED)),
            Route::Outside => return None,
        };
        let result = self.open_stream(index, fd, real, Endpoint { node, address: to });

        // Linux has this result also on loopback.
        let is_in_progress = is_nonblocking(self.threads[index].tid, int(fd));
        Some(self.conclude(result.map(|()| if is_in_progress { failure(libc::EINPROGRESS) } else { 0 })))
    }

    fn open_stream(&mut self, index: usize, fd: u64, real: Real, to: Endpoint) -> Result<(), Error> {
        let sockets = self.sockets.clone();
        let mut shared = sockets.lock();
        shared.table.listener(to).ok_or(Error::Errno(libc::ECONNREFUSED))?;
        let local =
            shared.table.get(real.inode).map_or(sockaddr::unspecified(real.is_v6), |bound| bound.local);
        let from = shared.table.source(Endpoint { node: self.number, address: local }, to.address)?;

        let thread = &mut self.threads[index];
        let inode = thread.replace_by_client(fd, &shared.ends.name()?)?;
        let flow = Flow { connection: shared.ends.next_connection(), from, to };
        let state = shared.ends.accept(flow, thread.process)?;
        shared.begin(flow);
        let options = shared.table.release(real.inode).map(|bound| bound.options).unwrap_or_default();
        drop(shared);

        let socket = Socket::new(from, real.is_v6, Kind::Stream(state));
        self.add_socket(index, fd, inode, Socket { peer: Some(to.address), options, ..socket });
        Ok(())
    }

    /// Gives a socket that leaves the test the real address for which it has asked. Returns whether it has made a call.
    pub(super) fn unmap(&mut self, index: usize, fd: u64, real: Real) -> bool {
        let Some(socket) = self.sockets.lock().table.release(real.inode) else { return false };
        // Another test can have the same port.
        let address = sockaddr::encode(SocketAddr::new(socket.local.ip(), 0), real.is_v6);
        let _ = self.threads[index].inject_with_address(libc::SYS_bind, fd, &address);
        true
    }

    /// `accept` and `accept4`.
    pub(super) fn accept(&mut self, index: usize, call: &Call) -> Action {
        let [fd, ..] = call.args();
        // The kernel would return the address of a Unix socket.
        Action::block(&if self.is_mapped(index, call) { call.with_args(&[fd, 0, 0]) } else { *call })
    }

    pub(super) fn finish_accept(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [listener, addr, length, ..] = call.args();
        let tid = self.threads[index].tid;
        let next = |listener: &mut Socket| match &mut listener.kind {
            Kind::Listener(queue) => queue.pop_front(),
            _ => None,
        };
        if let Ok(fd) = u64::try_from(result)
            && let Some(Some(socket)) = self.with_socket(index, call, next)
            && let Some(inode) = socket_inode(tid, int(fd))
        {
            if let Some(peer) = socket.peer.filter(|_| addr != 0) {
                sockaddr::write_result(tid, addr, length, &sockaddr::encode(peer, socket.is_v6));
            }
            let _ = self.threads[index].set_up(fd, listener);
            self.add_socket(index, fd, inode, socket);
        }
        Action::Return(result)
    }

    pub(super) fn shutdown(&mut self, index: usize, call: &Call) -> Action {
        let [_fd, how, ..] = call.args();
        self.with_socket(index, call, |socket| {
            if let Kind::Stream(state) = &socket.kind {
                state.note_shutdown(int(how));
            }
        });
        Action::Make
    }

    /// Handles the entry of a call that writes to a connection.
    pub(super) fn send_on_stream(
        &mut self,
        index: usize,
        call: &Call,
        state: &StreamState,
    ) -> Option<Action> {
        let [fd, buffer, length, flags, addr, _] = call.args();
        match self.threads[index].progress.transferred {
            // The kernel has `EPIPE`, with its signal.
            0 if state.take_error() == Some(libc::ECONNRESET) => {
                return Some(Action::error(libc::ECONNRESET));
            }
            // The rest would cause `SIGPIPE`. The next call reports the reset.
            done @ 1.. if state.is_reset() => return Some(Action::Return(done.cast_signed())),
            _ => {}
        }
        // TCP ignores an address, and a Unix socket refuses it.
        let has_address = call.number() == libc::SYS_sendto && addr != 0;
        if has_address {
            return Some(self.transfer(index, &call.with_args(&[fd, buffer, length, flags, 0, 0])));
        }
        // The peer needs the bytes at the exit of the call, where the other calls always stop.
        let is_write = matches!(call.number(), libc::SYS_write | libc::SYS_writev);
        (is_write && state.is_local).then(|| self.transfer(index, call))
    }

    /// Returns the result of a call that has read from a connection, as TCP has it.
    pub(super) fn finish_stream_read(
        &self,
        index: usize,
        call: &Call,
        state: &StreamState,
        result: i64,
    ) -> i64 {
        let tid = self.threads[index].tid;
        if let Some(name) = Message::read(tid, call, 0).name_length_at {
            memory::write(tid, name, &[0; size_of::<libc::socklen_t>()]);
        }
        if result == 0 && state.fails_read() { failure(libc::ECONNRESET) } else { result }
    }
}
