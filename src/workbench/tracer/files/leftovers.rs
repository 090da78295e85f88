//! Finds files outside the data folders that an earlier test has left. With them, a seed does not repeat its test.
//!
//! Such a file is older than the test, and a node may create or replace it. A file that nodes only read is an input.
//!
//! The note names a file that has data from before the test, if a node writes, renames or replaces it, or opens it with
//! `O_CREAT` or `O_TRUNC`. `__pycache__` and the results of a build at the start get no note, and neither does a test in real time.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::rc::Rc;

use rustix::time::{ClockId, clock_gettime};

use crate::workbench::text::format::{list, printable};

/// Maximum files in the note.
const FILES_MAX: usize = 3;

/// A device and an inode.
type FileId = (u64, u64);

/// See the [module](self). Clones share the files.
#[derive(Clone)]
pub(crate) struct Leftovers {
    /// The real time at which the test has started, in seconds and nanoseconds.
    started: (i64, i64),
    files: Rc<RefCell<Files>>,
}

#[derive(Default)]
struct Files {
    /// The files that nodes may have changed.
    changed: BTreeMap<FileId, Changed>,
    /// The files that nodes have read while these had old contents.
    read: BTreeSet<FileId>,
}

struct Changed {
    path: PathBuf,
    has_old_contents: bool,
}

impl Leftovers {
    pub(crate) fn new() -> Self {
        let now = clock_gettime(ClockId::RealtimeCoarse);
        Self { started: (now.tv_sec, now.tv_nsec), files: Rc::default() }
    }

    /// Whether a file has contents from before the test.
    pub(crate) fn is_old(&self, file: &Metadata) -> bool {
        file.is_file() && file.len() > 0 && (file.ctime(), file.ctime_nsec()) < self.started
    }

    /// Records an old file that a node is about to change.
    pub(crate) fn insert(&self, path: PathBuf, file: &Metadata) {
        self.files.borrow_mut().changed.insert(id(file), Changed { path, has_old_contents: true });
    }

    /// Records that a node is about to truncate or replace a file.
    pub(crate) fn discard_contents(&self, file: &Metadata) {
        if let Some(changed) = self.files.borrow_mut().changed.get_mut(&id(file)) {
            changed.has_old_contents = false;
        }
    }

    /// Records that a node is about to read a file.
    pub(crate) fn note_read(&self, file: &Metadata) {
        let files = &mut *self.files.borrow_mut();
        if files.changed.get(&id(file)).map_or_else(|| self.is_old(file), |changed| changed.has_old_contents)
        {
            files.read.insert(id(file));
        }
    }

    /// Returns the names of the files whose old contents nodes have read, if there are any.
    pub(crate) fn names_of_read(&self) -> Option<String> {
        let files = self.files.borrow();
        names(files.changed.iter().filter(|(id, _)| files.read.contains(id)).map(|(_, changed)| changed))
    }

    /// Returns a note that names the files, if there are any.
    pub(crate) fn note(&self) -> Option<String> {
        names(self.files.borrow().changed.values()).map(|names| {
            format!(
                "nodes opened {names} from before this test: if they read such a file, an earlier test can change the result. \
                 The folder MESSENGER_DATA is new in each test"
            )
        })
    }
}

fn id(file: &Metadata) -> FileId {
    (file.dev(), file.ino())
}

fn names<'a>(files: impl Iterator<Item = &'a Changed>) -> Option<String> {
    let paths: BTreeSet<_> = files.map(|changed| &changed.path).collect();
    let names = paths.iter().take(FILES_MAX).map(|path| printable(&path.to_string_lossy()).into_owned());
    let others = (paths.len() > FILES_MAX).then(|| "other files".to_owned());
    (!paths.is_empty()).then(|| list(names.chain(others)))
}
