//! Makes the names of files and folders durable.
//!
//! A power loss can undo a new name until the folder that has it is synced: see fsync(2).

use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;

pub(super) fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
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
        let mut synced = Vec::new();
        let sync = |parent: &Path| {
            synced.push(parent.to_owned());
            Ok(())
        };
        sync_parents("src/store".as_ref(), sync).unwrap();

        let parent = Path::new("src").canonicalize().unwrap();
        assert_eq!(synced, parent.ancestors().collect::<Vec<_>>());
    }

    #[test]
    fn an_unreadable_parent_is_skipped_and_a_failed_sync_is_an_error() {
        let fail_with = |kind: ErrorKind| sync_parents("src".as_ref(), |_| Err(kind.into()));
        assert!(fail_with(ErrorKind::PermissionDenied).is_ok());
        assert!(fail_with(ErrorKind::StorageFull).is_err());
    }
}
