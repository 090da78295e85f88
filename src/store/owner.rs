//! The id of the node to which a log belongs.
//!
//! The id has its own file, which released versions ignore. Their programs can start another node with a log, so that is
//! only a warning.

use std::io;
use std::path::Path;

use log::warn;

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

/// Logs a warning if the log belongs to another node. A log without an owner gets this node.
pub(super) fn check(folder: &Path, node: &str) {
    if let Err(error) = compare(folder, node) {
        warn!("data folder {}: cannot use {FILE}: {error}", folder.display());
    }
}

fn compare(folder: &Path, node: &str) -> io::Result<()> {
    let stored = read_file(folder, FILE, node.len() as u64 + EXTRA_LEN)?;
    let stored = String::from_utf8_lossy(&stored);
    let owner = stored.strip_suffix('\n').unwrap_or(&stored);
    if owner.is_empty() {
        return write(folder, node);
    }

    if owner != node {
        warn!(
            "data folder {} belongs to node {:?}, but this node is {:?}. A node with the data of another node can lose \
             acknowledged writes. Use one folder for each node. If the node was renamed, delete {FILE} in the folder",
            folder.display(),
            excerpt(owner),
            excerpt(node),
        );
    }
    Ok(())
}
