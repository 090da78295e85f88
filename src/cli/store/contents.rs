//! What the folders of a store contain. No function follows a link into a folder.

use std::fs::{self, DirEntry};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use crate::workbench::events::record;

/// The folder of a report that belongs to the nodes.
pub(super) const DATA: &str = "data";

/// The files that each report has, because Messenger wrote it. Maelstrom writes none of them.
const OWN_FILES: [&str; 3] = ["results.json", "history.jsonl", "journal.jsonl"];

const OTHER_FILES: [&str; 6] =
    ["index.html", "plan.json", "results.edn", "history.edn", "jepsen.log", record::FILE];

/// Bytes of a unit of `st_blocks`.
const SECTOR: u64 = 512;

pub(super) fn entries(folder: &Path) -> impl Iterator<Item = DirEntry> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten()
}

pub(super) fn is_folder(entry: &DirEntry) -> bool {
    entry.file_type().is_ok_and(|kind| kind.is_dir())
}

/// Returns the name of a regular file.
fn file_name(entry: &DirEntry) -> Option<String> {
    entry.file_name().into_string().ok().filter(|_| entry.file_type().is_ok_and(|kind| kind.is_file()))
}

/// Whether Messenger wrote this report, and everything in it except the nodes' data.
pub(super) fn has_only_own_files(report: &Path) -> bool {
    let Ok(page) = fs::read_to_string(report.join("index.html")) else { return false };
    let is_own = |entry: DirEntry| match file_name(&entry) {
        Some(name) if OWN_FILES.contains(&&*name) || OTHER_FILES.contains(&&*name) => true,
        Some(_) => is_picture_of(&page, &entry.path()),
        None if entry.file_name() == "node-logs" => is_folder(&entry) && entries(&entry.path()).all(is_log),
        None => entry.file_name() == DATA && is_folder(&entry),
    };
    OWN_FILES.iter().all(|name| report.join(name).is_file()) && entries(report).all(is_own)
}

/// The names of pictures vary, but the page has the text of each.
fn is_picture_of(page: &str, file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "svg")
        && fs::read_to_string(file).is_ok_and(|svg| !svg.is_empty() && page.contains(&svg))
}

#[allow(clippy::needless_pass_by_value, reason = "an iterator yields the entries")]
fn is_log(entry: DirEntry) -> bool {
    let name = file_name(&entry).unwrap_or_default();
    let number = name.strip_prefix('n').and_then(|rest| rest.strip_suffix(".log"));
    number.is_some_and(|number| number.parse::<usize>().is_ok())
}

/// Returns the bytes that the contents of a folder take on the disk. The files of nodes can be sparse.
pub(super) fn disk_usage(folder: &Path) -> u64 {
    let usage = |entry: DirEntry| {
        let own = entry.metadata().map_or(0, |metadata| metadata.blocks() * SECTOR);
        own + if is_folder(&entry) { disk_usage(&entry.path()) } else { 0 }
    };
    entries(folder).map(usage).sum()
}

/// Returns the canonical targets of the links in a folder and below it, without the links of nodes.
pub(super) fn link_targets(folder: &Path) -> Vec<PathBuf> {
    let mut targets = Vec::new();
    for entry in entries(folder) {
        if entry.file_type().is_ok_and(|kind| kind.is_symlink()) {
            targets.extend(entry.path().canonicalize());
        } else if is_folder(&entry) && !(entry.file_name() == DATA && folder.join("node-logs").is_dir()) {
            targets.extend(link_targets(&entry.path()));
        }
    }
    targets
}
