//! Connections, and the options of sockets that depend on time.

use std::net::{IpAddr, SocketAddr};

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::{Action, failure};
use crate::workbench::tracer::arch::{Call, to_arg};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory::{self, TIME_BYTES};
use crate::workbench::tracer::threads::thread::{NEVER, NO_SOCKET_TIMEOUT};

const DNS_PORT: u16 = 53;

impl Node {
    /// Allows only connections to this machine, because other machines do not run in virtual time.
    pub(super) fn connect(&mut self, index: usize, call: &Call) -> Action {
        let [socket, address, ..] = call.args();
        let thread = &self.threads[index];
        let attempt = Action::Try { call: *call, deadline: NEVER, timed_out: failure(libc::EINPROGRESS) };
        let Some(address) = read_socket_address(thread.tid, address) else { return attempt };

        let ip = address.ip().to_canonical();
        if ip.is_loopback() || ip.is_unspecified() {
            if thread.progress.is_repeated { attempt } else { self.disable_delay(index, socket) }
        } else if address.port() == DNS_PORT {
            // Some programs look up their host name at the start, but work without a response.
            Action::error(libc::ENETUNREACH)
        } else {
            Action::Refuse("a connection to another machine")
        }
    }

    /// Accepted sockets inherit the options of this one.
    pub(super) fn listen(&mut self, index: usize, call: &Call) -> Action {
        let [socket, ..] = call.args();
        if self.threads[index].progress.is_repeated {
            Action::Make
        } else {
            self.disable_delay(index, socket)
        }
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
    pub(in crate::workbench::tracer) fn set_socket_deadline(&mut self, index: usize) -> bool {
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

/// Reads a `sockaddr_in` or `sockaddr_in6`. Returns `None` for other families of addresses.
fn read_socket_address(tid: Pid, addr: u64) -> Option<SocketAddr> {
    let mut bytes = [0; 24];
    memory::read(tid, addr, &mut bytes);

    let family = u16::from_ne_bytes([bytes[0], bytes[1]]);
    let port = u16::from_be_bytes([bytes[2], bytes[3]]);
    let ip = match i32::from(family) {
        libc::AF_INET => IpAddr::from(*bytes[4..].first_chunk::<4>()?),
        libc::AF_INET6 => IpAddr::from(*bytes[8..].first_chunk::<16>()?),
        _ => return None,
    };
    Some(SocketAddr::new(ip, port))
}
