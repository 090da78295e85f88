//! The [temporary](crate::workbench::report::temporary) files and folders that killed commands have left in a store.

use std::fs::{self, DirEntry, File};
use std::io;
use std::path::{Path, PathBuf};

use super::contents::{entries, is_folder};
use crate::workbench::report::grade_pages::is_dated_name;
use crate::workbench::report::temporary::is_marked;
use crate::workbench::text::format::with_path;

/// The texts before and after the number in the name of a temporary file. Earlier versions write the last one.
const FILES: [(&str, &str); 4] =
    [("index.html.", ".part"), ("grades.html.", ".part"), ("failed-task.", ".part"), (".index-", ".html")];

/// Removes the leftovers, unless this is a dry run. Returns their paths.
pub(super) fn remove(store: &Path, is_dry_run: bool) -> io::Result<Vec<PathBuf>> {
    let mut removed = Vec::new();
    for entry in entries(store).filter(is_temporary) {
        let path = entry.path();
        let Ok(lock) = File::open(&path) else { continue };
        // Its command is running, or has just removed it.
        if lock.try_lock().is_err() || !path.exists() {
            continue;
        }
        if !is_dry_run {
            let result = if is_folder(&entry) { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
            result.map_err(with_path(&path))?;
        }
        removed.push(path);
    }
    Ok(removed)
}

fn is_temporary(entry: &DirEntry) -> bool {
    let (Ok(name), Ok(kind)) = (entry.file_name().into_string(), entry.file_type()) else { return false };
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    if kind.is_dir() {
        return is_marked(&entry.path());
    }
    let of_grade = name.strip_suffix(".part").and_then(|name| name.rsplit_once('.'));
    let of_grade = of_grade.filter(|(page, _)| is_dated_name(page)).map(|(_, number)| number);
    let numbers = FILES.iter().filter_map(|(before, after)| name.strip_prefix(before)?.strip_suffix(after));
    kind.is_file() && numbers.chain(of_grade).any(is_number)
}
