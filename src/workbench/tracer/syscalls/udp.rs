//! Calls on the UDP [sockets of the test](crate::workbench::tracer::sockets).

use std::net::SocketAddr;

use nix::libc;
use nix::unistd::Pid;

use super::message::{Message, is_fast_open, receive_flags};

use crate::workbench::relay::addresses::{Protocol, Route};
use crate::workbench::relay::hosts::localhost;
use crate::workbench::relay::{Datagram, Endpoint};
use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int, uint};
use crate::workbench::tracer::files::connections::has_udp_socket;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::sockets::stand_in::Real;
use crate::workbench::tracer::sockets::table::{Kind, Socket};
use crate::workbench::tracer::sockets::{Error, Shared, sockaddr};

/// Maximum bytes of a datagram in IPv4.
const DATAGRAM_MAX: u64 = 65_507;

/// Maximum messages of one `sendmmsg` in Linux.
const MESSAGES_MAX: u32 = 1024;

impl Node {
    /// Sets the peer of a socket.
    pub(super) fn connect_datagrams(
        &mut self,
        index: usize,
        call: &Call,
        real: Real,
        to: SocketAddr,
    ) -> Action {
        let result = self.map_unbound(index, call, real).and_then(|()| self.set_peer(index, call, to));
        self.conclude(result.map(|()| 0))
    }

    /// Gives a socket without an address one, as the kernel does.
    fn map_unbound(&mut self, index: usize, call: &Call, real: Real) -> Result<(), Error> {
        if self.is_mapped(index, call) {
            return Ok(());
        }
        self.map(index, call.args()[0], real, sockaddr::unspecified(real.is_v6))
    }

    fn set_peer(&mut self, index: usize, call: &Call, peer: SocketAddr) -> Result<(), Error> {
        self.source_of(index, call, peer)?;
        // An address that no program has can become that of a node. A resolver needs the kernel's refusal, or it waits.
        let is_outside = self.sockets.lock().table.route(self.number, Protocol::Udp, peer) == Route::Outside
            && (peer.port() == sockaddr::DNS_PORT || has_udp_socket(peer));
        let real_peer = if is_outside { peer } else { self.sockets.lock().post.address(peer.ip())? };
        let is_v6 = self.with_socket(index, call, |socket| socket.is_v6) == Some(true);
        let address = sockaddr::encode(real_peer, is_v6);
        self.threads[index].inject_with_address(libc::SYS_connect, call.args()[0], &address)?;

        self.with_socket(index, call, |socket| {
            socket.peer = Some(peer);
            if let Kind::Datagram(mailbox) = &mut socket.kind {
                mailbox.ip = socket.local.ip().is_unspecified().then(|| localhost(peer.ip()));
                mailbox.is_connected_outside = is_outside;
                mailbox.has_left_test |= is_outside;
            }
        });
        Ok(())
    }

    /// Makes a `connect` that removes the peer of a socket. The kernel also removes the real port, because it has chosen it.
    pub(super) fn disconnect(
        &mut self,
        index: usize,
        call: &Call,
        local: SocketAddr,
        real: Real,
    ) -> Result<i64, Error> {
        let [fd, addr, length, ..] = call.args();
        self.threads[index].inject(libc::SYS_connect, &[fd, addr, length])?;
        let port = self.bind_mailbox(index, fd, real, local)?.port;
        self.with_socket(index, call, |socket| {
            if let Kind::Datagram(mailbox) = &mut socket.kind {
                (mailbox.port, mailbox.ip, mailbox.is_connected_outside) = (port, None, false);
            }
        });
        Ok(0)
    }

    /// Connects a socket anew if the address of its peer belongs to the test by now. Returns whether it has made a call.
    pub(super) fn follow_peer(&mut self, index: usize, call: &Call) -> bool {
        let outside_peer = |socket: &mut Socket| match &socket.kind {
            Kind::Datagram(mailbox) if mailbox.is_connected_outside => socket.peer,
            _ => None,
        };
        let Some(peer) = self.with_socket(index, call, outside_peer).flatten() else { return false };
        if self.sockets.lock().table.route(self.number, Protocol::Udp, peer) == Route::Outside {
            return false;
        }
        if let Err(error) = self.set_peer(index, call, peer) {
            self.sockets.lock().errno(error);
            self.with_socket(index, call, |socket| socket.peer = None);
        }
        true
    }

    /// Sends the first datagrams of a call that all stay in the test, or all leave it. Returns `None` if the call needs no change.
    pub(super) fn send_datagrams(&mut self, index: usize, call: &Call) -> Option<Action> {
        let [fd, messages, count, flags, ..] = call.args();
        let tid = self.threads[index].tid;
        let first = self.destination_of(index, call, 0)?;
        let real = Real::examine(tid, int(fd))?;
        if real.protocol == Protocol::Tcp {
            let is_refused = is_fast_open(call)
                && self.sockets.lock().table.route(self.number, Protocol::Tcp, first) != Route::Outside;
            return is_refused.then(|| Action::error(libc::EOPNOTSUPP));
        }

        let is_batch = call.number() == libc::SYS_sendmmsg;
        let count = if is_batch { uint(count).min(MESSAGES_MAX).into() } else { 1 };
        if self.leaves_test(index, call, first) {
            let leaves = |&number: &u64| {
                self.destination_of(index, call, number).is_none_or(|to| self.leaves_test(index, call, to))
            };
            let leaving = 1 + (1..count).take_while(leaves).count() as u64;
            return (leaving < count)
                .then(|| Action::block(&call.with_args(&[fd, messages, leaving, flags])));
        }

        let result = self.send_datagram(index, call, real, 0);
        if !is_batch || result.is_err() {
            return Some(self.conclude(result));
        }
        let further = (1..count).take_while(|&number| self.send_datagram(index, call, real, number).is_ok());
        Some(Action::Return(1 + further.count() as i64))
    }

