//! Decides whether a call concerns a socket of the test, and keeps real time out of the calls on other sockets.

use std::net::SocketAddr;

use nix::libc;

use super::message::{Direction, Message, is_fast_open, receive_flags};
use crate::workbench::relay::addresses::{Protocol, Route};
use crate::workbench::relay::connection::State;
use crate::workbench::tracer::action::{Action, failure};
use crate::workbench::tracer::arch::{Call, int, to_arg};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory::{self, Buffer, TIME_BYTES};
use crate::workbench::tracer::sockets::sockaddr;
use crate::workbench::tracer::sockets::stand_in::Real;
use crate::workbench::tracer::sockets::table::Kind;
use crate::workbench::tracer::threads::thread::{NEVER, NO_SOCKET_TIMEOUT};

impl Node {
    /// Allows only connections to this machine, because other machines do not run in virtual time.
    pub(super) fn connect(&mut self, index: usize, call: &Call) -> Action {
        let [socket, address, length, ..] = call.args();
        // If another thread has closed the descriptor, it can belong to a new socket, which must not connect.
        if self.threads[index]
            .progress
            .connecting
            .is_some_and(|inode| self.mapped(index, call) != Some(inode))
        {
            return Action::error(libc::ECONNABORTED);
        }
        let address = sockaddr::read(self.threads[index].tid, address, length);
        if let Some(action) = self.connect_mapped(index, call, address) {
            return action;
        }

        let attempt = Action::Try { call: *call, deadline: NEVER, timed_out: failure(libc::EINPROGRESS) };
        let Some(address) = address else { return attempt };
        if sockaddr::destination(address).is_some() {
            if self.threads[index].progress.is_repeated { attempt } else { self.disable_delay(index, socket) }
        } else if address.port() == sockaddr::DNS_PORT {
            // Some programs look up their host name at the start, but work without a response.
            Action::error(libc::ENETUNREACH)
        } else {
            Action::Refuse("a connection to another machine")
        }
    }

    /// Returns `None` if the kernel has to make the call.
    fn connect_mapped(&mut self, index: usize, call: &Call, address: Option<SocketAddr>) -> Option<Action> {
        let [fd, ..] = call.args();
        if let Some(Some(stream)) = self.with_socket(index, call, |socket| socket.stream()) {
            return Some(self.connect_again(index, call, &stream));
        }
        if self.with_socket(index, call, |socket| matches!(socket.kind, Kind::Listener(_))) == Some(true) {
            return Some(Action::error(libc::EISCONN));
        }
        let real = Real::examine(self.threads[index].tid, int(fd))?;
        let to = address.and_then(sockaddr::destination);
        let route = to.or(address).map(|to| match real.protocol {
            Protocol::Tcp => self.sockets.lock().table.approach(self.number, Protocol::Tcp, to),
            // This call sends nothing: `getaddrinfo` makes it to sort its results.
            Protocol::Udp => self.sockets.lock().table.checked_route(self.number, Protocol::Udp, to),
        });
        if let Some(Err(error)) = route {
            return Some(self.conclude(Err(error)));
        }
        let Some(to) = to else {
            let local = self.with_socket(index, call, |socket| {
                socket.peer = None;
                matches!(socket.kind, Kind::Datagram(_)).then_some(socket.local)
            })??;
            // An address begins with its family, which has 16 bits.
            let family = memory::read_u32(self.threads[index].tid, call.args()[1]) as u16;
            let result =
                (i32::from(family) == libc::AF_UNSPEC).then(|| self.disconnect(index, call, local, real))?;
            return Some(self.conclude(result));
        };

        if to.is_ipv6() && !real.is_v6 {
            return None;
        }
        match real.protocol {
            Protocol::Udp => Some(self.connect_datagrams(index, call, real, to)),
            // The kernel has begun this connection.
            Protocol::Tcp if self.threads[index].progress.restart_code.is_some() => None,
            Protocol::Tcp => self
                .connect_stream(index, call, real, to)
                .or_else(|| self.unmap(index, fd, real).then(|| self.disable_delay(index, fd))),
        }
    }

    /// Notes the peer of a connection that the kernel has made, if a program outside the test has accepted it.
    pub(super) fn note_outside_peer(&mut self, index: usize, fd: u64, name: Buffer) {
        let thread = &mut self.threads[index];
        // On loopback, the handshake ends within the call, also if its result is `EINPROGRESS`.
        if let Some(to) = sockaddr::read(thread.tid, name.addr, name.length).and_then(sockaddr::destination)
            && self.sockets.lock().table.route(self.number, Protocol::Tcp, to) == Route::Outside
            && Real::examine(thread.tid, int(fd)).is_some_and(|real| real.protocol == Protocol::Tcp)
            && thread.real_address(libc::SYS_getpeername, fd).is_ok()
        {
            self.sockets.lock().table.incidents.note_peer(self.number, Protocol::Tcp, to);
        }
    }

