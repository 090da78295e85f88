//! Tests of the parser and of typed messages. `cargo test --test json typed::` runs one file.

#[path = "../.fuzz/bodies_oracle.rs"]
mod bodies_oracle;
#[path = "../.fuzz/oracle.rs"]
mod oracle;
#[path = "../support/recorded.rs"]
mod recorded;
#[path = "../support/sample.rs"]
mod sample;

mod differential;
mod driven;
mod requests;
mod typed;
