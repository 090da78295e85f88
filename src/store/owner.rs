//! The id of the node to which a log belongs.
//!
//! The id has its own file. A log without that file has no owner.

use std::io;
use std::path::Path;

use super::backend::StoreError;
use super::error::LogError;
use super::names::{read_file, replace_file};
use crate::json::text::excerpt;

/// The file with the id and a newline.
const FILE: &str = "log.redb.node";

/// Bytes that are read beyond the length of the node's id, to show another id.
const EXTRA_LEN: u64 = 256;

/// Makes a node the owner of the log in a folder.
pub(super) fn write(folder: &Path, node: &str) -> io::Result<()> {
    replace_file(folder, FILE, &format!("{node}\n"))
}

/// Makes a node the owner of an existing log. Refuses the log of another node, unless the node accepts copies.
pub(super) fn claim(folder: &Path, node: &str, accepts_copies: bool) -> Result<(), StoreError> {
    let in_folder = |error: io::Error| {
        LogError::from(io::Error::new(error.kind(), format!("cannot use {FILE}: {error}"))).in_folder(folder)
    };
    let stored = read_file(folder, FILE, node.len() as u64 + EXTRA_LEN).map_err(in_folder)?;
    let stored = String::from_utf8_lossy(&stored);
    let owner = stored.strip_suffix('\n').unwrap_or(&stored);

    if owner == node {
        Ok(())
    } else if owner.is_empty() || accepts_copies {
        write(folder, node).map_err(in_folder)
    } else {
        let [owner, node] = [owner, node].map(|id| excerpt(id).into_owned());
        Err(StoreError::Foreign { folder: folder.to_owned(), owner, node, file: FILE })
    }
}
