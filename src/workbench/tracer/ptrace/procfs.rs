//! Reads the properties of a thread from `/proc`. A thread that has exited has no files there.

use std::fs::{self, File};
use std::io::Read as _;
use std::ops::Range;
use std::path::{Path, PathBuf};

use nix::libc;
use nix::unistd::Pid;
use rustix::fs::getxattr;

use crate::workbench::tracer::arch::EPOLL_DATA_OFFSET;

/// Enough for the first three fields of `stat`, whose name has at most 63 bytes.
const START_BYTES: usize = 128;

/// Reads the start of a file with one call. `fs::read` needs up to seven, because files of `/proc` have no size.
fn read_start<'a>(path: &str, buffer: &'a mut [u8]) -> &'a [u8] {
    let count = File::open(path).and_then(|mut file| file.read(buffer)).unwrap_or(0);
    &buffer[..count]
}

/// A thread's state: `R` runs, `S` and `D` wait in the kernel, `t` is stopped by the tracer, `Z` has exited.
///
/// A thread that is gone from `/proc` has the state `X`.
pub(crate) fn state_letter(tid: Pid) -> u8 {
    let mut buffer = [0; START_BYTES];
    let stat = read_start(&format!("/proc/{tid}/stat"), &mut buffer);
    // The line begins with `ID (NAME) STATE`, and the name can contain `)`.
    let name_end = stat.iter().rposition(|&byte| byte == b')');
    name_end.and_then(|end| stat.get(end + 2).copied()).unwrap_or(b'X')
}

/// Returns the number of the call in which a thread waits. State `S` alone is not enough, because some calls check
/// their condition once more in this state.
pub(crate) fn blocked_call(tid: Pid) -> Option<i64> {
    if state_letter(tid) != b'S' {
        return None;
    }
    let call = fs::read_to_string(format!("/proc/{tid}/syscall")).ok()?;
    let number = call.split(' ').next()?.parse().ok()?;
    (state_letter(tid) == b'S').then_some(number)
}

/// CPU time that a thread has used, in nanoseconds. Other programs do not slow this clock down.
pub(crate) fn processor_time(tid: Pid) -> u64 {
    let mut buffer = [0; START_BYTES];
    let stat = str::from_utf8(read_start(&format!("/proc/{tid}/schedstat"), &mut buffer)).unwrap_or_default();
    stat.split(' ').next().and_then(|time| time.parse().ok()).unwrap_or(0)
}

/// The name of an open file, such as `/dev/urandom` or `pipe:[123]`.
pub(crate) fn file_name(tid: Pid, fd: i32) -> PathBuf {
    fs::read_link(format!("/proc/{tid}/fd/{fd}")).unwrap_or_default()
}

/// The inode in the [name](file_name) of a pipe.
pub(crate) fn pipe_inode(name: &Path) -> Option<u64> {
    name.to_str()?.strip_prefix("pipe:[")?.strip_suffix(']')?.parse().ok()
}

/// The open descriptors of a thread, in order.
pub(crate) fn descriptors(tid: Pid) -> impl Iterator<Item = i32> {
    let entries = fs::read_dir(format!("/proc/{tid}/fd")).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

pub(crate) fn socket_inodes(tid: Pid) -> impl Iterator<Item = u64> {
    descriptors(tid).filter_map(move |fd| socket_inode(tid, fd))
}

pub(crate) fn socket_inode(tid: Pid, fd: i32) -> Option<u64> {
    file_name(tid, fd).to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
}

/// Whether a process has a socket that is not known to be a Unix socket.
pub(crate) fn may_use_ip(tid: Pid) -> bool {
    descriptors(tid).filter(|&fd| socket_inode(tid, fd).is_some()).any(|fd| {
        let mut protocol = [0; 32];
        let length = getxattr(format!("/proc/{tid}/fd/{fd}"), "system.sockprotoname", &mut protocol);
        !protocol[..length.unwrap_or(0)].starts_with(b"UNIX")
    })
}

/// A descriptor that is registered with an epoll instance.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Interest {
    pub(crate) fd: u64,
    pub(crate) events: u32,
    pub(crate) data: u64,
}

