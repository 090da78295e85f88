//! Changes the sockets of a node by calls in its thread. A Unix socket takes the place of a TCP socket.

use std::net::SocketAddr;
use std::{fs, io};

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::relay::addresses::{BindOptions, Protocol};
use crate::workbench::tracer::arch::{int, to_arg};
use crate::workbench::tracer::ptrace::memory::{self, TIME_BYTES};
use crate::workbench::tracer::ptrace::procfs::{Interest, OpenFile, descriptors, file_name, socket_inode};
use crate::workbench::tracer::threads::thread::Thread;

/// The size of the send buffer of each Unix socket. Linux allows it by default, so it is the same on each machine.
pub(super) const BUFFER_BYTES: u32 = 212_992;

/// The size for a node that asks for less than this. Each write takes about 1 KiB of it, which is far more than in TCP.
const SMALL_BUFFER_BYTES: u32 = 32 << 10;

/// Maximum connections that a listener has not accepted. TCP would let further ones wait, so a node's own limit is ignored.
pub(super) const BACKLOG: i32 = 4096;

/// The abstract name of the listener with this inode.
pub(super) fn name(inode: u64) -> String {
    format!("messenger-{inode}")
}

/// A socket of the internet that is in the tracer's network namespace.
#[derive(Clone, Copy)]
pub(crate) struct Real {
    pub(crate) inode: u64,
    pub(crate) protocol: Protocol,
    pub(crate) is_v6: bool,
}

impl Real {
    pub(crate) fn examine(tid: Pid, fd: i32) -> Option<Self> {
        let mut name = [0; 32];
        let length =
            rustix::fs::getxattr(format!("/proc/{tid}/fd/{fd}"), "system.sockprotoname", &mut name).ok()?;
        let (protocol, is_v6) = match &name[..length] {
            b"TCP\0" | b"MPTCP\0" => (Protocol::Tcp, false),
            b"TCPv6\0" | b"MPTCPv6\0" => (Protocol::Tcp, true),
            b"UDP\0" => (Protocol::Udp, false),
            b"UDPv6\0" => (Protocol::Udp, true),
            _ => return None,
        };
        let namespace = fs::read_link(format!("/proc/{tid}/ns/net")).ok();
        let inode =
            socket_inode(tid, fd).filter(|_| namespace == fs::read_link("/proc/thread-self/ns/net").ok())?;
        Some(Self { inode, protocol, is_v6 })
    }
}

/// After each of these methods, the thread can only finish or rewind its own call.
impl Thread {
    /// Makes a call whose second and third argument are an address.
    pub(crate) fn inject_with_address(&mut self, number: i64, fd: u64, address: &[u8]) -> io::Result<i64> {
        let scratch = self.call().scratch();
        memory::write(self.tid, scratch, address);
        self.inject(number, &[fd, scratch, address.len() as u64])
    }

    /// Returns the real port of a socket.
    pub(crate) fn real_port(&mut self, fd: u64) -> io::Result<u16> {
        Ok(self.real_address(libc::SYS_getsockname, fd)?.map_or(0, |address| address.port()))
    }

    /// Returns the kernel's result of `getsockname` or `getpeername`.
    pub(crate) fn real_address(&mut self, number: i64, fd: u64) -> io::Result<Option<SocketAddr>> {
        const ROOM: u64 = 32;

        let scratch = self.call().scratch();
        memory::write_words(self.tid, scratch + ROOM, [ROOM]);
        self.inject(number, &[fd, scratch, scratch + ROOM])?;
        Ok(super::sockaddr::read(self.tid, scratch, ROOM))
    }

    pub(crate) fn bind_options(&mut self, fd: u64) -> BindOptions {
        let mut is_set = |level, name| self.option(fd, level, name).is_ok_and(|[value, _]| value != 0);
        BindOptions {
            reuses_address: is_set(libc::SOL_SOCKET, libc::SO_REUSEADDR),
            reuses_port: is_set(libc::SOL_SOCKET, libc::SO_REUSEPORT),
            is_v6_only: is_set(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY),
        }
    }

    /// Returns an option that is an `int` or a `timeval`.
    fn option(&mut self, fd: u64, level: i32, name: i32) -> io::Result<[u64; 2]> {
        let value = self.call().scratch();
        memory::write_words(self.tid, value, [0, 0, TIME_BYTES]);
        self.inject(libc::SYS_getsockopt, &[fd, to_arg(level), to_arg(name), value, value + TIME_BYTES])?;
        Ok(memory::read_words(self.tid, value))
    }

