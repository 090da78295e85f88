//! Calls that read, write or connect, and random bytes.

use std::fs::OpenOptions;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::OpenOptionsExt as _;

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::memory;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::procfs::{file_name, is_nonblocking};
use crate::workbench::tracer::thread::{Action, Attempt, NEVER, Wait};

/// Maximum bytes that one write puts into a pipe completely or not at all.
const PIPE_BUF: u64 = 4096;

/// Maximum bytes to which the tracer enlarges a pipe.
const PIPE_MAX: u64 = 1024 * 1024;

/// Maximum random bytes that one call returns.
const RANDOM_MAX: u64 = 1024 * 1024;

const DNS_PORT: u16 = 53;

impl Node {
    /// `read` and `readv`.
    pub(super) fn read(&mut self, index: usize, call: &Call) -> Action {
        let [fd, buffer, count, ..] = call.args();
        let fd = int(fd);
        let tid = self.threads[index].tid;
        let process = self.threads[index].process;

        if let Some(is_nonblocking) = self.descriptors.is_stdin_nonblocking(process, fd) {
            return self.read_stdin(index, is_nonblocking);
        }

        let name = file_name(tid, fd);
        if self.is_stdin(&name) {
            self.descriptors.note_stdin(process, fd);
            self.read_stdin(index, is_nonblocking(tid, fd))
        } else if call.number() == libc::SYS_read && (name.ends_with("urandom") || name.ends_with("random")) {
            self.read_random(tid, buffer, count)
        } else if name.has_root() {
            Action::Make
        } else {
            // The read may make room in the pipe for a writer.
            self.note_change();
            read_when_ready(tid, call)
        }
    }

    fn read_stdin(&mut self, index: usize, is_nonblocking: bool) -> Action {
        if is_nonblocking || self.unread() > 0 {
            self.threads[index].spins = 0;
            return Action::Make;
        }

        self.has_input = false;
        self.note_reader();
        Action::hold(Wait::Stdin, NEVER)
    }

    pub(super) fn getrandom(&mut self, tid: Pid, call: &Call) -> Action {
        let [buffer, count, ..] = call.args();
        self.read_random(tid, buffer, count)
    }

    /// Fills a buffer with bytes that follow from the node's seed.
    fn read_random(&mut self, tid: Pid, buffer: u64, count: u64) -> Action {
        let count = count.min(RANDOM_MAX);
        let mut bytes = vec![0; count as usize];
        self.rng.fill(&mut bytes);
        memory::write(tid, buffer, &bytes);
        Action::Return(count.cast_signed())
    }

    pub(super) fn write(&mut self, tid: Pid, call: &Call) -> Action {
        let [fd, _buffer, count, ..] = call.args();
        self.note_change();
        if count > PIPE_BUF {
            make_room(tid, int(fd), count);
        }
        Action::Make
    }

    /// Allows only connections to this machine, because other machines do not run in virtual time.
    pub(super) fn connect(&mut self, tid: Pid, call: &Call) -> Action {
        let [_socket, address, ..] = call.args();
        self.note_change();

        let Some(address) = read_socket_address(tid, address) else { return Action::Make };
        let ip = address.ip().to_canonical();
        if ip.is_loopback() || ip.is_unspecified() {
            Action::Make
        } else if address.port() == DNS_PORT {
            // Some programs look up their host name at the start, but work without a response.
            Action::error(libc::ENETUNREACH)
        } else {
            Action::Refuse("a connection to another machine")
        }
    }
}

/// Makes a call that reads from a pipe or socket as soon as there is data.
pub(super) fn read_when_ready(tid: Pid, call: &Call) -> Action {
    let [fd, ..] = call.args();
    if is_nonblocking(tid, int(fd)) {
        return Action::Make;
    }

    let pollfd = call.scratch();
    memory::write_pollfd(tid, pollfd, int(fd));
    let poll = call.instead(libc::SYS_poll, &[pollfd, 1, 0]);
    Action::Try { call: poll, deadline: NEVER, attempt: Attempt::Read }
}

/// Makes room in a pipe for a large write. Without room, the thread blocks, and a tick cuts the write short.
fn make_room(tid: Pid, fd: i32, count: u64) {
    if !file_name(tid, fd).to_string_lossy().starts_with("pipe:") {
        return;
    }
    let path = format!("/proc/{tid}/fd/{fd}");
    let Ok(pipe) = OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path) else { return };

    let unread = rustix::io::ioctl_fionread(&pipe).unwrap_or(0);
    let needed = 2 * (unread + count).min(PIPE_MAX / 2) as usize;
    let capacity = rustix::pipe::fcntl_getpipe_size(&pipe).unwrap_or(0);
    if needed > capacity {
        let _ = rustix::pipe::fcntl_setpipe_size(&pipe, needed);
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
