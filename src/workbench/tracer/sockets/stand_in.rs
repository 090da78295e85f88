//! Changes the sockets of a node by calls in its thread. A Unix socket takes the place of a TCP socket.

use std::net::SocketAddr;
use std::{fs, io};

use nix::libc;
use nix::unistd::Pid;

use super::options::{COMMON, NO_LINGER, Options};
use crate::workbench::relay::addresses::{BindOptions, Protocol};
use crate::workbench::tracer::arch::{int, to_arg};
use crate::workbench::tracer::ptrace::memory::{self, TIME_BYTES};
use crate::workbench::tracer::ptrace::procfs::{
    Interest, OpenFile, descriptors, file_name, is_nonblocking, socket_inode,
};
use crate::workbench::tracer::threads::thread::Thread;

/// The size of the send buffer of each Unix socket. Linux allows it by default, so it is the same on each machine.
pub(super) const BUFFER_BYTES: u32 = 212_992;

/// The size for a node that asks for less than this. Each write takes about 1 KiB of it, which is far more than in TCP.
const SMALL_BUFFER_BYTES: u32 = 32 << 10;

/// The bytes that a client writes before its handshake, and the tracer reads after it. They take a quarter of the buffer,
/// which Linux doubles, so the socket is not writable meanwhile.
pub(super) const PLUG_BYTES: usize = BUFFER_BYTES as usize / 2;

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
        self.set_option_of(libc::SOL_SOCKET, fd, name, words)
    }

    fn set_option_of(&mut self, level: i32, fd: u64, name: i32, words: [u64; 2]) -> io::Result<i64> {
        let value = self.call().scratch();
        memory::write_words(self.tid, value, words);
        self.inject(libc::SYS_setsockopt, &[fd, to_arg(level), to_arg(name), value, TIME_BYTES])
    }

    /// Sets one of the [`Options`].
    fn restore_option(&mut self, fd: u64, (level, name): (i32, i32), value: i32) -> io::Result<i64> {
        let word = match (level, name, u64::from(value.cast_unsigned())) {
            (libc::SOL_SOCKET, libc::SO_LINGER, seconds) => u64::from(value != NO_LINGER) | seconds << 32,
            (.., word) => word,
        };
        self.set_option_of(level, fd, name, [word, 0])
    }

    /// Removes the error that a failed handshake has left in a Unix socket, and with it `POLLERR`.
    pub(crate) fn clear_error(&mut self, fd: u64) {
        let _ = self.option(fd, libc::SOL_SOCKET, libc::SO_ERROR);
    }

    pub(crate) fn set_send_buffer(&mut self, fd: u64, wanted: u32) -> io::Result<i64> {
        let bytes = if wanted < SMALL_BUFFER_BYTES { SMALL_BUFFER_BYTES } else { BUFFER_BYTES };
        self.set_option(fd, libc::SO_SNDBUF, [bytes.into(), 0])
    }

    /// Gives a Unix socket its buffer, the options that it has in common with TCP, and the timeouts of another socket.
    pub(crate) fn set_up(&mut self, fd: u64, model: u64, options: &Options) -> io::Result<()> {
        let option = |name| options.get(&(libc::SOL_SOCKET, name)).copied();
        self.set_send_buffer(fd, option(libc::SO_SNDBUF).map_or(BUFFER_BYTES, i32::cast_unsigned))?;
        for name in COMMON.into_iter().filter(|&name| name != libc::SO_SNDBUF) {
            if let Some(value) = option(name) {
                self.restore_option(fd, (libc::SOL_SOCKET, name), value)?;
            }
        }
        self.copy_timeouts(fd, model)
    }

    fn copy_timeouts(&mut self, fd: u64, model: u64) -> io::Result<()> {
        for name in [libc::SO_RCVTIMEO, libc::SO_SNDTIMEO] {
            let timeout = self.option(model, libc::SOL_SOCKET, name)?;
            if timeout != [0; 2] {
                self.set_option(fd, name, timeout)?;
            }
        }
        Ok(())
    }

    /// Replaces a socket by one that listens on the [`name`] of its inode. Returns that inode.
    pub(crate) fn replace_by_listener(&mut self, fd: u64, options: &Options) -> io::Result<u64> {
        self.replace(fd, libc::AF_UNIX, |thread, new, inode| {
            thread.inject_with_address(libc::SYS_bind, new, &abstract_address(&name(inode)))?;
            thread.inject(libc::SYS_listen, &[new, to_arg(BACKLOG)])?;
            thread.set_up(new, fd, options)
        })
    }

    /// Replaces a socket by one that is connected to a name, and may have a [plug](PLUG_BYTES). Returns its inode.
    pub(crate) fn replace_by_client(
        &mut self,
        fd: u64,
        name: &str,
        options: &Options,
        has_plug: bool,
    ) -> io::Result<u64> {
        self.replace(fd, libc::AF_UNIX, |thread, new, _| {
            thread.connect_to(new, name)?;
            if has_plug {
                thread.plug(new)?;
            }
            thread.set_up(new, fd, options)
        })
    }

    /// Replaces a socket by one of TCP that has no address. Returns its inode.
    pub(crate) fn replace_by_real(&mut self, fd: u64, is_v6: bool, options: &Options) -> io::Result<u64> {
        self.replace(fd, if is_v6 { libc::AF_INET6 } else { libc::AF_INET }, |thread, new, _| {
            for (&option, &value) in options {
                // Of an option that is no number, only the beginning is kept.
                let _ = thread.restore_option(new, option, value);
            }
            thread.copy_timeouts(new, fd)
        })
    }

    /// Returns a stream socket that does not block, because a call of the tracer must not wait.
    pub(crate) fn new_socket(&mut self, family: i32) -> io::Result<u64> {
        let kind = to_arg(libc::SOCK_STREAM | libc::SOCK_NONBLOCK);
        self.inject(libc::SYS_socket, &[to_arg(family), kind, 0]).map(i64::cast_unsigned)
    }

    pub(crate) fn connect_to(&mut self, fd: u64, name: &str) -> io::Result<()> {
        let connected = self.inject_with_address(libc::SYS_connect, fd, &abstract_address(name));
        connected.map(drop).map_err(|_| io::Error::from_raw_os_error(libc::ECONNREFUSED))
    }

    fn plug(&mut self, fd: u64) -> io::Result<()> {
        let (length, flags) =
            (PLUG_BYTES as u64, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_POPULATE);
        let args = [0, length, to_arg(libc::PROT_READ), to_arg(flags), to_arg(-1), 0];
        let zeros = self.inject(libc::SYS_mmap, &args)?.cast_unsigned();
        let written = self.inject(libc::SYS_write, &[fd, zeros, length]);
        self.inject(libc::SYS_munmap, &[zeros, length])?;
        if written? == length.cast_signed() {
            Ok(())
        } else {
            Err(io::Error::from_raw_os_error(libc::ENOBUFS))
        }
    }

    /// `prepare` gets the descriptor and the inode of the new socket. If it fails, the old socket stays.
    fn replace(
        &mut self,
        fd: u64,
        family: i32,
        prepare: impl FnOnce(&mut Self, u64, u64) -> io::Result<()>,
    ) -> io::Result<u64> {
        let new = self.new_socket(family)?;
        let [old, inode] = [fd, new].map(|fd| socket_inode(self.tid, int(fd)).unwrap_or_default());

        let result = prepare(self, new, inode).and_then(|()| {
            if !is_nonblocking(self.tid, int(fd)) {
                self.inject(libc::SYS_fcntl, &[new, to_arg(libc::F_SETFL), 0])?;
            }
            self.take_places(new, &[old])
        });
        self.inject(libc::SYS_close, &[new])?;
        result.map(|()| inode)
    }

    /// Gives a socket each descriptor of those with the inodes `old`, with its flag and its places in epoll instances.
    pub(crate) fn take_places(&mut self, new: u64, old: &[u64]) -> io::Result<()> {
        let tid = self.tid;
        let old: Vec<_> = old.iter().map(|inode| format!("socket:[{inode}]")).collect();
        let (mut places, mut interests) = (Vec::new(), Vec::new());
        for fd in descriptors(tid) {
            match file_name(tid, fd).to_str() {
                Some("anon_inode:[eventpoll]") => {
                    interests.extend(Interest::read_all(tid, fd).into_iter().map(|interest| (fd, interest)));
                }
                Some(name) if old.iter().any(|old| old == name) => places.push(fd),
                _ => {}
            }
        }

        for fd in places {
            // The old socket would stay in the instances while another descriptor has it.
            let own = interests.iter().filter(|(_, interest)| int(interest.fd) == fd);
            let own: Vec<_> =
                own.filter(|entry| self.control_epoll(libc::EPOLL_CTL_DEL, entry).is_ok()).collect();
            let flags = if OpenFile::read(tid, fd).has(libc::O_CLOEXEC) { libc::O_CLOEXEC } else { 0 };
            self.inject(libc::SYS_dup3, &[new, to_arg(fd), to_arg(flags)])?;
            for entry in own {
                self.control_epoll(libc::EPOLL_CTL_ADD, entry).ok();
            }
        }
        Ok(())
    }

    fn control_epoll(&mut self, operation: i32, (epoll, interest): &(i32, Interest)) -> io::Result<i64> {
        let event = self.call().scratch();
        memory::write(self.tid, event, &interest.epoll_event());
        self.inject(libc::SYS_epoll_ctl, &[to_arg(*epoll), to_arg(operation), interest.fd, event])
    }
}

/// Returns a `sockaddr_un`.
fn abstract_address(name: &str) -> Vec<u8> {
    [&(libc::AF_UNIX as i16).to_ne_bytes()[..], &[0], name.as_bytes()].concat()
}
