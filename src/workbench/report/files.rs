//! Writes the files of a report. Each error contains the path of its file.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::path::Path;

use crate::workbench::text::format::with_path;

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

/// Creates a file whose contents `write` produces.
pub(super) fn write_buffered(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    let file = File::create(path).map_err(with_path(path))?;
    let mut file = BufWriter::with_capacity(64 << 10, file);
    write(&mut file).and_then(|()| file.flush()).map_err(with_path(path))
}
