//! Finds out what a system call does in the data folder.

use std::fs::{self, Metadata};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{self, Call, int};
use crate::workbench::tracer::disk::{Change, PAGE_BYTES, WHOLE_FILE};
use crate::workbench::tracer::faults::Faults;
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{Mapping, OpenFile, file_name, shared_mappings};

/// Maximum symbolic links that Linux follows in one path.
const LINKS_MAX: usize = 40;

const NEVER_SHORT: Range<u64> = 0..0;

/// A call that changes the data folder, or makes it durable.
pub(super) enum DiskCall {
    /// A change that needs space. If the disk is full, it can end after a count of bytes in the range `short`.
    Write { change: Change, short: Range<u64> },
    /// `open`, if it creates or truncates a file.
    Open(Change),
    /// `open`, if it creates a file without a name or outside the data folder. Such a file can get a name in it.
    OpenElsewhere,
    /// It syncs files outside the data folder, or a part of them.
    SyncElsewhere(Vec<PathBuf>),
    /// Another change, which needs no space.
    Change(Change),
    /// It syncs folders, or bytes of files.
    Sync(Vec<(PathBuf, Range<u64>)>),
    /// `sync` and `syncfs`. Only the latter can report an error.
    SyncAll { can_fail: bool },
}

/// Examines the calls of one thread.
pub(super) struct Decoder<'a> {
    pub(super) tid: Pid,
    pub(super) faults: &'a Faults,
}

