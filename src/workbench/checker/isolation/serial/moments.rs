//! The moments of a transaction that a search orders.

/// The vertices of each transaction in the graph of a search.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::workbench::checker::isolation) enum Moments {
    /// Serializability: a transaction reads and commits at once.
    One = 1,
    /// Snapshot isolation. See `Graph::snapshots_and_commits`.
    Two = 2,
}

impl Moments {
    pub(super) const fn snapshot(self, transaction: u32) -> u32 {
        transaction * self as u32
    }

    pub(in crate::workbench::checker::isolation) const fn commit(self, transaction: u32) -> u32 {
        self.snapshot(transaction + 1) - 1
    }

    /// The transaction of a vertex. For a hub, a number that no transaction has.
    pub(in crate::workbench::checker::isolation) const fn transaction(self, vertex: u32) -> u32 {
        vertex / self as u32
    }
}
