//! Draws what a power loss leaves of a file, and changes the real file accordingly.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use fastrand::Rng;

use super::contents::{Contents, Page};
use super::file::{PAGE_BYTES, read_padded};
use crate::workbench::text::format::counted;

/// A disk writes a sector completely or not at all.
const SECTOR_BYTES: usize = 512;

type PageBytes = [u8; PAGE_BYTES as usize];

/// The unsynced changes that have reached the disk.
#[derive(Clone, Copy)]
struct Survivors {
    /// The new length. Without one, the file has its synced length, and was not truncated.
    length: Option<u64>,
    sectors: Sectors,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Sectors {
    None,
    Some,
    All,
}

const NOTHING: Survivors = Survivors { length: None, sectors: Sectors::None };

/// Undoes a random part of the unsynced changes. Returns what was lost, as the end of a sentence.
pub(super) fn tear(file: &File, mut contents: Contents, rng: &mut Rng) -> io::Result<Option<String>> {
    contents.find_unseen_writes(file)?;
    let length = file.metadata()?.len();
    let first_change = first_change(file, &contents)?;
    if first_change.is_none() && length == contents.synced_length && length == contents.shortest {
        return Ok(None);
    }

    let is_appended = length > contents.shortest && first_change.is_none_or(|byte| byte >= contents.shortest);
    let survivors = match rng.u8(..6) {
        0 => Survivors { length: Some(length), sectors: Sectors::All },
        1 | 2 => NOTHING,
        3 | 4 if is_appended => {
            let cut = rng.u64(contents.shortest..length);
            Survivors { length: Some(possible_length(&contents, cut)), sectors: Sectors::All }
        }
        // If the file has grown, its other new sectors are zeros.
        _ => Survivors { length: (!rng.bool()).then_some(length), sectors: Sectors::Some },
    };
    apply(file, &contents, survivors, rng)
}

/// Undoes all unsynced changes.
pub(super) fn revert(file: &File, mut contents: Contents, rng: &mut Rng) -> io::Result<()> {
    contents.find_unseen_writes(file)?;
    apply(file, &contents, NOTHING, rng).map(drop)
}

/// Rounds a length down to one that the file can have had.
fn possible_length(contents: &Contents, length: u64) -> u64 {
    contents.jumps.iter().rev().find(|jump| jump.contains(&length)).map_or(length, |jump| jump.start)
}

/// The offset of the first byte that differs from the disk.
fn first_change(file: &File, contents: &Contents) -> io::Result<Option<u64>> {
    let mut present: PageBytes = [0; _];
    for (number, page) in &contents.pages {
        let start = number * PAGE_BYTES;
        read_padded(file, start, &mut present)?;
        if let Some(index) = first_difference(&present, &padded(&page.on_disk)) {
            return Ok(Some(start + index));
        }
    }
    Ok(None)
}

/// Changes the file in place, because a node may recognise its files by their inodes or times of creation.
fn apply(
    file: &File,
    contents: &Contents,
    survivors: Survivors,
    rng: &mut Rng,
) -> io::Result<Option<String>> {
    let before = file.metadata()?;
    let length = survivors.length.unwrap_or(contents.synced_length);
    file.set_len(length)?;

    let mut first_loss = None;
    let mut present: PageBytes = [0; _];
    for (number, page) in contents.pages.range(..length.div_ceil(PAGE_BYTES)) {
        let start = number * PAGE_BYTES;
        read_padded(file, start, &mut present)?;
        let untruncated = contents.shortest.saturating_sub(start).min(PAGE_BYTES) as usize;
        let left = tear_page(page, &present, untruncated, survivors, rng);

        let used = (length - start).min(PAGE_BYTES) as usize;
        if let Some(index) = first_difference(&present[..used], &left[..used]) {
            file.write_all_at(&left[..used], start)?;
            first_loss.get_or_insert((start + index, page.has_failed));
        }
    }

    let is_reverted = survivors.sectors == Sectors::None;
    file.set_modified(if is_reverted { contents.synced_time } else { before.modified()? })?;
    Ok(describe(before.len(), length, first_loss))
}

/// Returns what is left of a page. A truncation has removed its bytes from the index `untruncated` on.
fn tear_page(
    page: &Page,
    present: &PageBytes,
    untruncated: usize,
    survivors: Survivors,
    rng: &mut Rng,
) -> PageBytes {
    let mut left = padded(&page.on_disk);
    // Bytes that were written after a truncation are in new blocks, which belong to the file only with its new length.
    let reachable = if survivors.length.is_some() {
        left[untruncated..].fill(0);
        left.len()
    } else {
        untruncated
    };
    if page.has_failed {
        return left;
    }

    for (old, new) in
        left[..reachable].chunks_mut(SECTOR_BYTES).zip(present[..reachable].chunks(SECTOR_BYTES))
    {
        let is_written = match survivors.sectors {
            Sectors::None => false,
            Sectors::Some => old != new && rng.bool(),
            Sectors::All => true,
        };
        if is_written {
            old.copy_from_slice(new);
        }
    }
    left
}

fn padded(bytes: &[u8]) -> PageBytes {
    let mut page = [0; _];
    page[..bytes.len()].copy_from_slice(bytes);
    page
}

fn first_difference(one: &[u8], other: &[u8]) -> Option<u64> {
    if one == other {
        return None;
    }
    one.iter().zip(other).position(|(one, other)| one != other).map(|index| index as u64)
}

/// `first_loss` is the first byte that has changed, and whether a sync of its page has failed.
fn describe(before: u64, after: u64, first_loss: Option<(u64, bool)>) -> Option<String> {
    Some(match first_loss {
        Some((byte, true)) => {
            format!("lost changes from byte {byte} on: their sync failed, and they were not written again")
        }
        Some((byte, false)) => format!("lost changes from byte {} on, which had no sync", byte.min(before)),
        None if after > before => format!("lost changes from byte {before} on, which had no sync"),
        None if after < before => {
            format!("lost its last {}, which had no sync", counted((before - after) as usize, "byte"))
        }
        None => return None,
    })
}
