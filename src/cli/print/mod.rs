//! Text for a terminal or a pipe.

pub(super) mod brief;
pub(super) mod progress;
pub(super) mod screen;
pub(super) mod shell;
pub(super) mod terminal;
pub(super) mod text;
mod wrap;
