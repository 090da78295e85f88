//! Turns flags, the project file, a task and a plan into the tests of a command.

pub(super) mod args;
pub(super) mod command_line;
pub(super) mod exercise;
pub(super) mod faults;
pub(super) mod nodes;
pub(super) mod options;
pub(super) mod own_node;
pub(super) mod project;
pub(super) mod slips;
pub(super) mod tested;
