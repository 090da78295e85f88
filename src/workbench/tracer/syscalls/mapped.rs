//! Calls on [sockets of the test](crate::workbench::tracer::sockets) that TCP and UDP share: addresses and options.

use std::net::SocketAddr;

use nix::libc;

use crate::workbench::relay::Endpoint;
use crate::workbench::relay::addresses::{Binding, Protocol};
use crate::workbench::relay::incidents::BindFailure;
use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int, uint};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{may_use_ip, socket_inode};
use crate::workbench::tracer::sockets::stand_in::Real;
use crate::workbench::tracer::sockets::table::{Kind, Socket};
use crate::workbench::tracer::sockets::{Error, Mailbox, sockaddr};
use crate::workbench::tracer::threads::thread::State;

/// The options of UDP that join and split datagrams: `UDP_SEGMENT` and `UDP_GRO`.
const OFFLOADS: [i32; 2] = [103, 104];

/// Maximum options that are kept for a socket. Linux has fewer.
const OPTIONS_MAX: usize = 256;

/// The `TCP_MAXSEG` of a loopback connection.
const SEGMENT_BYTES: i32 = 65_483;

impl Node {
    /// Returns the inode of the first argument of a call, if that is a socket of the test.
    pub(super) fn mapped(&self, index: usize, call: &Call) -> Option<u64> {
        if !self.has_sockets {
            return None;
        }
        let inode = socket_inode(self.threads[index].tid, int(call.args()[0]))?;
        self.sockets.lock().table.get(inode).map(|_| inode)
    }

    pub(super) fn is_mapped(&mut self, index: usize, call: &Call) -> bool {
        self.mapped(index, call).is_some()
    }

    /// Examines or changes the socket in the first argument of a call.
    pub(super) fn with_socket<T>(
        &self,
        index: usize,
        call: &Call,
        f: impl FnOnce(&mut Socket) -> T,
    ) -> Option<T> {
        let inode = self.mapped(index, call)?;
        self.sockets.lock().table.get(inode).map(f)
    }

    /// Moves the bytes of the connections within this node.
    pub(crate) fn pump(&mut self) {
        if self.has_sockets && self.sockets.pump(self.number) {
            self.note_change();
        }
    }

    /// Whether the node has had a socket of the test, or has another one that is not a Unix socket.
    pub(crate) fn uses_ip(&self) -> bool {
        self.has_sockets || self.threads.iter().any(|thread| may_use_ip(thread.tid))
    }

    /// Passes the node's processes to the table of sockets.
    pub(crate) fn show_processes(&self) {
        let mut threads: Vec<_> =
            self.threads.iter().filter(|thread| !matches!(thread.state, State::Zombie)).collect();
        threads.sort_by_key(|thread| thread.process);
        threads.dedup_by_key(|thread| thread.process);
        self.sockets.lock().table.set_threads(self.number, threads.iter().map(|thread| thread.tid).collect());
    }

    /// Adds a socket that has this descriptor to the table.
    pub(super) fn add_socket(&mut self, index: usize, fd: u64, inode: u64, socket: Socket) {
        self.has_sockets = true;
        self.show_processes();
        let seen_at = Some((self.threads[index].process, int(fd)));
        self.sockets.lock().table.insert(inode, Socket { seen_at, ..socket });
    }

    /// Returns from a call that the tracer has made in place of the kernel.
    pub(super) fn conclude(&self, result: Result<i64, Error>) -> Action {
        result.map_or_else(|error| Action::error(self.sockets.lock().errno(error)), Action::Return)
    }

    /// Returns the address of a `bind`, if it is one of the internet.
    fn local_address(&self, index: usize, call: &Call) -> Option<SocketAddr> {
        let [_fd, addr, length, ..] = call.args();
        sockaddr::read(self.threads[index].tid, addr, length)
    }

    pub(super) fn binds_ip(&mut self, index: usize, call: &Call) -> bool {
        self.local_address(index, call).is_some()
    }

    pub(super) fn bind(&mut self, index: usize, call: &Call) -> Action {
        let [fd, ..] = call.args();
        if self.is_mapped(index, call) {
            return Action::error(libc::EINVAL);
        }
        match (self.local_address(index, call), Real::examine(self.threads[index].tid, int(fd))) {
            (Some(address), Some(_)) if sockaddr::destination(address).is_none() => Action::Observe(*call),
            (Some(address), Some(real)) if real.is_v6 || address.is_ipv4() => {
                let result = self.map(index, fd, real, address);
                self.conclude(result.map(|()| 0))
            }
            _ => Action::Make,
        }
    }

