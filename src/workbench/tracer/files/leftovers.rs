//! Finds files outside the data folders that an earlier test has left. With them, a seed does not repeat its test.
//!
//! Such a file is older than the test, and a node may create or replace it. A file that nodes only read is an input.
//!
//! The note names a file that has data from before the test, if a node renames or replaces it, or opens it with `O_CREAT` or
//! `O_TRUNC`. `__pycache__` and the results of a build at the start get no note, and neither does a test in real time.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::rc::Rc;

use rustix::time::{ClockId, clock_gettime};

use crate::workbench::text::format::{list, printable};

/// Maximum files in the note.
const FILES_MAX: usize = 3;

/// See the [module](self). Clones share the files.
#[derive(Clone)]
pub(crate) struct Leftovers {
    /// The real time at which the test has started, in seconds and nanoseconds.
    started: (i64, i64),
    /// The first files. One more than the maximum shows that there are others.
    files: Rc<RefCell<BTreeSet<PathBuf>>>,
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

    pub(crate) fn insert(&self, path: PathBuf) {
        let mut files = self.files.borrow_mut();
        if files.len() <= FILES_MAX {
            files.insert(path);
        }
    }

    /// Returns a note that names the files, if there are any.
    pub(crate) fn note(&self) -> Option<String> {
        let files = self.files.borrow();
        let names = files.iter().take(FILES_MAX).map(|path| printable(&path.to_string_lossy()).into_owned());
        let others = (files.len() > FILES_MAX).then(|| "other files".to_owned());
        (!files.is_empty()).then(|| {
            format!(
                "nodes opened {} from before this test: if they read such a file, an earlier test can change the result. \
                 The folder MESSENGER_DATA is new in each test",
                list(names.chain(others))
            )
        })
    }
}
