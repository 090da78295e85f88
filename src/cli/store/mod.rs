//! What commands do with earlier reports: find the last failure, and remove old reports.

pub(super) mod clean;
mod contents;
pub(super) mod failure;
mod size;
