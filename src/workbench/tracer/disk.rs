//! What a power loss leaves of a node's data folder.
//!
//! Writes reach the real files. At each sync, the tracer copies the file: these bytes are durable. A copy also sees
//! writes through `mmap`, and needs no model of each call. At a power loss, each file gets a state between its copy and
//! its present bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use fastrand::Rng;

use crate::workbench::environment::fault::Loss;
use crate::workbench::text::format::counted;

/// A disk writes a sector completely or not at all.
const SECTOR_BYTES: usize = 512;

/// Maximum files and folders of a node, each of which needs a descriptor, and the maximum bytes of a file.
const FILES_MAX: usize = 128;
const FILE_BYTES_MAX: u64 = 64 * 1024 * 1024;

type Inode = u64;

pub(crate) struct Disk {
    root: PathBuf,
    files: BTreeMap<Inode, Durable<Vec<u8>>>,
    /// The durable names of the files in each folder.
    folders: BTreeMap<Inode, Durable<BTreeMap<OsString, Inode>>>,
    /// Why the durable state is unknown. Then a power loss loses nothing.
    error: Option<io::Error>,
}

struct Durable<T> {
    /// The open file keeps its inode from being reused, and its bytes from being freed.
    file: File,
    state: T,
}

impl Disk {
    /// Returns the disk of a folder whose present contents are durable.
    pub(crate) fn new(root: &Path) -> io::Result<Self> {
        let mut disk = Self {
            root: root.canonicalize()?,
            files: BTreeMap::new(),
            folders: BTreeMap::new(),
            error: None,
        };
        disk.sync_all();
        Ok(disk)
    }

    /// Makes a file or folder durable. `path` may be a link in `/proc`.
    pub(super) fn sync(&mut self, path: &Path) {
        if self.error.is_none() {
            self.error = self.try_sync(path).err();
        }
    }

    pub(super) fn sync_all(&mut self) {
        match self.paths() {
            Ok(paths) => paths.iter().for_each(|path| self.sync(path)),
            Err(error) => self.error = Some(error),
        }
    }

    /// Undoes a random part of what is not durable. Returns what was lost, as sentences.
    pub(crate) fn lose_power(&mut self, loss: Loss, rng: &mut Rng) -> Vec<String> {
        let mut sentences = Vec::new();
        let result = match self.error.take() {
            Some(error) => Err(error),
            None => self.try_lose_power(loss, rng, &mut sentences),
        };
        if let Err(error) = result {
            sentences.push(format!("unsynced data may have survived: {error}"));
        }

        self.files.clear();
        self.folders.clear();
        self.sync_all();
        sentences
    }

    fn try_sync(&mut self, path: &Path) -> io::Result<()> {
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        if metadata.is_dir() {
            let mut names = BTreeMap::new();
            for name in file_names(path)? {
                let file = File::open(path.join(&name))?;
                let inode = file.metadata()?.ino();
                self.files.entry(inode).or_insert(Durable { file, state: Vec::new() });
                names.insert(name, inode);
            }
            self.folders.insert(metadata.ino(), Durable { file, state: names });
        } else {
            let state = read(&file)?;
            self.files.insert(metadata.ino(), Durable { file, state });
        }
        self.keep_limit()
    }

    /// Forgets deleted files that no power loss can bring back, if there are too many files.
    fn keep_limit(&mut self) -> io::Result<()> {
        if self.files.len() + self.folders.len() <= FILES_MAX {
            return Ok(());
        }

        let is_linked = |file: &File| file.metadata().is_ok_and(|metadata| metadata.nlink() > 0);
        self.folders.retain(|_, folder| is_linked(&folder.file));
        let named: BTreeSet<Inode> =
            self.folders.values().flat_map(|folder| folder.state.values()).copied().collect();
        self.files.retain(|inode, file| named.contains(inode) || is_linked(&file.file));

        if self.files.len() + self.folders.len() > FILES_MAX {
            self.files.clear();
            self.folders.clear();
            return Err(io::Error::other(format!("the data folder has more than {FILES_MAX} files")));
        }
        Ok(())
    }

    fn try_lose_power(&mut self, loss: Loss, rng: &mut Rng, sentences: &mut Vec<String>) -> io::Result<()> {
        let (folders, files): (Vec<_>, Vec<_>) = self.paths()?.into_iter().partition(|path| path.is_dir());

        let mut seen = BTreeSet::new();
        for path in files {
            let file = File::open(&path)?;
            let inode = file.metadata()?.ino();
            if !seen.insert(inode) {
                continue;
            }

            let present = read(&file)?;
            let durable = self.files.get(&inode).map_or(&[][..], |file| &file.state);
            let left = tear(durable, &present, rng);
            if left != present {
                sentences.push(format!("{} {}", self.name(&path), describe(&present, &left)));
                // The file is changed in place, because a node may recognise its files by their time of creation.
                fs::write(&path, left)?;
            }
        }

        // File systems keep the changes of names in order, so a rename between folders loses no file.
        if loss == Loss::DataAndNames && rng.u8(..4) > 0 {
            for folder in folders {
                self.restore_names(&folder, sentences)?;
            }
        }
        Ok(())
    }

