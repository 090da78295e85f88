//! The tracer's ends of the connections of nodes.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use nix::libc;
use nix::unistd::Pid;
use rustix::buffer::spare_capacity;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::fstat;
use rustix::io::{Errno, ioctl_fionread, read, retry_on_intr};
use rustix::net::sockopt::{set_socket_send_buffer_size, socket_peercred};
use rustix::net::{self, AddressFamily, SendFlags, Shutdown, SocketAddrUnix, SocketFlags, SocketType};

use super::error::Error;
use super::stand_in::{self, BACKLOG, BUFFER_BYTES, PLUG_BYTES};
use crate::time::Instant;
use crate::workbench::open_files;
use crate::workbench::relay::connection::{Connection, Expiry, PathState, SharedConnection};
use crate::workbench::relay::streams::Taken;
use crate::workbench::relay::{Flow, Segment};

const FLAGS: SocketFlags = SocketFlags::NONBLOCK.union(SocketFlags::CLOEXEC);

#[derive(Default)]
pub(crate) struct Ends {
    /// The time of the test.
    pub(crate) now: Instant,
    next_timer: NextTimer,
    /// Each end has the flow from its node.
    by_flow: BTreeMap<Flow, End>,
    /// The socket to which nodes connect, and its name.
    listener: Option<(OwnedFd, String)>,
    connections: u64,
}

/// No connection has a timer before this time. It saves a pass over the connections at each step of time.
#[derive(Default)]
struct NextTimer(Option<Instant>);

impl NextTimer {
    /// Has to follow each event of a connection.
    fn include(&mut self, connection: &Connection) {
        self.0 = self.0.into_iter().chain(connection.poll_timeout()).min();
    }
}

struct End {
    socket: OwnedFd,
    stream: SharedConnection,
    /// Whether the node writes no more.
    has_closed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Drained,
    /// The flow had no room for all bytes.
    HasMore,
}

/// Where a connection leads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    SameNode,
    OtherNode,
}

impl Ends {
    /// Returns the number of a new connection.
    pub(crate) const fn next_connection(&mut self) -> u64 {
        self.connections += 1;
        self.connections
    }

    /// The name to which a node connects for an end.
    pub(crate) fn name(&mut self) -> Result<String, Error> {
        let listener = self.listener.take().map_or_else(listen, Ok).map_err(Error::of_tracer)?;
        Ok(self.listener.insert(listener).1.clone())
    }

    /// Takes the connection that a process has just made.
    pub(crate) fn accept(&mut self, process: Pid) -> Result<OwnedFd, Error> {
        let (listener, _) = self.listener.as_ref().expect("the process has its name");
        loop {
            let socket = net::accept_with(listener, FLAGS).map_err(Error::of_tracer)?;
            // Each program of the machine can connect to the name.
            if socket_peercred(&socket).is_ok_and(|peer| peer.pid.as_raw_pid() == process.as_raw()) {
                return Ok(socket);
            }
        }
    }

    /// Connects to the listener of a node.
    pub(super) fn connect(&mut self, name: &str, connection: Connection) -> Result<SharedConnection, Error> {
        let socket = new_socket().map_err(Error::of_tracer)?;
        SocketAddrUnix::new_abstract_name(name.as_bytes())
            .and_then(|address| net::connect(&socket, &address))
            .map_err(|_| Error::Errno(libc::ECONNREFUSED))?;
        self.insert(socket, connection)
    }

    pub(crate) fn insert(
        &mut self,
        socket: OwnedFd,
        connection: Connection,
    ) -> Result<SharedConnection, Error> {
        set_socket_send_buffer_size(&socket, BUFFER_BYTES as usize).map_err(Error::of_tracer)?;
        self.next_timer.include(&connection);
        let (flow, stream) = (connection.flow, Rc::new(RefCell::new(connection)));
        self.by_flow.insert(flow, End { socket, stream: Rc::clone(&stream), has_closed: false });
        Ok(stream)
    }

