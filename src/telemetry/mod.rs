//! Metrics and the trace of a node.

#[cfg(feature = "workbench")]
pub(crate) mod capture;
pub(crate) mod label;
pub mod metrics;
pub mod trace;
