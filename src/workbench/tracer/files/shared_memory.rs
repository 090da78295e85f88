//! The shared memory that a node has created. As on a host, it outlasts a kill, but not a power loss.
//!
//! Other tests and programs use the same names and keys. So an object is removed only if a call of the node has created
//! it under its name, and a later object with that name stays. A renamed file stays, too: it may have replaced another.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Metadata};
use std::mem;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::SystemTime;

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::to_arg;
use crate::workbench::tracer::launch::run_in_stub;

/// Maximum existing files of a node that are certain to be removed. The table holds up to twice as many.
const FILES_MAX: usize = 10_000;

/// The folder in which the C library keeps POSIX shared memory and named semaphores.
static FOLDER: LazyLock<PathBuf> =
    LazyLock::new(|| fs::canonicalize("/dev/shm").unwrap_or_else(|_| "/dev/shm".into()));

/// See the [module](self). Dropping this value removes the memory.
#[derive(Default)]
pub(crate) struct SharedMemory {
    files: BTreeMap<PathBuf, FileId>,
    /// The kernel limits their number.
    segments: BTreeSet<Segment>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct FileId {
    device: u64,
    inode: u64,
    /// Some file systems reuse an inode at once.
    birth: Option<SystemTime>,
}

/// A segment of System V shared memory.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Segment {
    id: i32,
    creator: Pid,
}

impl SharedMemory {
    /// Notes a file that a call has just created with this name, if it is shared memory. `open_file` leads to the file.
    pub(crate) fn note_file(&mut self, name: &Path, open_file: &Path) {
        if is_shared(name)
            && let Ok(file) = fs::metadata(open_file)
        {
            self.insert(name, FileId::of(&file));
        }
    }

    /// The same for a call that can also open an existing file, and whose path had no file at its entry.
    ///
    /// That proves nothing if the path leads elsewhere for the tracer, or if another program has written the file since.
    pub(crate) fn note_file_if_new(&mut self, name: &Path, open_file: &Path, missing_path: &Path) {
        if is_shared(name)
            && let (Ok(file), Ok(found)) = (fs::metadata(open_file), fs::metadata(missing_path))
            && FileId::of(&file) == FileId::of(&found)
            && file.len() == 0
        {
            self.insert(name, FileId::of(&file));
        }
    }

    /// Notes a new hard link, if its file is the node's: `sem_open` creates a file, and then links it.
    pub(crate) fn note_link(&mut self, name: &Path) {
        if is_shared(name)
            && let Some(id) = FileId::at(name).filter(|id| self.files.values().any(|known| known == id))
        {
            self.insert(name, id);
        }
    }

    fn insert(&mut self, name: &Path, id: FileId) {
        if self.files.len() >= 2 * FILES_MAX {
            self.files = self.take_existing_files().take(FILES_MAX).collect();
        }
        self.files.insert(name.to_owned(), id);
    }

    /// Notes the segments that a process has created since the machine had the segments `before`.
    pub(crate) fn note_segments(&mut self, process: Pid, before: &BTreeSet<Segment>) {
        let all = Segment::all();
        self.segments.retain(|segment| all.contains(segment));
        self.segments.extend(all.difference(before).filter(|segment| segment.creator == process));
    }

    fn take_existing_files(&mut self) -> impl Iterator<Item = (PathBuf, FileId)> {
        mem::take(&mut self.files).into_iter().filter(|(name, id)| FileId::at(name) == Some(*id))
    }
}

fn is_shared(name: &Path) -> bool {
    name.parent() == Some(&FOLDER)
}

impl Drop for SharedMemory {
    fn drop(&mut self) {
        for (name, _) in self.take_existing_files() {
            let _ = fs::remove_file(name);
        }
        if !self.segments.is_empty() {
            let all = Segment::all();
            let removals =
                self.segments.intersection(&all).map(|segment| [segment.id, libc::IPC_RMID, 0].map(to_arg));
            let _ = run_in_stub(libc::SYS_shmctl, removals);
        }
    }
}

impl FileId {
    fn of(file: &Metadata) -> Self {
        Self { device: file.dev(), inode: file.ino(), birth: file.created().ok() }
    }

    fn at(name: &Path) -> Option<Self> {
        fs::symlink_metadata(name).ok().map(|file| Self::of(&file))
    }
}

impl Segment {
    /// Returns the segments of the machine.
    pub(crate) fn all() -> BTreeSet<Self> {
        let parse = |line: &str| {
            let [_key, id, _mode, _size, creator, ..] = line.split_ascii_whitespace().collect::<Vec<_>>()[..]
            else {
                return None;
            };
            Some(Self { id: id.parse().ok()?, creator: Pid::from_raw(creator.parse().ok()?) })
        };
        fs::read_to_string("/proc/sysvipc/shm").unwrap_or_default().lines().filter_map(parse).collect()
    }
}
