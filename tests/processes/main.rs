//! Tests of the binary: nodes over real pipes, the workbench with processes, the command line.
//!
//! They are one program, because each program links the whole crate.

#[path = "../support/mod.rs"]
mod support;

mod bad_input;
mod bench;
mod check;
mod course;
mod course_page;
mod data;
mod formats;
mod grade;
mod help;
mod inputs;
mod kills;
mod maelstrom;
mod new;
mod own_nodes;
mod own_workbench;
mod reactor;
mod readme;
mod released_commands;
mod resources;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod scenarios;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod silence;
mod trace;
mod typed_nodes;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod virtual_time;
mod workbench;
