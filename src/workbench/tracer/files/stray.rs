//! Finds state that a node keeps outside its data folder, where the faults of its disk do not reach it.
//!
//! A file has state if the node writes it before a power loss, and reads it afterwards. A node does not read its log, and a
//! runtime fills its caches before the node reads its stdin. A file that the node syncs has state too.

use std::collections::HashSet;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::time::SystemTime;

/// Maximum files that are remembered from one boot to the next.
const FILES_MAX: usize = 100_000;

/// The device, the inode and the time of creation. A file keeps them if it is renamed.
type Identity = (u64, u64, Option<SystemTime>);

/// See the [module](self).
#[derive(Default)]
pub(crate) struct StrayFiles {
    /// The files that the node has written since the last power loss.
    written: HashSet<Identity>,
    /// The files that it has written before that, and has not emptied since.
    survivors: HashSet<Identity>,
    /// A survivor that it has read.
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

    pub(crate) fn has_survivors(&self) -> bool {
        !self.survivors.is_empty()
    }

    pub(crate) fn lose_power(&mut self) {
        self.survivors.extend(self.written.drain());
    }
}

fn identity(file: &Metadata) -> Identity {
    (file.dev(), file.ino(), file.created().ok())
}
