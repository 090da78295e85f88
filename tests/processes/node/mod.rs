//! One node on real pipes and files.

mod bad_input;
mod course;
mod data;
mod fairness;
mod halts;
mod handlers;
mod once;
pub mod reactor;
mod restarts;
mod shared_stderr;
mod starters;
mod tagged;