    /// Handles the exit of a `bind` to an address of the machine.
    pub(super) fn finish_bind(&mut self, index: usize, call: &Call, result: i64) -> Action {
        if result < 0
            && let Some(address) = self.local_address(index, call)
            && let Some(real) = Real::examine(self.threads[index].tid, int(call.args()[0]))
        {
            let (socket, failure) =
                (Endpoint { node: self.number, address }, BindFailure::Machine(-result as i32));
            self.sockets.lock().table.incidents.note_failed_bind(socket, real.protocol, failure);
        }
        Action::Return(result)
    }

    /// Gives a socket an address of the test.
    pub(super) fn map(
        &mut self,
        index: usize,
        fd: u64,
        real: Real,
        address: SocketAddr,
    ) -> Result<(), Error> {
        let Real { inode, protocol, is_v6 } = real;
        self.show_processes();
        let thread = &mut self.threads[index];
        let options = thread.bind_options(fd);
        let address = self.sockets.lock().table.with_port(address)?;
        let binding =
            Binding { node: self.number, socket: inode, protocol, address, options, is_listening: false };
        self.sockets.lock().table.bind(binding)?;

        let kind = match protocol {
            Protocol::Tcp => Kind::Bound,
            Protocol::Udp => Kind::Datagram(self.bind_mailbox(index, fd, real, address)?),
        };
        let mut socket = Socket::new(Endpoint { node: self.number, address }, is_v6, kind);
        socket.options.extend([
            ((libc::SOL_SOCKET, libc::SO_REUSEADDR), options.reuses_address.into()),
            ((libc::SOL_SOCKET, libc::SO_REUSEPORT), options.reuses_port.into()),
            ((libc::IPPROTO_IPV6, libc::IPV6_V6ONLY), options.is_v6_only.into()),
        ]);
        self.add_socket(index, fd, inode, socket);
        Ok(())
    }

    pub(super) fn bind_mailbox(
        &mut self,
        index: usize,
        fd: u64,
        real: Real,
        address: SocketAddr,
    ) -> Result<Mailbox, Error> {
        let thread = &mut self.threads[index];
        // A socket that has sent to a program outside the test has a port already.
        let has_left_test = thread.real_port(fd)? != 0;
        if !has_left_test {
            // With these options, the kernel can choose the port of another socket that has them.
            for name in [libc::SO_REUSEADDR, libc::SO_REUSEPORT] {
                thread.set_option(fd, name, [0; 2])?;
            }
            let any_port = sockaddr::encode(SocketAddr::new(address.ip(), 0), real.is_v6);
            thread.inject_with_address(libc::SYS_bind, fd, &any_port)?;
        }
        let mut mailbox = Mailbox::new(thread.real_port(fd)?);
        mailbox.has_left_test = has_left_test;
        Ok(mailbox)
    }

    /// `getsockname` and `getpeername`.
    pub(super) fn socket_name(&mut self, index: usize, call: &Call) -> Action {
        let [_fd, addr, length, ..] = call.args();
        let socket = self.with_socket(index, call, |socket| (socket.local, socket.peer, socket.is_v6));
        let name = socket.map(|(local, peer, is_v6)| {
            let own = Endpoint { node: self.number, address: local };
            let address = match (call.number(), peer) {
                (libc::SYS_getpeername, peer) => peer?,
                (_, Some(peer)) => self.sockets.lock().table.source(own, peer).ok()?.address,
                (_, None) => local,
            };
            Some(sockaddr::encode(address, is_v6))
        });
        match name {
            Some(Some(name)) => {
                sockaddr::write_result(self.threads[index].tid, addr, length, &name);
                Action::Return(0)
            }
            // The kernel has the peer of a UDP socket that is connected to another machine, and otherwise the error.
            _ => Action::Make,
        }
    }

