//! Calls on the TCP [sockets of the test](crate::workbench::tracer::sockets).

use std::net::{Shutdown, SocketAddr};

use nix::libc;

use super::message::{Message, send_flags};
use crate::workbench::relay::addresses::{Binding, Protocol, Route};
use crate::workbench::relay::connection::{Connect, Connection, Failure, SharedConnection, State};
use crate::workbench::relay::{Endpoint, Flow};
use crate::workbench::tracer::action::{Action, failure};
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{is_nonblocking, socket_inode};
use crate::workbench::tracer::sockets::options::{self, Options};
use crate::workbench::tracer::sockets::stand_in::Real;
use crate::workbench::tracer::sockets::table::{Kind, Socket};
use crate::workbench::tracer::sockets::{Error, sockaddr};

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
        let options = self.options_of(old);
        let inode = self.threads[index].replace_by_listener(fd, &options)?;
        let socket = self.sockets.lock().table.release(old).expect("the socket is bound");
        self.sockets.lock().table.bind(Binding { socket: inode, is_listening: true, ..binding })?;
        self.add_socket(index, fd, inode, Socket { kind: Kind::Listener([].into()), options, ..socket });
        self.hand_over(index, fd, old)
    }

    /// Takes the options of a TCP socket for its replacement.
    fn options_of(&mut self, inode: u64) -> Options {
        let mut options = self.early_options.take(inode);
        options.extend(self.sockets.lock().table.get(inode).iter().flat_map(|bound| &bound.options));
        options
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
        let route = self.sockets.lock().table.route(self.number, Protocol::Tcp, to);
        let own = Endpoint { node: self.number, address: to };
        let (to, listener) = match route {
            Route::Node(node) if node == own.node => (own, self.sockets.lock().table.listener(own)),
            Route::Node(node) => (Endpoint { node, ..own }, None),
            Route::Nowhere => (own, None),
            Route::Outside => return None,
        };

        let is_blocking = !is_nonblocking(self.threads[index].tid, int(fd));
        if is_blocking && to == own && listener.is_none() {
            return Some(Action::error(libc::ECONNREFUSED));
        }
        Some(match self.open_stream(index, fd, real, to, listener) {
            Err(error) => self.conclude(Err(error)),
            // Linux has this result also on loopback.
            Ok(_) if !is_blocking => Action::error(libc::EINPROGRESS),
            Ok(stream) if to == own => self.connect_again(index, call, &stream),
            Ok(_) => {
                self.threads[index].progress.begins_handshake = true;
                self.threads[index].progress.connecting = self.mapped(index, call);
                self.set_socket_deadline(index);
                Action::Rewind
            }
        })
    }

    /// Begins a handshake. `listener` is the node's own one, if the connection leads to it.
    fn open_stream(
        &mut self,
        index: usize,
        fd: u64,
        real: Real,
        to: Endpoint,
        listener: Option<u64>,
    ) -> Result<SharedConnection, Error> {
        let sockets = self.sockets.clone();
        let bound = sockets.lock().table.get(real.inode).map(|socket| socket.local);
        let address = bound.unwrap_or(sockaddr::unspecified(real.is_v6));
        let from = sockets.lock().table.source(Endpoint { node: self.number, address }, to.address.ip())?;
        let options = self.options_of(real.inode);

        let (thread, mut shared) = (&mut self.threads[index], sockets.lock());
        let inode = thread.replace_by_client(fd, &shared.ends.name()?, &options, listener.is_none())?;
        let flow = Flow { connection: shared.ends.next_connection(), from, to };
        let connection = Connection::client(shared.ends.now, flow, options::settings(&options));
        let end = shared.ends.accept(thread.process)?;
        let stream = shared.ends.insert(end, connection)?;
        shared.begin(flow, listener);
        shared.table.release(real.inode);
        drop(shared);

        let socket = Socket::new(from, real.is_v6, Kind::Stream(stream.clone()));
        self.add_socket(index, fd, inode, Socket { peer: Some(to.address), bound, options, ..socket });
        self.hand_over(index, fd, real.inode).map(|()| stream)
    }

    /// Handles a `connect` for a socket that has begun a handshake, in the same call or in an earlier one.
    pub(super) fn connect_again(&mut self, index: usize, call: &Call, stream: &SharedConnection) -> Action {
        let [fd, ..] = call.args();
        let thread = &self.threads[index];
        let result = stream.borrow_mut().connect();
        match result {
            Connect::Pending if thread.progress.begins_handshake => {
                Action::Block { timed_out: failure(libc::EINPROGRESS) }
            }
            Connect::Pending if is_nonblocking(thread.tid, int(fd)) => Action::error(libc::EALREADY),
            Connect::Pending => {
                self.threads[index].progress.connecting = self.mapped(index, call);
                Action::Block { timed_out: failure(libc::EALREADY) }
            }
            // The call of another thread can end first.
            Connect::Redundant if !thread.progress.is_repeated => Action::error(libc::EISCONN),
            Connect::Succeeded | Connect::Redundant => Action::Return(0),
            Connect::Failed => {
                let errno = stream.borrow_mut().take_error().map_or(libc::ECONNABORTED, errno);
                let result = self.unconnect(index, call);
                self.conclude(result.map(|()| failure(errno)))
            }
        }
    }

    /// Gives a socket the state that it had before a failed `connect`, so that it can connect again.
    fn unconnect(&mut self, index: usize, call: &Call) -> Result<(), Error> {
        let [fd, ..] = call.args();
        let old = self.mapped(index, call).expect("it has a stream");
        let Socket { is_v6, bound, options, .. } =
            self.sockets.lock().table.release(old).expect("it is mapped");

        let inode = self.threads[index].replace_by_real(fd, is_v6, &options)?;
        self.keep_early_options(inode, options);
        self.hand_over(index, fd, old)?;
        bound.map_or(Ok(()), |address| {
            self.map(index, fd, Real { inode, protocol: Protocol::Tcp, is_v6 }, address)
        })
    }

    /// Takes the error of a connection, as `SO_ERROR` does. After an error, the thread can only finish its call.
    pub(super) fn take_error(&mut self, index: usize, fd: u64, stream: &SharedConnection) -> Option<i32> {
        let error = stream.borrow_mut().take_error()?;
        if stream.borrow().state() == State::Failed {
            self.threads[index].clear_error(fd);
        }
        Some(errno(error))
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
            let _ = self.threads[index].set_up(fd, listener, &socket.options);
            self.add_socket(index, fd, inode, socket);
        }
        Action::Return(result)
    }

    pub(super) fn shutdown(&mut self, index: usize, call: &Call) -> Action {
        let [_fd, how, ..] = call.args();
        let how = match int(how) {
            libc::SHUT_RD => Shutdown::Read,
            libc::SHUT_WR => Shutdown::Write,
            libc::SHUT_RDWR => Shutdown::Both,
            _ => return Action::Make,
        };
        let Some(Some(stream)) = self.with_socket(index, call, |socket| socket.stream()) else {
            return Action::Make;
        };
        if stream.borrow().state() == State::Failed {
            return Action::error(libc::ENOTCONN);
        }
        let flow = stream.borrow().flow;
        self.sockets.lock().shut_down(flow, how);
        Action::Make
    }

    /// Handles the entry of a call that writes to a connection.
    pub(super) fn send_on_stream(
        &mut self,
        index: usize,
        call: &Call,
        stream: &SharedConnection,
    ) -> Option<Action> {
        let [fd, buffer, length, flags, addr, _] = call.args();
        let thread = &self.threads[index];
        if stream.borrow().is_opening() {
            let may_wait = send_flags(call) & libc::MSG_DONTWAIT == 0 && !is_nonblocking(thread.tid, int(fd));
            let timed_out = failure(libc::EAGAIN);
            return Some(if may_wait { Action::Block { timed_out } } else { Action::Return(timed_out) });
        }
        match thread.progress.transferred {
            0 => {
                // The kernel has `EPIPE`, with its signal.
                if let Some(errno) = self.take_error(index, fd, stream).filter(|&errno| errno != libc::EPIPE)
                {
                    return Some(Action::error(errno));
                }
            }
            // The rest would cause `SIGPIPE`. The next call reports the error.
            done if stream.borrow().is_broken() => return Some(Action::Return(done.cast_signed())),
            _ => {}
        }
        // TCP ignores an address, and a Unix socket refuses it.
        let has_address = call.number() == libc::SYS_sendto && addr != 0;
        if has_address {
            return Some(self.transfer(index, &call.with_args(&[fd, buffer, length, flags, 0, 0])));
        }
        // The peer needs the bytes at the exit of the call, where the other calls always stop.
        let is_write = matches!(call.number(), libc::SYS_write | libc::SYS_writev);
        (is_write && stream.borrow().is_local()).then(|| self.transfer(index, call))
    }

    /// Returns the result of a call that has read from a connection, as TCP has it.
    pub(super) fn finish_stream_read(
        &self,
        index: usize,
        call: &Call,
        stream: &SharedConnection,
        result: i64,
    ) -> i64 {
        let tid = self.threads[index].tid;
        if let Some(name) = Message::read(tid, call, 0).name_length_at {
            memory::write(tid, name, &[0; size_of::<libc::socklen_t>()]);
        }
        let error = (result == 0).then(|| stream.borrow_mut().take_read_error()).flatten();
        error.map_or(result, |error| failure(errno(error)))
    }
}

const fn errno(failure: Failure) -> i32 {
    match failure {
        Failure::Refused => libc::ECONNREFUSED,
        Failure::TimedOut => libc::ETIMEDOUT,
        Failure::Reset => libc::ECONNRESET,
        Failure::BrokenPipe => libc::EPIPE,
    }
}
