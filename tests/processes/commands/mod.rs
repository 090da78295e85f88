//! The subcommands apart from `node`, `test`, `explore` and `grade`, and what all subcommands have in common.

mod bench;
mod check;
mod clean;
mod command_lines;
mod formats;
mod help;
mod inputs;
mod jepsen_files;
mod new;
mod open;
mod project;
mod real_time;
mod serve;
mod store;
mod trace;