    /// The destination of the message with this index, if it is an address of the internet.
    fn destination_of(&self, index: usize, call: &Call, number: u64) -> Option<SocketAddr> {
        let tid = self.threads[index].tid;
        let name = Message::read(tid, call, number).name;
        if name.addr == 0 {
            return self.with_socket(index, call, |socket| socket.peer)?;
        }
        sockaddr::read(tid, name.addr, name.length).map(|to| sockaddr::destination(to).unwrap_or(to))
    }

    /// Whether the kernel has to send a datagram. Notes its peer, if there is one.
    fn leaves_test(&self, index: usize, call: &Call, to: SocketAddr) -> bool {
        if self.sockets.lock().table.route(self.number, Protocol::Udp, to) != Route::Outside {
            return false;
        }
        // A socket that has connected to an address without a program really sends to the tracer.
        let is_diverted = self.with_socket(index, call, |socket| {
            let Kind::Datagram(mailbox) = &mut socket.kind else { return false };
            mailbox.has_left_test = true;
            socket.peer == Some(to) && !mailbox.is_connected_outside
        });
        let has_name = Message::read(self.threads[index].tid, call, 0).name.addr != 0;

        let incidents = &mut self.sockets.lock().table.incidents;
        let is_new = !incidents.has_peer(Protocol::Udp, to) && (has_name || is_diverted != Some(true));
        if is_new && (!to.ip().is_loopback() || has_udp_socket(to)) {
            incidents.note_peer(self.number, Protocol::Udp, to);
        }
        true
    }

    /// The address from which a socket of the test sends to a destination.
    fn source_of(&self, index: usize, call: &Call, to: SocketAddr) -> Result<Endpoint, Error> {
        let address =
            self.with_socket(index, call, |socket| socket.local).ok_or(Error::Errno(libc::EBADF))?;
        self.sockets.lock().table.source(Endpoint { node: self.number, address }, to.ip())
    }

    /// Sends the message with this index, and returns its number of bytes. Fails if it would leave the test.
    fn send_datagram(&mut self, index: usize, call: &Call, real: Real, number: u64) -> Result<i64, Error> {
        let tid = self.threads[index].tid;
        let address = self.destination_of(index, call, number).ok_or(Error::Errno(libc::EDESTADDRREQ))?;
        let route = self.sockets.lock().table.approach(self.number, Protocol::Udp, address)?;
        let message = Message::read(tid, call, number);
        let bytes = message.bytes(tid, DATAGRAM_MAX).ok_or(Error::Errno(libc::EMSGSIZE))?;
        let length = bytes.len() as u32;

        match route {
            Route::Node(node) => {
                self.map_unbound(index, call, real)?;
                let from = self.source_of(index, call, address)?;
                if from.address.is_ipv4() != address.is_ipv4() {
                    return Err(Error::Errno(libc::EAFNOSUPPORT));
                }
                self.show_processes();
                self.sockets.lock().send(Datagram { from, to: Endpoint { node, address }, bytes })?;
            }
            Route::Nowhere if self.is_mapped(index, call) => {}
            // A port of the test would change the later ones in the journal of a released plan. This fails after the first time.
            Route::Nowhere => {
                let any_port = sockaddr::encode(sockaddr::unspecified(real.is_v6), real.is_v6);
                let _ = self.threads[index].inject_with_address(libc::SYS_bind, call.args()[0], &any_port);
            }
            Route::Outside => return Err(Error::Errno(libc::ENETUNREACH)),
        }
        if let Some(addr) = message.length_at {
            memory::write(tid, addr, &length.to_ne_bytes());
        }
        Ok(length.into())
    }

    /// Shows the senders of the datagrams that a call has received from the socket with this inode.
    pub(super) fn finish_datagram_read(&self, index: usize, call: &Call, inode: u64, result: i64) {
        let tid = self.threads[index].tid;
        let count = if call.number() == libc::SYS_recvmmsg { result } else { i64::from(result >= 0) };
        let leaves_data = receive_flags(call) & (libc::MSG_PEEK | libc::MSG_ERRQUEUE) != 0;
        let shared = &mut *self.sockets.lock();
        for number in 0..count {
            let message = Message::read(tid, call, number.cast_unsigned());
            match show_sender(shared, inode, tid, &message, leaves_data) {
                Ok(false) => continue,
                Ok(true) => {}
                Err(error) => drop(shared.errno(error)),
            }
            // The kernel has only one datagram of the mailbox at a time.
            break;
        }
    }
}

/// Replaces the address of the tracer in a received message. Returns whether the message is from the mailbox.
fn show_sender(
    shared: &mut Shared,
    inode: u64,
    tid: Pid,
    message: &Message,
    is_peek: bool,
) -> Result<bool, Error> {
    let Some(Socket { kind: Kind::Datagram(mailbox), is_v6, .. }) = shared.table.get(inode) else {
        return Ok(false);
    };
    let Some(sender) = mailbox.sender() else { return Ok(false) };

    // If the buffer had room for the whole address, it has room for the other one.
    match sockaddr::read(tid, message.name.addr, message.name.length) {
        Some(real) if real == shared.post.address(sender.ip())? => {
            let address = sockaddr::encode(sender, *is_v6);
            memory::write(tid, message.name.addr, &address[..sockaddr::significant_bytes(*is_v6)]);
        }
        Some(_) if mailbox.has_left_test => return Ok(false),
        _ => {}
    }
    if !is_peek {
        mailbox.pop(&mut shared.post)?;
    }
    Ok(true)
}
