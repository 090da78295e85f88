//! `setsockopt` and `getsockopt` on [sockets of the test](crate::workbench::tracer::sockets), and on those that can become one.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::relay::addresses::Protocol;
use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int, uint};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{socket_inode, socket_inodes};
use crate::workbench::tracer::sockets::listing::state_number;
use crate::workbench::tracer::sockets::options::{self, COMMON, NO_LINGER, Options};
use crate::workbench::tracer::sockets::sockaddr;
use crate::workbench::tracer::sockets::stand_in::Real;
use crate::workbench::tracer::sockets::table::{Kind, Socket};

/// The options of UDP that join and split datagrams: `UDP_SEGMENT` and `UDP_GRO`.
const OFFLOADS: [i32; 2] = [103, 104];

const REUSES: [i32; 2] = [libc::SO_REUSEADDR, libc::SO_REUSEPORT];

/// Maximum options that are kept for a socket. Linux has fewer.
const OPTIONS_MAX: usize = 256;

/// The `TCP_MAXSEG` of a loopback connection.
const SEGMENT_BYTES: i32 = 65_483;

impl Node {
    pub(super) fn sets_kept_option(&mut self, index: usize, call: &Call) -> bool {
        self.is_mapped(index, call) || self.is_real_tcp(index, call)
    }

    fn is_real_tcp(&self, index: usize, call: &Call) -> bool {
        Real::examine(self.threads[index].tid, int(call.args()[0]))
            .is_some_and(|real| real.protocol == Protocol::Tcp)
    }

    /// Keeps the options of a TCP socket. Most of them change nothing.
    pub(super) fn setsockopt(&mut self, index: usize, call: &Call) -> Action {
        let [fd, level, name, _value, length, _] = call.args();
        let (level, name) = (int(level), int(name));
        let Some(inode) = self.mapped(index, call) else {
            return if self.is_real_tcp(index, call) { Action::Observe(*call) } else { Action::Make };
        };
        let length_min = match (level, name) {
            (libc::SOL_SOCKET, libc::SO_LINGER) => size_of::<libc::linger>(),
            _ => size_of::<i32>(),
        };
        let is_short = !usize::try_from(int(length)).is_ok_and(|length| length >= length_min);

        let value = read_value(self.threads[index].tid, call);
        let shared = &mut *self.sockets.lock();
        let socket = shared.table.get(inode).expect("it is mapped");
        let action = match (&socket.kind, level, name) {
            // The kernel has the error.
            (_, libc::SOL_SOCKET, _) if is_short => return Action::Make,
            (_, libc::SOL_SOCKET, _) if REUSES.contains(&name) => {
                shared.table.set_reuse(inode, name, value != 0);
                return Action::Return(0);
            }
            (Kind::Datagram(_), libc::IPPROTO_UDP, _) if OFFLOADS.contains(&name) => {
                return Action::error(libc::ENOPROTOOPT);
            }
            (Kind::Datagram(_), ..) => return Action::Make,
            (Kind::Bound, ..) => return Action::Observe(*call),
            (Kind::Stream(_), libc::SOL_SOCKET, libc::SO_SNDBUF) => {
                let _ = self.threads[index].set_send_buffer(fd, value.cast_unsigned());
                Action::Return(0)
            }
            (_, libc::SOL_SOCKET, _) if COMMON.contains(&name) => Action::Make,
            (_, libc::SOL_SOCKET, _) => return Action::Make,
            // Such an option adds a protocol, such as TLS, which would have to change the bytes.
            (_, libc::IPPROTO_TCP, libc::TCP_ULP) => return Action::error(libc::ENOPROTOOPT),
            _ if !options::is_valid(level, name, value) => return Action::error(libc::EINVAL),
            _ if socket.options.len() >= OPTIONS_MAX => return Action::error(libc::ENOPROTOOPT),
            _ => Action::Return(0),
        };

        socket.options.insert((level, name), value);
        if let Kind::Stream(stream) = &socket.kind {
            let (flow, now, settings) =
                (stream.borrow().flow, shared.ends.now, options::settings(&socket.options));
            shared.ends.update(flow, |connection| connection.configure(now, settings));
        }
        action
    }

