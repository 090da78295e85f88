//! The printers of an outcome, and text for a terminal or a pipe. A printer decides the layout, and chooses no sentence.

pub(super) mod junit;
pub(super) mod progress;
pub(super) mod screen;
pub(super) mod shell;
pub(super) mod summary;
pub(super) mod terminal;
pub(super) mod text;
mod wrap;