    /// Ends the handshake of a client, whose socket becomes writable. Returns `false` if it has ended before.
    pub(super) fn establish(&mut self, flow: Flow) -> bool {
        let Some(end) = self.by_flow.get(&flow) else { return false };
        let is_new = end.stream.borrow_mut().handle_acceptance(self.now);
        self.next_timer.include(&end.stream.borrow());
        if is_new && !end.stream.borrow().is_local() {
            end.read(PLUG_BYTES);
        }
        is_new
    }

    /// Passes an event to the state machine of a flow's end, and closes the end if the connection is broken then.
    pub(crate) fn update(&mut self, flow: Flow, event: impl FnOnce(&mut Connection)) {
        let Some(end) = self.by_flow.get(&flow) else { return };
        let mut connection = end.stream.borrow_mut();
        event(&mut connection);
        self.next_timer.include(&connection);
        if !connection.is_broken() {
            return;
        }
        // Unread bytes give the node's socket an error, as a failed handshake needs it. A read would get it twice.
        if connection.has_peer() {
            end.read(ioctl_fionread(&end.socket).unwrap_or(0) as usize);
        }
        drop(connection);
        self.by_flow.remove(&flow);
    }

    /// When to call [`handle_timeout`](Self::handle_timeout).
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        Some(self.next_timer.0?.max(self.now))
    }

    /// Handles the timers that are due. `path` gets a flow, and whether its receiver has a socket.
    pub(super) fn handle_timeout(&mut self, path: impl Fn(Flow, bool) -> PathState) -> Vec<(Flow, Expiry)> {
        let now = self.now;
        if self.next_timer.0.take_if(|due| *due <= now).is_none() {
            return Vec::new();
        }
        let mut due = Vec::new();
        for connection in self.by_flow.values().map(|end| end.stream.borrow()) {
            match connection.poll_timeout() {
                Some(at) if at <= now => due.push(connection.flow),
                _ => self.next_timer.include(&connection),
            }
        }

        let mut expiries = Vec::new();
        for flow in due {
            let path = path(flow, self.by_flow.contains_key(&flow.reversed()));
            self.update(flow, |connection| {
                expiries.extend(connection.handle_timeout(now, path).map(|expiry| (flow, expiry)));
            });
        }
        expiries
    }

    /// The flows of a node that have bytes or have ended.
    pub(super) fn ready(&self, node: usize, reach: Reach) -> Vec<Flow> {
        let is_wanted =
            |flow: &Flow| flow.from.node == node && (flow.to.node == node) == (reach == Reach::SameNode);
        let ends = || self.by_flow.iter().filter(|(flow, _)| is_wanted(flow));
        let mut polled: Vec<_> = ends().map(|(_, end)| end.poll_fd()).collect();
        if polled.is_empty() {
            return Vec::new();
        }
        let _ = retry_on_intr(|| poll(&mut polled, Some(&Timespec::default())));
        ends()
            .zip(polled)
            .filter(|(_, polled)| !polled.revents().is_empty())
            .map(|((&flow, _), _)| flow)
            .collect()
    }

    /// Reads a flow that is [ready](Self::ready), and removes its end if the node has closed its socket.
    pub(super) fn read(&mut self, flow: Flow, room: impl FnOnce(Flow) -> usize) -> (Vec<Segment>, Outcome) {
        let end = self.by_flow.get_mut(&flow).expect("it is ready");
        if end.stream.borrow().is_opening() {
            self.by_flow.remove(&flow);
            return (Vec::new(), Outcome::Drained);
        }

        let events = end.events();
        let mut connection = end.stream.borrow_mut();
        let is_gone = events.contains(PollFlags::HUP);
        // As in TCP, a socket that is closed with unread bytes causes an error.
        let is_reset = events.contains(PollFlags::ERR) || (is_gone && connection.is_abort());

        let available = ioctl_fionread(&end.socket).unwrap_or(0) as usize;
        let bytes = if available > 0 { end.read(available.min(room(flow))) } else { Vec::new() };
        let has_more = bytes.len() < available;
        let mut segments = Vec::new();
        if !bytes.is_empty() {
            connection.note_send(self.now);
            self.next_timer.include(&connection);
            segments.push(Segment::Data(bytes));
        }
        // A reset discards the rest.
        if has_more && !is_reset {
            return (segments, Outcome::HasMore);
        }

        if events.contains(PollFlags::RDHUP) && !has_more && (!is_reset || connection.has_shut_output()) {
            end.has_closed = true;
            connection.note_send(self.now);
            self.next_timer.include(&connection);
            segments.push(Segment::Close);
        }
        if is_reset {
            segments.push(Segment::Reset);
        }
        drop(connection);
        if is_gone {
            self.by_flow.remove(&flow);
        }
        (segments, Outcome::Drained)
    }

    /// Passes a segment of an open connection to the socket of its receiver.
    pub(super) fn deliver(&mut self, flow: Flow, segment: &Segment) -> Taken {
        let (own, now) = (flow.reversed(), self.now);
        let Some(end) = self.by_flow.get(&own) else { return Taken::Refused };
        match segment {
            Segment::Data(bytes) => {
                let taken = end.write(bytes);
                self.update(own, |connection| connection.handle_data(now));
                return taken;
            }
            Segment::Open => {}
            Segment::Close => {
                // This fails only if the node has closed its socket.
                let _ = net::shutdown(&end.socket, Shutdown::Write);
                self.update(own, |connection| connection.handle_close(now));
            }
            Segment::Reset => self.update(own, Connection::handle_reset),
        }
        Taken::All
    }

    /// Closes the ends of a killed node. If its host has power, those with a peer at another node stay, as after `close`.
    pub(super) fn remove_node(&mut self, node: usize, has_power: bool) {
        self.by_flow.retain(|flow, end| {
            flow.from.node != node || (has_power && flow.to.node != node && end.stream.borrow().has_peer())
        });
    }
}

