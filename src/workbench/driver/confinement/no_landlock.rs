//! Only Linux has Landlock.

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;

pub(super) fn restrict_thread(_writable: &[PathBuf], _hidden: &[OsString]) -> io::Result<()> {
    Err(io::Error::other("only Linux has Landlock"))
}
