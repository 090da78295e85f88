//! What a test reports about addresses: its outside peers, the addresses that no node had, and failed binds.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;

use super::Endpoint;
use super::addresses::{Addresses, Binding, Protocol};
use super::hosts::{Hosts, address_of};
use crate::workbench::text::format::{counted, thousands};

/// Maximum entries of each table.
const ENTRIES_MAX: usize = 1024;

/// Maximum notes about outside peers, and of each other kind. One more note counts the rest.
const PEER_NOTES_MAX: usize = 16;
const NOTES_MAX: usize = 3;

/// Why a `bind` has failed, the most surprising cause first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum BindFailure {
    /// This other node has the address.
    OtherNode(usize),
    /// The address is not one of the node's host.
    NotLocal,
    OwnSocket,
    /// The address is not a loopback address, and the kernel has returned this error.
    Machine(i32),
}

/// See the [module](self).
#[derive(Debug, Default)]
pub(crate) struct Incidents {
    /// The programs outside the test that nodes have reached, with the first node that did.
    peers: BTreeMap<(Protocol, SocketAddr), usize>,
    /// The destinations that had no binding and did not lead outside, each with its sender.
    misses: BTreeSet<(Protocol, SocketAddr, usize)>,
    /// Whether a further miss had no room.
    has_dropped_miss: bool,
    /// With `--isolate`: the ports at which a node has reached another one on loopback, with the sender and the receiver.
    crossings: BTreeMap<(Protocol, u16, usize), Endpoint>,
    /// The first failure for each address, with its node.
    failed_binds: BTreeMap<(Protocol, SocketAddr), (BindFailure, usize)>,
    /// The node that ends the test, and the reason.
    pub(crate) ending: Option<(usize, String)>,
}

impl Incidents {
    pub(crate) fn has_peer(&self, protocol: Protocol, address: SocketAddr) -> bool {
        self.peers.contains_key(&(protocol, address))
    }

    /// The outside peers, each as `127.0.0.1:80 (TCP)`.
    pub(crate) fn peer_names(&self) -> Vec<String> {
        self.peers.keys().map(|(protocol, address)| format!("{address} ({protocol})")).collect()
    }

    /// Notes that a node has reached a program outside the test. At the limit, this ends the test.
    pub(crate) fn note_peer(&mut self, node: usize, protocol: Protocol, address: SocketAddr) {
        if self.peers.len() < ENTRIES_MAX || self.has_peer(protocol, address) {
            self.peers.entry((protocol, address)).or_insert(node);
        } else {
            let max = thousands(ENTRIES_MAX);
            let reason =
                format!("the nodes have reached {max} outside peers, the maximum; --hosts refuses them");
            self.ending.get_or_insert((node, reason));
        }
    }

    pub(crate) fn note_miss(&mut self, node: usize, protocol: Protocol, address: SocketAddr) {
        let miss = (protocol, address, node);
        if self.misses.len() < ENTRIES_MAX {
            self.misses.insert(miss);
        } else {
            self.has_dropped_miss |= !self.misses.contains(&miss);
        }
    }

    /// Notes that an isolated node has reached another one at a loopback port. The bindings limit the number of entries.
    pub(crate) fn note_crossing(&mut self, from: usize, protocol: Protocol, to: Endpoint) {
        self.crossings.insert((protocol, to.address.port(), from), to);
    }

    /// Ends the test if traffic for a new binding may have reached an outside peer, or another node.
    pub(crate) fn note_bind(&mut self, binding: &Binding) {
        let Binding { node, protocol, address, .. } = *binding;
        if let Some(Endpoint { node: other, .. }) = self.crossings.get(&(protocol, address.port(), node)) {
            let reason = format!(
                "it bound {address} ({protocol}) after it had reached n{other} at that port of localhost; send to the \
                 address of the node, {}",
                address_of(node)
            );
            self.ending.get_or_insert((node, reason));
        }
        let has_port = |&(kind, peer): &(Protocol, SocketAddr)| {
            kind == protocol && peer.port() == address.port() && peer.ip().is_loopback()
        };
        if let Some(((_, peer), sender)) = self.peers.iter().find(|(peer, _)| has_port(peer)) {
            let reason = format!(
                "it bound {address} ({protocol}) after n{sender} had reached a program outside the test at {peer}, \
                 which may have received data of the test; use --hosts, or another port"
            );
            self.ending.get_or_insert((node, reason));
        }
    }