impl End {
    fn poll_fd(&self) -> PollFd<'_> {
        let awaits_hang_up = self.has_closed || self.stream.borrow().is_opening();
        PollFd::new(
            &self.socket,
            if awaits_hang_up { PollFlags::empty() } else { PollFlags::IN | PollFlags::RDHUP },
        )
    }

    fn events(&self) -> PollFlags {
        let mut polled = [self.poll_fd()];
        let _ = retry_on_intr(|| poll(&mut polled, Some(&Timespec::default())));
        polled[0].revents()
    }

    fn write(&self, bytes: &[u8]) -> Taken {
        match net::send(&self.socket, bytes, SendFlags::NOSIGNAL) {
            Ok(count) if count == bytes.len() => Taken::All,
            Ok(count) => Taken::Bytes(count),
            Err(Errno::AGAIN) => Taken::Bytes(0),
            // After `shutdown` of only its input, the connection of a node stays.
            Err(Errno::PIPE) if !self.events().contains(PollFlags::HUP) => Taken::All,
            Err(_) => Taken::Refused,
        }
    }

    /// Reads bytes that the socket has. One call can return fewer, for example after a `sendfile`.
    fn read(&self, count: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(count);
        while bytes.len() < count
            && read(&self.socket, spare_capacity(&mut bytes)).is_ok_and(|count| count > 0)
        {}
        bytes
    }
}

fn new_socket() -> Result<OwnedFd, Errno> {
    net::socket_with(AddressFamily::UNIX, SocketType::STREAM, FLAGS, None)
}

fn listen() -> Result<(OwnedFd, String), Errno> {
    // Each connection takes two descriptors, and no test knows how many it will have.
    open_files::raise_limit();
    let socket = new_socket()?;
    let name = stand_in::name(fstat(&socket)?.st_ino);
    net::bind(&socket, &SocketAddrUnix::new_abstract_name(name.as_bytes())?)?;
    net::listen(&socket, BACKLOG)?;
    Ok((socket, name))
}
