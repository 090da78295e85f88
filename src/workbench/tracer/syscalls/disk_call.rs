//! Finds out what a system call does in the data folder.

use std::fs::{self, Metadata};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{self, Call, int};
use crate::workbench::tracer::condition::Condition;
use crate::workbench::tracer::disk::{Change, PAGE_BYTES, WHOLE_FILE};
use crate::workbench::tracer::faults::Faults;
use crate::workbench::tracer::procfs::{OpenFile, file_name, shared_mappings};
use crate::workbench::tracer::{memory, paths};

/// Maximum symbolic links that Linux follows in one path.
const LINKS_MAX: usize = 40;

const NEVER_SHORT: Range<u64> = 0..0;

/// The calls that stop a thread only in a test with faults of the disk.
const ADDITIONAL: &[(i64, Condition)] = &[
    (libc::SYS_splice, Condition::Always),
    (libc::SYS_openat2, Condition::Always),
    (libc::SYS_io_submit, Condition::Always),
    (libc::SYS_mmap, Condition::HasAny { arg: 3, flags: &[libc::MAP_SHARED] }),
    (libc::SYS_mprotect, Condition::HasAny { arg: 2, flags: &[libc::PROT_WRITE] }),
];

pub(in crate::workbench::tracer) fn traced() -> impl Iterator<Item = (i64, Condition)> {
    ADDITIONAL.iter().copied()
}

/// Whether only a fault of the disk needs to see a call.
pub(in crate::workbench::tracer) fn is_additional(call: &Call) -> bool {
    traced().any(|(number, _)| number == call.number())
}

