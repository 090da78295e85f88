//! Metrics, the trace and the reported state of a node.

#[cfg(feature = "workbench")]
pub(crate) mod capture;
pub(crate) mod label;
pub mod metrics;
#[doc(hidden)]
pub mod state;
pub mod trace;
