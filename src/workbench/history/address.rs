//! The names of nodes, clients and services in messages.

use std::fmt;

use crate::json::write::WriteJson;
use crate::json::write_number::write_name;
use crate::services::Service;

/// A sender or receiver of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Address {
    /// `n0`, `n1` and so on.
    Node(usize),
    /// `c0`, `c1` and so on.
    Client(usize),
    /// One of Maelstrom's services.
    Service(Service),
}

impl Address {
    /// Parses a name. The node or client need not exist.
    #[inline]
    pub fn parse(name: &str) -> Option<Self> {
        match name.as_bytes() {
            [b'n', digits @ ..] => parse_number(digits).map(Self::Node),
            [b'c', digits @ ..] => parse_number(digits).map(Self::Client),
            _ => Service::named(name).map(Self::Service),
        }
    }

    /// The number of the node, if the address is a node.
    pub const fn node(self) -> Option<usize> {
        match self {
            Self::Node(node) => Some(node),
            _ => None,
        }
    }

    /// Whether the address is a client.
    pub const fn is_client(self) -> bool {
        matches!(self, Self::Client(_))
    }
}

/// Parses a decimal number without a sign or leading zeros.
#[inline]
fn parse_number(digits: &[u8]) -> Option<usize> {
    if matches!(digits, [] | [b'0', _, ..]) {
        return None;
    }
    digits.iter().try_fold(0_usize, |number, &digit| {
        let digit = char::from(digit).to_digit(10)?;
        number.checked_mul(10)?.checked_add(digit as usize)
    })
}

impl WriteJson for Address {
    fn write_json(&self, out: &mut Vec<u8>) {
        match *self {
            Self::Node(number) => write_name(b'n', number as u64, out),
            Self::Client(number) => write_name(b'c', number as u64, out),
            Self::Service(service) => service.name().write_json(out),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(number) => write!(f, "n{number}"),
            Self::Client(number) => write!(f, "c{number}"),
            Self::Service(service) => f.write_str(service.name()),
        }
    }
}
