//! Numbers, escapes, encodings and SVG.

pub(crate) mod drawing;
pub(crate) mod format;
pub(crate) mod text_file;
