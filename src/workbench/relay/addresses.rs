//! The loopback addresses of a test. Its nodes share them as the processes of one machine do, and no other test sees them.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;

/// The ports that a test chooses. Linux chooses lower ones by default, so these hide no server outside the test.
pub(crate) const CHOSEN_PORTS: RangeInclusive<u16> = 61_000..=65_535;

/// Maximum addresses that the nodes of a test bind.
pub(crate) const BINDINGS_MAX: usize = 1 << 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Protocol {
    Tcp,
    Udp,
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
    InUse,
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
    by_port: BTreeMap<(Protocol, u16), Vec<Binding>>,
    count: usize,
    /// Number of ports that were tried for sockets without one.
    tried_ports: usize,
}

impl Addresses {
    /// Adds an address, or replaces that of the same socket. `is_open` examines the socket with a number.
    pub(crate) fn bind(&mut self, new: Binding, is_open: impl Fn(u64) -> bool) -> Result<(), BindError> {
        let bindings = self.by_port.entry((new.protocol, new.address.port())).or_default();
        if bindings.iter().any(|old| old.excludes(&new) && is_open(old.socket)) {
            return Err(BindError::InUse);
        }

        self.count -= bindings.len();
        bindings
            .retain(|old| old.address != new.address || (old.socket != new.socket && is_open(old.socket)));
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
