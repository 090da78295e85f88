//! Formats messages as the lines that their receivers read.

use crate::json::write::WriteJson as _;
use crate::workbench::environment::journal::Address;

/// Names of the nodes in messages.
#[derive(Debug)]
pub(super) struct NodeNames {
    /// The number of the first node.
    pub(super) first: usize,
    /// The names of the nodes, if they differ from `n` and the number.
    pub(super) given: Vec<String>,
}

impl NodeNames {
    /// The address with this name. The node or client need not exist.
    #[inline]
    pub(super) fn address(&self, name: &str) -> Option<Address> {
        if self.given.is_empty() {
            return Address::parse(name);
        }
        match self.given.iter().position(|given| given == name) {
            Some(index) => Some(Address::Node(self.first + index)),
            None => Address::parse(name).filter(|address| address.node().is_none()),
        }
    }

    #[inline(always)]
    fn write(&self, address: Address, line: &mut Vec<u8>) {
        match address {
            Address::Node(number) if !self.given.is_empty() => {
                self.given[number - self.first].write_json(line);
            }
            _ => address.write_json(line),
        }
    }

    /// The line that the receiver of a message reads, without the newline.
    pub(super) fn frame(&self, id: u64, src: Address, dest: Address, body: &str) -> Vec<u8> {
        let mut line = Vec::with_capacity(body.len() + 64);
        self.write_frame(id, src, dest, body, &mut line);
        line
    }

    /// See [`frame`](Self::frame).
    pub(super) fn write_frame(&self, id: u64, src: Address, dest: Address, body: &str, line: &mut Vec<u8>) {
        line.extend_from_slice(b"{\"id\":");
        id.write_json(line);
        line.extend_from_slice(b",\"src\":");
        self.write(src, line);
        line.extend_from_slice(b",\"dest\":");
        self.write(dest, line);
        line.extend_from_slice(b",\"body\":");
        line.extend_from_slice(body.as_bytes());
        line.push(b'}');
    }
}
