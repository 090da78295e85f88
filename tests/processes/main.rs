//! Tests of the binary: nodes over real pipes, the workbench with processes, the command line.
//!
//! They are one program, because each program links the whole crate.

#[path = "../support/mod.rs"]
mod support;

mod commands;
mod docs;
mod explore;
mod grade;
mod node;
mod platforms;
mod test;
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod traced;