    /// Keeps an option that the kernel has accepted for a TCP socket that is not replaced yet.
    pub(super) fn finish_setsockopt(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [fd, level, name, ..] = call.args();
        let (level, name, tid) = (int(level), int(name), self.threads[index].tid);
        let is_kept = level != libc::SOL_SOCKET || COMMON.contains(&name) || REUSES.contains(&name);
        if let Some(inode) = socket_inode(tid, int(fd)).filter(|_| result == 0 && is_kept) {
            let mut options = self.early_options.take(inode);
            options.insert((level, name), read_value(tid, call));
            self.keep_early_options(inode, options);
        }
        Action::Return(result)
    }

    /// Keeps the options of a TCP socket until it is replaced.
    pub(super) fn keep_early_options(&mut self, inode: u64, options: Options) {
        let threads = self.thread_of_each_process();
        self.early_options.insert(inode, options, || threads.into_iter().flat_map(socket_inodes).collect());
    }

    pub(super) fn gets_made_up_option(&mut self, index: usize, call: &Call) -> bool {
        int(call.args()[2]) == libc::SO_PEERCRED || self.is_mapped(index, call)
    }

    pub(super) fn getsockopt(&mut self, index: usize, call: &Call) -> Action {
        let [fd, level, name, value, length, ..] = call.args();
        let (level, name, tid) = (int(level), int(name), self.threads[index].tid);
        self.pump();
        let option = if (level, name) == (libc::SOL_SOCKET, libc::SO_ERROR) {
            let connection = self.with_socket(index, call, |socket| socket.stream()).flatten();
            connection.map(|connection| self.take_error(index, fd, &connection))
        } else {
            self.with_socket(index, call, |socket| made_up_option(socket, level, name))
        };
        match option {
            Some(_) if level == libc::IPPROTO_UDP && OFFLOADS.contains(&name) => {
                Action::error(libc::ENOPROTOOPT)
            }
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

/// Returns the value of a `setsockopt`, as it is kept.
fn read_value(tid: Pid, call: &Call) -> i32 {
    let [_fd, level, name, value, ..] = call.args();
    match (int(level), int(name), memory::read_u32(tid, value).cast_signed()) {
        (libc::SOL_SOCKET, libc::SO_LINGER, 0) => NO_LINGER,
        (libc::SOL_SOCKET, libc::SO_LINGER, _) => {
            i32::try_from(memory::read_u32(tid, value + size_of::<i32>() as u64)).unwrap_or(i32::MAX)
        }
        (.., number) => number,
    }
}

/// Returns the value of an option that the kernel does not have, or has for the Unix socket.
fn made_up_option(socket: &Socket, level: i32, name: i32) -> Option<i32> {
    Some(match (&socket.kind, level, name) {
        (_, libc::SOL_SOCKET, _) if REUSES.contains(&name) => *socket.options.get(&(level, name))?,
        (Kind::Bound | Kind::Datagram(_), ..) => return None,
        (_, libc::SOL_SOCKET, libc::SO_DOMAIN) if socket.is_v6 => libc::AF_INET6,
        (_, libc::SOL_SOCKET, libc::SO_DOMAIN) => libc::AF_INET,
        (_, libc::SOL_SOCKET, libc::SO_PROTOCOL) => libc::IPPROTO_TCP,
        (_, libc::SOL_SOCKET, _) => return None,
        (_, libc::IPPROTO_TCP, libc::TCP_INFO) => state_number(socket).into(),
        (_, libc::IPPROTO_TCP, libc::TCP_MAXSEG) => SEGMENT_BYTES,
        _ => options::value(&socket.options, level, name),
    })
}
