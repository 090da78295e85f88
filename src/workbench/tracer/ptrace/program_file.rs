//! Examines the file of a program or library, once for each file. Only its headers and symbols are in memory at once.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::sync::Mutex;

use memchr::memmem;
use nix::unistd::Pid;
use object::read::elf::ElfFile64;
use object::{LittleEndian, Object as _, ObjectSection as _, ObjectSymbol as _, ReadCache};

/// Maximum files whose result is kept. At the limit, the files are examined again.
const FILES_MAX: usize = 256;

/// Distance between two parts of a file, in bytes.
const PART_BYTES: usize = 128 * 1024;

/// Bytes that two parts have in common. A pattern of at most this length is whole in one part.
const OVERLAP_BYTES: usize = 64;

/// An open ELF file.
pub(crate) struct ProgramFile<'a> {
    file: &'a File,
    pub(crate) elf: ElfFile64<'a, LittleEndian, &'a ReadCache<&'a File>>,
}

impl ProgramFile<'_> {
    /// Returns the offsets of a section. They are empty if the file has no such section.
    pub(crate) fn section(&self, name: &str) -> Range<u64> {
        let section = self.elf.section_by_name(name).and_then(|section| section.file_range());
        section.map_or(0..0, |(start, length)| start..start.saturating_add(length))
    }

    /// Whether a part of these offsets matches.
    pub(crate) fn has(&self, offsets: Range<u64>, matches: impl Fn(&[u8]) -> bool) -> bool {
        parts(self.file, offsets).any(|(_, part)| matches(&part))
    }

    /// Returns the address of a symbol that the file defines.
    pub(crate) fn symbol(&self, name: &str) -> Option<u64> {
        // To ask each symbol for its name would take a system call.
        let name = format!("{name}\0");
        let tables = [(".dynstr", self.elf.dynamic_symbols()), (".strtab", self.elf.symbols())];
        tables.into_iter().find_map(|(names, mut symbols)| {
            let mut places = Vec::new();
            for (start, part) in parts(self.file, self.section(names)) {
                places.extend(memmem::find_iter(&part, &name).map(|at| start + at as u64));
            }
            if places.is_empty() {
                return None;
            }
            let symbol = symbols.find(|symbol| {
                let place = symbol.elf_symbol().st_name.get(LittleEndian).into();
                !symbol.is_undefined() && places.binary_search(&place).is_ok()
            });
            Some(symbol?.address())
        })
    }
}

/// Reads these offsets in overlapping parts, until an error. Returns each part with its distance from the first one.
fn parts(file: &File, offsets: Range<u64>) -> impl Iterator<Item = (u64, Vec<u8>)> {
    offsets.clone().step_by(PART_BYTES).map_while(move |start| {
        let mut part = vec![0; (offsets.end - start).min((PART_BYTES + OVERLAP_BYTES) as u64) as usize];
        file.read_exact_at(&mut part, start).ok()?;
        Some((start - offsets.start, part))
    })
}

/// The results of one function for the files of programs.
pub(crate) struct Examiner<T> {
    /// Maximum bytes of an examined file.
    bytes_max: u64,
    examine: fn(&ProgramFile<'_>) -> Option<T>,
    known: Mutex<BTreeMap<FileId, Option<T>>>,
}

/// Identifies the contents of a file.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct FileId {
    device: u64,
    inode: u64,
    changed: (i64, i64),
}

impl<T: Copy> Examiner<T> {
    pub(crate) const fn new(bytes_max: u64, examine: fn(&ProgramFile<'_>) -> Option<T>) -> Self {
        Self { bytes_max, examine, known: Mutex::new(BTreeMap::new()) }
    }

    /// Returns the result for the program of a process, or `None` if its file is too large or not readable.
    pub(crate) fn result(&self, process: Pid) -> Option<T> {
        self.result_for(format!("/proc/{process}/exe").as_ref())
    }

    /// The same for any file.
    pub(crate) fn result_for(&self, path: &Path) -> Option<T> {
        let file = fs::metadata(path).ok().filter(|file| file.len() <= self.bytes_max)?;

        let mut known = self.known.lock().expect("no thread panicked");
        if known.len() >= FILES_MAX {
            known.clear();
        }
        let id = FileId { device: file.dev(), inode: file.ino(), changed: (file.ctime(), file.ctime_nsec()) };
        *known.entry(id).or_insert_with(|| {
            let file = File::open(path).ok()?;
            let cache = ReadCache::new(&file);
            (self.examine)(&ProgramFile { file: &file, elf: ElfFile64::parse(&cache).ok()? })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_in_short_parts_that_overlap() {
        let file = File::open("/dev/zero").unwrap();
        let distance = PART_BYTES as u64;
        let read: Vec<_> = parts(&file, 5..distance + 105).map(|(start, part)| (start, part.len())).collect();
        assert_eq!(read, [(0, PART_BYTES + OVERLAP_BYTES), (distance, 100)]);
    }
}
