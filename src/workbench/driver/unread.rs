//! Counts the bytes that a node has not read from its stdin.

use std::io::{self, Write as _};
use std::os::fd::AsFd;
use std::sync::LazyLock;

use rustix::io::ioctl_fionread;

/// Returns the number of bytes in a pipe, or `None` if the system does not count them at the write end.
pub(super) fn unread_bytes(write_end: impl AsFd) -> Option<u64> {
    // macOS returns 0 there, and no error. So only a trial shows what 0 means.
    static HAS_COUNT: LazyLock<bool> = LazyLock::new(|| count_one_byte().is_ok_and(|count| count == 1));

    ioctl_fionread(write_end).ok().filter(|_| *HAS_COUNT)
}

fn count_one_byte() -> io::Result<u64> {
    let (_reader, mut writer) = io::pipe()?;
    writer.write_all(b"x")?;
    Ok(ioctl_fionread(writer)?)
}
