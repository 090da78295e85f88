//! Tests of the workbench: clusters in virtual time, checkers and reports.
//!
//! They are one program, because each program links the whole crate.

#[path = "../support/mod.rs"]
mod support;

mod agreement;
mod all_failed;
mod broken_nodes;
mod browser;
mod charts;
mod custom_workload;
mod disagreement;
mod effects;
mod explore;
mod histories;
mod injected_faults;
mod isolation;
mod kafka;
mod lazy_nodes;
mod local_latency;
mod pages;
mod plans;
mod raft;
mod recovery;
mod report;
mod saved_runs;
mod shrinking;
mod simulation;
mod strictness;
mod unresponsive;
mod why;