impl Interest {
    pub(crate) fn read_all(tid: Pid, epoll: i32) -> Vec<Self> {
        Self::parse_all(&fs::read_to_string(format!("/proc/{tid}/fdinfo/{epoll}")).unwrap_or_default())
            .collect()
    }

    /// Returns the bytes of a `struct epoll_event`.
    pub(crate) fn epoll_event(&self) -> Vec<u8> {
        let mut bytes = self.events.to_ne_bytes().to_vec();
        bytes.resize(EPOLL_DATA_OFFSET as usize, 0);
        bytes.extend(self.data.to_ne_bytes());
        bytes
    }

    /// Parses the file of an epoll instance in `fdinfo`.
    pub(crate) fn parse_all(info: &str) -> impl Iterator<Item = Self> {
        info.lines().filter_map(|line| {
            let ["tfd:", fd, "events:", events, "data:", data, ..] =
                line.split_ascii_whitespace().collect::<Vec<_>>()[..]
            else {
                return None;
            };
            let (events, data) = (u32::from_str_radix(events, 16).ok()?, u64::from_str_radix(data, 16).ok()?);
            Some(Self { fd: fd.parse().ok()?, events, data })
        })
    }
}

/// The value of the line that begins with `name`.
pub(crate) fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(name)).map(str::trim_ascii)
}

/// Whether an open file is non-blocking.
pub(crate) fn is_nonblocking(tid: Pid, fd: i32) -> bool {
    OpenFile::read(tid, fd).has(libc::O_NONBLOCK)
}

/// The state of an open file.
pub(crate) struct OpenFile {
    pub(crate) position: u64,
    flags: i32,
}

impl OpenFile {
    pub(crate) fn read(tid: Pid, fd: i32) -> Self {
        // They are the first two lines, so one short read is enough.
        let mut info = [0; 64];
        let length = File::open(format!("/proc/{tid}/fdinfo/{fd}")).and_then(|mut file| file.read(&mut info));
        let info = String::from_utf8_lossy(&info[..length.unwrap_or(0)]);
        Self {
            position: field(&info, "pos:").and_then(|position| position.parse().ok()).unwrap_or(0),
            flags: field(&info, "flags:").and_then(|flags| i32::from_str_radix(flags, 8).ok()).unwrap_or(0),
        }
    }

    /// Whether the file has a flag such as `O_APPEND`.
    pub(crate) const fn has(&self, flag: i32) -> bool {
        self.flags & flag != 0
    }

    /// Whether a write with these flags of `pwritev2` is durable when it ends. `O_SYNC` includes `O_DSYNC`.
    pub(crate) const fn is_synchronous(&self, flags: i32) -> bool {
        self.has(libc::O_DSYNC) || flags & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0
    }
}

/// Returns the `clockid_t` of a descriptor, if it is a `timerfd`.
pub(crate) fn timerfd_clock(tid: Pid, fd: i32) -> Option<i32> {
    let info = fs::read_to_string(format!("/proc/{tid}/fdinfo/{fd}")).ok()?;
    field(&info, "clockid:")?.parse().ok()
}

/// A byte of a file that processes have mapped into their memory.
#[derive(PartialEq, Eq)]
pub(crate) struct Location {
    device: String,
    inode: u64,
    offset: u64,
}

/// Returns the location of an address, if it is in shared memory.
pub(crate) fn shared_location(process: Pid, addr: u64) -> Option<Location> {
    let Mapping { device, inode, bytes, .. } =
        shared_mappings(process, addr..addr.saturating_add(1)).pop()?;
    Some(Location { device, inode, offset: bytes.start })
}