    /// Keeps the options that a Unix socket does not have. Most of them change nothing.
    pub(super) fn setsockopt(&mut self, index: usize, call: &Call) -> Action {
        let [fd, level, name, value, length, _] = call.args();
        let (level, name, tid) = (int(level), int(name), self.threads[index].tid);
        let Some(inode) = self.mapped(index, call) else { return Action::Make };
        // The kernel has the error for a value that is too short.
        let length_min = if name == libc::SO_LINGER { size_of::<libc::linger>() } else { size_of::<i32>() };
        if level == libc::SOL_SOCKET && !usize::try_from(int(length)).is_ok_and(|length| length >= length_min)
        {
            return Action::Make;
        }

        let number = memory::read_u32(tid, value).cast_signed();
        let table = &mut self.sockets.lock().table;
        let socket = table.get(inode).expect("it is mapped");
        match (&socket.kind, level, name) {
            (Kind::Datagram(_), libc::IPPROTO_UDP, _) if OFFLOADS.contains(&name) => {
                Action::error(libc::ENOPROTOOPT)
            }
            (Kind::Stream(state), libc::SOL_SOCKET, libc::SO_LINGER) => {
                let seconds = memory::read_u32(tid, value + size_of::<i32>() as u64);
                state.aborts.set(number != 0 && seconds == 0);
                Action::Make
            }
            (Kind::Stream(_), libc::SOL_SOCKET, libc::SO_SNDBUF) => {
                let _ = self.threads[index].set_send_buffer(fd, number.cast_unsigned());
                Action::Return(0)
            }
            (_, libc::SOL_SOCKET, libc::SO_REUSEADDR | libc::SO_REUSEPORT) => {
                table.set_reuse(inode, name, number != 0);
                Action::Return(0)
            }
            (Kind::Bound | Kind::Datagram(_), ..) | (_, libc::SOL_SOCKET, _) => Action::Make,
            // Such an option adds a protocol, such as TLS, which would have to change the bytes.
            (_, libc::IPPROTO_TCP, libc::TCP_ULP) => Action::error(libc::ENOPROTOOPT),
            _ if socket.options.len() >= OPTIONS_MAX => Action::error(libc::ENOPROTOOPT),
            _ => {
                socket.options.insert((level, name), number);
                Action::Return(0)
            }
        }
    }

    pub(super) fn gets_made_up_option(&mut self, index: usize, call: &Call) -> bool {
        int(call.args()[2]) == libc::SO_PEERCRED || self.is_mapped(index, call)
    }

    pub(super) fn getsockopt(&mut self, index: usize, call: &Call) -> Action {
        let [_fd, level, name, value, length, ..] = call.args();
        let (level, name, tid) = (int(level), int(name), self.threads[index].tid);
        self.pump();
        let is_offload = level == libc::IPPROTO_UDP && OFFLOADS.contains(&name);
        match self.with_socket(index, call, |socket| made_up_option(socket, level, name)) {
            Some(_) if is_offload => Action::error(libc::ENOPROTOOPT),
            Some(Some(option)) => {
                let mut bytes = option.to_ne_bytes().to_vec();
                match (level, name) {
                    (libc::IPPROTO_TCP, libc::TCP_INFO) => bytes.resize(size_of::<libc::tcp_info>(), 0),
                    (libc::IPPROTO_IP, libc::IP_OPTIONS) => bytes.clear(),
                    _ => {}
                }
                bytes.truncate(uint(memory::read_u32(tid, length).into()) as usize);
                sockaddr::write_result(tid, value, length, &bytes);
                Action::Return(0)
            }
            _ => Action::Observe(*call),
        }
    }
}

/// Returns the value of an option that the kernel does not have, or has for the Unix socket.
fn made_up_option(socket: &Socket, level: i32, name: i32) -> Option<i32> {
    /// The first field of `TCP_INFO`.
    const ESTABLISHED: i32 = 1;
    const LISTEN: i32 = 10;

    Some(match (&socket.kind, level, name) {
        (_, libc::SOL_SOCKET, libc::SO_REUSEADDR | libc::SO_REUSEPORT) => {
            *socket.options.get(&(level, name))?
        }
        (Kind::Bound | Kind::Datagram(_), ..) => return None,
        (Kind::Stream(state), libc::SOL_SOCKET, libc::SO_ERROR) => state.take_error()?,
        (_, libc::SOL_SOCKET, libc::SO_DOMAIN) if socket.is_v6 => libc::AF_INET6,
        (_, libc::SOL_SOCKET, libc::SO_DOMAIN) => libc::AF_INET,
        (_, libc::SOL_SOCKET, libc::SO_PROTOCOL) => libc::IPPROTO_TCP,
        (_, libc::SOL_SOCKET, _) => return None,
        (Kind::Listener(_), libc::IPPROTO_TCP, libc::TCP_INFO) => LISTEN,
        (_, libc::IPPROTO_TCP, libc::TCP_INFO) => ESTABLISHED,
        (_, libc::IPPROTO_TCP, libc::TCP_MAXSEG) => SEGMENT_BYTES,
        _ => socket.options.get(&(level, name)).copied().unwrap_or(0),
    })
}
