//! Tests of the library: metrics, the layers, and the nodes of this crate. `cargo test --test library raft::` runs one file.
//!
//! They are one program, because each program links the whole crate.

#[path = "../support/one_node.rs"]
mod one_node;
#[path = "../support/mod.rs"]
mod support;

mod deep_values;
mod durability;
mod faults;
mod layers;
mod observing;
mod raft;
mod recovery;
mod upgrades;
mod watchdog;
mod workloads;
