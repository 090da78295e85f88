//! The shared memory that a node has created. As on a host, it outlasts a kill, but not a power loss.
//!
//! Other tests and programs use the same names and keys. So an object is known by what the kernel has given it, and a
//! later object with its name stays.

use std::collections::BTreeSet;
use std::fs::{self, Metadata};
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
    files: BTreeSet<FileId>,
    /// The kernel limits their number.
    segments: BTreeSet<Segment>,
}

/// Identifies a file under each of its names: `sem_open` creates a file, and then links it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FileId {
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
    /// Notes a file that the node has created with this name, if it is shared memory. `open_file` leads to the file.
    pub(crate) fn note_file(&mut self, name: &Path, open_file: &Path) {
        if name.parent() != Some(&FOLDER) {
            return;
        }
        if self.files.len() >= 2 * FILES_MAX {
            self.files = self.existing_files().map(|(id, _)| id).take(FILES_MAX).collect();
        }
        self.files.extend(fs::metadata(open_file).map(|file| FileId::of(&file)));
    }

    /// Notes the segments that a process has created since the machine had the segments `before`.
    pub(crate) fn note_segments(&mut self, process: Pid, before: &BTreeSet<Segment>) {
        let all = Segment::all();
        self.segments.retain(|segment| all.contains(segment));
        self.segments.extend(all.difference(before).filter(|segment| segment.creator == process));
    }

    fn existing_files(&self) -> impl Iterator<Item = (FileId, PathBuf)> {
        let entries = fs::read_dir(&*FOLDER).into_iter().flatten().flatten();
        entries
            .filter_map(|entry| Some((FileId::of(&entry.metadata().ok()?), entry.path())))
            .filter(|(id, _)| self.files.contains(id))
    }
}

impl Drop for SharedMemory {
    fn drop(&mut self) {
        if !self.files.is_empty() {
            for (_, path) in self.existing_files() {
                let _ = fs::remove_file(path);
            }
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
        Self { inode: file.ino(), birth: file.created().ok() }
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