    /// Gives a folder the files that it had at its latest sync.
    fn restore_names(&self, folder: &Path, sentences: &mut Vec<String>) -> io::Result<()> {
        let none = BTreeMap::new();
        let durable = self.folders.get(&fs::metadata(folder)?.ino()).map_or(&none, |folder| &folder.state);
        let names: BTreeSet<_> = file_names(folder)?.into_iter().chain(durable.keys().cloned()).collect();

        for name in names {
            let path = folder.join(&name);
            let present = fs::symlink_metadata(&path).ok().map(|metadata| metadata.ino());
            let earlier = durable.get(&name).copied();
            if present == earlier {
                continue;
            }

            if present.is_some() {
                fs::remove_file(&path)?;
            }
            if let Some(file) = earlier.and_then(|inode| self.files.get(&inode)) {
                fs::write(&path, &file.state)?;
            }
            let change = if earlier.is_some() { "is the earlier file of this name" } else { "is gone" };
            sentences.push(format!("{} {change}, because its folder was not synced", self.name(&path)));
        }
        Ok(())
    }

    /// All folders and regular files, sorted.
    fn paths(&self) -> io::Result<BTreeSet<PathBuf>> {
        let mut paths = BTreeSet::from([self.root.clone()]);
        let mut folders = vec![self.root.clone()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder)? {
                let entry = entry?;
                let kind = entry.file_type()?;
                if kind.is_dir() {
                    folders.push(entry.path());
                }
                if kind.is_dir() || kind.is_file() {
                    paths.insert(entry.path());
                }
            }
        }
        Ok(paths)
    }

    fn name(&self, path: &Path) -> String {
        format!("the file {}", path.strip_prefix(&self.root).unwrap_or(path).display())
    }
}

/// The names of the regular files in a folder.
fn file_names(folder: &Path) -> io::Result<Vec<OsString>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            names.push(entry.file_name());
        }
    }
    Ok(names)
}

fn read(file: &File) -> io::Result<Vec<u8>> {
    let length = file.metadata()?.len();
    if length > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("a file has more than {} MiB", FILE_BYTES_MAX >> 20)));
    }
    let mut bytes = vec![0; length as usize];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(bytes)
}

/// Draws what a disk has of a file whose `present` bytes are not synced.
fn tear(durable: &[u8], present: &[u8], rng: &mut Rng) -> Vec<u8> {
    if durable == present {
        return present.to_vec();
    }
    match rng.u8(..6) {
        0 => present.to_vec(),
        1 | 2 => durable.to_vec(),
        3 | 4 if present.starts_with(durable) => present[..rng.usize(durable.len()..present.len())].to_vec(),
        // Some sectors are written. If the file has grown, its other new sectors are zeros.
        _ => {
            let mut mixed = durable.to_vec();
            mixed.resize(if rng.bool() { durable.len() } else { present.len() }, 0);
            for (sector, new) in mixed.chunks_mut(SECTOR_BYTES).zip(present.chunks(SECTOR_BYTES)) {
                let length = sector.len().min(new.len());
                if rng.bool() {
                    sector[..length].copy_from_slice(&new[..length]);
                }
            }
            mixed
        }
    }
}

fn describe(present: &[u8], left: &[u8]) -> String {
    if present.starts_with(left) {
        return format!("lost its last {}, which had no sync", counted(present.len() - left.len(), "byte"));
    }
    let first = present.iter().zip(left).take_while(|(one, other)| one == other).count();
    format!("lost changes from byte {first} on, which had no sync")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder(name: &str) -> PathBuf {
        let path = std::env::temp_dir().join(format!("messenger-disk-{name}-{}", std::process::id()));
        let _ = fs::remove_dir_all(&path);
        fs::create_dir(&path).unwrap();
        path
    }

    #[test]
    fn an_append_never_changes_synced_bytes() {
        let present: Vec<u8> = (1..=250).cycle().take(2_000).collect();
        let states: BTreeSet<_> =
            (0..200).map(|seed| tear(&present[..700], &present, &mut Rng::with_seed(seed))).collect();
        assert!(states.iter().all(|state| state.starts_with(&present[..700])));
        assert!(states.contains(&present[..700]) && states.contains(&present));
        assert!(states.iter().any(|state| state.contains(&0)));
    }

    #[test]
    fn only_the_strict_kind_undoes_a_rename() {
        let root = folder("rename");
        let contents = |loss, is_folder_synced| {
            let outcomes = (0..20).map(|seed| {
                fs::write(root.join("state"), "old").unwrap();
                let mut disk = Disk::new(&root).unwrap();
                fs::write(root.join("new"), "new").unwrap();
                disk.sync(&root.join("new"));
                fs::rename(root.join("new"), root.join("state")).unwrap();
                if is_folder_synced {
                    disk.sync(&root);
                }
                disk.lose_power(loss, &mut Rng::with_seed(seed));
                fs::read_to_string(root.join("state")).unwrap()
            });
            outcomes.collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>()
        };

        assert_eq!(contents(Loss::Data, false), ["new"]);
        assert_eq!(contents(Loss::DataAndNames, true), ["new"]);
        assert_eq!(contents(Loss::DataAndNames, false), ["new", "old"]);
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    fn nothing_is_lost_above_a_limit() {
        let root = folder("limits");
        let lost = || Disk::new(&root).unwrap().lose_power(Loss::Data, &mut Rng::with_seed(0)).concat();
        for number in 1..FILES_MAX {
            fs::write(root.join(number.to_string()), "").unwrap();
        }
        assert_eq!(lost(), "");

        fs::write(root.join("0"), "").unwrap();
        assert!(lost().ends_with("more than 128 files"));
        fs::remove_file(root.join("0")).unwrap();
        File::create(root.join("1")).unwrap().set_len(FILE_BYTES_MAX + 1).unwrap();
        assert!(lost().ends_with("more than 64 MiB"));
        fs::remove_dir_all(root).unwrap();
    }
}