    pub(crate) fn note_failed_bind(&mut self, socket: Endpoint, protocol: Protocol, failure: BindFailure) {
        if self.failed_binds.len() < ENTRIES_MAX {
            self.failed_binds.entry((protocol, socket.address)).or_insert((failure, socket.node));
        }
    }

    /// Returns the notes for the summary. `addresses` are those at the end of the test.
    pub(crate) fn notes(&self, addresses: &Addresses) -> Vec<String> {
        let crossing = Vec::from_iter(self.crossing_note());
        [crossing, self.peer_notes(), self.bind_notes(&addresses.hosts), self.miss_notes(addresses)].concat()
    }

    /// Names one case in which localhost has led to another node. That can hide a server that never started.
    pub(crate) fn crossing_note(&self) -> Option<String> {
        let (&(protocol, _, from), Endpoint { node, address }) = self.crossings.first_key_value()?;
        Some(format!(
            "n{from} sent to {address} ({protocol}) and reached n{node}, which has that port; with --hosts, localhost is \
             always the node's own"
        ))
    }

    fn peer_notes(&self) -> Vec<String> {
        let notes = self.peers.iter().map(|((protocol, address), node)| {
            format!("n{node} reached {address} ({protocol}), a program outside the test; --hosts refuses such peers")
        });
        first_notes(notes, PEER_NOTES_MAX, "outside peer")
    }

    fn bind_notes(&self, hosts: &Hosts) -> Vec<String> {
        let mut binds: Vec<_> = self.failed_binds.iter().collect();
        binds.sort_by_key(|(_, (failure, _))| failure);
        let notes = binds.iter().map(|&(&(protocol, address), &(failure, node))| {
            format!(
                "n{node} could not bind {address} ({protocol}): {}",
                describe_failure(failure, node, hosts)
            )
        });
        first_notes(notes, NOTES_MAX, "failed bind")
    }

    fn miss_notes(&self, addresses: &Addresses) -> Vec<String> {
        // A node can try an address before its peer binds it.
        let mut misses: Vec<_> = self.misses.iter().copied().collect();
        misses.retain(|&(protocol, to, node)| !addresses.is_served(node, protocol, to));
        misses.dedup_by_key(|&mut (protocol, to, _)| (protocol, to));

        let notes = misses.iter().map(|&(protocol, to, node)| describe_miss(addresses, node, protocol, to));
        let mut notes = first_notes(notes, NOTES_MAX, "refused peer");
        if self.has_dropped_miss {
            let max = thousands(ENTRIES_MAX);
            notes.push(format!(
                "the nodes tried more than {max} addresses that no node had at that time; later ones have no note"
            ));
        }
        notes
    }
}

/// Returns at most `max` notes, and one with the number of the others.
fn first_notes(notes: impl ExactSizeIterator<Item = String>, max: usize, kind: &str) -> Vec<String> {
    let bound = if notes.len() == ENTRIES_MAX { "at least " } else { "" };
    let rest = notes.len().checked_sub(max).filter(|&rest| rest > 0);
    notes.take(max).chain(rest.map(|rest| format!("not listed: {bound}{}", counted(rest, kind)))).collect()
}

fn describe_miss(addresses: &Addresses, node: usize, protocol: Protocol, to: SocketAddr) -> String {
    let (hosts, flag) = (&addresses.hosts, addresses.hosts.flag());
    let reason = if !to.ip().is_loopback() {
        format!("{flag} refuses peers outside the test")
    } else if !hosts.separation.has_hosts() {
        "no node has bound it, and the addresses and ports of nodes do not lead outside the test".to_owned()
    } else if hosts.is_local(node, to.ip()) {
        format!(
            "it has not bound this address; with {flag}, the other nodes have their own addresses, and outside peers are refused"
        )
    } else {
        format!("no node has bound it, and {flag} refuses peers outside the test")
    };
    format!("n{node} could not reach {to} ({protocol}): {reason}")
}

