//! Makes small files and the names of files and folders durable.
//!
//! A power loss can undo a new name until the folder that has it is synced: see fsync(2).

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::path::Path;

pub(super) fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

/// Replaces a small file, atomically and durably. Until it is durable, its name ends in `.begun`.
pub(super) fn replace_file(folder: &Path, name: &str, contents: &str) -> io::Result<()> {
    let unfinished = folder.join(format!("{name}.begun"));
    let mut file = File::create(&unfinished)?;
    file.write_all(contents.as_bytes())?;
    file.sync_all()?;

    fs::rename(unfinished, folder.join(name))?;
    sync_folder(folder)
}

/// Returns at most `limit` bytes of a file. A missing file has none.
pub(super) fn read_file(folder: &Path, name: &str, limit: u64) -> io::Result<Vec<u8>> {
    let mut contents = Vec::new();
    match File::open(folder.join(name)) {
        Ok(file) => file.take(limit).read_to_end(&mut contents)?,
        Err(error) if error.kind() == ErrorKind::NotFound => 0,
        Err(error) => return Err(error),
    };
    Ok(contents)
}

/// Calls `sync` for each folder above this one.
///
/// Each of them can have a new name, also if this process created none: an earlier one may have been killed before its sync.
pub(super) fn sync_parents(folder: &Path, mut sync: impl FnMut(&Path) -> io::Result<()>) -> io::Result<()> {
    for parent in folder.canonicalize()?.ancestors().skip(1) {
        match sync(parent) {
            Err(error) if !is_never_synced(&error) => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Whether the error means that this user cannot sync the folder, or that its file system has no sync.
fn is_never_synced(error: &io::Error) -> bool {
    use ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem, Unsupported};

    matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | InvalidInput | Unsupported)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_parents_of_a_folder_are_synced() {
        let folder = Path::new(".").canonicalize().unwrap();
        let mut synced = Vec::new();
        let sync = |parent: &Path| {
            synced.push(parent.to_owned());
            Ok(())
        };
        sync_parents(&folder, sync).unwrap();

        assert_eq!(synced, folder.ancestors().skip(1).collect::<Vec<_>>());
    }

    #[test]
    fn an_unreadable_parent_is_skipped_and_a_failed_sync_is_an_error() {
        let fail_with = |kind: ErrorKind| sync_parents(".".as_ref(), |_| Err(kind.into()));
        assert!(fail_with(ErrorKind::PermissionDenied).is_ok());
        assert!(fail_with(ErrorKind::StorageFull).is_err());
    }
}
