//! The difference between the names that a node sees, and the names on the disk.
//!
//! Each folder notes what its changed names referred to at its latest sync. A removed file that such a name refers to
//! gets a link in the *attic*, a folder beside the data folder. So it can return with its inode, mode and times.
//!
//! The attic of n1 is `n1.removed`. The link stays until the file's folder is synced, and a node can see it in `st_nlink`.
//!
//! If the old name of a rename was durable, a sync of either folder makes the new one durable. A rename out of the data
//! folder is durable at once, with all names in the old folder. If it moves a folder, all names in the data folder become
//! durable.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ffi::OsString;
use std::fs::{self, File, Metadata, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{io, mem};

use super::file::{Inode, walk};

/// See the [module](self).
pub(super) struct Names {
    root: PathBuf,
    attic: PathBuf,
    /// The ids of the folders that exist. The inode of a removed folder can be reused, its id cannot.
    ids: HashMap<Inode, FolderId>,
    next_id: FolderId,
    folders: HashMap<FolderId, Folder>,
    /// The number of changed names that referred to each entry at their latest sync.
    references: HashMap<Entry, usize>,
    /// The number of changed names in all folders.
    changes: usize,
}

type FolderId = u64;

/// What a name refers to.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Entry {
    /// Anything but a folder.
    File(Inode),
    Folder(FolderId),
}

struct Folder {
    /// The changed names, each with its entry at the latest sync.
    synced: BTreeMap<OsString, Option<Entry>>,
    synced_time: SystemTime,
    /// The folders that a sync of this one makes durable, too.
    tied: BTreeSet<FolderId>,
    permissions: Permissions,
    is_removed: bool,
}

/// A name in the data folder, before a call changes it.
pub(super) struct Name {
    pub(super) path: PathBuf,
    folder: Metadata,
    /// What it refers to.
    pub(super) entry: Option<Metadata>,
}

impl Name {
    /// Returns `None` if its folder does not exist.
    pub(super) fn look_up(path: &Path) -> Option<Self> {
        let folder = fs::metadata(path.parent()?).ok()?;
        Some(Self { path: path.to_owned(), folder, entry: fs::symlink_metadata(path).ok() })
    }

    fn last_part(&self) -> OsString {
        self.path.file_name().unwrap_or_default().to_owned()
    }
}

impl Names {
    pub(super) fn new(root: &Path) -> Self {
        Self {
            root: root.to_owned(),
            attic: root.with_extension("removed"),
            ids: HashMap::new(),
            next_id: 0,
            folders: HashMap::new(),
            references: HashMap::new(),
            changes: 0,
        }
    }

    /// The number of names and folders that this state has.
    pub(super) fn len(&self) -> usize {
        self.changes + self.folders.len()
    }

    /// Links a file that is about to lose this name into the attic, if it can return. Returns the link if it is new.
    pub(super) fn preserve(&mut self, name: &Name) -> io::Result<Option<PathBuf>> {
        let Some(entry @ Entry::File(_)) = self.entry(name.entry.as_ref())? else { return Ok(None) };
        let link = self.place_in_attic(entry);
        if !self.has_synced_name(name, entry) || link.symlink_metadata().is_ok() {
            return Ok(None);
        }
        fs::create_dir_all(&self.attic)?;
        fs::hard_link(&name.path, &link)?;
        Ok(Some(link))
    }

    /// Notes that a name refers to a new folder, whose inode may have belonged to another one.
    pub(super) fn note_new_folder(&mut self, folder: &Metadata) {
        self.ids.remove(&Inode::of(folder));
    }

    /// Notes that a name has changed.
    pub(super) fn note_change(&mut self, name: &Name) -> io::Result<()> {
        let entry = self.entry(name.entry.as_ref())?;
        let folder = self.folder(&name.folder)?.1;
        if folder.synced.is_empty() {
            folder.synced_time = name.folder.modified()?;
        }

        match folder.synced.get(&name.last_part()) {
            // A temporary file has come and gone.
            Some(None) if name.path.symlink_metadata().is_err() => {
                folder.synced.remove(&name.last_part());
                self.changes -= 1;
            }
            Some(_) => {}
            None => {
                folder.synced.insert(name.last_part(), entry);
                self.changes += 1;
                if let Some(entry) = entry {
                    *self.references.entry(entry).or_default() += 1;
                }
            }
        }
        Ok(())
    }