/// A call that changes the data folder, or makes it durable.
pub(super) enum DiskCall {
    /// A change that needs space. If the disk is full, it can end after a count of bytes in the range `short`.
    Write { change: Change, short: Range<u64> },
    /// `open`, if it creates or truncates a file.
    Open(Change),
    /// `open` with `O_TMPFILE`.
    OpenUnnamed,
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
    /// Returns `None` if the call does not concern the data folder, or is certain to fail.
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
            (libc::SYS_write, [fd, _, count, ..]) | (libc::SYS_sendfile, [fd, _, _, count, ..]) => {
                self.write(fd, None, count, 0)
            }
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
            (libc::SYS_copy_file_range, [_, _, fd, offset, count, _]) => {
                self.write(fd, offset_at(offset), count, 0)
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
                let file = self.target(CWD, path).filter(|file| file.is_file())?;
                Some(DiskCall::Change(truncation(file, length)))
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

    /// Returns the files that can change without a stop after this call.
    pub(super) fn unseen_writes(&self, call: &Call) -> Vec<PathBuf> {
        let writable = |fd| self.writable_file(fd).map(|(path, ..)| path);
        match (call.number(), call.args()) {
            (libc::SYS_mmap, [_, _, protection, flags, fd, _])
                if int(protection) & libc::PROT_WRITE != 0 && int(flags) & libc::MAP_ANONYMOUS == 0 =>
            {
                Vec::from_iter(writable(fd))
            }
            (libc::SYS_mprotect, [addr, length, ..]) if self.faults.has_mapped_file => {
                self.mapped_files(addr, length).into_iter().map(|(path, _)| path).collect()
            }
            (libc::SYS_io_submit, [_, count, requests, ..]) => {
                let requests =
                    (0..count).map(|index| memory::read_words(self.tid, requests.wrapping_add(index * 8)));
                let requests = requests.map(|[request]| request).take_while(|&request| request != 0);
                requests.filter_map(|request| writable(self.written_by_request(request)?)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Whether a call maps a file that can be written, at least after `mprotect`.
    pub(super) fn maps_file(&self, call: &Call) -> bool {
        let [.., fd, _offset] = call.args();
        call.number() == libc::SYS_mmap && self.writable_file(fd).is_some()
    }

    /// Returns the descriptor of a `struct iocb`, if it is a write.
    fn written_by_request(&self, request: u64) -> Option<u64> {
        const PWRITE: u16 = 1;
        const PWRITEV: u16 = 8;

        let [_data, _key, opcode_and_fd] = memory::read_words(self.tid, request);
        matches!(opcode_and_fd as u16, PWRITE | PWRITEV).then_some(opcode_and_fd >> 32)
    }

    /// `flags` are those of `pwritev2`. Without an offset, the call writes at the position of the descriptor.
    fn write(&self, fd: u64, offset: Option<u64>, count: u64, flags: i32) -> Option<DiskCall> {
        let (file, metadata, open) = self.writable_file(fd)?;
        // On Linux, `O_APPEND` overrides the offset of `pwrite`.
        let appends =
            flags & libc::RWF_APPEND != 0 || (open.has(libc::O_APPEND) && flags & libc::RWF_NOAPPEND == 0);
        let start = if appends { metadata.len() } else { offset.unwrap_or(open.position) };
        let is_synchronous = open.has(libc::O_DSYNC) || flags & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0;

        let change = Change::Write { file, bytes: start..start.saturating_add(count), is_synchronous };

        // Bytes that the file has in the first page need no space. The rest of a direct write would not be aligned.
        let present = metadata.len().saturating_sub(start).min(PAGE_BYTES - start % PAGE_BYTES);
        let short = if open.has(libc::O_DIRECT) { NEVER_SHORT } else { present.max(1)..count };
        Some(DiskCall::Write { change, short })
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
            let folder = paths::resolve(self.tid, int(folder), path).canonicalize().ok()?;
            return self.faults.is_in_folder(&folder).then_some(DiskCall::OpenUnnamed);
        }

        let target = self.target(folder, path)?;
        match fs::metadata(&target) {
            Ok(file) => (file.is_file() && has(libc::O_TRUNC)).then(|| DiskCall::Open(truncation(target, 0))),
            Err(_) => has(libc::O_CREAT).then_some(DiskCall::Open(Change::Create(target))),
        }
    }

    fn rename(&self, [from_folder, from, to_folder, to]: [u64; 4], flags: u32) -> Option<DiskCall> {
        let (from, to) = (self.name(from_folder, from), self.name(to_folder, to));
        let is_exchange = flags & libc::RENAME_EXCHANGE != 0;
        (from.is_some() || to.is_some()).then_some(DiskCall::Change(Change::Rename { from, to, is_exchange }))
    }

    fn fsync(&self, fd: u64) -> Option<DiskCall> {
        let (path, metadata, open) = self.open_file(fd)?;
        let is_valid = (metadata.is_file() || metadata.is_dir()) && !open.has(libc::O_PATH);
        is_valid.then(|| DiskCall::Sync(vec![(path, WHOLE_FILE)]))
    }

    fn msync(&self, addr: u64, length: u64, flags: i32) -> Option<DiskCall> {
        if flags & !libc::MS_INVALIDATE != libc::MS_SYNC || !addr.is_multiple_of(PAGE_BYTES) {
            return None;
        }
        let files = self.mapped_files(addr, length);
        (!files.is_empty()).then_some(DiskCall::Sync(files))
    }

    fn syncfs(&self, fd: u64) -> Option<DiskCall> {
        let device = fs::metadata(paths::of_descriptor(self.tid, int(fd))).ok()?.dev();
        let is_valid = !OpenFile::read(self.tid, int(fd)).has(libc::O_PATH);
        (is_valid && device == fs::metadata(self.faults.folder()).ok()?.dev())
            .then_some(DiskCall::SyncAll { can_fail: true })
    }

    /// Returns the files in the data folder that a range of memory shows, each with the bytes.
    fn mapped_files(&self, addr: u64, length: u64) -> Vec<(PathBuf, Range<u64>)> {
        let mappings = shared_mappings(self.tid, addr..addr.saturating_add(length));
        let in_folder = mappings.into_iter().filter(|mapping| self.faults.is_in_folder(&mapping.path));
        let files = in_folder.filter_map(|mapping| {
            // The name by which the file was opened may be gone, while another link remains.
            let path = Some(mapping.path).filter(|path| path.is_file());
            Some((path.or_else(|| self.faults.disk.as_ref()?.find(mapping.inode))?, mapping.bytes))
        });
        files.collect()
    }

    /// Examines a descriptor in the data folder. The path also leads to a file that has been renamed or removed.
    fn open_file(&self, fd: u64) -> Option<(PathBuf, Metadata, OpenFile)> {
        if !self.faults.is_in_folder(&file_name(self.tid, int(fd))) {
            return None;
        }
        let path = paths::of_descriptor(self.tid, int(fd));
        let metadata = fs::metadata(&path).ok()?;
        Some((path, metadata, OpenFile::read(self.tid, int(fd))))
    }

    fn writable_file(&self, fd: u64) -> Option<(PathBuf, Metadata, OpenFile)> {
        let is_writable = |open: &OpenFile| open.has(libc::O_WRONLY) || open.has(libc::O_RDWR);
        self.open_file(fd).filter(|(_, metadata, open)| metadata.is_file() && is_writable(open))
    }

    /// Returns the name that a path ends with, if it is in the data folder.
    fn name(&self, folder: u64, path: u64) -> Option<PathBuf> {
        self.in_folder(&paths::resolve(self.tid, int(folder), path))
    }

    /// The same after symbolic links. The file need not exist.
    fn target(&self, folder: u64, path: u64) -> Option<PathBuf> {
        let mut path = paths::resolve(self.tid, int(folder), path);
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
