//! The disk of a simulated node. It survives a crash of the node, but can lose data that was not synced.
//!
//! The disk is one file of records, each with its length and its checksum. A record is durable when its write and sync have
//! finished. A crash before that time keeps all records of the write or none, as the real log does.

use std::ops::RangeInclusive;

use fastrand::Rng;

use crate::store::{CALLS_MARK, Records};
use crate::time::{Duration, Instant};

/// Minimum and maximum time of a write with its sync, in microseconds: on a fast disk and on a busy disk.
const WRITE_US: RangeInclusive<u64> = 200..=10_000;

#[derive(Debug)]
pub(crate) struct Disk {
    bytes: Vec<u8>,
    /// Length of the durable part of `bytes`.
    synced: usize,
    /// A new file that replaces `bytes` at the next sync. It exists during a write that replaces all earlier records.
    replacement: Option<Vec<u8>>,
    /// When the current write becomes durable.
    due: Option<Instant>,
    write_us: RangeInclusive<u64>,
    rng: Rng,
}

impl Disk {
    pub(crate) fn new(seed: u64) -> Self {
        let rng = Rng::with_seed(seed);
        Self { bytes: Vec::new(), synced: 0, replacement: None, due: None, write_us: WRITE_US, rng }
    }

    pub(crate) const fn set_write_time(&mut self, time: Duration) {
        self.write_us = time.as_micros()..=time.as_micros();
    }

    /// Starts a write. No other write may be in progress.
    pub(crate) fn write(&mut self, now: Instant, records: &Records) {
        debug_assert!(self.due.is_none(), "one write at a time");
        let file = if records.replaces() {
            self.replacement.insert(Vec::new())
        } else if records.iter().any(|record| record == CALLS_MARK) {
            let file = self.replacement.insert(Vec::new());
            let own = self::records(&self.bytes).filter(|record| !record.starts_with(CALLS_MARK));
            own.for_each(|record| write_record(record, file));
            file
        } else {
            &mut self.bytes
        };
        for record in records.iter() {
            write_record(record, file);
        }

        self.due = Some(now + Duration::from_micros(self.rng.u64(self.write_us.clone())));
    }

    /// When the current write becomes durable; `None` if no write is in progress.
    pub(crate) const fn poll_timeout(&self) -> Option<Instant> {
        self.due
    }

    /// Ends the current write if it is durable. Returns whether the write ended.
    pub(crate) fn end_write(&mut self, now: Instant) -> bool {
        if !self.is_done(now) {
            return false;
        }

        self.due = None;
        if let Some(file) = self.replacement.take() {
            self.bytes = file;
        }
        self.synced = self.bytes.len();
        true
    }

    fn is_done(&self, now: Instant) -> bool {
        self.due.is_some_and(|due| due <= now)
    }

    /// Crashes the machine: data that was not synced can be lost. Returns whether any was.
    pub(crate) fn crash(&mut self) -> bool {
        self.due = None;
        let written = self.bytes.len();
        let is_lost = match self.replacement.take() {
            // The replacement of a file is atomic: it happens before the crash, or not at all.
            Some(file) if self.rng.bool() => {
                self.bytes = file;
                false
            }
            Some(_) => true,
            // The crash comes after a random number of bytes.
            None if self.rng.usize(self.synced..=written) == written => false,
            None => {
                self.bytes.truncate(self.synced);
                true
            }
        };
        self.synced = self.bytes.len();
        is_lost
    }

    pub(crate) fn wipe(&mut self) {
        self.bytes.clear();
        self.synced = 0;
        self.replacement = None;
        self.due = None;
    }

    /// The records that a crash at this time cannot lose, the oldest first.
    pub(crate) fn durable(&self, now: Instant) -> impl Iterator<Item = &[u8]> {
        let is_done = self.is_done(now);
        records(match &self.replacement {
            Some(file) if is_done => file,
            None if is_done => &self.bytes,
            _ => &self.bytes[..self.synced],
        })
    }

    /// All records, the oldest first.
    pub(crate) fn records(&self) -> impl Iterator<Item = &[u8]> {
        records(&self.bytes)
    }
}

fn write_record(record: &[u8], file: &mut Vec<u8>) {
    let length = u32::try_from(record.len()).expect("a record is shorter than 4 GiB");
    file.extend_from_slice(&length.to_le_bytes());
    file.extend_from_slice(&crc32fast::hash(record).to_le_bytes());
    file.extend_from_slice(record);
}

/// Returns the records before the first incomplete record.
fn records(mut file: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = file.split_first_chunk::<4>()?;
        let (checksum, rest) = rest.split_first_chunk::<4>()?;
        let (record, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        if crc32fast::hash(record).to_le_bytes() != *checksum {
            return None;
        }

        file = rest;
        Some(record)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes a record for each letter, then syncs or crashes the disk. Returns all records that remain.
    fn write(disk: &mut Disk, letters: &str, replaces: bool, crashes: bool) -> String {
        let mut records = Records::default();
        if replaces {
            records.replace(b"");
        }
        letters.bytes().for_each(|letter| records.push(&[letter]));
        disk.write(Instant::START, &records);
        if crashes {
            disk.crash();
        } else {
            assert!(!disk.end_write(Instant::START));
            assert!(disk.end_write(disk.poll_timeout().unwrap()));
        }
        String::from_utf8(disk.records().collect::<Vec<_>>().concat()).unwrap()
    }

    /// All synced records remain. A crash keeps all unsynced records or none.
    #[test]
    fn a_crash_loses_what_was_not_synced_and_nothing_else() {
        let mut left = [0; 4];
        for seed in 0..400 {
            let mut disk = Disk::new(seed);
            assert_eq!(write(&mut disk, "ab", false, false), "ab");
            let found = write(&mut disk, "cde", false, true);
            assert!(found.len() >= 2 && "abcde".starts_with(&found), "{found}");
            left[found.len() - 2] += 1;
            assert_eq!(write(&mut disk, "f", false, false), found + "f", "it works after the crash");
        }
        assert!(left.map(|count| count > 0) == [true, false, false, true], "{left:?}");
    }

    #[test]
    fn a_crash_keeps_all_of_a_snapshot_or_nothing() {
        let mut found = [0; 2];
        for seed in 0..100 {
            let mut disk = Disk::new(seed);
            write(&mut disk, "ab", false, false);
            let left = write(&mut disk, "xy", true, true);
            found[["ab", "xy"].iter().position(|file| *file == left).unwrap()] += 1;
        }
        assert!(found.iter().all(|&count| count > 0), "{found:?}");
    }
}