    /// Notes that an entry has moved from one name to another, after [`note_change`](Self::note_change) for both.
    ///
    /// A rename is atomic, so an entry with a synced name must keep one of the two. A sync of either folder therefore
    /// covers the other one, and the path to the new name.
    pub(super) fn note_move(&mut self, from: &Name, to: &Name) -> io::Result<()> {
        let (source, target) = (self.folder(&from.folder)?.0, self.folder(&to.folder)?.0);
        // Even a new folder can contain entries with synced names.
        let can_be_lost = match self.entry(from.entry.as_ref())? {
            Some(file @ Entry::File(_)) => self.references.contains_key(&file),
            entry => entry.is_some(),
        };
        if source == target || !can_be_lost {
            return Ok(());
        }

        self.folder(&from.folder)?.1.tied.insert(target);
        let mut tied = vec![source];
        let root = self.root.clone();
        for ancestor in to.path.ancestors().skip(1).take_while(|&ancestor| ancestor != root) {
            if let Some(name) = Name::look_up(ancestor).filter(|name| self.is_changed(name)) {
                tied.push(self.folder(&name.folder)?.0);
            }
        }
        self.folder(&to.folder)?.1.tied.extend(tied);
        Ok(())
    }

    /// Notes that a folder was removed or replaced, after [`note_change`](Self::note_change) for its name.
    pub(super) fn note_removed_folder(&mut self, metadata: &Metadata) -> io::Result<Vec<Inode>> {
        let (id, folder) = self.folder(metadata)?;
        folder.is_removed = true;
        folder.permissions = metadata.permissions();
        self.ids.remove(&Inode::of(metadata));
        if self.references.contains_key(&Entry::Folder(id)) {
            Ok(Vec::new())
        } else {
            self.sync_ids(vec![id])
        }
    }

    /// Makes the names in a folder durable. Returns the removed files that cannot return any more.
    pub(super) fn sync(&mut self, folder: &Metadata) -> io::Result<Vec<Inode>> {
        self.sync_ids(Vec::from_iter(self.ids.get(&Inode::of(folder)).copied()))
    }

    /// Makes all names durable.
    pub(super) fn sync_all(&mut self) -> io::Result<Vec<Inode>> {
        self.sync_ids(self.folders.keys().copied().collect())
    }

    fn sync_ids(&mut self, mut ids: Vec<FolderId>) -> io::Result<Vec<Inode>> {
        let mut gone = Vec::new();
        while let Some(id) = ids.pop() {
            let Some(folder) = self.folders.get_mut(&id) else { continue };
            let synced = mem::take(&mut folder.synced);
            ids.extend(mem::take(&mut folder.tied));
            if folder.is_removed && !self.references.contains_key(&Entry::Folder(id)) {
                self.folders.remove(&id);
            }

            self.changes -= synced.len();
            for entry in synced.into_values().flatten() {
                match self.release(entry) {
                    Some(Entry::File(inode)) if self.remove_from_attic(entry)? => gone.push(inode),
                    Some(Entry::Folder(id)) if self.folders[&id].is_removed => ids.push(id),
                    _ => {}
                }
            }
        }
        Ok(gone)
    }

    /// Drops a reference to an entry. Returns the entry if that was the last one.
    fn release(&mut self, entry: Entry) -> Option<Entry> {
        let count = self.references.get_mut(&entry)?;
        *count -= 1;
        if *count > 0 {
            return None;
        }
        self.references.remove_entry(&entry).map(|(entry, _)| entry)
    }

    /// Removes the link of a file from the attic. Returns whether it was the last link of the file.
    fn remove_from_attic(&self, file: Entry) -> io::Result<bool> {
        let link = self.place_in_attic(file);
        let Ok(metadata) = link.symlink_metadata() else { return Ok(false) };
        fs::remove_file(link)?;
        Ok(metadata.nlink() == 1)
    }

    /// The path of a removed file that can return.
    pub(super) fn removed_file(&self, inode: Inode) -> Option<PathBuf> {
        Some(self.place_in_attic(Entry::File(inode)))
            .filter(|link| link.symlink_metadata().is_ok_and(|file| Inode::of(&file) == inode))
    }

    pub(super) fn attic(&self) -> &Path {
        &self.attic
    }

    /// Gives each folder the names that it had at its latest sync. Passes each change to `report`, with its path.
    pub(super) fn restore(&mut self, mut report: impl FnMut(&Path, Restored)) -> io::Result<()> {
        fs::create_dir_all(&self.attic)?;
        // A folder moves only after its contents, so that their paths are still valid.
        let below = walk(&self.root)?.into_iter().filter(|(_, metadata)| metadata.is_dir());
        let root = (self.root.clone(), fs::metadata(&self.root)?);
        for (path, metadata) in below.rev().chain([root]) {
            self.remove_unsynced(&path, &metadata, &mut report)?;
        }
        self.add_synced(&self.root.clone(), &mut report)
    }

