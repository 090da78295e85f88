//! Calls on [sockets of the test](crate::workbench::tracer::sockets) that TCP and UDP share: their addresses.

use std::net::SocketAddr;

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::relay::Endpoint;
use crate::workbench::relay::addresses::{Binding, Protocol};
use crate::workbench::relay::incidents::BindFailure;
use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::procfs::{may_use_ip, socket_inode};
use crate::workbench::tracer::sockets::stand_in::Real;
use crate::workbench::tracer::sockets::table::{Kind, Socket};
use crate::workbench::tracer::sockets::{Error, Mailbox, sockaddr};
use crate::workbench::tracer::threads::thread::State;

impl Node {
    /// Returns the inode of the first argument of a call, if that is a socket of the test.
    pub(super) fn mapped(&self, index: usize, call: &Call) -> Option<u64> {
        if !self.has_sockets {
            return None;
        }
        let inode = socket_inode(self.threads[index].tid, int(call.args()[0]))?;
        self.sockets.lock().table.get(inode).map(|_| inode)
    }

    /// Whether the first argument of a call is a socket of the test, or may become one by a handover.
    pub(super) fn is_mapped(&mut self, index: usize, call: &Call) -> bool {
        self.mapped(index, call).is_some() || self.is_behind(index)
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
        if !self.has_sockets {
            return;
        }
        self.prune_handovers();
        if self.sockets.pump(self.number) {
            self.note_change();
        }
    }

    /// Whether the node has had a socket of the test, or has another one that is not a Unix socket.
    pub(crate) fn uses_ip(&self) -> bool {
        self.has_sockets || self.threads.iter().any(|thread| may_use_ip(thread.tid))
    }

    /// Passes the node's processes to the table of sockets.
    pub(crate) fn show_processes(&self) {
        self.sockets.lock().table.set_threads(self.number, self.thread_of_each_process());
    }

    pub(super) fn thread_of_each_process(&self) -> Vec<Pid> {
        let mut threads: Vec<_> =
            self.threads.iter().filter(|thread| !matches!(thread.state, State::Zombie)).collect();
        threads.sort_by_key(|thread| thread.process);
        threads.dedup_by_key(|thread| thread.process);
        threads.iter().map(|thread| thread.tid).collect()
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
        let stream = self.with_socket(index, call, |socket| socket.stream()).flatten();
        if call.number() == libc::SYS_getpeername && stream.is_some_and(|stream| !stream.borrow().has_peer())
        {
            return Action::error(libc::ENOTCONN);
        }
        let socket = self.with_socket(index, call, |socket| (socket.local, socket.peer, socket.is_v6));
        let name = socket.map(|(local, peer, is_v6)| {
            let own = Endpoint { node: self.number, address: local };
            let address = match (call.number(), peer) {
                (libc::SYS_getpeername, peer) => peer?,
                (_, Some(peer)) => self.sockets.lock().table.source(own, peer.ip()).ok()?.address,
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
}
