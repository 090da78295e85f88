//! `checksums.txt`: the files that a report in a store had when its test ended.
//!
//! A line has a file's CRC-32, length and path, but no time, so it also holds for a copy of the report. Only a node's
//! large file also has to be older than this one.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

use super::files::write_texts;

pub(crate) const FILE: &str = "checksums.txt";

const PAGE: &str = "index.html";

const HEADING: &str = "# `messenger clean` keeps this report if it has a file that differs from this list.\n";

/// Maximum bytes that a checksum covers in a subfolder. The files of nodes can be huge and sparse.
const NODE_BYTES_MAX: u64 = 1 << 20;

/// Writes the checksums and then the page, which marks the report as finished.
pub(crate) fn write_with_page(folder: &Path, page: &str) -> io::Result<()> {
    let mut lines: Vec<_> = files(folder).iter().filter_map(|file| line_of(folder, file).ok()).collect();
    lines.sort();
    lines.push(line(crc32fast::hash(page.as_bytes()), page.len() as u64, Path::new(PAGE)));

    let text = HEADING.to_owned() + &lines.concat();
    let written = write_texts(folder, [(FILE, &*text), (PAGE, page)]);
    if written.is_err() {
        // A page that a full disk has cut would count as edited.
        let _ = fs::remove_file(folder.join(FILE));
    }
    written
}

/// Whether each file of a report is as its test has left it. Returns `None` if the checksums are missing or cut.
#[cfg(all(unix, feature = "cli"))]
pub(crate) fn is_unchanged(folder: &Path) -> Option<bool> {
    let path = Some(folder.join(FILE)).filter(|path| path.is_file())?;
    let text = fs::read_to_string(path).ok().filter(|text| text.ends_with(&format!(" {PAGE}\n")))?;
    let known: std::collections::HashSet<_> = text.split_inclusive('\n').collect();
    let written = folder.join(FILE).metadata().ok()?.modified().ok()?;
    // A checksum covers only the start of a node's large file.
    let is_old =
        |file: fs::Metadata| file.len() <= NODE_BYTES_MAX || file.modified().is_ok_and(|at| at <= written);
    let is_known = |file: &PathBuf| {
        line_of(folder, file).is_ok_and(|line| known.contains(&*line))
            && (file.components().count() == 1 || folder.join(file).symlink_metadata().is_ok_and(is_old))
    };
    Some(files(folder).iter().filter(|file| *file != Path::new(FILE)).all(is_known))
}

/// Returns the relative paths of all entries below a folder, except folders. Links are not followed.
fn files(folder: &Path) -> Vec<PathBuf> {
    let (mut files, mut folders) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(parent) = folders.pop() {
        for entry in fs::read_dir(folder.join(&parent)).into_iter().flatten().flatten() {
            let is_folder = entry.file_type().is_ok_and(|kind| kind.is_dir());
            if is_folder { &mut folders } else { &mut files }.push(parent.join(entry.file_name()));
        }
    }
    files
}

fn line_of(folder: &Path, file: &Path) -> io::Result<String> {
    let path = folder.join(file);
    let metadata = path.symlink_metadata()?;
    let limit = if file.components().count() == 1 { u64::MAX } else { NODE_BYTES_MAX };
    // A link, a FIFO and a file without permissions have only their length.
    let sum = metadata.is_file().then(|| checksum(&path, limit).ok()).flatten();
    Ok(line(sum.unwrap_or_default(), metadata.len(), file))
}

fn line(checksum: u32, length: u64, file: &Path) -> String {
    format!("{checksum:08x} {length} {}\n", file.as_os_str().as_encoded_bytes().escape_ascii())
}

fn checksum(path: &Path, limit: u64) -> io::Result<u32> {
    let mut reader = BufReader::with_capacity(64 << 10, File::open(path)?.take(limit));
    let mut hasher = crc32fast::Hasher::new();
    loop {
        let bytes = reader.fill_buf()?;
        if bytes.is_empty() {
            return Ok(hasher.finalize());
        }
        hasher.update(bytes);
        let length = bytes.len();
        reader.consume(length);
    }
}
