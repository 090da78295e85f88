//! What a power loss leaves of a node's data folder.
//!
//! All calls reach the real files, which stand for the page cache. The model has only what differs on the disk: the
//! earlier [contents] of files and the earlier [names] in folders. It holds no descriptor. A power loss writes a part
//! of these differences back to the real files.
//!
//! - Writes are `write` and its relatives on any descriptor, `sendfile`, `copy_file_range`, `splice`, stores through `mmap`,
//!   and Linux AIO. A synchronous write by AIO makes its whole file durable.
//! - `ftruncate` and `fallocate` set the length in one step. After a power loss, a file keeps its inode and its mode, and has
//!   a time of modification that it had before.
//! - Half of the failing writes that need new space store a part of their bytes: the call returns a short count, and the next
//!   write fails.
//! - If a node has mapped a file for writing or written it by AIO since its start, the tracer cannot see whether it writes the
//!   same bytes again. So a repeated sync saves such a file. Each sync of it reads all data in its range, apart from holes.

mod change;
mod contents;
mod file;
mod names;
mod tear;
#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::fs::{self, File, Metadata};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{io, mem};

use fastrand::Rng;

pub(super) use self::change::Change;
use self::contents::Contents;
pub(super) use self::contents::WHOLE_FILE;
pub(super) use self::file::PAGE_BYTES;
use self::file::{Inode, open_to_read, open_to_write, walk};
use self::names::{Name, Names};
use crate::workbench::environment::fault::Loss;
use crate::workbench::environment::nemesis::DiskEffect;
use crate::workbench::text::format::thousands;

const LIMITS: Limits = Limits { bytes: 512 << 20, entries: 1_000_000 };

/// The limits for one node. Files that are completely on the disk do not count.
#[derive(Clone, Copy)]
struct Limits {
    /// Maximum memory for the contents of files.
    bytes: u64,
    /// Maximum files, folders and names.
    entries: usize,
}

/// See the [module](self).
pub(super) struct Disk {
    root: PathBuf,
    limits: Limits,
    files: HashMap<Inode, Contents>,
    /// The sum of their sizes.
    bytes: u64,
    /// Only a test with strict power losses has them.
    names: Option<Names>,
    /// Why the state of the disk is unknown. Then the next power loss cannot be applied.
    error: Option<io::Error>,
}

/// A call whose result the model needs.
pub(crate) enum Unfinished {
    Change(Box<Begun>),
    /// The result is the descriptor of a new file.
    Open,
}

/// A change that has begun, with what it may destroy.
pub(crate) struct Begun {
    change: Change,
    /// The length of the file.
    length: u64,
    /// The name that loses its entry, and the name that gets one.
    from: Option<Name>,
    to: Option<Name>,
    /// A new link that preserves a removed file.
    link: Option<PathBuf>,
}

impl Disk {
    /// Returns the disk of a folder whose present contents are durable. `root` has no symbolic links.
    pub(super) fn new(root: &Path, worst: Loss) -> Self {
        Self {
            root: root.to_owned(),
            limits: LIMITS,
            files: HashMap::new(),
            bytes: 0,
            names: (worst == Loss::DataAndNames).then(|| Names::new(root)),
            error: None,
        }
    }

    /// Preserves what a call is about to change.
    pub(super) fn begin(&mut self, change: Change) -> Begun {
        let mut begun = Begun { change, length: 0, from: None, to: None, link: None };
        self.attempt(|disk| disk.preserve(&mut begun).map_err(|error| disk.with_place(error, &begun.change)));
        begun
    }

    /// Notes the result of a call. For a write, it is the number of bytes.
    pub(super) fn finish(&mut self, begun: &Begun, result: i64) {
        self.attempt(|disk| match u64::try_from(result) {
            Ok(count) => {
                disk.note_change(begun, count).map_err(|error| disk.with_place(error, &begun.change))
            }
            Err(_) => begun.link.as_ref().map_or(Ok(()), fs::remove_file),
        });
    }

    /// Notes a new file, also one without a name.
    pub(super) fn add_file(&mut self, path: &Path) {
        self.attempt(|disk| disk.note_new(&fs::metadata(path)?));
    }

