//! Reads and writes the real files of a node, whatever their modes are.

use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use nix::libc;
use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;

/// The unit in which Linux caches a file, and writes it to the disk.
pub(crate) const PAGE_BYTES: u64 = 4096;

/// Maximum bytes of one read.
const CHUNK_BYTES: u64 = 16 * PAGE_BYTES;

/// The identity of a file or folder. The time of its creation distinguishes most reuses of its number.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Inode {
    pub(super) number: u64,
    created: Option<SystemTime>,
}

impl Inode {
    pub(super) fn of(metadata: &Metadata) -> Self {
        Self { number: metadata.ino(), created: metadata.created().ok() }
    }
}

/// Opens a file without a trace in its time of access.
pub(super) fn open_to_read(path: &Path) -> io::Result<File> {
    open_as_owner(path, || File::options().read(true).custom_flags(libc::O_NOATIME).open(path))
}

pub(super) fn open_to_write(path: &Path) -> io::Result<File> {
    open_as_owner(path, || File::options().read(true).write(true).custom_flags(libc::O_NOATIME).open(path))
}

/// Opens a file. If its mode forbids that, the file has another mode for a moment.
fn open_as_owner(path: &Path, open: impl Fn() -> io::Result<File>) -> io::Result<File> {
    const READ_AND_WRITE: u32 = 0o600;

    match open() {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            let permissions = fs::metadata(path)?.permissions();
            fs::set_permissions(path, Permissions::from_mode(permissions.mode() | READ_AND_WRITE))?;
            let file = open();
            fs::set_permissions(path, permissions)?;
            file
        }
        file => file,
    }
}

/// The numbers of the pages that have a byte of this range.
pub(super) const fn page_numbers(bytes: &Range<u64>) -> Range<u64> {
    let first = bytes.start / PAGE_BYTES;
    if bytes.start < bytes.end { first..bytes.end.div_ceil(PAGE_BYTES) } else { first..first }
}

/// Fills a buffer from an offset. Bytes after the end of the file are zeros.
pub(super) fn read_padded(file: &File, mut offset: u64, mut buffer: &mut [u8]) -> io::Result<()> {
    while !buffer.is_empty() {
        let count = file.read_at(buffer, offset)?;
        if count == 0 {
            break;
        }
        offset += count as u64;
        buffer = &mut buffer[count..];
    }
    buffer.fill(0);
    Ok(())
}

/// Passes each page that has other bytes than zeros to `visit`, without its final zeros. Holes cost nothing.
pub(super) fn visit_data(
    file: &File,
    pages: Range<u64>,
    mut visit: impl FnMut(u64, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let end = pages.end.min(file.metadata()?.len().div_ceil(PAGE_BYTES)) * PAGE_BYTES;
    let mut offset = pages.start.saturating_mul(PAGE_BYTES);
    let mut chunk = Vec::new();

    while offset < end {
        offset = match seek(file, SeekFrom::Data(offset)) {
            Ok(data) if data < end => data - data % PAGE_BYTES,
            Ok(_) | Err(Errno::NXIO) => break,
            Err(error) => return Err(error.into()),
        };
        chunk.resize((end - offset).min(CHUNK_BYTES) as usize, 0);
        read_padded(file, offset, &mut chunk)?;

        for page in chunk.chunks(PAGE_BYTES as usize) {
            let data = without_final_zeros(page);
            if !data.is_empty() {
                visit(offset / PAGE_BYTES, data)?;
            }
            offset += PAGE_BYTES;
        }
    }
    Ok(())
}

fn without_final_zeros(page: &[u8]) -> &[u8] {
    const BLOCK: [u8; 64] = [0; 64];

    let mut data = page;
    while let Some(rest) = data.strip_suffix(&BLOCK) {
        data = rest;
    }
    while let [rest @ .., 0] = data {
        data = rest;
    }
    data
}

/// Everything below a folder, sorted by path. So a folder comes before its contents.
pub(super) fn walk(root: &Path) -> io::Result<Vec<(PathBuf, Metadata)>> {
    let mut found = Vec::new();
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let metadata = entry.metadata()?;
            if metadata.is_dir() {
                folders.push(entry.path());
            }
            found.push((entry.path(), metadata));
        }
    }
    found.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    Ok(found)
}
