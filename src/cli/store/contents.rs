//! What the folders of a store contain. No function follows a link into a folder.

use std::fs::{self, DirEntry};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use super::FIRST_RUN;
use crate::workbench::events::record;
use crate::workbench::report::checksums;
use crate::workbench::report::outcome::RESULTS;
use crate::workbench::text::svg;

/// The folder of a report that belongs to the nodes.
pub(super) const DATA: &str = "data";

/// The files of a report, apart from its pictures.
const OWN_FILES: [&str; 10] = [
    checksums::FILE,
    "index.html",
    RESULTS,
    "history.jsonl",
    "journal.jsonl",
    "plan.json",
    "results.edn",
    "history.edn",
    "jepsen.log",
    record::FILE,
];

/// Maximum time by which a file can be newer than its page without an edit. A copy writes the files in any order.
const COPY_TIME_MAX: Duration = Duration::from_millis(500);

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

/// Whether a report has only what its test has written.
///
/// A report of an earlier version or on a full disk has no checksums. Its page was written last, so its names and times decide.
pub(super) fn is_untouched(report: &Path) -> bool {
    checksums::is_unchanged(report).unwrap_or_else(|| {
        let end = report.join("index.html").metadata().and_then(|page| page.modified());
        end.is_ok_and(|end| !has_change_after(report, end + COPY_TIME_MAX)) && has_only_own_files(report)
    })
}

fn has_change_after(folder: &Path, time: SystemTime) -> bool {
    entries(folder).any(|entry| {
        entry.metadata().and_then(|metadata| metadata.modified()).is_ok_and(|modified| modified > time)
            || (is_folder(&entry) && has_change_after(&entry.path(), time))
    })
}

/// Whether Messenger gives these names to the files of a report. The nodes' data can have any names.
fn has_only_own_files(report: &Path) -> bool {
    let Ok(page) = fs::read(report.join("index.html")) else { return false };
    let page = String::from_utf8_lossy(&page);
    entries(report).all(|entry| match file_name(&entry) {
        Some(name) if OWN_FILES.contains(&&*name) => true,
        Some(name) => is_of_benchmark(&page, &name) || is_picture_of(&page, &entry.path()),
        None if entry.file_name() == "node-logs" => has_only_logs(&entry),
        None if entry.file_name() == FIRST_RUN => is_folder(&entry) && has_only_own_files(&entry.path()),
        None => entry.file_name() == DATA && is_folder(&entry),
    })
}

fn is_of_benchmark(page: &str, name: &str) -> bool {
    (name.starts_with("flamegraph") || name.starts_with("latency-")) && page.contains(&format!("\"{name}\""))
}

/// The names of pictures vary, but a whole page has the text of each. If a full disk has cut the page, a picture is known by
/// its beginning.
fn is_picture_of(page: &str, file: &Path) -> bool {
    let is_picture = file.extension().is_some_and(|extension| extension == "svg");
    let Some(text) = is_picture.then(|| fs::read(file).ok()).flatten() else { return false };
    let text = String::from_utf8_lossy(&text);
    if page.ends_with("</html>\n") {
        !text.is_empty() && page.contains(&*text)
    } else {
        svg::can_begin(&text)
    }
}

/// Whether a folder has only files such as `n1.log`, and the folders of a benchmark such as `against-1`.
fn has_only_logs(folder: &DirEntry) -> bool {
    let is_log = |entry: DirEntry| {
        let name = entry.file_name().to_string_lossy().replace(|c: char| c.is_ascii_digit(), "");
        if is_folder(&entry) {
            name == "against-" && has_only_logs(&entry)
        } else {
            ["n.log", "perf.log", "perf-script.log"].contains(&&*name)
        }
    };
    is_folder(folder) && entries(&folder.path()).all(is_log)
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