    /// Moves the entries of the unsynced names of a folder to the attic.
    fn remove_unsynced(
        &mut self,
        path: &Path,
        metadata: &Metadata,
        report: &mut impl FnMut(&Path, Restored),
    ) -> io::Result<()> {
        const OWNER_MAY_CHANGE: u32 = 0o700;

        let Some(folder) = self.ids.get(&Inode::of(metadata)).and_then(|id| self.folders.get_mut(id)) else {
            return Ok(());
        };
        folder.permissions = metadata.permissions();
        fs::set_permissions(path, Permissions::from_mode(metadata.mode() | OWNER_MAY_CHANGE))?;

        for (name, synced) in folder.synced.clone() {
            let path = path.join(name);
            let present = self.entry(path.symlink_metadata().ok().as_ref())?;
            let Some(present) = present.filter(|&present| Some(present) != synced) else { continue };

            let place = self.place_in_attic(present);
            // `rename` does nothing if both names are links of one file.
            if place.symlink_metadata().is_ok() {
                fs::remove_file(&path)?;
            } else {
                fs::rename(&path, place)?;
            }
            if synced.is_none() {
                report(&path, Restored { is_folder: matches!(present, Entry::Folder(_)), exists: false });
            }
        }
        Ok(())
    }

    /// Adds the missing synced names to a folder and to all folders below it.
    fn add_synced(&mut self, path: &Path, report: &mut impl FnMut(&Path, Restored)) -> io::Result<()> {
        let id = self.ids.get(&Inode::of(&fs::metadata(path)?));
        let folder = id.and_then(|id| self.folders.remove(id));

        for (name, &synced) in folder.iter().flat_map(|folder| &folder.synced) {
            let path = path.join(name);
            if let (Some(entry), Err(_)) = (synced, path.symlink_metadata()) {
                self.bring_back(entry, &path)?;
                report(&path, Restored { is_folder: matches!(entry, Entry::Folder(_)), exists: true });
            }
        }

        let mut entries = fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()?;
        entries.sort_by_cached_key(fs::DirEntry::file_name);
        for entry in entries {
            if entry.file_type()?.is_dir() {
                self.add_synced(&entry.path(), report)?;
            }
        }

        let Some(folder) = folder else { return Ok(()) };
        if folder.is_removed || !folder.synced.is_empty() {
            File::open(path)?.set_modified(folder.synced_time)?;
        }
        fs::set_permissions(path, folder.permissions)
    }

    fn bring_back(&mut self, entry: Entry, path: &Path) -> io::Result<()> {
        match entry {
            Entry::File(_) => fs::hard_link(self.place_in_attic(entry), path),
            Entry::Folder(id) if self.folders.get(&id).is_some_and(|folder| folder.is_removed) => {
                fs::create_dir(path)?;
                self.ids.insert(Inode::of(&fs::metadata(path)?), id);
                Ok(())
            }
            Entry::Folder(_) => fs::rename(self.place_in_attic(entry), path),
        }
    }

    fn is_changed(&self, name: &Name) -> bool {
        let folder = self.ids.get(&Inode::of(&name.folder)).and_then(|id| self.folders.get(id));
        folder.is_some_and(|folder| folder.synced.contains_key(&name.last_part()))
    }

    /// Whether the entry of a name has this name on the disk, or another one that has changed.
    fn has_synced_name(&self, name: &Name, entry: Entry) -> bool {
        !self.is_changed(name) || self.references.contains_key(&entry)
    }

    fn entry(&mut self, metadata: Option<&Metadata>) -> io::Result<Option<Entry>> {
        Ok(match metadata {
            Some(folder) if folder.is_dir() => Some(Entry::Folder(self.folder(folder)?.0)),
            file => file.map(|file| Entry::File(Inode::of(file))),
        })
    }

    /// Returns the id and the state of a folder. A folder without a state has only synced names.
    fn folder(&mut self, metadata: &Metadata) -> io::Result<(FolderId, &mut Folder)> {
        let id = *self.ids.entry(Inode::of(metadata)).or_insert_with(|| {
            self.next_id += 1;
            self.next_id
        });
        let synced_time = metadata.modified()?;
        let folder = self.folders.entry(id).or_insert_with(|| Folder {
            synced: BTreeMap::new(),
            synced_time,
            tied: BTreeSet::new(),
            permissions: metadata.permissions(),
            is_removed: false,
        });
        Ok((id, folder))
    }

    fn place_in_attic(&self, entry: Entry) -> PathBuf {
        self.attic.join(match entry {
            Entry::File(inode) => format!("file-{}", inode.number),
            Entry::Folder(id) => format!("folder-{id}"),
        })
    }
}

impl Drop for Names {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.attic);
    }
}

/// The state of a name that a power loss has changed.
#[derive(Clone, Copy)]
pub(super) struct Restored {
    is_folder: bool,
    exists: bool,
}

impl Restored {
    pub(super) fn describe(self, name: &str) -> String {
        let (kind, parent) = if self.is_folder { ("folder", "parent") } else { ("file", "folder") };
        let state =
            if self.exists { format!("is the earlier {kind} of this name") } else { "is gone".to_owned() };
        format!("the {kind} {name} {state}, because its {parent} was not synced")
    }
}
