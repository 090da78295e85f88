//! Writes the files of a report. Each error contains the path of its file.

use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Read as _, Write as _};
use std::path::Path;

use crate::workbench::text::format::with_path;

pub(super) const BUFFER_BYTES: usize = 64 << 10;

/// Writes files with these names and texts. If a file fails, writes the others and returns the first error.
pub(crate) fn write_texts<'a>(
    folder: &Path,
    files: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> io::Result<()> {
    let mut result = Ok(());
    for (name, text) in files {
        let path = folder.join(name);
        let written = fs::write(&path, text).map_err(with_path(&path));
        result = result.and(written);
    }
    result
}

/// Checks that a page can be replaced: it is missing or empty, or its `main` element has this class.
pub(crate) fn check_own_page(path: &Path, class: &str) -> io::Result<()> {
    /// The element follows the style of the page.
    const HEAD_MAX: u64 = 64 << 10;

    let Ok(metadata) = path.symlink_metadata() else { return Ok(()) };
    let mut head = Vec::new();
    if metadata.is_file() {
        File::open(path)
            .and_then(|file| file.take(HEAD_MAX).read_to_end(&mut head))
            .map_err(with_path(path))?;
        if head.is_empty() || String::from_utf8_lossy(&head).contains(&format!(r#"<main class="{class}">"#)) {
            return Ok(());
        }
    }
    Err(with_path(path)(io::Error::new(
        ErrorKind::AlreadyExists,
        "messenger did not write this file, so it stays",
    )))
}

/// Creates a file whose contents `write` produces.
pub(super) fn write_buffered(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    let file = File::create(path).map_err(with_path(path))?;
    let mut file = BufWriter::with_capacity(BUFFER_BYTES, file);
    write(&mut file).and_then(|()| file.flush()).map_err(with_path(path))
}
