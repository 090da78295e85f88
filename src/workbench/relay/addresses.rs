//! The loopback addresses that the nodes of a test have bound, and where an address leads. No other test sees them.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::RangeInclusive;

use super::hosts::{Hosts, is_in_network};
use crate::workbench::environment::settings::Separation;

/// The ports that a test chooses. Linux chooses lower ones by default, so these hide no server outside the test.
pub(crate) const CHOSEN_PORTS: RangeInclusive<u16> = 61_000..=65_535;

/// Maximum addresses that the nodes of a test bind.
pub(crate) const BINDINGS_MAX: usize = 1 << 16;

const BROADCAST: Ipv4Addr = Ipv4Addr::new(127, 255, 255, 255);

/// Where a connection or a datagram goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// To this node, which can be the sender. It may have no socket at the address, and no power.
    Node(usize),
    /// A connection is refused at once, and a datagram is dropped.
    Nowhere,
    /// To the kernel, and so to any program of the machine.
    Outside,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Protocol {
    Tcp,
    Udp,
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tcp => "TCP",
            Self::Udp => "UDP",
        })
    }
}

/// An address that a node has bound. It stays after its socket is closed, so that it does not lead outside the test.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Binding {
    pub(crate) node: usize,
    /// The number of the socket.
    pub(crate) socket: u64,
    pub(crate) protocol: Protocol,
    pub(crate) address: SocketAddr,
    pub(crate) options: BindOptions,
    pub(crate) is_listening: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BindOptions {
    /// `SO_REUSEADDR`.
    pub(crate) reuses_address: bool,
    /// `SO_REUSEPORT`.
    pub(crate) reuses_port: bool,
    /// `IPV6_V6ONLY`.
    pub(crate) is_v6_only: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BindError {
    /// This node has an open socket that excludes the address.
    InUse(usize),
    /// The address is not one of the node's host.
    NotLocal,
    /// The test has [`BINDINGS_MAX`] addresses.
    Full,
}

impl Binding {
    fn covers(&self, ip: IpAddr) -> bool {
        let own = self.address.ip();
        let is_of_family = own.is_ipv4() == ip.is_ipv4() || (own.is_ipv6() && !self.options.is_v6_only);
        own == ip || (own.is_unspecified() && is_of_family)
    }

    /// The rules are those of socket(7).
    fn excludes(&self, new: &Self) -> bool {
        let overlaps = self.covers(new.address.ip()) || new.covers(self.address.ip());
        let shares_port = self.options.reuses_port && new.options.reuses_port;
        let shares_address = self.options.reuses_address && new.options.reuses_address && !self.is_listening;
        overlaps && self.socket != new.socket && !shares_port && !shares_address
    }
}

/// See the [module](self).
#[derive(Debug, Default)]
pub(crate) struct Addresses {
    pub(crate) hosts: Hosts,
    by_port: BTreeMap<(Protocol, u16), Vec<Binding>>,
    count: usize,
    /// Number of ports that were tried for sockets without one.
    tried_ports: usize,
}

impl Addresses {
    pub(crate) fn new(hosts: Hosts) -> Self {
        Self { hosts, ..Self::default() }
    }

    /// Adds an address, or replaces that of the same socket. `is_open` examines the socket with a number.
    pub(crate) fn bind(&mut self, new: Binding, is_open: impl Fn(u64) -> bool) -> Result<(), BindError> {
        if !self.hosts.is_local(new.node, new.address.ip()) {
            return Err(BindError::NotLocal);
        }
        let competes = |old: &Binding| self.hosts.share_ports(old.node, new.node);
        let bindings = self.by_port.entry((new.protocol, new.address.port())).or_default();
        if let Some(old) =
            bindings.iter().find(|old| competes(old) && old.excludes(&new) && is_open(old.socket))
        {
            return Err(BindError::InUse(old.node));
        }

        self.count -= bindings.len();
        bindings.retain(|old| {
            !competes(old) || old.address != new.address || (old.socket != new.socket && is_open(old.socket))
        });
        self.count += bindings.len();
        if self.count == BINDINGS_MAX {
            return Err(BindError::Full);
        }
        bindings.push(new);
        self.count += 1;
        Ok(())
    }

    /// Removes the address of a TCP socket, because the socket connects or is replaced.
    pub(crate) fn release(&mut self, socket: u64, port: u16) {
        if let Some(bindings) = self.by_port.get_mut(&(Protocol::Tcp, port)) {
            self.count -= bindings.extract_if(.., |binding| binding.socket == socket).count();
        }
    }

    pub(crate) fn options_mut(
        &mut self,
        socket: u64,
        protocol: Protocol,
        port: u16,
    ) -> Option<&mut BindOptions> {
        let bindings = self.by_port.get_mut(&(protocol, port))?;
        bindings.iter_mut().find(|binding| binding.socket == socket).map(|binding| &mut binding.options)
    }

    /// Returns the bindings that cover an address: exact ones before those of all addresses, and then the latest first.
    pub(crate) fn find(&self, protocol: Protocol, address: SocketAddr) -> impl Iterator<Item = &Binding> {
        let bindings = self.by_port.get(&(protocol, address.port())).into_iter().flatten().rev();
        let covering = bindings.filter(move |binding| binding.covers(address.ip()));
        let is_exact = move |binding: &&Binding| binding.address == address;
        covering.clone().filter(is_exact).chain(covering.filter(move |binding| !is_exact(binding)))
    }

    /// Returns where the traffic of a node to an address goes. `is_open` is as for [`bind`](Self::bind).
    pub(crate) fn route(
        &self,
        from: usize,
        protocol: Protocol,
        to: SocketAddr,
        is_open: impl Fn(u64) -> bool,
    ) -> Route {
        let (ip, hosts) = (to.ip(), &self.hosts);
        if !ip.is_loopback() || ip == BROADCAST {
            return if hosts.separation.has_hosts() { Route::Nowhere } else { Route::Outside };
        }
        if hosts.separation.has_hosts() {
            let local = || self.neighbour(from, protocol, to).unwrap_or(from);
            let node = if is_in_network(ip) { hosts.node_at(ip) } else { Some(local()) };
            return node.map_or(Route::Nowhere, Route::Node);
        }

        // Any node can bind any address. A datagram without a receiver stays out of the network: it would take random
        // numbers, and so change the journals of released plans.
        let host = || hosts.node_at(ip).filter(|_| protocol == Protocol::Tcp);
        let is_port_bound =
            self.by_port.get(&(protocol, to.port())).is_some_and(|bindings| !bindings.is_empty());
        match self.owner(protocol, to, is_open).or_else(host) {
            Some(node) => Route::Node(node),
            None if is_in_network(ip) || is_port_bound => Route::Nowhere,
            None => Route::Outside,
        }
    }

    /// The other node that has bound a loopback address, if the two nodes differ by their ports.
    ///
    /// The sender must have a port that the other node lacks. With equal ports, it waits for its own server to start.
    fn neighbour(&self, from: usize, protocol: Protocol, to: SocketAddr) -> Option<usize> {
        let has = |node, bindings: &[Binding]| bindings.iter().any(|binding| binding.node == node);
        if self.hosts.separation == Separation::Hosts || has(from, self.by_port.get(&(protocol, to.port()))?)
        {
            return None;
        }
        let other = self.find(protocol, to).next()?.node;
        let mut fixed = self.by_port.iter().filter(|((_, port), _)| !CHOSEN_PORTS.contains(port));
        fixed.any(|(_, bindings)| has(from, bindings) && !has(other, bindings)).then_some(other)
    }

    /// Whether the traffic of a node to an address reaches a binding, which can be closed.
    ///
    /// `127.0.0.1` and `::1` count as one address, because a client of `localhost` tries both.
    pub(crate) fn is_served(&self, from: usize, protocol: Protocol, to: SocketAddr) -> bool {
        let is_served = |ip| {
            let to = SocketAddr::new(ip, to.port());
            let route = self.route(from, protocol, to, |_| true);
            self.find(protocol, to).any(|binding| route == Route::Node(binding.node))
        };
        let localhost: [IpAddr; 2] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
        if localhost.contains(&to.ip()) { localhost.into_iter().any(is_served) } else { is_served(to.ip()) }
    }

    /// The node that has bound an address, or had it last.
    fn owner(&self, protocol: Protocol, address: SocketAddr, is_open: impl Fn(u64) -> bool) -> Option<usize> {
        let bindings = || self.find(protocol, address);
        let first = bindings().next()?;
        if bindings().all(|binding| binding.node == first.node) {
            return Some(first.node);
        }
        Some(bindings().find(|binding| is_open(binding.socket)).unwrap_or(first).node)
    }

    /// Returns the next of the [`CHOSEN_PORTS`] that is free.
    pub(crate) fn choose_port(&mut self, is_used: impl Fn(u16) -> bool) -> Option<u16> {
        let mut ports =
            CHOSEN_PORTS.cycle().skip(self.tried_ports % CHOSEN_PORTS.len()).take(CHOSEN_PORTS.len());
        ports.find(|&port| {
            self.tried_ports += 1;
            !is_used(port)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn binding(socket: u64, address: &str) -> Binding {
        let (address, options) = (address.parse().unwrap(), BindOptions::default());
        Binding { node: 0, socket, protocol: Protocol::Tcp, address, options, is_listening: false }
    }

    fn sockets(addresses: &Addresses, address: &str) -> Vec<u64> {
        addresses.find(Protocol::Tcp, address.parse().unwrap()).map(|binding| binding.socket).collect()
    }

    #[test]
    fn addresses_conflict_as_in_linux() {
        let none = BindOptions::default();
        let v6_only = BindOptions { is_v6_only: true, ..none };
        let address = BindOptions { reuses_address: true, ..none };
        let port = BindOptions { reuses_port: true, ..none };
        for (first, second, options, is_listening, is_allowed) in [
            ("127.0.0.1:80", "127.0.0.1:80", none, false, false),
            ("127.0.0.1:80", "127.0.0.2:80", none, true, true),
            ("127.0.0.1:80", "127.0.0.1:81", none, true, true),
            ("127.0.0.1:80", "0.0.0.0:80", none, false, false),
            ("0.0.0.0:80", "[::1]:80", none, true, true),
            ("0.0.0.0:80", "[::]:80", none, false, false),
            ("0.0.0.0:80", "[::]:80", v6_only, true, true),
            ("127.0.0.1:80", "127.0.0.1:80", address, false, true),
            ("127.0.0.1:80", "127.0.0.1:80", address, true, false),
            ("127.0.0.1:80", "127.0.0.1:80", port, true, true),
        ] {
            let mut addresses = Addresses::default();
            addresses.bind(Binding { options, is_listening, ..binding(1, first) }, |_| true).unwrap();
            let result = addresses.bind(Binding { options, ..binding(2, second) }, |_| true);
            assert_eq!(result.is_ok(), is_allowed, "{first} {second} {options:?}");
        }
    }

    #[test]
    fn a_closed_socket_keeps_its_address_until_another_one_binds_it() {
        let mut addresses = Addresses::default();
        addresses.bind(binding(1, "127.0.0.1:80"), |_| false).unwrap();
        addresses.bind(binding(2, "[::]:80"), |_| false).unwrap();
        assert_eq!(sockets(&addresses, "127.0.0.1:80"), [1, 2]);
        assert_eq!(sockets(&addresses, "127.0.0.9:80"), [2]);

        addresses.bind(binding(3, "127.0.0.1:80"), |_| false).unwrap();
        assert_eq!(sockets(&addresses, "127.0.0.1:80"), [3, 2]);
        assert_eq!(addresses.find(Protocol::Udp, "127.0.0.1:80".parse().unwrap()).count(), 0);
    }

    fn two_nodes(are_isolated: bool) -> Addresses {
        Addresses::new(Hosts { nodes: 0..2, separation: Separation::of(are_isolated, false) })
    }

    #[test]
    fn only_isolated_nodes_bind_one_port_of_all_addresses() {
        for (are_isolated, address, expected) in [
            (false, "[::]:80", Err(BindError::InUse(0))),
            (false, "127.77.0.1:81", Ok(())),
            (true, "[::]:80", Ok(())),
            (true, "127.0.0.1:80", Ok(())),
            (true, "127.77.0.2:80", Ok(())),
            (true, "127.77.0.1:81", Err(BindError::NotLocal)),
        ] {
            let mut addresses = two_nodes(are_isolated);
            addresses.bind(binding(1, "0.0.0.0:80"), |_| true).unwrap();
            assert_eq!(
                addresses.bind(Binding { node: 1, ..binding(2, address) }, |_| true),
                expected,
                "{address}"
            );
            assert_eq!(addresses.bind(binding(3, "127.0.0.1:80"), |_| true), Err(BindError::InUse(0)));
        }
    }

    #[test]
    fn only_an_address_and_a_port_that_no_node_has_lead_outside() {
        use Protocol::{Tcp, Udp};
        use Route::{Node, Nowhere, Outside};

        for (protocol, to, shared, isolated) in [
            (Tcp, "127.77.0.2:81", Node(1), Node(1)),
            (Udp, "127.77.0.2:81", Nowhere, Node(1)),
            (Tcp, "127.77.0.3:81", Nowhere, Nowhere),
            (Tcp, "127.0.0.1:80", Node(1), Node(0)),
            (Tcp, "127.0.0.2:80", Nowhere, Node(0)),
            (Tcp, "[::1]:80", Nowhere, Node(0)),
            (Udp, "127.0.0.1:80", Outside, Node(0)),
            (Tcp, "127.0.0.1:81", Outside, Node(0)),
            (Udp, "127.255.255.255:80", Outside, Nowhere),
            (Tcp, "192.0.2.1:80", Outside, Nowhere),
        ] {
            for (are_isolated, expected) in [(false, shared), (true, isolated)] {
                let mut addresses = two_nodes(are_isolated);
                addresses.bind(Binding { node: 1, ..binding(1, "127.0.0.1:80") }, |_| true).unwrap();
                assert_eq!(addresses.route(0, protocol, to.parse().unwrap(), |_| true), expected, "{to}");
            }
        }
    }

    #[test]
    fn without_isolation_an_address_leads_to_the_node_that_has_bound_it() {
        let mut addresses = two_nodes(false);
        addresses.bind(binding(1, "127.77.0.2:80"), |_| true).unwrap();
        assert_eq!(
            addresses.route(1, Protocol::Tcp, "127.77.0.2:80".parse().unwrap(), |_| true),
            Route::Node(0)
        );
    }

    #[test]
    fn isolated_nodes_reach_each_other_on_loopback_only_if_each_has_a_port_of_its_own() {
        for (of_n1, node) in [(&[][..], 1), (&[61_000], 1), (&[7], 1), (&[9], 0), (&[8, 9], 1)] {
            let mut addresses = Addresses::new(Hosts { nodes: 0..2, separation: Separation::Isolate });
            let ports = [7, 8].map(|port| (0, port)).into_iter().chain(of_n1.iter().map(|&port| (1, port)));
            for (socket, (node, port)) in (0..).zip(ports) {
                addresses
                    .bind(Binding { node, ..binding(socket, &format!("127.0.0.1:{port}")) }, |_| true)
                    .unwrap();
            }
            let route = addresses.route(1, Protocol::Tcp, "127.0.0.1:8".parse().unwrap(), |_| true);
            assert_eq!(route, Route::Node(node), "{of_n1:?}");
        }
    }

    #[test]
    fn chosen_ports_wrap_around_and_skip_used_ones() {
        let mut addresses = Addresses::default();
        assert_eq!(addresses.choose_port(|port| port < 65_535), Some(65_535));
        assert_eq!(addresses.choose_port(|port| port == 61_000), Some(61_001));
        assert_eq!(addresses.choose_port(|_| true), None);
    }

    #[test]
    fn an_address_beyond_the_limit_is_refused() {
        let mut addresses = Addresses::default();
        for port in 0..=u16::MAX {
            addresses.bind(binding(port.into(), &format!("127.0.0.1:{port}")), |_| false).unwrap();
        }
        assert_eq!(addresses.bind(binding(1 << 20, "127.0.0.2:1"), |_| false), Err(BindError::Full));
        assert_eq!(addresses.bind(binding(1 << 20, "127.0.0.1:1"), |_| false), Ok(()));
    }
}
