//! Records: bytes that a handler persists.

use std::fmt;

/// Records that are committed in one atomic step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Records {
    bytes: Vec<u8>,
    /// The end of each record in `bytes`.
    ends: Vec<usize>,
    replaces: bool,
}

impl Records {
    /// Adds a record.
    pub fn push(&mut self, record: &[u8]) {
        self.bytes.extend_from_slice(record);
        self.ends.push(self.bytes.len());
    }

    /// Replaces all earlier records, in this batch and in the log, by this record.
    pub fn replace(&mut self, record: &[u8]) {
        self.clear();
        self.replaces = true;
        self.push(record);
    }

    /// Whether these records replace all earlier records.
    pub const fn replaces(&self) -> bool {
        self.replaces
    }

    /// The records, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let starts = std::iter::once(0).chain(self.ends.iter().copied());
        starts.zip(&self.ends).map(|(start, &end)| &self.bytes[start..end])
    }

    /// Number of records.
    pub const fn len(&self) -> usize {
        self.ends.len()
    }

    /// Whether there is no record.
    pub const fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Removes all records, and keeps up to 1 MiB for their bytes.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.bytes.shrink_to(1 << 20);
        self.ends.clear();
        self.replaces = false;
    }
}

/// The error for a record that the handler cannot read: what was expected, and what was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadRecord(pub String);

impl fmt::Display for BadRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for BadRecord {}
