//! The mark that distinguishes the original of a data folder from a copy.
//!
//! The mark is a file with the creation time of the log's file, in nanoseconds since 1970. In a copy, the log's file has
//! another creation time. If the file system does not store this time, copies are not detected.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::path::Path;
use std::time::UNIX_EPOCH;

use super::names::sync_folder;

/// The mark's file in the folder.
pub(super) const FILE: &str = "log.redb.created";

/// The name of the mark's file until it is durable.
const UNFINISHED: &str = "log.redb.created.begun";

/// Maximum bytes that are read from a mark. A time has at most 39 digits.
const LEN_MAX: u64 = 64;

/// The mark that belongs to a log's file.
#[derive(Debug)]
pub(super) struct Mark(String);

/// What a folder has in place of a mark.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    Same,
    /// No mark, or a part of this mark. Versions up to 0fd28b9 write a mark in place, so a power loss can tear it.
    MissingOrTorn,
    /// The mark of another file.
    Other,
}

impl Mark {
    /// Returns `None` if the file system stores no creation time.
    pub(super) fn of(log: &File) -> io::Result<Option<Self>> {
        let created = log.metadata()?.created().ok();
        let since_epoch = created.map(|time| time.duration_since(UNIX_EPOCH).unwrap_or_default());
        Ok(since_epoch.map(|time| Self(format!("{}\n", time.as_nanos()))))
    }

    /// Compares this mark with the one in a folder.
    pub(super) fn find(&self, folder: &Path) -> io::Result<Found> {
        let mut stored = Vec::new();
        match File::open(folder.join(FILE)) {
            Ok(file) => file.take(LEN_MAX).read_to_end(&mut stored)?,
            Err(error) if error.kind() == ErrorKind::NotFound => 0,
            Err(error) => return Err(error),
        };
        Ok(self.compare(&stored))
    }

    /// Replaces the mark of a folder, atomically and durably.
    pub(super) fn write(&self, folder: &Path) -> io::Result<()> {
        let unfinished = folder.join(UNFINISHED);
        let mut file = File::create(&unfinished)?;
        file.write_all(self.0.as_bytes())?;
        file.sync_all()?;

        fs::rename(unfinished, folder.join(FILE))?;
        sync_folder(folder)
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

#[cfg(test)]
mod tests {
    use super::*;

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