fn describe_failure(failure: BindFailure, node: usize, hosts: &Hosts) -> String {
    match failure {
        BindFailure::OtherNode(holder) => {
            format!("n{holder} has that port; with --hosts, each node has its own ports")
        }
        BindFailure::NotLocal => {
            format!("with {}, its address is {}, as in MESSENGER_ADDRESS", hosts.flag(), address_of(node))
        }
        BindFailure::OwnSocket => format!("another socket of n{node} has that port"),
        BindFailure::Machine(errno) => {
            format!(
                "it is not a loopback address, and the machine refuses it: {}",
                io::Error::from_raw_os_error(errno)
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::environment::settings::Separation;
    use crate::workbench::relay::addresses::BindOptions;

    fn binding(protocol: Protocol, address: &str) -> Binding {
        let (address, options) = (address.parse().unwrap(), BindOptions::default());
        Binding { node: 1, socket: 1, protocol, address, options, is_listening: false }
    }

    #[test]
    fn only_a_bind_with_the_port_of_an_outside_peer_ends_the_test() {
        for (protocol, address, ends) in [
            (Protocol::Tcp, "127.0.0.1:80", true),
            (Protocol::Tcp, "[::]:80", true),
            (Protocol::Tcp, "127.0.0.2:80", true),
            (Protocol::Tcp, "[::1]:80", true),
            (Protocol::Tcp, "127.0.0.1:81", false),
            (Protocol::Udp, "0.0.0.0:80", false),
        ] {
            let mut incidents = Incidents::default();
            incidents.note_peer(0, Protocol::Tcp, "127.0.0.1:80".parse().unwrap());
            incidents.note_peer(0, Protocol::Udp, "192.0.2.1:80".parse().unwrap());
            incidents.note_bind(&binding(protocol, address));
            assert_eq!(incidents.ending.is_some(), ends, "{protocol} {address}");
        }
    }

    #[test]
    fn an_outside_peer_beyond_the_limit_ends_the_test() {
        let mut incidents = Incidents::default();
        for port in (0..).take(ENTRIES_MAX).chain([0]) {
            incidents.note_peer(0, Protocol::Tcp, ([127, 0, 0, 1], port).into());
        }
        assert_eq!(incidents.ending, None);
        incidents.note_peer(0, Protocol::Udp, ([127, 0, 0, 1], 0).into());
        assert!(incidents.ending.is_some());
    }

    #[test]
    fn an_address_that_is_bound_later_has_no_note() {
        let mut addresses = Addresses::new(Hosts { nodes: 0..2, separation: Separation::Isolate });
        let mut incidents = Incidents::default();
        for (node, to) in [(0, "127.77.0.2:80"), (1, "[::1]:80"), (1, "127.0.0.1:80"), (0, "127.0.0.1:80")] {
            incidents.note_miss(node, Protocol::Tcp, to.parse().unwrap());
        }
        addresses.bind(binding(Protocol::Tcp, "0.0.0.0:80"), |_| true).unwrap();
        let [note] = &incidents.notes(&addresses)[..] else { panic!("{incidents:?}") };
        assert!(note.starts_with("n0 could not reach 127.0.0.1:80 (TCP): it has not bound"), "{note}");
    }

    #[test]
    fn a_miss_beyond_the_limit_has_a_note_even_if_all_earlier_addresses_are_bound_later() {
        let mut addresses = Addresses::new(Hosts { nodes: 0..2, separation: Separation::Isolate });
        let mut incidents = Incidents::default();
        for port in (1..).take(ENTRIES_MAX).chain([1]) {
            let address = format!("127.77.0.2:{port}");
            incidents.note_miss(0, Protocol::Tcp, address.parse().unwrap());
            addresses.bind(binding(Protocol::Tcp, &address), |_| true).unwrap();
        }
        assert_eq!(incidents.notes(&addresses), [""; 0]);

        incidents.note_miss(0, Protocol::Udp, "127.77.0.2:1".parse().unwrap());
        let [note] = &incidents.notes(&addresses)[..] else { panic!("expected one note") };
        assert!(note.starts_with("the nodes tried more than 1,024 addresses"), "{note}");
    }

    #[test]
    fn probes_of_ports_have_few_notes_and_hide_no_conflict_with_another_node() {
        let mut incidents = Incidents::default();
        for port in 0..2000 {
            let failure = if port == 500 { BindFailure::OtherNode(1) } else { BindFailure::OwnSocket };
            let socket = Endpoint { node: 0, address: ([0; 4], port).into() };
            incidents.note_failed_bind(socket, Protocol::Tcp, failure);
        }
        let notes = incidents.notes(&Addresses::default());
        assert!(notes[0].starts_with("n0 could not bind 0.0.0.0:500 (TCP): n1 has that port"), "{notes:?}");
        assert_eq!(notes[NOTES_MAX..], ["not listed: at least 1,021 failed binds"]);
    }
}