    /// Notes that a file can change without a system call from now on.
    pub(super) fn expect_unseen_writes(&mut self, path: &Path) {
        self.attempt(|disk| disk.update(path, Contents::expect_unseen_writes));
    }

    /// Notes that the node's processes have ended, and with them their mappings.
    pub(super) fn end_unseen_writes(&mut self) {
        if self.files.values().any(Contents::has_unseen_writes) {
            self.attempt(|disk| {
                for (path, _) in disk.paths_of(Contents::has_unseen_writes)? {
                    disk.update(&path, |contents, file, _| contents.end_unseen_writes(file))?;
                }
                Ok(())
            });
        }
    }

    /// Lets the whole file count as durable. It is for syncs whose exact effect is not known.
    pub(super) fn assume_durable(&mut self, path: &Path) {
        if let Ok(file) = fs::metadata(path) {
            self.forget(Inode::of(&file));
        }
    }

    /// Makes the names in a folder durable, or these bytes of a file.
    pub(super) fn sync(&mut self, path: &Path, bytes: &Range<u64>) {
        self.attempt(|disk| disk.try_sync(path, bytes));
    }

    /// Notes that a sync has failed. A folder loses nothing by that.
    pub(super) fn fail_sync(&mut self, path: &Path, bytes: &Range<u64>) {
        let contents = fs::metadata(path).ok().and_then(|file| self.files.get_mut(&Inode::of(&file)));
        if let Some(contents) = contents {
            contents.fail_sync(bytes);
        }
    }

    pub(super) fn sync_all(&mut self) {
        self.attempt(|disk| {
            disk.update_names(Names::sync_all)?;
            let mut synced = HashSet::new();
            for (path, inode) in disk.paths_of(|_| true)? {
                disk.try_sync(&path, &WHOLE_FILE)?;
                synced.insert(inode);
            }

            // The other files have no name in the data folder, but they may get one. Without a state, they count as durable.
            disk.files.retain(|inode, _| synced.contains(inode));
            disk.bytes = disk.files.values().map(Contents::size).sum();
            Ok(())
        });
    }

    pub(super) fn fail_sync_all(&mut self) {
        self.files.values_mut().for_each(|contents| contents.fail_sync(&WHOLE_FILE));
    }

    /// Returns a path of the file with this number of an inode.
    pub(super) fn find(&self, inode: u64) -> Option<PathBuf> {
        let folders = [self.root.as_path()].into_iter().chain(self.names.as_ref().map(Names::attic));
        folders.flat_map(walk).flatten().find(|(_, file)| file.ino() == inode).map(|(path, _)| path)
    }

    /// Undoes a random part of what is not durable. Afterwards, everything is durable.
    pub(super) fn lose_power(&mut self, loss: Loss, rng: &mut Rng) -> DiskEffect {
        let mut effect = DiskEffect::default();
        let result = match self.error.take() {
            Some(error) => Err(error),
            None => self.try_lose_power(loss, rng, &mut effect),
        };
        effect.failure = result.err().map(|error| error.to_string());
        self.clear();
        effect
    }

    /// Runs a step of the model. After an error, no step runs until the next power loss.
    fn attempt(&mut self, step: impl FnOnce(&mut Self) -> io::Result<()>) {
        if self.error.is_some() {
            return;
        }
        self.error = step(self).and_then(|()| self.check_entries()).err();
        if self.error.is_some() {
            self.clear();
        }
    }

    /// Returns the names in the data folder whose files have a selected state.
    fn paths_of(&self, is_selected: impl Fn(&Contents) -> bool) -> io::Result<Vec<(PathBuf, Inode)>> {
        let all = walk(&self.root)?.into_iter().map(|(path, metadata)| (path, Inode::of(&metadata)));
        Ok(all.filter(|(_, inode)| self.files.get(inode).is_some_and(&is_selected)).collect())
    }

    /// Adds the file or name of a change to an error of the system.
    fn with_place(&self, error: io::Error, change: &Change) -> io::Error {
        let Some(path) = change.path().filter(|_| error.raw_os_error().is_some()) else { return error };
        let name = if path.starts_with("/proc") { path.canonicalize().ok() } else { None };
        let name = shown(&self.root, name.as_deref().unwrap_or(path));
        io::Error::other(format!("the test cannot record a change of {name}: {error}"))
    }

