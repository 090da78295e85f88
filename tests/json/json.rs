//! Tests of the parser and of typed messages. `cargo test --test json typed::` runs one file.

#[path = "../.fuzz/oracle.rs"]
mod oracle;
#[path = "../support/sample.rs"]
mod sample;

mod differential;
mod driven;
mod typed;
