//! Examines the file of a program or library, once for each file.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Mutex;

use nix::unistd::Pid;

/// Maximum files whose result is kept. At the limit, the files are examined again.
const FILES_MAX: usize = 256;

/// The results of one function for the files of programs.
pub(crate) struct Examiner<T> {
    /// Maximum bytes of an examined file.
    bytes_max: u64,
    examine: fn(&[u8]) -> T,
    known: Mutex<BTreeMap<FileId, T>>,
}

/// Identifies the contents of a file.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct FileId {
    device: u64,
    inode: u64,
    changed: (i64, i64),
}

impl<T: Copy + Default> Examiner<T> {
    pub(crate) const fn new(bytes_max: u64, examine: fn(&[u8]) -> T) -> Self {
        Self { bytes_max, examine, known: Mutex::new(BTreeMap::new()) }
    }

    /// Returns the result for the program of a process, or the default if its file is too large or not readable.
    pub(crate) fn result(&self, process: Pid) -> T {
        self.result_for(format!("/proc/{process}/exe").as_ref())
    }

    /// The same for any file.
    pub(crate) fn result_for(&self, path: &Path) -> T {
        let Some(file) = fs::metadata(path).ok().filter(|file| file.len() <= self.bytes_max) else {
            return T::default();
        };

        let mut known = self.known.lock().expect("no thread panicked");
        if known.len() >= FILES_MAX {
            known.clear();
        }
        let id = FileId { device: file.dev(), inode: file.ino(), changed: (file.ctime(), file.ctime_nsec()) };
        *known
            .entry(id)
            .or_insert_with(|| fs::read(path).map(|bytes| (self.examine)(&bytes)).unwrap_or_default())
    }
}
