//! Finds a file through which nodes share state, although a partition separates them.
//!
//! Only a write and a read within one partition count. So a log does not, and neither does a file with an address from the start.

use std::cell::RefCell;
use std::collections::HashMap;
use std::fs::Metadata;
use std::path::PathBuf;
use std::rc::Rc;

use super::stray::{FILES_MAX, Identity, identity};
use crate::workbench::world::waits::SharedFile;

/// See the [module](self). Clones share the files.
#[derive(Clone, Default)]
pub(crate) struct SharedFiles(Rc<RefCell<Files>>);

#[derive(Default)]
struct Files {
    is_partitioned: bool,
    /// The latest two nodes that have written each file during this partition. They differ, unless there is only one.
    writers: HashMap<Identity, [usize; 2]>,
    found: Option<SharedFile>,
}

impl SharedFiles {
    pub(crate) fn set_partitioned(&self, is_partitioned: bool) {
        let files = &mut *self.0.borrow_mut();
        files.is_partitioned = is_partitioned;
        if !is_partitioned {
            files.writers.clear();
        }
    }

    /// Whether reads and writes can matter.
    pub(crate) fn is_watching(&self) -> bool {
        let files = self.0.borrow();
        files.is_partitioned && files.found.is_none()
    }

    pub(crate) fn note_write(&self, node: usize, file: &Metadata) {
        let writers = &mut self.0.borrow_mut().writers;
        if writers.len() < FILES_MAX {
            let latest = writers.entry(identity(file)).or_insert([node; 2]);
            if latest[0] != node {
                *latest = [node, latest[0]];
            }
        }
    }

    pub(crate) fn note_read(&self, reader: usize, file: &Metadata, path: impl FnOnce() -> PathBuf) {
        let files = &mut *self.0.borrow_mut();
        if let Some(&writer) =
            files.writers.get(&identity(file)).into_iter().flatten().find(|&&node| node != reader)
        {
            files.found = Some(SharedFile { reader, writer, path: path() });
        }
    }

    pub(crate) fn take_found(&self) -> Option<SharedFile> {
        self.0.borrow_mut().found.take()
    }
}
