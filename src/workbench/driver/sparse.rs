//! Frees the space of zeros in the files of nodes. Servers preallocate their logs, often with 64 MB each.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use rustix::fs::{FallocateFlags, SeekFrom, fallocate, seek};
use rustix::io::Errno;

/// Bytes that are examined together. A file that takes less space stays as it is.
const BLOCK: usize = 256 << 10;

/// Bytes of a unit of `st_blocks`.
const SECTOR: u64 = 512;

/// Makes the files in a folder sparse, where the file system allows it. Their contents and modification times stay. Links are not followed.
pub(crate) fn make_sparse(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let Ok(metadata) = entry.metadata() else { continue };
        if metadata.is_dir() {
            make_sparse(&entry.path());
        } else if metadata.is_file() && metadata.blocks() * SECTOR > BLOCK as u64 {
            // After an error, the file only keeps its space.
            let _ = punch_holes(&entry.path());
        }
    }
}

fn punch_holes(path: &Path) -> io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    let metadata = file.metadata()?;
    // A change of the length frees the space that was allocated beyond the end.
    let result = file.set_len(metadata.len()).and_then(|()| punch_zeros(&file, metadata.len()));
    file.set_modified(metadata.modified()?).and(result)
}

fn punch_zeros(file: &File, length: u64) -> io::Result<()> {
    let (mut block, zeros) = (vec![0; BLOCK], vec![0; BLOCK]);
    let mut offset = 0;
    while offset < length {
        // Space that is allocated and not written counts as a hole, too.
        let data = match seek(file, SeekFrom::Data(offset)) {
            Err(Errno::NXIO) => length,
            data => data?,
        };
        let end = if data > offset { data } else { length.min(offset + BLOCK as u64) };
        if data > offset || (file.read_at(&mut block, offset)? == BLOCK && block == zeros) {
            fallocate(file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, offset, end - offset)?;
        }
        offset = end;
    }
    Ok(())
}
