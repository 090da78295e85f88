//! The difference between a file as its node reads it, and the file on the disk.
//!
//! A page is copied before its first change after a sync, and the next sync drops the copy. So the cost follows the
//! bytes that are written, and a change that the tracer does not see counts as durable.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{File, Metadata};
use std::io;
use std::ops::Range;
use std::time::SystemTime;

use super::file::{PAGE_BYTES, page_numbers, visit_data};

/// All bytes of any file.
pub(crate) const WHOLE_FILE: Range<u64> = 0..u64::MAX;

/// The memory that an element of a collection needs, apart from the bytes of a page.
const ELEMENT_BYTES: u64 = 64;

/// See the [module](self).
pub(super) struct Contents {
    /// The length at the latest sync.
    pub(super) synced_length: u64,
    /// The time of modification at the latest sync.
    pub(super) synced_time: SystemTime,
    /// The least length since the latest sync.
    pub(super) shortest: u64,
    /// The steps by which the file has grown without a write. It never had a length inside a step.
    pub(super) jumps: Vec<Range<u64>>,
    /// The pages that can differ on the disk, by their numbers.
    pub(super) pages: BTreeMap<u64, Page>,
    /// The sum of the lengths of their copies.
    copied_bytes: u64,
    /// Whether the file can change without a system call, as through `mmap`. Then each page with data has a copy.
    has_unseen_writes: bool,
}

#[derive(Default)]
pub(super) struct Page {
    /// The bytes on the disk, without final zeros.
    pub(super) on_disk: Box<[u8]>,
    /// Whether a sync has failed since the latest write. Linux then marks the page as clean, so later syncs skip it.
    pub(super) has_failed: bool,
}

/// The error if the copies need more memory than they may use.
fn no_room() -> io::Error {
    io::ErrorKind::OutOfMemory.into()
}

impl Contents {
    /// Returns the state of a file that is completely on the disk.
    pub(super) fn new(metadata: &Metadata) -> io::Result<Self> {
        Ok(Self {
            synced_length: metadata.len(),
            synced_time: metadata.modified()?,
            shortest: metadata.len(),
            jumps: Vec::new(),
            pages: BTreeMap::new(),
            copied_bytes: 0,
            has_unseen_writes: false,
        })
    }

    /// The bytes of memory that this state uses.
    pub(super) fn size(&self) -> u64 {
        self.copied_bytes + (self.pages.len() + self.jumps.len()) as u64 * ELEMENT_BYTES
    }

    /// Whether a file that has just been synced needs no state.
    pub(super) fn is_empty(&self) -> bool {
        self.pages.is_empty() && !self.has_unseen_writes
    }

    pub(super) const fn has_unseen_writes(&self) -> bool {
        self.has_unseen_writes
    }

    /// Copies the pages of bytes that are about to change. `room` is the limit for [`size`](Self::size).
    pub(super) fn preserve(&mut self, file: &File, bytes: &Range<u64>, room: u64) -> io::Result<()> {
        if self.has_unseen_writes { Ok(()) } else { self.copy(file, bytes, room) }
    }

    /// Copies the whole file, because any part of it can change unseen.
    pub(super) fn expect_unseen_writes(&mut self, file: &File, room: u64) -> io::Result<()> {
        self.preserve(file, &WHOLE_FILE, room)?;
        self.has_unseen_writes = true;
        // A store of the same bytes cannot be detected, so each page counts as written again.
        self.pages.values_mut().for_each(|page| page.has_failed = false);
        Ok(())
    }

    /// Adds the pages that were zeros on the disk and have got data unseen.
    pub(super) fn find_unseen_writes(&mut self, file: &File) -> io::Result<()> {
        if !self.has_unseen_writes {
            return Ok(());
        }
        visit_data(file, page_numbers(&WHOLE_FILE), |number, _| {
            self.pages.entry(number).or_default();
            Ok(())
        })
    }

    /// Keeps only the copies of changed pages, because each further write is seen.
    pub(super) fn end_unseen_writes(&mut self, file: &File) -> io::Result<()> {
        self.find_unseen_writes(file)?;
        self.has_unseen_writes = false;
        visit_data(file, page_numbers(&WHOLE_FILE), |number, data| {
            self.forget(number..number + 1, |page| *page.on_disk == *data);
            Ok(())
        })
    }

    /// Notes a write of [preserved](Self::preserve) bytes to a file that had this length.
    pub(super) fn note_write(&mut self, bytes: &Range<u64>, length: u64) {
        if bytes.start > length {
            self.jumps.push(length..bytes.start + 1);
        }
        for number in page_numbers(bytes) {
            self.pages.entry(number).or_default().has_failed = false;
        }
    }

    /// Notes that the length has changed in one step, or that [preserved](Self::preserve) bytes were cleared.
    pub(super) fn note_resize(&mut self, old: u64, new: u64, cleared: &Range<u64>) {
        if new > old {
            self.jumps.push(old..new);
        } else if new < old {
            self.shortest = self.shortest.min(new);
            self.jumps.retain(|jump| jump.start < new);
        }
        // To clear a part of a page, the kernel writes the page.
        let written = page_numbers(&(cleared.start..cleared.end.min(old)));
        self.pages.range_mut(written).for_each(|(_, page)| page.has_failed = false);
    }

    /// Makes the length and the pages of these bytes durable, except the pages whose sync has failed.
    pub(super) fn sync(&mut self, file: &File, bytes: &Range<u64>, room: u64) -> io::Result<()> {
        let metadata = file.metadata()?;
        self.cut_copies();
        self.forget(page_numbers(bytes), |page| !page.has_failed);
        self.forget(metadata.len().div_ceil(PAGE_BYTES)..u64::MAX, |_| true);

        self.synced_length = metadata.len();
        self.synced_time = metadata.modified()?;
        self.shortest = metadata.len();
        self.jumps.clear();
        if self.has_unseen_writes { self.copy(file, bytes, room) } else { Ok(()) }
    }

    /// Notes that a sync of these bytes has failed.
    pub(super) fn fail_sync(&mut self, bytes: &Range<u64>) {
        if !self.has_unseen_writes {
            self.pages.range_mut(page_numbers(bytes)).for_each(|(_, page)| page.has_failed = true);
        }
    }

    /// Copies the pages that have data and no copy.
    fn copy(&mut self, file: &File, bytes: &Range<u64>, room: u64) -> io::Result<()> {
        visit_data(file, page_numbers(bytes), |number, data| {
            if let Entry::Vacant(entry) = self.pages.entry(number) {
                entry.insert(Page { on_disk: data.into(), has_failed: false });
                self.copied_bytes += data.len() as u64;
            }
            if self.size() > room { Err(no_room()) } else { Ok(()) }
        })
    }

    /// Applies the truncations since the latest sync to the copies.
    fn cut_copies(&mut self) {
        for (number, page) in self.pages.range_mut(self.shortest / PAGE_BYTES..) {
            let kept = self.shortest.saturating_sub(number * PAGE_BYTES) as usize;
            if kept < page.on_disk.len() {
                self.copied_bytes -= (page.on_disk.len() - kept) as u64;
                page.on_disk = page.on_disk[..kept].into();
            }
        }
    }

    fn forget(&mut self, numbers: Range<u64>, is_selected: impl Fn(&Page) -> bool) {
        let selected = self.pages.range(numbers).filter(|(_, page)| is_selected(page));
        for number in selected.map(|(&number, _)| number).collect::<Vec<_>>() {
            self.copied_bytes -= self.pages.remove(&number).map_or(0, |page| page.on_disk.len() as u64);
        }
    }
}
