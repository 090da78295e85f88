//! The node that `messenger new --lang rust` writes. Only `Node` is exported, because its messages need no documentation.

#[path = "../../src/cli/new/rust/src/lib.rs"]
mod starter;

pub use starter::Node;
