//! Reads JSON in place and writes it.
//!
//! simd-json finds the tokens of a line, and a cursor over them checks the grammar. Values stay as they arrived, with their
//! escapes and digits: a [`Value`](value::Value) borrows from the line, and is decoded on access.

pub(crate) mod cursor;
pub mod error;
pub(crate) mod index;
pub(crate) mod lanes;
pub(crate) mod members;
pub(crate) mod naturals;
pub(crate) mod parser;
pub mod read;
pub(crate) mod scan;
pub mod text;
pub mod to_json;
pub(crate) mod typed;
pub(crate) mod unescape;
pub mod value;
pub(crate) mod walk;
pub(crate) mod write;
