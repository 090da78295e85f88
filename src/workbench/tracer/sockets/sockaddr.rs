//! Addresses of IPv4 and IPv6 in the memory of a node. An IPv6 address that maps one of IPv4 is read as that address.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::relay::hosts::localhost;
use crate::workbench::tracer::arch::uint;
use crate::workbench::tracer::ptrace::memory;

pub(crate) const DNS_PORT: u16 = 53;

/// Bytes of a `sockaddr_in` and a `sockaddr_in6`.
const V4_BYTES: usize = 16;
const V6_BYTES: usize = 28;

/// Reads a `sockaddr_in` or `sockaddr_in6`. Returns `None` for other families, and for a null pointer.
pub(crate) fn read(tid: Pid, addr: u64, length: u64) -> Option<SocketAddr> {
    if addr == 0 {
        return None;
    }
    let mut bytes = [0; V6_BYTES];
    let length = memory::read(tid, addr, &mut bytes[..V6_BYTES.min(uint(length) as usize)]);
    parse(&bytes[..length])
}

pub(crate) fn parse(bytes: &[u8]) -> Option<SocketAddr> {
    let (family, rest) = bytes.split_first_chunk()?;
    let (port, rest) = rest.split_first_chunk()?;
    let ip = match i32::from(u16::from_ne_bytes(*family)) {
        libc::AF_INET => IpAddr::from(*rest.first_chunk::<4>()?),
        // The flow information has 4 bytes.
        libc::AF_INET6 => IpAddr::from(*rest.get(4..)?.first_chunk::<16>()?),
        _ => return None,
    };
    Some(SocketAddr::new(ip.to_canonical(), u16::from_be_bytes(*port)))
}

/// Returns an address as a socket of one family takes it.
pub(crate) fn encode(address: SocketAddr, is_v6: bool) -> Vec<u8> {
    let (family, length, ip) = match address.ip() {
        IpAddr::V4(ip) if !is_v6 => (libc::AF_INET, V4_BYTES, ip.octets().to_vec()),
        IpAddr::V4(ip) => (libc::AF_INET6, V6_BYTES, [&[0; 4][..], &ip.to_ipv6_mapped().octets()].concat()),
        IpAddr::V6(ip) => (libc::AF_INET6, V6_BYTES, [&[0; 4][..], &ip.octets()].concat()),
    };
    let mut bytes = [&(family as i16).to_ne_bytes()[..], &address.port().to_be_bytes(), &ip].concat();
    bytes.resize(length, 0);
    bytes
}

/// Number of bytes up to the end of the IP address. Only zeros follow for a loopback address.
pub(crate) const fn significant_bytes(is_v6: bool) -> usize {
    if is_v6 { 24 } else { 8 }
}

/// Returns a result as the kernel does: at most as many bytes as the number at `length` says, and there its whole length.
pub(crate) fn write_result(tid: Pid, addr: u64, length: u64, bytes: &[u8]) {
    let room = memory::read_u32(tid, length) as usize;
    memory::write(tid, addr, &bytes[..bytes.len().min(room)]);
    memory::write(tid, length, &(bytes.len() as u32).to_ne_bytes());
}

/// Returns the loopback address to which a destination leads, if it does.
pub(crate) fn destination(address: SocketAddr) -> Option<SocketAddr> {
    let ip = if address.ip().is_unspecified() { localhost(address.ip()) } else { address.ip() };
    ip.is_loopback().then(|| SocketAddr::new(ip, address.port()))
}

/// The address of a socket that is not bound.
pub(crate) const fn unspecified(is_v6: bool) -> SocketAddr {
    SocketAddr::new(
        if is_v6 { IpAddr::V6(Ipv6Addr::UNSPECIFIED) } else { IpAddr::V4(Ipv4Addr::UNSPECIFIED) },
        0,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_read_as_it_was_written() {
        for (address, is_v6, length) in [
            ("127.0.0.2:80", false, V4_BYTES),
            ("127.0.0.2:80", true, V6_BYTES),
            ("[::1]:443", true, V6_BYTES),
        ] {
            let address = address.parse().unwrap();
            let bytes = encode(address, is_v6);
            assert_eq!((parse(&bytes), bytes.len()), (Some(address), length));
            assert_eq!(parse(&bytes[..7]), None);
        }
    }
}