    /// Handles the entry of a call that sends or receives. Returns `None` if the call needs no change.
    pub(super) fn begin_socket_transfer(&mut self, index: usize, call: &Call) -> Option<Action> {
        let direction = Direction::of(call)?;
        // The other calls always stop at their exit.
        let is_read = matches!(call.number(), libc::SYS_read | libc::SYS_readv);
        let may_have_address =
            matches!(call.number(), libc::SYS_sendto | libc::SYS_sendmsg | libc::SYS_sendmmsg);
        let Some(stream) = self.with_socket(index, call, |socket| socket.stream()) else {
            return may_have_address.then(|| self.send_datagrams(index, call)).flatten();
        };
        let Some(stream) = stream else {
            return match direction {
                _ if self.follow_peer(index, call) => Some(Action::Rewind),
                Direction::Send => self.send_datagrams(index, call),
                Direction::Receive => is_read.then(|| Action::block(call)),
            };
        };

        self.pump();
        match direction {
            Direction::Send => self.send_on_stream(index, call, &stream),
            // A Unix socket would return its data.
            Direction::Receive if receive_flags(call) & libc::MSG_ERRQUEUE != 0 => {
                Some(Action::error(libc::EAGAIN))
            }
            Direction::Receive if stream.borrow().state() == State::Failed => {
                let errno = self.take_error(index, call.args()[0], &stream);
                Some(errno.map_or(Action::Return(0), Action::error))
            }
            Direction::Receive => (is_read && stream.borrow().is_broken()).then(|| Action::block(call)),
        }
    }

    /// Returns the result of a call, as a socket of the internet has it.
    pub(super) fn finish_socket_transfer(&mut self, index: usize, call: &Call, result: i64) -> i64 {
        if is_fast_open(call) {
            let name = Message::read(self.threads[index].tid, call, 0).name;
            self.note_outside_peer(index, call.args()[0], name);
        }
        if Direction::of(call) == Some(Direction::Send) && result > 0 {
            self.pump();
        }
        let is_receive = result >= 0 && Direction::of(call) == Some(Direction::Receive);
        let Some(inode) = is_receive.then(|| self.mapped(index, call)).flatten() else { return result };
        if let Some(Kind::Stream(stream)) = self.sockets.lock().table.get(inode).map(|socket| &socket.kind) {
            return self.finish_stream_read(index, call, stream, result);
        }
        self.finish_datagram_read(index, call, inode, result);
        result
    }

    /// Accepted sockets inherit the options of this one.
    pub(super) fn listen(&mut self, index: usize, call: &Call) -> Action {
        let [socket, ..] = call.args();
        if let Some(action) = self.listen_mapped(index, call) {
            return action;
        }
        if self.threads[index].progress.is_repeated {
            return Action::Make;
        }

        // A port that the kernel chose would be one of the machine, to which the address of the node does not lead.
        let real =
            Real::examine(self.threads[index].tid, int(socket)).filter(|real| real.protocol == Protocol::Tcp);
        if let Some(real) = real
            && self.threads[index].real_port(socket).is_ok_and(|port| port == 0)
            && let Err(error) = self.map(index, socket, real, sockaddr::unspecified(real.is_v6))
        {
            return self.conclude(Err(error));
        }
        self.disable_delay(index, socket)
    }

    /// Sets `TCP_NODELAY` before a call. Without it, a small write can wait for a timer that runs in real time.
    fn disable_delay(&mut self, index: usize, socket: u64) -> Action {
        let thread = &mut self.threads[index];
        let value = thread.call().scratch();
        memory::write_words(thread.tid, value, [1]);

        let args =
            [socket, to_arg(libc::IPPROTO_TCP), to_arg(libc::TCP_NODELAY), value, size_of::<i32>() as u64];
        // Other kinds of sockets do not have the option.
        let _ = thread.inject(libc::SYS_setsockopt, &args);
        thread.deadline = NEVER;
        Action::Rewind
    }

    /// Sets the deadline of a thread's call from the timeout of its socket.
    ///
    /// Returns `false` if the call has no socket. Otherwise, the thread has to make its call again.
    pub(crate) fn set_socket_deadline(&mut self, index: usize) -> bool {
        let thread = &mut self.threads[index];
        let call = thread.call();
        let option = match call.number() {
            libc::SYS_read
            | libc::SYS_readv
            | libc::SYS_recvfrom
            | libc::SYS_recvmsg
            | libc::SYS_recvmmsg
            | libc::SYS_accept
            | libc::SYS_accept4 => libc::SO_RCVTIMEO,
            libc::SYS_write
            | libc::SYS_writev
            | libc::SYS_sendto
            | libc::SYS_sendmsg
            | libc::SYS_sendmmsg
            | libc::SYS_connect => libc::SO_SNDTIMEO,
            _ => return false,
        };

        let [socket, ..] = call.args();
        let value = call.scratch();
        let length = value + TIME_BYTES;
        memory::write_words(thread.tid, value, [0, 0, TIME_BYTES]);
        let _ = thread
            .inject(libc::SYS_getsockopt, &[socket, to_arg(libc::SOL_SOCKET), to_arg(option), value, length]);

        // Any deadline but `NEVER` shows that the timeout has been read.
        thread.deadline = match memory::read_timeval(thread.tid, value) {
            Some(timeout @ 1..) => self.clock.saturating_add(timeout).min(NO_SOCKET_TIMEOUT),
            _ => NO_SOCKET_TIMEOUT,
        };
        true
    }
}
