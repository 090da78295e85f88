//! The TCP and UDP sockets that nodes use on loopback addresses.
//!
//! The kernel never sees these addresses. A Unix socket [replaces](stand_in) each TCP socket, because it has no timers
//! and no buffers that change with real time. It leads to an [end](ends) that the tracer holds. A UDP socket stays, on a
//! port that the kernel chooses, and gets its datagrams from a [mailbox].
//!
//! Options belong to the socket. They outlast `bind`, `listen` and `connect`, an accepted socket inherits them, and they
//! apply to each copy by `dup` or `fork`.
//!
//! # Differences from Linux
//!
//! - Of the options of TCP and IP, only those of the timers have an effect. `TCP_INFO` has only the state. An option with a
//!   text, such as `TCP_CONGESTION`, does not outlast `connect`.
//! - The send buffer holds 416 KiB, or 64 KiB after an `SO_SNDBUF` below 32 KiB. Other sizes of buffers change nothing. The
//!   buffer is emptied when the node waits, up to the limit on bytes in transit. It is full after 555 writes of 1 byte.
//! - The receive buffer is also full after 555 chunks of any size, and `TCP_USER_TIMEOUT` counts from then.
//! - During a handshake, `sendfile`, `splice` and `pwritev2` accept bytes, `TIOCOUTQ` is too high, and `connect` with
//!   `AF_UNSPEC` fails. If another thread closes the descriptor, a blocked `connect` fails with `ECONNABORTED`.
//! - After its handshake, a connection that ends by a reset or a timeout has `POLLHUP` without `POLLERR`.
//! - A reset can be late or missing: `splice` reads it as the end of the stream, a blocked write can still succeed, and
//!   `SO_LINGER` sends none after both directions have ended. After the node's own `shutdown`, `SO_ERROR` can be 0, even if
//!   bytes are unsent.
//! - A socket on `::` has the node's IPv4 address in its mapped form, unless it sets `IPV6_V6ONLY`.
//! - TCP between nodes has no Fast Open, no kernel TLS, no urgent data, and no address in `sendmsg`. Bytes that arrive after
//!   `shutdown(SHUT_RD)` are dropped.
//! - A socket in transit in `SCM_RIGHTS` counts as closed. A process that gets one in this way can miss a later `listen` or
//!   `connect` of another process.
//! - UDP has no broadcast or multicast between nodes, no `MSG_MORE`, and no `ECONNREFUSED`. `IP_PKTINFO` does not set the
//!   source. `recvmmsg` returns one datagram. A connected socket reaches a program of the machine only if that program has
//!   its address at the `connect`.
//! - Other programs reach a UDP socket at its real port, and for another test it is an outside peer. If an unbound socket
//!   sends to an outside peer, or to an address that leads nowhere, `getsockname` returns that port, which differs between
//!   runs. The socket gets a port of the test at its first datagram for a node.
//! - Without separate hosts, each datagram to a loopback port that neither a node nor an outside peer has costs a read of
//!   `/proc/net/udp` and `udp6`.

mod ends;
mod error;
pub(super) mod handover;
pub(super) mod listing;
mod local;
mod mailbox;
pub(super) mod options;
pub(super) mod sockaddr;
pub(super) mod stand_in;
pub(super) mod table;

