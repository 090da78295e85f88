//! The languages of starters, and the writing of their files.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::{fs, io};

use clap::ValueEnum;

use crate::workbench::text::format::with_path;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Language {
    #[default]
    Rust,
    Python,
    Go,
    #[value(alias = "javascript")]
    Js,
}

/// Writes a file, and makes it executable if it is a script.
pub(super) fn write(path: &Path, text: &str) -> io::Result<()> {
    if let Some(parent) = path.parent() {
        fs::create_dir_all(parent).map_err(with_path(path))?;
    }
    fs::write(path, text).map_err(with_path(path))?;
    if text.starts_with("#!") {
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).map_err(with_path(path))?;
    }
    Ok(())
}