    fn check_entries(&self) -> io::Result<()> {
        if self.files.len() + self.names.as_ref().map_or(0, Names::len) <= self.limits.entries {
            return Ok(());
        }
        let limit = thousands(self.limits.entries);
        Err(io::Error::other(format!("more than {limit} files and names had no sync")))
    }

    fn clear(&mut self) {
        self.files.clear();
        self.bytes = 0;
        if let Some(names) = &mut self.names {
            *names = Names::new(&self.root);
        }
    }

    fn preserve(&mut self, begun: &mut Begun) -> io::Result<()> {
        let (from, to) = match &begun.change {
            Change::Write { file, bytes, .. } | Change::Resize { file, cleared: bytes } => {
                return self.update(file, |contents, file, room| {
                    begun.length = file.metadata()?.len();
                    contents.preserve(file, bytes, room)
                });
            }
            Change::Shift { .. } => return Ok(()),
            Change::Create(path) | Change::Link(path) => (None, Some(path)),
            Change::Remove(path) => (Some(path), None),
            Change::Rename { from, to, .. } => (from.as_ref(), to.as_ref()),
        };
        begun.from = from.and_then(|path| Name::look_up(path));
        begun.to = to.and_then(|path| Name::look_up(path));

        if let (Some(names), Some(removed)) = (&mut self.names, begun.removed()) {
            begun.link = names.preserve(removed)?;
        }
        Ok(())
    }

    fn note_change(&mut self, begun: &Begun, count: u64) -> io::Result<()> {
        match &begun.change {
            Change::Write { .. } if count == 0 => Ok(()),
            Change::Write { file, bytes, is_synchronous } => {
                let written = bytes.start..bytes.start + count;
                self.update(file, |contents, _, _| {
                    contents.note_write(&written, begun.length);
                    Ok(())
                })?;
                if *is_synchronous { self.try_sync(file, &written) } else { Ok(()) }
            }
            Change::Resize { file, cleared } => self.update(file, |contents, file, _| {
                contents.note_resize(begun.length, file.metadata()?.len(), cleared);
                Ok(())
            }),
            Change::Shift { file } => {
                // The copies are those of other offsets.
                let has_unseen_writes =
                    self.forget(Inode::of(&fs::metadata(file)?)).is_some_and(|old| old.has_unseen_writes());
                if has_unseen_writes { self.update(file, Contents::expect_unseen_writes) } else { Ok(()) }
            }
            Change::Create(path) => {
                self.note_new(&fs::symlink_metadata(path)?)?;
                self.note_names(begun)
            }
            Change::Link(_) | Change::Remove(_) | Change::Rename { .. } => self.note_names(begun),
        }
    }

    /// Notes a new file or folder. Its inode may have belonged to another one.
    fn note_new(&mut self, metadata: &Metadata) -> io::Result<()> {
        self.forget(Inode::of(metadata));
        if metadata.is_file() {
            self.files.insert(Inode::of(metadata), Contents::new(metadata)?);
        } else if metadata.is_dir()
            && let Some(names) = &mut self.names
        {
            names.note_new_folder(metadata);
        }
        Ok(())
    }

    fn note_names(&mut self, begun: &Begun) -> io::Result<()> {
        let Begun { change, from, to, .. } = begun;
        let is_exchange = matches!(change, Change::Rename { is_exchange: true, .. });
        if let Some(names) = &mut self.names {
            from.iter().chain(to).try_for_each(|name| names.note_change(name))?;
            if let (Some(from), Some(to)) = (from, to) {
                names.note_move(from, to)?;
                if is_exchange {
                    names.note_move(to, from)?;
                }
            }
        }

        match begun.removed().and_then(|name| name.entry.as_ref()) {
            Some(folder) if folder.is_dir() => {
                self.update_names(|names| names.note_removed_folder(folder))?;
            }
            Some(file) if file.nlink() == 1 && begun.link.is_none() => drop(self.forget(Inode::of(file))),
            _ => {}
        }

        // An entry that has left the data folder is out of reach, so it must not be needed again.
        if let Some(Name { path, entry: Some(entry), .. }) = begun.moved_out() {
            self.forget(Inode::of(entry));
            if entry.is_dir() {
                self.update_names(Names::sync_all)?;
            } else {
                self.try_sync(path.parent().unwrap_or(path), &WHOLE_FILE)?;
            }
        }
        Ok(())
    }