impl Decoder<'_> {
    /// Returns `None` if the call cannot concern the data folder.
    pub(super) fn decode(&self, call: &Call) -> Option<DiskCall> {
        const CWD: u64 = arch::to_arg(libc::AT_FDCWD);

        let create = |folder, path| self.name(folder, path).map(Change::Create).map(DiskCall::Change);
        let link = |folder, path| self.name(folder, path).map(Change::Link).map(DiskCall::Change);
        let remove = |folder, path| self.name(folder, path).map(Change::Remove).map(DiskCall::Change);
        let offset_at = |addr| (addr != 0).then(|| memory::read_words::<1>(self.tid, addr)[0]);
        let vector_bytes = |vector, count| {
            let buffers = memory::read_buffers(self.tid, vector, count);
            buffers.iter().fold(0, |sum: u64, buffer| sum.saturating_add(buffer.length))
        };

        match (call.number(), call.args()) {
            (libc::SYS_write, [fd, _, count, ..]) => self.write(fd, None, count, 0),
            (libc::SYS_pwrite64, [fd, _, count, offset, ..]) => self.write(fd, Some(offset), count, 0),
            (libc::SYS_writev, [fd, vector, count, ..]) => {
                self.write(fd, None, vector_bytes(vector, count), 0)
            }
            (libc::SYS_pwritev, [fd, vector, count, offset, ..]) => {
                self.write(fd, Some(offset), vector_bytes(vector, count), 0)
            }
            (libc::SYS_pwritev2, [fd, vector, count, offset, _, flags]) => {
                let offset = (offset.cast_signed() != -1).then_some(offset);
                self.write(fd, offset, vector_bytes(vector, count), int(flags))
            }
            (libc::SYS_sendfile, [fd, source, start, count, ..]) => {
                self.write(fd, None, count.min(self.available(source, offset_at(start))), 0)
            }
            (libc::SYS_copy_file_range, [source, start, fd, offset, count, _]) => {
                self.write(fd, offset_at(offset), count.min(self.available(source, offset_at(start))), 0)
            }
            // It can wait for its input, and would then be repeated with its whole count.
            (libc::SYS_splice, [_, _, fd, offset, count, _]) => {
                match self.write(fd, offset_at(offset), count, 0)? {
                    DiskCall::Write { change, .. } => Some(DiskCall::Write { change, short: NEVER_SHORT }),
                    other => Some(other),
                }
            }

            (libc::SYS_ftruncate, [fd, length, ..]) => {
                Some(DiskCall::Change(truncation(self.writable_file(fd)?.0, length)))
            }
            (libc::SYS_truncate, [path, length, ..]) => {
                let file = paths::resolve(self.tid, libc::AT_FDCWD, path);
                (file.is_file() && self.target(&file).is_some())
                    .then(|| DiskCall::Change(truncation(file, length)))
            }
            (libc::SYS_fallocate, [fd, mode, offset, length, ..]) => {
                self.allocate(fd, int(mode), offset..offset.saturating_add(length))
            }

            (arch::SYS_CREAT, [path, ..]) => self.open(CWD, path, libc::O_CREAT | libc::O_TRUNC),
            (arch::SYS_OPEN, [path, flags, ..]) => self.open(CWD, path, int(flags)),
            (libc::SYS_openat, [folder, path, flags, ..]) => self.open(folder, path, int(flags)),
            (libc::SYS_openat2, [folder, path, how, ..]) => {
                let [flags] = memory::read_words(self.tid, how);
                self.open(folder, path, int(flags))
            }

            (arch::SYS_MKDIR, [path, ..]) | (arch::SYS_SYMLINK, [_, path, ..]) => create(CWD, path),
            (libc::SYS_mkdirat, [folder, path, ..]) | (libc::SYS_symlinkat, [_, folder, path, ..]) => {
                create(folder, path)
            }
            (arch::SYS_LINK, [_, path, ..]) => link(CWD, path),
            (libc::SYS_linkat, [_, _, folder, path, ..]) => link(folder, path),
            (arch::SYS_UNLINK | arch::SYS_RMDIR, [path, ..]) => remove(CWD, path),
            (libc::SYS_unlinkat, [folder, path, ..]) => remove(folder, path),
            (arch::SYS_RENAME, [from, to, ..]) => self.rename([CWD, from, CWD, to], 0),
            (arch::SYS_RENAMEAT, [a, from, b, to, ..]) => self.rename([a, from, b, to], 0),
            (libc::SYS_renameat2, [a, from, b, to, flags, _]) => {
                self.rename([a, from, b, to], arch::uint(flags))
            }

            (libc::SYS_fsync | libc::SYS_fdatasync, [fd, ..]) => self.fsync(fd),
            (libc::SYS_msync, [addr, length, flags, ..]) => self.msync(addr, length, int(flags)),
            (libc::SYS_sync, _) => Some(DiskCall::SyncAll { can_fail: false }),
            (libc::SYS_syncfs, [fd, ..]) => self.syncfs(fd),
            _ => None,
        }
    }

    /// `flags` are those of `pwritev2`. Without an offset, the call writes at the position of the descriptor.
    fn write(&self, fd: u64, offset: Option<u64>, count: u64, flags: i32) -> Option<DiskCall> {
        let Some((file, metadata, open)) = self.writable_file(fd) else {
            let is_synchronous =
                self.is_elsewhere(fd) && OpenFile::read(self.tid, int(fd)).is_synchronous(flags);
            return is_synchronous.then(|| self.sync_elsewhere(fd));
        };

        // On Linux, `O_APPEND` overrides the offset of `pwrite`.
        let appends =
            flags & libc::RWF_APPEND != 0 || (open.has(libc::O_APPEND) && flags & libc::RWF_NOAPPEND == 0);
        let start = if appends { metadata.len() } else { offset.unwrap_or(open.position) };
        let bytes = start..start.saturating_add(count);
        let change = Change::Write { file, bytes, is_synchronous: open.is_synchronous(flags) };
        if count == 0 {
            return Some(DiskCall::Change(change));
        }

        // Bytes that the file has in the first page need no space. The rest of a direct write would not be aligned.
        let present = metadata.len().saturating_sub(start).min(PAGE_BYTES - start % PAGE_BYTES);
        let short = if open.has(libc::O_DIRECT) { NEVER_SHORT } else { present.max(1)..count };
        Some(DiskCall::Write { change, short })
    }

    /// The maximum bytes that a copy can read from a descriptor. The files of `/proc` report no length.
    fn available(&self, fd: u64, offset: Option<u64>) -> u64 {
        let file = fs::metadata(paths::of_descriptor(self.tid, int(fd)));
        let Some(file) = file.ok().filter(|file| file.is_file() && file.len() > 0) else { return u64::MAX };
        file.len().saturating_sub(offset.unwrap_or_else(|| OpenFile::read(self.tid, int(fd)).position))
    }

    fn allocate(&self, fd: u64, mode: i32, bytes: Range<u64>) -> Option<DiskCall> {
        let (file, ..) = self.writable_file(fd)?;
        Some(if mode & (libc::FALLOC_FL_COLLAPSE_RANGE | libc::FALLOC_FL_INSERT_RANGE) != 0 {
            DiskCall::Change(Change::Shift { file })
        } else if mode & libc::FALLOC_FL_PUNCH_HOLE != 0 {
            DiskCall::Change(Change::Resize { file, cleared: bytes })
        } else {
            let cleared = if mode & libc::FALLOC_FL_ZERO_RANGE == 0 { 0..0 } else { bytes };
            DiskCall::Write { change: Change::Resize { file, cleared }, short: NEVER_SHORT }
        })
    }

    fn open(&self, folder: u64, path: u64, flags: i32) -> Option<DiskCall> {
        let has = |flag| flags & flag == flag;
        if has(libc::O_PATH) || !(has(libc::O_TMPFILE) || has(libc::O_CREAT) || has(libc::O_TRUNC)) {
            return None;
        }
        if has(libc::O_TMPFILE) {
            return Some(DiskCall::OpenElsewhere);
        }

        // A link in `/proc` also leads to a file without a name.
        let path = paths::resolve(self.tid, int(folder), path);
        match (fs::metadata(&path), self.target(&path)) {
            (Ok(file), Some(_)) if file.is_file() && has(libc::O_TRUNC) => {
                Some(DiskCall::Open(truncation(path, 0)))
            }
            (Err(_), Some(target)) if has(libc::O_CREAT) => Some(DiskCall::Open(Change::Create(target))),
            (Err(_), None) if has(libc::O_CREAT) => Some(DiskCall::OpenElsewhere),
            _ => None,
        }
    }

    fn rename(&self, [from_folder, from, to_folder, to]: [u64; 4], flags: u32) -> Option<DiskCall> {
        let (from, to) = (self.name(from_folder, from), self.name(to_folder, to));
        let is_exchange = flags & libc::RENAME_EXCHANGE != 0;
        (from.is_some() || to.is_some()).then_some(DiskCall::Change(Change::Rename { from, to, is_exchange }))
    }

    fn fsync(&self, fd: u64) -> Option<DiskCall> {
        let Some((path, metadata, open)) = self.open_file(fd) else {
            return self.is_elsewhere(fd).then(|| self.sync_elsewhere(fd));
        };
        let is_valid = (metadata.is_file() || metadata.is_dir()) && !open.has(libc::O_PATH);
        is_valid.then(|| DiskCall::Sync(vec![(path, WHOLE_FILE)]))
    }

    fn msync(&self, addr: u64, length: u64, flags: i32) -> Option<DiskCall> {
        if flags & !libc::MS_INVALIDATE != libc::MS_SYNC || !addr.is_multiple_of(PAGE_BYTES) {
            return None;
        }
        let mappings = shared_mappings(self.tid, addr..addr.saturating_add(length));
        let files = self.mapped_files(&mappings);
        if !files.is_empty() {
            return Some(DiskCall::Sync(files));
        }
        Some(DiskCall::SyncElsewhere(mappings.iter().filter_map(|mapping| self.path_of(mapping)).collect()))
    }

    fn syncfs(&self, fd: u64) -> Option<DiskCall> {
        if int(fd) < 0 || OpenFile::read(self.tid, int(fd)).has(libc::O_PATH) {
            return None;
        }
        let device = |path: &Path| fs::metadata(path).ok().map(|file| file.dev());
        // The subvolumes of one file system have different devices.
        let is_same = self.open_file(fd).is_some()
            || device(&paths::of_descriptor(self.tid, int(fd))) == device(self.faults.folder());
        is_same.then_some(DiskCall::SyncAll { can_fail: true })
    }

    /// Returns the files of those mappings that are in the data folder, each with the mapped bytes.
    pub(super) fn mapped_files(&self, mappings: &[Mapping]) -> Vec<(PathBuf, Range<u64>)> {
        let in_folder = mappings.iter().filter(|mapping| self.faults.is_in_folder(&mapping.path));
        in_folder.filter_map(|mapping| Some((self.path_of(mapping)?, mapping.bytes.clone()))).collect()
    }

    /// Finds a mapped file. If the name by which it was opened is gone, a descriptor or another link can lead to it.
    fn path_of(&self, mapping: &Mapping) -> Option<PathBuf> {
        if mapping.path.is_file() {
            return Some(mapping.path.clone());
        }
        let descriptors = fs::read_dir(format!("/proc/{}/fd", self.tid)).ok()?;
        let mut links = descriptors.flatten().map(|descriptor| descriptor.path());
        let is_mapped = |link: &PathBuf| {
            fs::metadata(link).is_ok_and(|file| file.is_file() && file.ino() == mapping.inode)
        };
        links.find(is_mapped).or_else(|| self.faults.disk.as_ref()?.find(mapping.inode))
    }

    /// Whether a descriptor has a path outside the data folder. Pipes and sockets have none.
    pub(super) fn is_elsewhere(&self, fd: u64) -> bool {
        let name = file_name(self.tid, int(fd));
        name.has_root() && !self.faults.is_in_folder(&name)
    }

    fn sync_elsewhere(&self, fd: u64) -> DiskCall {
        DiskCall::SyncElsewhere(vec![paths::of_descriptor(self.tid, int(fd))])
    }

    /// Examines a descriptor in the data folder. The path also leads to a file that has been renamed or removed.
    pub(super) fn open_file(&self, fd: u64) -> Option<(PathBuf, Metadata, OpenFile)> {
        if !self.faults.is_in_folder(&file_name(self.tid, int(fd))) {
            return None;
        }
        let path = paths::of_descriptor(self.tid, int(fd));
        let metadata = fs::metadata(&path).ok()?;
        Some((path, metadata, OpenFile::read(self.tid, int(fd))))
    }

    pub(super) fn writable_file(&self, fd: u64) -> Option<(PathBuf, Metadata, OpenFile)> {
        let is_writable = |open: &OpenFile| open.has(libc::O_WRONLY) || open.has(libc::O_RDWR);
        self.open_file(fd).filter(|(_, metadata, open)| metadata.is_file() && is_writable(open))
    }

    /// Returns the name that a path ends with, if it is in the data folder.
    fn name(&self, folder: u64, path: u64) -> Option<PathBuf> {
        self.in_folder(&paths::resolve(self.tid, int(folder), path))
    }

    /// Returns the name that a path leads to after all symbolic links, if it is in the data folder. It need not exist.
    fn target(&self, path: &Path) -> Option<PathBuf> {
        let mut path = path.to_owned();
        for _ in 0..LINKS_MAX {
            let Ok(target) = path.read_link() else { break };
            path = path.parent()?.join(target);
        }
        self.in_folder(&path)
    }

    fn in_folder(&self, path: &Path) -> Option<PathBuf> {
        let name = path.file_name()?;
        let folder = path.parent()?.canonicalize().ok()?;
        self.faults.is_in_folder(&folder).then(|| folder.join(name))
    }
}

const fn truncation(file: PathBuf, length: u64) -> Change {
    Change::Resize { file, cleared: length..u64::MAX }
}
