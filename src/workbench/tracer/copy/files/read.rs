//! Reads the state of a node's open files. This empties its pipes, so the node cannot run afterwards.

use std::collections::BTreeMap;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::libc;
use nix::unistd::Pid;
use rustix::fs::{Mode, OFlags};

use super::{Counter, Descriptor, Epoll, Open, OpenFiles, Pipe, SocketPair, Stored};
use crate::workbench::tracer::arch::to_arg;
use crate::workbench::tracer::copy::caller::Caller;
use crate::workbench::tracer::files::descriptors::MEMORY_DEVICES;
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::Interest;
use crate::workbench::tracer::ptrace::procfs::{OpenFile, field, file_name};

/// Maximum open files. Each is marked with the number of another signal.
const FILES_MAX: usize = 64;

/// Maximum unread bytes in a pipe. They fit into the smallest pipe.
const UNREAD_MAX: usize = 4096;

/// The options that change what a pair of sockets does. A copy has their defaults.
const SOCKET_OPTIONS: [i32; 6] = [
    libc::SO_RCVTIMEO,
    libc::SO_SNDTIMEO,
    libc::SO_RCVBUF,
    libc::SO_SNDBUF,
    libc::SO_RCVLOWAT,
    libc::SO_PASSCRED,
];

/// The commands of `fcntl` for the signal that an open file sends in place of `SIGIO`.
const F_SETSIG: u64 = 10;
const F_GETSIG: u64 = 11;

/// An open file, as `/proc` shows it.
struct Found {
    open: Open,
    name: PathBuf,
    metadata: fs::Metadata,
    /// The text of its `fdinfo`.
    info: String,
}

impl OpenFiles {
    pub(in crate::workbench::tracer::copy) fn read(caller: &Caller, node: &Node) -> io::Result<Self> {
        let directory = fs::read_link(paths::of_descriptor(caller.tid, libc::AT_FDCWD))?;
        let mut files = Self {
            folder: Some(directory).filter(|directory| node.faults.is_in_folder(directory)),
            pipes: Vec::new(),
            socket_pairs: Vec::new(),
            counters: Vec::new(),
            stored: Vec::new(),
            epolls: Vec::new(),
        };
        let mut pipes: BTreeMap<u64, Vec<Open>> = BTreeMap::new();
        let mut sockets = Vec::new();
        let mut counters = Vec::new();
        for Found { open, name, metadata, info } in find(caller)? {
            match name.to_string_lossy().split_once(':') {
                Some(("pipe", _)) => pipes.entry(metadata.ino()).or_default().push(open),
                Some(("socket", _)) => sockets.push(open),
                Some(("anon_inode", "[eventfd]")) => counters.push((open, info)),
                Some(("anon_inode", "[eventpoll]")) => files.epolls.push(Epoll::read(caller, open, &info)?),
                _ => {
                    let is_private = name.starts_with("/proc") || node.faults.is_in_folder(&name);
                    let is_only_read =
                        open.flags & libc::O_ACCMODE == libc::O_RDONLY && !info.contains("lock:");
                    if !(name.has_root() && (metadata.is_file() || metadata.is_dir()) && is_only_read)
                        || is_private
                    {
                        return Err(io::Error::other(format!("it keeps {} open", name.display())));
                    }
                    let position =
                        field(&info, "pos:").and_then(|position| position.parse().ok()).unwrap_or(0);
                    files.stored.push(Stored { open, position });
                }
            }
        }

        // These steps cause events, so they follow the examination of the epoll instances.
        let streams = node.pipes.inodes()?.map(|inode| (inode, pipes.remove(&inode).unwrap_or_default()));
        for (inode, ends) in streams.into_iter().chain(pipes) {
            files.pipes.push(Pipe::read(caller, inode, ends)?);
        }
        for (open, info) in counters {
            files.counters.push(Counter::read(caller, open, &info)?);
        }
        files.socket_pairs = pair(caller, sockets)?;
        Ok(files)
    }
}

/// Returns the open files that a copy cannot share, in the order of their first descriptors.
fn find(caller: &Caller) -> io::Result<Vec<Found>> {
    let tid = caller.tid;
    let names = fs::read_dir(format!("/proc/{tid}/fd"))?.map(|entry| Ok(entry?.file_name()));
    let names = names.collect::<io::Result<Vec<_>>>()?;
    let mut fds: Vec<i32> = names.iter().filter_map(|name| name.to_str()?.parse().ok()).collect();
    fds.sort_unstable();

    let mut files: Vec<Found> = Vec::new();
    for fd in fds {
        let (name, metadata) = (file_name(tid, fd), fs::metadata(paths::of_descriptor(tid, fd))?);
        let is_stateless =
            metadata.file_type().is_char_device() && rustix::fs::major(metadata.rdev()) == MEMORY_DEVICES;
        if is_stateless || is_inherited(fd, &name) {
            continue;
        }

        let info = fs::read_to_string(format!("/proc/{tid}/fdinfo/{fd}"))?;
        let flags = field(&info, "flags:").and_then(|flags| i32::from_str_radix(flags, 8).ok()).unwrap_or(0);
        let descriptor = Descriptor { fd: to_arg(fd), is_closed_on_exec: flags & libc::O_CLOEXEC != 0 };
        if flags & libc::O_ASYNC != 0 {
            return Err(io::Error::other("it has a file that sends signals"));
        }

        // A duplicate has the mark of an earlier descriptor. `kcmp` would tell the same, but containers refuse it.
        let mark = caller.call(libc::SYS_fcntl, &[descriptor.fd, F_GETSIG])? as usize;
        if let Some(earlier) = mark.checked_sub(1).and_then(|index| files.get_mut(index)) {
            earlier.open.descriptors.push(descriptor);
            continue;
        }
        if files.len() == FILES_MAX {
            return Err(io::Error::other(format!("it has more than {FILES_MAX} open files")));
        }
        let open = Open { descriptors: vec![descriptor], flags: flags & !libc::O_CLOEXEC };
        files.push(Found { open, name, metadata, info });
        caller.call(libc::SYS_fcntl, &[descriptor.fd, F_SETSIG, files.len() as u64])?;
    }
    Ok(files)
}

