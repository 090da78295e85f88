//! The mark that distinguishes the original of a data folder from a copy.
//!
//! The mark is a file with the creation time of the log's file, in nanoseconds since 1970. In a copy, the log's file has
//! another creation time. If the file system does not store this time, copies are not detected.

use std::fs::File;
use std::io;
use std::path::Path;
use std::time::Duration;

use super::names::{read_file, replace_file};

/// The mark's file in the folder.
pub(super) const FILE: &str = "log.redb.created";

/// Maximum bytes that are read from a mark. A time has at most 39 digits.
const LEN_MAX: u64 = 64;

/// The mark that belongs to a log's file.
#[derive(Debug)]
pub(super) struct Mark(String);

/// What a folder has in place of a mark.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    Same,
    /// No mark, or a part of this mark. Versions up to 0.1.4 write a mark in place, so a power loss can tear it.
    MissingOrTorn,
    /// The mark of another file.
    Other,
}

impl Mark {
    /// Returns `None` if the file system stores no creation time.
    pub(super) fn of(log: &File) -> io::Result<Option<Self>> {
        Ok(created(log)?.map(|time| Self(format!("{}\n", time.as_nanos()))))
    }

    /// Compares this mark with the one in a folder.
    pub(super) fn find(&self, folder: &Path) -> io::Result<Found> {
        Ok(self.compare(&read_file(folder, FILE, LEN_MAX)?))
    }

    /// Replaces the mark of a folder, atomically and durably.
    pub(super) fn write(&self, folder: &Path) -> io::Result<()> {
        replace_file(folder, FILE, &self.0)
    }

    fn compare(&self, stored: &[u8]) -> Found {
        let digits = stored.iter().take_while(|byte| byte.is_ascii_digit()).count();
        if stored == self.0.as_bytes() {
            Found::Same
        } else if self.0.as_bytes().starts_with(&stored[..digits]) {
            Found::MissingOrTorn
        } else {
            Found::Other
        }
    }
}

/// Returns the creation time of a file, since 1970. With musl, the standard library does not read it.
#[cfg(target_os = "linux")]
fn created(file: &File) -> io::Result<Option<Duration>> {
    use rustix::fs::{AtFlags, StatxFlags, statx};

    let status = match statx(file, "", AtFlags::EMPTY_PATH, StatxFlags::BASIC_STATS | StatxFlags::BTIME) {
        Err(rustix::io::Errno::NOSYS) => return Ok(None),
        result => result?,
    };
    let time = status.stx_btime;
    let since_epoch = u64::try_from(time.tv_sec).map(|seconds| Duration::new(seconds, time.tv_nsec));
    let is_stored = StatxFlags::from_bits_retain(status.stx_mask).contains(StatxFlags::BTIME);
    Ok(is_stored.then(|| since_epoch.unwrap_or_default()))
}

/// Returns the creation time of a file, since 1970.
#[cfg(not(target_os = "linux"))]
fn created(file: &File) -> io::Result<Option<Duration>> {
    let time = file.metadata()?.created().ok();
    Ok(time.map(|time| time.duration_since(std::time::UNIX_EPOCH).unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Released versions have written the time of the standard library.
    #[test]
    fn the_creation_time_is_that_of_the_standard_library() {
        let file = File::open("Cargo.toml").unwrap();
        let time = file.metadata().unwrap().created().ok();
        let expected = time.map(|time| time.duration_since(std::time::UNIX_EPOCH).unwrap());
        assert!(created(&file).unwrap() == expected || cfg!(target_env = "musl"), "{expected:?}");
    }

    #[test]
    fn only_other_digits_are_the_mark_of_another_file() {
        let mark = Mark("1798\n".to_owned());
        assert_eq!(mark.compare(b"1798\n"), Found::Same);
        for torn in ["", "1", "1798", "\0\0\0\0\0", "17\0\0\0", "\x00\x0098\n"] {
            assert_eq!(mark.compare(torn.as_bytes()), Found::MissingOrTorn, "{torn:?}");
        }
        for other in ["1799\n", "18", "18\0\0\0", "17980\n"] {
            assert_eq!(mark.compare(other.as_bytes()), Found::Other, "{other:?}");
        }
    }
}
