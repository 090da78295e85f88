//! Finds state that a node keeps outside its data folder, where the faults of its disk do not reach it.
//!
//! A file has state if the node writes it before a power loss, and reads it afterwards. A node does not read its log, and a
//! runtime fills its caches before the node reads its stdin. A file that the node syncs has state too.
//! So has a folder that it lists afterwards, if it has created several nearly empty files there.

use std::collections::{BTreeSet, HashSet};
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Maximum files that are remembered from one boot to the next.
pub(super) const FILES_MAX: usize = 100_000;

/// This many names in a listed folder are state. Fewer can be locks and unused logs.
const NAMES_MIN: usize = 3;

/// Maximum bytes of a file whose name is its state. A line of a log is longer.
const MARK_BYTES_MAX: u64 = 8;

/// The device, the inode and the time of creation. A file keeps them if it is renamed.
pub(super) type Identity = (u64, u64, Option<SystemTime>);

/// See the [module](self).
#[derive(Default)]
pub(crate) struct StrayFiles {
    /// The files that the node has written since the last power loss.
    written: HashSet<Identity>,
    /// The files that it has written before that, and has not emptied since.
    survivors: HashSet<Identity>,
    /// The paths that it has created or changed since the last power loss.
    names: BTreeSet<PathBuf>,
    /// Those from before that.
    surviving_names: BTreeSet<PathBuf>,
    /// A survivor that it has read, or a folder of such names that it has listed.
    pub(crate) recovered: Option<PathBuf>,
    /// A file that it has synced during a disk error.
    pub(crate) synced: Option<PathBuf>,
}

impl StrayFiles {
    pub(crate) fn note_write(&mut self, file: &Metadata) {
        if file.len() == 0 {
            self.survivors.remove(&identity(file));
        }
        if self.written.len() < FILES_MAX {
            self.written.insert(identity(file));
        }
    }

    pub(crate) fn note_read(&mut self, file: &Metadata, path: PathBuf) {
        if file.len() > 0 && self.survivors.contains(&identity(file)) {
            self.recovered = Some(path);
        }
    }

    pub(crate) fn note_name(&mut self, path: &Path) {
        if self.names.len() < FILES_MAX {
            self.names.insert(path.to_owned());
        }
    }

    pub(crate) fn note_listing(&mut self, folder: PathBuf) {
        let below = self.surviving_names.range(folder.clone()..).take_while(|path| path.starts_with(&folder));
        if below
            .filter(|path| path.parent() == Some(&folder))
            .filter(|path| is_only_name(path))
            .nth(NAMES_MIN - 1)
            .is_some()
        {
            self.recovered = Some(folder);
        }
    }

    pub(crate) fn has_survivors(&self) -> bool {
        !(self.survivors.is_empty() && self.surviving_names.is_empty())
    }

    pub(crate) fn lose_power(&mut self) {
        self.survivors.extend(self.written.drain());
        self.surviving_names.append(&mut self.names);
    }
}

/// Whether a path has too little in it to be a log, whose folder a rotation or an import lists.
fn is_only_name(path: &Path) -> bool {
    match fs::read_dir(path) {
        Ok(mut entries) => entries.next().is_none(),
        Err(_) => path.symlink_metadata().is_ok_and(|file| !file.is_file() || file.len() <= MARK_BYTES_MAX),
    }
}

pub(super) fn identity(file: &Metadata) -> Identity {
    (file.dev(), file.ino(), file.created().ok())
}
