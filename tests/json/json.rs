//! Tests of the parser and of typed messages. `cargo test --test json typed::` runs one file.

#[path = "../.fuzz/one_pass_oracle.rs"]
mod one_pass_oracle;
#[path = "../.fuzz/oracle.rs"]
mod oracle;
#[path = "../support/recorded.rs"]
mod recorded;
#[path = "../support/sample.rs"]
mod sample;

mod differential;
mod driven;
mod one_pass;
mod typed;
