//! The errors of a log, sorted into damage and failures of the system.

use std::io::{self, ErrorKind};
use std::path::Path;

use redb::{BackendError, StorageError};

use super::backend::StoreError;
use super::record::BadRecord;

/// A [`StoreError`] without its folder.
#[derive(Debug)]
pub(super) enum LogError {
    /// The log may be intact.
    Io(Box<dyn std::error::Error + Send + Sync>),
    Damaged(String),
    /// The number of a record, from 1, and the handler's error.
    Record(u64, BadRecord),
}

impl LogError {
    /// The error for a `part` of a folder whose format is newer than `newest`, the newest one that this program reads.
    pub(super) fn newer(part: &str, found: u64, newest: u64) -> Self {
        let text = format!(
            "{part} has version {found}, which needs a newer messenger; this one reads the format up to version {newest}"
        );
        Self::Io(text.into())
    }

    pub(super) fn in_folder(self, folder: &Path) -> StoreError {
        let folder = folder.to_owned();
        match self {
            Self::Io(error) => StoreError::Io { folder, error },
            Self::Damaged(what) => StoreError::Damaged { folder, what },
            Self::Record(number, error) => StoreError::Record { folder, number, error },
        }
    }
}

impl From<redb::Error> for LogError {
    fn from(error: redb::Error) -> Self {
        match error {
            redb::Error::Corrupted(what) => Self::Damaged(what),
            // No released version wrote such a file.
            redb::Error::UpgradeRequired(_) => Self::Damaged("its log has a wrong header".to_owned()),
            // The file has no header of a database. No error of the system has this kind.
            redb::Error::Io(error) if error.kind() == ErrorKind::InvalidData => {
                Self::Damaged(error.to_string())
            }
            // Show the system's error, such as a full disk, without redb's prefix.
            redb::Error::Io(error) => error.into(),
            error => Self::Io(error.into()),
        }
    }
}

impl From<io::Error> for LogError {
    fn from(error: io::Error) -> Self {
        Self::Io(error.into())
    }
}

impl From<BackendError> for LogError {
    fn from(error: BackendError) -> Self {
        StorageError::from(error).into()
    }
}

macro_rules! from_redb {
    ($($name:ident),*) => {$(
        impl From<redb::$name> for LogError {
            fn from(error: redb::$name) -> Self {
                redb::Error::from(error).into()
            }
        }
    )*};
}

from_redb!(CommitError, CompactionError, DatabaseError, StorageError, TableError, TransactionError);