    pub(crate) fn set_option(&mut self, fd: u64, name: i32, words: [u64; 2]) -> io::Result<i64> {
        let value = self.call().scratch();
        memory::write_words(self.tid, value, words);
        self.inject(libc::SYS_setsockopt, &[fd, to_arg(libc::SOL_SOCKET), to_arg(name), value, TIME_BYTES])
    }

    pub(crate) fn set_send_buffer(&mut self, fd: u64, wanted: u32) -> io::Result<i64> {
        let bytes = if wanted < SMALL_BUFFER_BYTES { SMALL_BUFFER_BYTES } else { BUFFER_BYTES };
        self.set_option(fd, libc::SO_SNDBUF, [bytes.into(), 0])
    }

    /// Gives a Unix socket its buffer, and the timeouts of another socket.
    pub(crate) fn set_up(&mut self, fd: u64, model: u64) -> io::Result<()> {
        self.set_send_buffer(fd, BUFFER_BYTES)?;
        for name in [libc::SO_RCVTIMEO, libc::SO_SNDTIMEO] {
            let timeout = self.option(model, libc::SOL_SOCKET, name)?;
            if timeout != [0; 2] {
                self.set_option(fd, name, timeout)?;
            }
        }
        Ok(())
    }

    /// Replaces a socket by one that listens on the [`name`] of its inode. Returns that inode.
    pub(crate) fn replace_by_listener(&mut self, fd: u64) -> io::Result<u64> {
        self.replace(fd, |thread, new, inode| {
            thread.inject_with_address(libc::SYS_bind, new, &abstract_address(&name(inode)))?;
            thread.inject(libc::SYS_listen, &[new, to_arg(BACKLOG)])
        })
    }

    /// Replaces a socket by one that is connected to a name. Returns its inode.
    pub(crate) fn replace_by_client(&mut self, fd: u64, name: &str) -> io::Result<u64> {
        self.replace(fd, |thread, new, _| {
            let connected = thread.inject_with_address(libc::SYS_connect, new, &abstract_address(name));
            connected.map_err(|_| io::Error::from_raw_os_error(libc::ECONNREFUSED))
        })
    }

    /// `prepare` gets the descriptor and the inode of the new socket. If it fails, the old socket stays.
    fn replace(
        &mut self,
        fd: u64,
        prepare: impl FnOnce(&mut Self, u64, u64) -> io::Result<i64>,
    ) -> io::Result<u64> {
        // A call of the tracer must not wait.
        let kind = to_arg(libc::SOCK_STREAM | libc::SOCK_NONBLOCK);
        let new = self.inject(libc::SYS_socket, &[to_arg(libc::AF_UNIX), kind, 0])?.cast_unsigned();
        let inode = socket_inode(self.tid, int(new)).unwrap_or_default();

        let result = prepare(self, new, inode).and_then(|_| self.take_place(new, fd));
        self.inject(libc::SYS_close, &[new])?;
        result.map(|()| inode)
    }

    /// Gives a socket the descriptor of another one, with its flags, its timeouts and its places in epoll instances.
    fn take_place(&mut self, new: u64, fd: u64) -> io::Result<()> {
        let old = OpenFile::read(self.tid, int(fd));
        if !old.has(libc::O_NONBLOCK) {
            self.inject(libc::SYS_fcntl, &[new, to_arg(libc::F_SETFL), 0])?;
        }
        self.set_up(new, fd)?;

        let interests = interests_in(self.tid, fd);
        let flags = if old.has(libc::O_CLOEXEC) { libc::O_CLOEXEC } else { 0 };
        self.inject(libc::SYS_dup3, &[new, fd, to_arg(flags)])?;
        for (epoll, interest) in interests {
            let event = self.call().scratch();
            memory::write(self.tid, event, &interest.epoll_event());
            self.inject(libc::SYS_epoll_ctl, &[to_arg(epoll), to_arg(libc::EPOLL_CTL_ADD), fd, event]).ok();
        }
        Ok(())
    }
}

/// Returns the epoll instances that have a descriptor.
fn interests_in(tid: Pid, fd: u64) -> Vec<(i32, Interest)> {
    let epolls =
        descriptors(tid).filter(|&epoll| file_name(tid, epoll).as_os_str() == "anon_inode:[eventpoll]");
    let interest = |epoll| {
        Some((
            epoll,
            Interest::read_all(tid, epoll).into_iter().find(|interest| int(interest.fd) == int(fd))?,
        ))
    };
    epolls.filter_map(interest).collect()
}

/// Returns a `sockaddr_un`.
fn abstract_address(name: &str) -> Vec<u8> {
    [&(libc::AF_UNIX as i16).to_ne_bytes()[..], &[0], name.as_bytes()].concat()
}