/// Whether this process passes a descriptor on to each program that it starts.
fn is_inherited(fd: i32, name: &Path) -> bool {
    let this = Pid::this();
    fd > libc::STDERR_FILENO && file_name(this, fd) == name && !OpenFile::read(this, fd).has(libc::O_CLOEXEC)
}

impl Pipe {
    fn read(caller: &Caller, inode: u64, ends: Vec<Open>) -> io::Result<Self> {
        let Some(fd) = ends.first().map(Open::fd) else { return Ok(Self::default()) };
        let capacity = caller.call(libc::SYS_fcntl, &[fd, to_arg(libc::F_GETPIPE_SZ)])?;

        let path = paths::of_descriptor(caller.tid, fd as i32);
        let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let reader = rustix::fs::open(path, flags, Mode::empty())?;
        let mut unread = vec![0; UNREAD_MAX + 1];
        let length = rustix::io::read(reader, &mut unread).unwrap_or(0);
        if length > UNREAD_MAX {
            return Err(io::Error::other(format!("it has a pipe with more than {UNREAD_MAX} unread bytes")));
        }
        unread.truncate(length);
        Ok(Self { inode, ends, capacity, unread })
    }
}

impl Counter {
    fn read(caller: &Caller, open: Open, info: &str) -> io::Result<Self> {
        let count = field(info, "eventfd-count:").and_then(|count| u32::from_str_radix(count, 16).ok());
        let count = count.ok_or_else(|| io::Error::other("it has an eventfd with a large count"))?;

        // Kernels before 6.5 do not show the mode. A read of a semaphore takes only 1.
        caller.call(libc::SYS_write, &[open.fd(), caller.put(&2_u64.to_ne_bytes()), 8])?;
        caller.call(libc::SYS_read, &[open.fd(), caller.scratch, 8])?;
        Ok(Self { open, count, is_semaphore: memory::peek(caller.tid, caller.scratch) == 1 })
    }
}

impl Epoll {
    fn read(caller: &Caller, open: Open, info: &str) -> io::Result<Self> {
        let mut interests: Vec<_> = Interest::parse_all(info).collect();
        // The kernel lists them by its own addresses.
        interests.sort_unstable();

        let events = caller.call(libc::SYS_epoll_pwait, &[open.fd(), caller.scratch, 1, 0, 0, 0])?;
        // The order of several events, and which of them the program has taken, is not known.
        if events > 0 && interests.len() > 1 {
            return Err(io::Error::other("it has an epoll instance with events"));
        }
        Ok(Self { open, interests, is_quiet: events == 0 })
    }
}

/// Finds the peer of each socket, by sending it a byte.
fn pair(caller: &Caller, mut sockets: Vec<Open>) -> io::Result<Vec<SocketPair>> {
    let obstacle = || io::Error::other("it has a socket that is not one of an empty pair");
    let flags = to_arg(libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL);
    let transfer =
        |number, socket: &Open| caller.call(number, &[socket.fd(), caller.scratch, 1, flags, 0, 0]);
    let is_empty = |socket: &Open| {
        transfer(libc::SYS_recvfrom, socket).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    };
    // No other program can be the peer of an unnamed socket that the node has created.
    if !sockets.iter().all(|socket| has_unnamed_peer(caller, socket) && is_empty(socket)) {
        return Err(obstacle());
    }

    let mut pairs = Vec::new();
    while let Some(second) = sockets.pop() {
        transfer(libc::SYS_sendto, &second)?;
        let first = sockets.remove(sockets.iter().position(|socket| !is_empty(socket)).ok_or_else(obstacle)?);

        let [kind, _] = option(caller, first.fd(), libc::SO_TYPE)?;
        caller.call(libc::SYS_socketpair, &[to_arg(libc::AF_UNIX), kind, 0, caller.scratch])?;
        let new = memory::read_u32(caller.tid, caller.scratch).into();
        for name in SOCKET_OPTIONS {
            let default = option(caller, new, name)?;
            if option(caller, first.fd(), name)? != default || option(caller, second.fd(), name)? != default {
                return Err(io::Error::other("it has set an option of a socket"));
            }
        }
        pairs.push(SocketPair { ends: [first, second], kind });
    }
    Ok(pairs)
}

/// Reads an option of a socket. The longest is a `timeval`.
fn option(caller: &Caller, socket: u64, name: i32) -> io::Result<[u64; 2]> {
    let (length, value) = (caller.scratch, caller.scratch + 8);
    memory::write_words(caller.tid, length, [memory::TIME_BYTES, 0, 0]);
    caller.call(libc::SYS_getsockopt, &[socket, to_arg(libc::SOL_SOCKET), to_arg(name), value, length])?;
    Ok(memory::read_words(caller.tid, value))
}

fn has_unnamed_peer(caller: &Caller, socket: &Open) -> bool {
    // The call copies no byte of the address, but reports its length. An unnamed address has only its family.
    let length = caller.put(&0_u32.to_ne_bytes());
    caller.call(libc::SYS_getpeername, &[socket.fd(), length + 8, length]).is_ok()
        && memory::read_u32(caller.tid, length) as usize == size_of::<libc::sa_family_t>()
}
