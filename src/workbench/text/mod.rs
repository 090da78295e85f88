//! Numbers, escapes, encodings, SVG and the names of flags.

pub(crate) mod chart;
pub(crate) mod file_error;
pub(crate) mod flag;
pub(crate) mod format;
pub(crate) mod lines;
pub(crate) mod log_line;
pub(crate) mod manual_table;
pub(crate) mod number;
pub(crate) mod pattern;
#[cfg(unix)]
pub(crate) mod race_report;
pub(crate) mod stack_trace;
mod starter;
pub(crate) mod svg;
pub(crate) mod text_file;
pub(crate) mod url;
