//! Measures the throughput, CPU time, memory and latency of one node over its pipes.
//!
//! `rounds` gives each program its turns. In a turn, a `session` connects one `process` to the `network`, which has the
//! `clients` and the services. The `pacer` decides when a request is due, and `traffic` decides what it contains.
//!
//! Each response is checked when it arrives or after its `burst`, and only its latency is kept. So memory does not grow with time.

mod burst;
mod clients;
mod error;
mod figures;
mod flamegraph;
mod measurement;
mod network;
mod pacer;
mod pending;
mod probe;
mod process;
mod report;
mod rounds;
mod session;
mod settings;
mod traffic;
mod usage;

pub(crate) use self::flamegraph::missing_symbols;
pub(crate) use self::report::Report;
pub(crate) use self::rounds::run;
pub(crate) use self::settings::{Candidate, Load, Observer, Settings};
pub(crate) use self::traffic::{ECHO_SIZES, Mix};