use std::cell::{RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::net::{Shutdown, SocketAddr};
use std::rc::Rc;

pub(super) use self::ends::Ends;
use self::ends::{Outcome, Reach};
pub(super) use self::error::Error;
use self::handover::Handovers;
use self::listing::Listing;
use self::local::Local;
pub(super) use self::mailbox::Mailbox;
use self::mailbox::Post;
use self::table::{Kind, Socket, Table};
use super::launch::spawns::SPAWNS;
use crate::time::Instant;
use crate::workbench::relay::addresses::{Protocol, Route};
use crate::workbench::relay::connection::requests::Requests;
use crate::workbench::relay::connection::{Connection, Expiry, PathState};
use crate::workbench::relay::hosts::Hosts;
use crate::workbench::relay::streams::Taken;
use crate::workbench::relay::{Control, Datagram, Flow, Segment, SocketMessage};

/// Maximum memory for the datagrams of one turn.
const OUTBOX_MAX: usize = 256 << 20;

/// The sockets of all nodes of a test.
#[derive(Clone)]
pub(crate) struct Sockets(Rc<RefCell<Shared>>);

#[derive(Default)]
pub(super) struct Shared {
    pub(super) table: Table,
    pub(super) ends: Ends,
    requests: Requests,
    /// The handovers of each node.
    pub(super) handovers: BTreeMap<usize, Handovers>,
    local: Local,
    pub(super) post: Post,
    /// The SYNs and datagrams of the running node.
    outbox: Vec<SocketMessage>,
    /// Memory of these datagrams.
    outbox_bytes: usize,
    /// The nodes whose ends may have bytes.
    unread: BTreeSet<usize>,
    /// The limit that ends the test.
    limit: Option<String>,
    /// Whether a socket has dropped a datagram, and whether a note says so.
    has_overflow: bool,
    has_noted_overflow: bool,
}

impl Sockets {
    pub(super) fn new(hosts: Hosts) -> Self {
        Self(Rc::new(RefCell::new(Shared { table: Table::new(hosts), ..Shared::default() })))
    }

    pub(super) fn lock(&self) -> RefMut<'_, Shared> {
        self.0.borrow_mut()
    }

    /// Whether a node has had such a socket.
    pub(crate) fn are_used(&self) -> bool {
        self.0.borrow().table.is_used
    }

    /// Whether the traffic of nodes to this address stays in the test.
    pub(super) fn is_inside(&self, address: SocketAddr) -> bool {
        let table = &self.0.borrow().table;
        // The sender decides only which node it reaches.
        let stays = |protocol, to| table.route(0, protocol, to) != Route::Outside;
        sockaddr::destination(address).is_some_and(|to| stays(Protocol::Tcp, to) || stays(Protocol::Udp, to))
    }

    /// Returns a listing as a node sees it. `real` is the text of the kernel.
    pub(super) fn list(&self, node: usize, listing: Listing, real: &str) -> String {
        let table = &self.0.borrow().table;
        let (sockets, is_kept) = table.seen_by(node);
        listing.text(sockets.into_iter(), real, is_kept)
    }

    /// Notes that a node has run.
    pub(super) fn note_turn(&self, node: usize) {
        self.lock().unread.insert(node);
    }

    /// Takes what a node has sent to other nodes. `room` returns how many bytes a flow can take.
    pub(crate) fn collect(&self, node: usize, mut room: impl FnMut(Flow) -> usize) -> Vec<SocketMessage> {
        let Shared { ends, outbox, outbox_bytes, unread, .. } = &mut *self.lock();
        if !unread.remove(&node) {
            return Vec::new();
        }

        let _guard = SPAWNS.exclude();
        *outbox_bytes = 0;
        let mut messages = mem::take(outbox);
        for flow in ends.ready(node, Reach::OtherNode) {
            let (segments, outcome) = ends.read(flow, &mut room);
            messages.extend(segments.into_iter().map(|segment| SocketMessage::Segment(flow, segment)));
            if outcome == Outcome::HasMore {
                unread.insert(node);
            }
        }
        messages
    }

    /// Passes a segment to the socket of its receiver.
    pub(crate) fn deliver(&self, flow: Flow, segment: &Segment) -> Taken {
        let _guard = SPAWNS.exclude();
        let shared = &mut *self.lock();
        match segment {
            Segment::Open => match shared.requests.take(shared.ends.now, flow) {
                Ok(Some(listener)) => {
                    shared.open(listener, flow).map_or_else(|error| shared.refuse(error), |()| Taken::All)
                }
                Ok(None) => Taken::Refused,
                Err(limit) => shared.refuse(Error::Limit(limit.to_string())),
            },
            _ => shared.ends.deliver(flow, segment),
        }
    }

    /// Passes a control segment to the host of its receiver. Returns the response.
    pub(crate) fn deliver_control(&self, flow: Flow, control: Control) -> Option<SocketMessage> {
        let _guard = SPAWNS.exclude();
        let Shared { table, ends, requests, .. } = &mut *self.lock();
        let own = flow.reversed();
        match control {
            Control::Request => {
                let listener =
                    table.listener(flow.to).inspect(|&inode| requests.insert(ends.now, flow, inode));
                return Some(SocketMessage::Control(
                    own,
                    listener.map_or(Control::Refusal, |_| Control::Acceptance),
                ));
            }
            Control::Acceptance => {
                return ends.establish(own).then_some(SocketMessage::Segment(own, Segment::Open));
            }
            Control::Refusal => ends.update(own, Connection::handle_refusal),
            Control::Abort => ends.update(own, Connection::handle_reset),
        }
        None
    }

    /// When to call [`handle_timeout`](Self::handle_timeout).
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.0.borrow().ends.poll_timeout()
    }

    /// Sets the time, and handles the timers that are due. `path` gets a flow, and whether its receiver has a socket.
    pub(crate) fn handle_timeout(
        &self,
        now: Instant,
        path: impl Fn(Flow, bool) -> PathState,
    ) -> Vec<(Flow, Expiry)> {
        let _guard = self.are_used().then(|| SPAWNS.exclude());
        let ends = &mut self.lock().ends;
        ends.now = now;
        ends.handle_timeout(path)
    }

    /// Moves the bytes of the connections within a node. Returns whether a socket has changed.
    pub(super) fn pump(&self, node: usize) -> bool {
        let _guard = SPAWNS.exclude();
        let Shared { local, ends, .. } = &mut *self.lock();
        local.pump(node, ends)
    }

    /// Passes a datagram to the socket of its receiver, if there is one.
    pub(crate) fn deliver_datagram(&self, datagram: Datagram) {
        let shared = &mut *self.lock();
        if let Err(error) = shared.put(datagram) {
            shared.refuse(error);
        }
    }

    /// Forgets the sockets of a killed node. If its host has power, [`collect`](Self::collect) returns the ends of its flows.
    pub(crate) fn remove_node(&self, node: usize, has_power: bool) {
        let _guard = self.are_used().then(|| SPAWNS.exclude());
        let shared = &mut *self.lock();
        shared.table.remove_node(node);
        shared.requests.remove_node(node);
        shared.handovers.remove(&node);
        shared.ends.remove_node(node, has_power);
        shared.local.pump(node, &mut shared.ends);
        shared.unread.insert(node);
    }

    /// Takes the node that ends the test because of an outside peer, and the reason as a clause.
    pub(crate) fn take_outside_ending(&self) -> Option<(usize, String)> {
        self.lock().table.incidents.ending.take()
    }

    pub(crate) fn outside_peers(&self) -> Vec<String> {
        self.lock().table.incidents.peer_names()
    }

    pub(crate) fn crossing_note(&self) -> Option<String> {
        self.lock().table.incidents.crossing_note()
    }

    /// The notes about addresses for the summary of the test.
    pub(crate) fn notes(&self) -> Vec<String> {
        self.lock().table.notes()
    }

    /// Takes the limit that ends the test, as a clause.
    pub(crate) fn take_limit(&self) -> Option<String> {
        self.lock().limit.take()
    }

    /// Returns `true` once, after the first datagram for which a socket had no room.
    pub(crate) fn take_overflow(&self) -> bool {
        let shared = &mut *self.lock();
        shared.has_overflow && !mem::replace(&mut shared.has_noted_overflow, true)
    }
}

