//! Measures the throughput, CPU time, memory and latency of a node or a cluster over its pipes.
//!
//! `rounds` gives each program its turns. In a turn, a `session` connects each node's `process` to the `network`, which
//! has the `clients` and the services. The `pacer` decides when a request is due, and `traffic` decides what it contains.
//!
//! Each response is checked when it arrives or after its `burst`, and only its latency is kept. So memory does not grow with time.
//!
//! The feature `bench` compiles this folder without the workbench. `lib.rs` lists the files that it can then import.

mod burst;
mod clients;
#[cfg(feature = "cli")]
mod comparison;
#[cfg(feature = "internals")]
pub(crate) mod echo;
mod error;
mod figures;
#[cfg_attr(not(feature = "cli"), path = "no_flamegraph.rs")]
mod flamegraph;
mod measurement;
mod mix;
mod network;
mod pacer;
mod pending;
mod probe;
mod process;
#[cfg(feature = "cli")]
mod report;
mod rounds;
mod script;
mod session;
mod settings;
#[cfg(feature = "cli")]
mod slowdown;
mod table;
mod text;
mod traffic;
mod usage;
#[cfg(feature = "cli")]
mod workloads;
mod written;

#[cfg(feature = "cli")]
pub(crate) use self::{
    flamegraph::missing_symbols,
    mix::{ECHO_SIZES, Mix},
    report::Report,
    script::{Part, Script, Template},
    settings::{Candidate, Load, Observer, Settings, Source},
    slowdown::MaxSlowdown,
};