/// A part of a file that a process shares through its memory.
pub(crate) struct Mapping {
    device: String,
    pub(crate) inode: u64,
    pub(crate) path: PathBuf,
    pub(crate) bytes: Range<u64>,
}

/// Returns the parts of files that are at these addresses.
pub(crate) fn shared_mappings(process: Pid, addresses: Range<u64>) -> Vec<Mapping> {
    let number = |digits: &str| u64::from_str_radix(digits, 16).ok();
    let parse = |line: &str| {
        let fields: Vec<&str> = line.splitn(6, ' ').collect();
        let [range, permissions, offset, device, inode, path] = fields[..] else { return None };
        let (start, end) = range.split_once('-').filter(|_| permissions.ends_with('s'))?;
        let (start, end) = (number(start)?, number(end)?);

        let part = start.max(addresses.start)..end.min(addresses.end);
        let offset = number(offset).filter(|_| !part.is_empty())?;
        Some(Mapping {
            device: device.to_owned(),
            inode: inode.parse().ok()?,
            path: path.trim_start().into(),
            bytes: offset + (part.start - start)..offset + (part.end - start),
        })
    };

    let maps = fs::read(format!("/proc/{process}/maps")).unwrap_or_default();
    String::from_utf8_lossy(&maps).lines().filter_map(parse).collect()
}

/// The highest signal that is not a real-time signal.
pub(crate) const STANDARD_SIGNAL_MAX: i32 = 31;

/// Masks with a bit for each signal.
pub(crate) struct Signals {
    /// The pending signals of a thread and its process.
    pub(crate) pending: u64,
    /// The signals that the thread blocks.
    pub(crate) blocked: u64,
    /// The signals that have a handler.
    caught: u64,
    ignored: u64,
}

pub(crate) const fn signal_bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

impl Signals {
    pub(crate) const fn has_handler(&self, signal: i32) -> bool {
        self.caught & signal_bit(signal) != 0
    }

    pub(crate) const fn is_ignored(&self, signal: i32) -> bool {
        self.ignored & signal_bit(signal) != 0
    }

    pub(crate) const fn is_pending(&self, signal: i32) -> bool {
        self.pending & signal_bit(signal) != 0
    }

    /// Whether a real-time signal is pending that the thread does not block.
    pub(crate) const fn has_realtime(&self) -> bool {
        // Signal 1 has bit 0, so the shift removes exactly the standard signals.
        (self.pending & !self.blocked) >> STANDARD_SIGNAL_MAX != 0
    }

    /// Whether a signal is pending that the thread does not block.
    pub(crate) const fn has_deliverable(&self) -> bool {
        self.pending & !self.blocked != 0
    }
}

pub(crate) fn signals(tid: Pid) -> Signals {
    let status = fs::read_to_string(format!("/proc/{tid}/status")).unwrap_or_default();
    let mask = |name| field(&status, name).and_then(|mask| u64::from_str_radix(mask, 16).ok()).unwrap_or(0);
    Signals {
        pending: mask("SigPnd:") | mask("ShdPnd:"),
        blocked: mask("SigBlk:"),
        caught: mask("SigCgt:"),
        ignored: mask("SigIgn:"),
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixDatagram;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_process_with_only_a_unix_socket_does_not_use_ip() {
        let uses_ip = |socket: OwnedFd| {
            let mut command = Command::new("sh");
            command.args(["-c", "echo; exec sleep 1000"]).stdin(socket);
            let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
            // Until the program runs, the process can have the sockets of other tests.
            child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
            let result = may_use_ip(Pid::from_raw(child.id().cast_signed()));
            child.kill().and_then(|()| child.wait()).unwrap();
            result
        };
        assert!(!uses_ip(UnixDatagram::unbound().unwrap().into()));
        assert!(uses_ip(std::net::UdpSocket::bind("127.0.0.1:0").unwrap().into()));
    }
}
