//! Checkers of transactions, tested with small histories, Maelstrom's histories, simulated databases and broken nodes.

pub mod broken_nodes;
mod brute_force;
mod histories;
mod oracles;
mod recorded;
mod simulated;
mod snapshots;
