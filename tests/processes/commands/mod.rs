//! The other subcommands, and what all have in common.

mod bench;
mod check;
mod formats;
mod help;
mod inputs;
mod jepsen_files;
mod new;
mod released_commands;
mod serve;
mod trace;