impl Shared {
    /// Returns the number of an error for a node. A limit also ends the test.
    pub(super) fn errno(&mut self, error: Error) -> i32 {
        match error {
            Error::Errno(errno) => errno,
            Error::Limit(limit) => {
                self.limit.get_or_insert(limit);
                nix::libc::ENOBUFS
            }
        }
    }

    fn refuse(&mut self, error: Error) -> Taken {
        self.errno(error);
        Taken::Refused
    }

    /// Begins the handshake of a client that has its end. Within a node, the handshake ends at once, at `listener`.
    pub(super) fn begin(&mut self, flow: Flow, listener: Option<u64>) {
        if flow.to.node != flow.from.node {
            return self.outbox.push(SocketMessage::Control(flow, Control::Request));
        }
        let _guard = SPAWNS.exclude();
        let Some(listener) = listener else { return self.ends.update(flow, Connection::handle_refusal) };
        self.ends.establish(flow);
        if let Err(error) = self.open(listener, flow) {
            self.refuse(error);
            self.ends.update(flow, Connection::handle_reset);
        }
    }

    /// Handles a node's call of `shutdown`.
    pub(super) fn shut_down(&mut self, flow: Flow, how: Shutdown) {
        let _guard = SPAWNS.exclude();
        self.ends.update(flow, |connection| connection.shut_down(how));
    }

    pub(super) fn send(&mut self, datagram: Datagram) -> Result<(), Error> {
        if datagram.to.node == datagram.from.node {
            return self.put(datagram);
        }
        self.outbox_bytes += datagram.size();
        if self.outbox_bytes > OUTBOX_MAX {
            return Err(Error::Limit(format!(
                "it sent more than {OUTBOX_MAX} bytes of datagrams without a wait, the maximum"
            )));
        }
        self.outbox.push(SocketMessage::Datagram(datagram));
        Ok(())
    }

    /// Connects an end to a listener, at the end of a handshake.
    fn open(&mut self, listener: u64, flow: Flow) -> Result<(), Error> {
        let socket = self.table.get(listener).ok_or(Error::Errno(nix::libc::ECONNREFUSED))?;
        let connection =
            Connection::server(self.ends.now, flow.reversed(), options::settings(&socket.options));
        let stream = self.ends.connect(&stand_in::name(listener), connection)?;
        self.table.queue(listener, flow, stream);
        Ok(())
    }

    /// Adds a datagram to the mailbox of its receiver.
    fn put(&mut self, datagram: Datagram) -> Result<(), Error> {
        let Some(Socket { kind: Kind::Datagram(mailbox), .. }) = self.table.receiver(&datagram) else {
            return Ok(());
        };
        if mailbox.has_room(&datagram) {
            mailbox.push(datagram, &mut self.post)
        } else {
            self.has_overflow = true;
            Ok(())
        }
    }
}