    fn try_sync(&mut self, path: &Path, bytes: &Range<u64>) -> io::Result<()> {
        let metadata = fs::metadata(path)?;
        if metadata.is_dir() {
            return self.update_names(|names| names.sync(&metadata));
        }

        let inode = Inode::of(&metadata);
        if self.files.contains_key(&inode) {
            self.update(path, |contents, file, room| contents.sync(file, bytes, room))?;
            // Without its state, a file that has no name yet would be taken for a removed one.
            if metadata.nlink() > 0 && self.files[&inode].is_empty() {
                self.forget(inode);
            }
        }
        Ok(())
    }

    /// Changes the state of a file, unless the file is removed for good. `step` gets the limit for its size.
    fn update(
        &mut self,
        path: &Path,
        step: impl FnOnce(&mut Contents, &File, u64) -> io::Result<()>,
    ) -> io::Result<()> {
        let file = open_to_read(path)?;
        let metadata = file.metadata()?;
        let inode = Inode::of(&metadata);
        let mut contents = match self.forget(inode) {
            Some(contents) => contents,
            None if metadata.nlink() == 0 => return Ok(()),
            None => Contents::new(&metadata)?,
        };

        let room = self.limits.bytes - self.bytes;
        let result = step(&mut contents, &file, room);
        if contents.size() > room {
            let limit = self.limits.bytes >> 20;
            return Err(io::Error::other(format!(
                "more than {limit} MiB of synced data were overwritten, truncated or mapped"
            )));
        }
        self.bytes += contents.size();
        self.files.insert(inode, contents);
        result
    }

    /// Changes the names. `step` returns the removed files that cannot return any more.
    fn update_names(&mut self, step: impl FnOnce(&mut Names) -> io::Result<Vec<Inode>>) -> io::Result<()> {
        for inode in self.names.as_mut().map(step).transpose()?.unwrap_or_default() {
            self.forget(inode);
        }
        Ok(())
    }

    fn forget(&mut self, inode: Inode) -> Option<Contents> {
        self.files.remove(&inode).inspect(|contents| self.bytes -= contents.size())
    }

    fn try_lose_power(&mut self, loss: Loss, rng: &mut Rng, effect: &mut DiskEffect) -> io::Result<()> {
        for (path, metadata) in walk(&self.root)? {
            effect.has_files |= !metadata.is_dir();
            if let Some(contents) = self.forget(Inode::of(&metadata))
                && let Some(loss) = tear::tear(&open_to_write(&path)?, contents, rng)?
            {
                effect.losses.push(format!("the file {} {loss}", shown(&self.root, &path)));
            }
        }

        // A quarter of the strict power losses keep all names that were not synced.
        if loss != Loss::DataAndNames || rng.u8(..4) == 0 {
            return Ok(());
        }
        let Some(names) = &mut self.names else { return Ok(()) };
        for (inode, contents) in mem::take(&mut self.files) {
            if let Some(path) = names.removed_file(inode) {
                tear::revert(&open_to_write(&path)?, contents, rng)?;
            }
        }
        names.restore(|path, restored| effect.losses.push(restored.describe(&shown(&self.root, path))))
    }
}

/// Returns a path for a sentence: relative to the data folder, if it is inside.
fn shown(root: &Path, path: &Path) -> String {
    path.strip_prefix(root).unwrap_or(path).display().to_string()
}

impl Begun {
    /// The name whose entry the call removes or replaces.
    fn removed(&self) -> Option<&Name> {
        let inode = |name: &Option<Name>| name.as_ref()?.entry.as_ref().map(Inode::of);
        match self.change {
            Change::Remove(_) => self.from.as_ref(),
            Change::Rename { is_exchange: false, .. } if inode(&self.from) != inode(&self.to) => {
                self.to.as_ref()
            }
            _ => None,
        }
    }

    /// The name whose entry the call moves out of the data folder.
    const fn moved_out(&self) -> Option<&Name> {
        match self.change {
            Change::Rename { to: None, .. } => self.from.as_ref(),
            Change::Rename { from: None, is_exchange: true, .. } => self.to.as_ref(),
            _ => None,
        }
    }
}
