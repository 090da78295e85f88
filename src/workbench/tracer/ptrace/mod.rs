//! Stops, examines and changes traced threads, by ptrace, seccomp and `/proc`.

pub(super) mod clock_trap;
pub(super) mod condition;
pub(super) mod control;
pub(super) mod filter;
pub(super) mod inject;
pub(super) mod memory;
pub(super) mod processor;
pub(super) mod procfs;
pub(super) mod program_file;
pub(super) mod stop;
pub(super) mod ticker;
