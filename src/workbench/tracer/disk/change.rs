//! The changes that a call can make in a data folder.

use std::ops::Range;
use std::path::{Path, PathBuf};

/// What a call is about to do. A `file` may be a link in `/proc`. The folder of a name has no symbolic links.
pub(crate) enum Change {
    /// It writes these bytes, or the first of them. A synchronous write makes them durable.
    Write {
        file: PathBuf,
        bytes: Range<u64>,
        is_synchronous: bool,
    },
    /// It changes the length in one step, or clears bytes. Only the bytes in `cleared` are lost.
    Resize {
        file: PathBuf,
        cleared: Range<u64>,
    },
    /// It removes or inserts blocks in the middle of a file. File systems sync the file for that.
    Shift {
        file: PathBuf,
    },
    /// It creates a file, folder or symbolic link with this name.
    Create(PathBuf),
    /// It gives an existing file this name.
    Link(PathBuf),
    Remove(PathBuf),
    /// It moves an entry, or exchanges two. A name outside the data folder is `None`.
    Rename {
        from: Option<PathBuf>,
        to: Option<PathBuf>,
        is_exchange: bool,
    },
}

impl Change {
    /// The file, or the first name in the data folder.
    pub(super) fn path(&self) -> Option<&Path> {
        match self {
            Self::Write { file, .. } | Self::Resize { file, .. } | Self::Shift { file } => Some(file),
            Self::Create(name) | Self::Link(name) | Self::Remove(name) => Some(name),
            Self::Rename { from, to, .. } => from.as_deref().or(to.as_deref()),
        }
    }
}
