//! The header of redb's file, as its `docs/design.md` specifies it.

use redb::{BackendError, StorageBackend};

/// The offset of the flags, which redb calls the "god byte".
const FLAGS: usize = 9;

/// The flag that selects the slot of the last commit.
const PRIMARY: u8 = 1;

/// The flag that redb sets while the file is open. It clears the flag after a successful sync of all pages.
const RECOVERY_REQUIRED: u8 = 2;

/// The offset of the two slots, which have the last two commits.
const SLOTS: usize = 64;

const SLOT_LEN: usize = 128;

/// The offset of the commit's number in a slot.
const COMMIT_NUMBER: usize = 104;

/// The version of redb's file format. It is the first byte of each slot.
pub(super) const FILE_VERSION: u8 = 3;

/// A higher byte is taken as damage, because text and erased blocks have such bytes.
const FILE_VERSION_MAX: u8 = 31;

pub(super) struct Header([u8; SLOTS + 2 * SLOT_LEN]);

impl Header {
    pub(super) fn read(file: &dyn StorageBackend) -> Result<Self, BackendError> {
        let mut header = Self([0; _]);
        file.read(0, &mut header.0)?;
        Ok(header)
    }

    /// Whether redb has dropped the last commit of this header. `opened` is the header after redb has opened the file.
    ///
    /// redb does not report that. But its check of the file ends with a commit, which overwrites the slot that it does not use.
    /// If the flag selects the older slot, redb uses the newer one, and drops nothing.
    pub(super) fn has_lost_commit(&self, opened: &Self) -> bool {
        let last = usize::from(self.0[FLAGS] & PRIMARY);
        self.slot(last) != opened.slot(last) && self.commit_number(last) >= self.commit_number(1 - last)
    }

    /// Returns the version of the file if a newer redb wrote it. If the two slots disagree, one of them is damaged.
    pub(super) fn newer_version(&self) -> Option<u8> {
        let version = self.slot(0)[0];
        let is_newer = (FILE_VERSION + 1..=FILE_VERSION_MAX).contains(&version);
        (self.0.starts_with(b"redb") && is_newer && self.slot(1)[0] == version).then_some(version)
    }

    fn slot(&self, index: usize) -> &[u8] {
        &self.0[SLOTS + index * SLOT_LEN..][..SLOT_LEN]
    }

    fn commit_number(&self, index: usize) -> u64 {
        u64::from_le_bytes(*self.slot(index)[COMMIT_NUMBER..].first_chunk().expect("the slot has it"))
    }
}

/// Whether the last process closed the database without an error.
pub(super) fn was_closed(file: &dyn StorageBackend) -> Result<bool, BackendError> {
    let mut flags = [0];
    file.read(FLAGS as u64, &mut flags)?;
    Ok(flags[0] & RECOVERY_REQUIRED == 0)
}
