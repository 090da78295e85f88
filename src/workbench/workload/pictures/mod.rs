//! Pictures of anomalies, for the report.

pub(super) mod cycle;
pub(super) mod order;
pub(super) mod register;
pub(super) mod set;
pub(crate) mod transactions;
