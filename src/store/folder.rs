//! A log in a folder, stored in an embedded database.
//!
//! The database is redb: one file, one crate, durable transactions, and a lock on the file.
//!
//! After a kill, redb cannot distinguish a damaged last commit from an unfinished one, and drops it without an error.

use std::fs::{self, File, TryLockError};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use log::warn;
use redb::{Database, DatabaseError};

use super::backend::{Store, StoreError, TakeRecord};
use super::record::{BadRecord, Records};
use super::tables::{self, ReadError, VERSION};

/// The log's file in the folder.
const FILE: &str = "log.redb";

/// The file that stores when the log's file was created, in nanoseconds since 1970: see [`Folder::claim`].
const ORIGINAL: &str = "log.redb.created";

/// The name of the log's file until the database is complete. If the node is killed before that, this file remains. It has
/// no acknowledged records.
const UNFINISHED: &str = "log.redb.begun";

/// The file is compacted if it exceeds the log's length times this factor, plus [`SPARE_BYTES`]. redb doubles a full file.
const GROWTH_MAX: u64 = 3;

const SPARE_BYTES: u64 = 4 << 20;

/// A log is read only once, so redb's default cache of 1 GiB would waste memory.
const CACHE_BYTES: usize = 16 << 20;

/// A log in a folder.
#[doc(hidden)]
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    /// `None` until the first commit creates the database.
    database: Option<Database>,
    /// Whether the database certainly has the current format.
    is_migrated: bool,
}

impl Folder {
    /// Opens the log in a folder. Creates the folder if necessary.
    ///
    /// # Errors
    /// If the folder cannot be created, or the log is damaged or open in another process.
    pub fn open(path: &Path) -> Result<Self, StoreError> {
        let mut folder = Self { path: path.to_owned(), database: None, is_migrated: false };
        create_folder(path, |parent| File::open(parent)?.sync_all()).map_err(|error| folder.io(error))?;

        let file = path.join(FILE);
        // `exists` returns `false` after an error, and the node would start without its data.
        if file.try_exists().map_err(|error| folder.io(error))? {
            folder.database = Some(folder.catch_damage(|| folder.open_database(&file))?);
        }
        Ok(folder)
    }

    /// Opens an existing database, and verifies its checksums.
    fn open_database(&self, file: &Path) -> Result<Database, StoreError> {
        let database = Database::builder().set_cache_size(CACHE_BYTES).open(file);
        let mut database = database.map_err(|error| self.open_error(error))?;
        match database.check_integrity() {
            Ok(true) => Ok(database),
            Ok(false) => Err(self.damaged("its checksums are wrong".to_owned())),
            Err(error) => Err(self.open_error(error)),
        }
    }

    /// Runs code that reads the database, which can panic if the file is damaged.
    fn catch_damage<T>(&self, read: impl FnOnce() -> Result<T, StoreError>) -> Result<T, StoreError> {
        catch_unwind(AssertUnwindSafe(read))
            .unwrap_or_else(|_| Err(self.damaged("log.redb is not a valid database".to_owned())))
    }

    fn io(&self, error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> StoreError {
        StoreError::Io { folder: self.path.clone(), error: error.into() }
    }

    fn damaged(&self, what: String) -> StoreError {
        StoreError::Damaged { folder: self.path.clone(), what }
    }

    pub(crate) fn bad_record(&self, number: u64, error: BadRecord) -> StoreError {
        StoreError::Record { folder: self.path.clone(), number, error }
    }

    fn read_error(&self, error: ReadError) -> StoreError {
        match error {
            ReadError::Database(error) => self.database_error(error),
            ReadError::UnknownVersion(version) => {
                self.io(format!("unknown format: found version {version}, expected 1 or {VERSION}"))
            }
            ReadError::Damaged(what) => self.damaged(what),
            ReadError::Record(number, error) => self.bad_record(number, error),
        }
    }

    fn database_error(&self, error: redb::Error) -> StoreError {
        match error {
            // Show the system's error, such as a full disk, without redb's prefix.
            redb::Error::Io(error) => self.io(error),
            error => self.io(error),
        }
    }

    /// Converts an error from opening the database.
    fn open_error(&self, error: DatabaseError) -> StoreError {
        match error {
            DatabaseError::DatabaseAlreadyOpen => self.io("another process has its log open"),
            DatabaseError::Storage(redb::StorageError::Corrupted(what)) => self.damaged(what),
            // The file has no header of a database.
            DatabaseError::Storage(redb::StorageError::Io(error))
                if error.kind() == std::io::ErrorKind::InvalidData =>
            {
                self.damaged(error.to_string())
            }
            error => self.io(error),
        }
    }

    /// Marks the folder as the original, and detects a copy.
    ///
    /// The mark is a file with the creation time of the log's file. In a copy, the log's file has another creation time. If
    /// the file system does not store this time, copies are not detected.
    ///
    /// # Errors
    /// If the folder is a copy and the node does not accept copies.
    pub fn claim(&self, accepts_copies: bool) -> Result<(), StoreError> {
        let created = fs::metadata(self.path.join(FILE)).and_then(|file| file.created());
        let Ok(created) = created else { return Ok(()) };
        let created = created.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();

        let mark = self.path.join(ORIGINAL);
        let marked = fs::read_to_string(&mark).ok().and_then(|text| text.trim().parse().ok());
        if marked == Some(created) {
            return Ok(());
        }
        if marked.is_some() && !accepts_copies {
            return Err(StoreError::Copy { folder: self.path.clone(), mark: ORIGINAL });
        }
        fs::write(mark, format!("{created}\n")).map_err(|error| self.io(error))
    }

    /// Rewrites a log of an earlier version, and shrinks its file.
    fn migrate(&mut self) -> Result<(), StoreError> {
        if self.is_migrated {
            return Ok(());
        }
        let Some(database) = &self.database else { return Ok(()) };

        let length =
            self.catch_damage(|| tables::migrate(database).map_err(|error| self.read_error(error)))?;
        self.is_migrated = true;
        self.shrink(length);
        Ok(())
    }

    /// Compacts the file if it is much longer than the log. The records are durable already, so an error is only logged.
    fn shrink(&mut self, log_length: u64) {
        let limit = GROWTH_MAX * log_length + SPARE_BYTES;
        if fs::metadata(self.path.join(FILE)).is_ok_and(|file| file.len() > limit)
            && let Some(database) = &mut self.database
            && let Err(error) = database.compact()
        {
            warn!("data folder {}: {FILE} cannot be compacted: {error}", self.path.display());
        }
    }

    /// Creates the database under another name, and renames the complete file. So a kill leaves no damaged log.
    fn create(&self) -> Result<Database, redb::Error> {
        let unfinished = self.path.join(UNFINISHED);
        let log = self.path.join(FILE);

        let file = File::options().create(true).truncate(false).read(true).write(true).open(&unfinished)?;
        // The lock stays with the file when it is renamed.
        if matches!(file.try_lock(), Err(TryLockError::WouldBlock)) || log.try_exists()? {
            return Err(redb::Error::DatabaseAlreadyOpen);
        }

        file.set_len(0)?;
        let database = Database::builder().set_cache_size(CACHE_BYTES).create_file(file)?;

        fs::rename(unfinished, log)?;
        File::open(&self.path)?.sync_all()?;
        Ok(database)
    }

    /// Commits records, and returns the length of the log in bytes.
    fn append(&mut self, records: &Records) -> Result<u64, redb::Error> {
        if let Some(database) = &self.database {
            return tables::write(database, records, records.replaces());
        }

        let database = self.create()?;
        // The log works without the mark, and the next start writes it, so an error is ignored.
        let _ = self.claim(true);
        tables::write(self.database.insert(database), records, true)
    }
}

/// Creates a folder, and syncs the parent of each new folder. Without that, a crash of the machine could lose the folder.
fn create_folder(path: &Path, sync: impl Fn(&Path) -> io::Result<()>) -> io::Result<()> {
    let new: Vec<&Path> = path.ancestors().take_while(|folder| !folder.exists()).collect();
    fs::create_dir_all(path)?;

    for parent in new.iter().filter_map(|folder| folder.parent()) {
        // The parent of a relative path can be empty.
        let parent = if parent.as_os_str().is_empty() { Path::new(".") } else { parent };
        sync(parent)?;
    }
    Ok(())
}

impl Store for Folder {
    fn recover(&mut self, take: TakeRecord<'_>) -> Result<(), StoreError> {
        let Some(database) = &self.database else { return Ok(()) };
        self.catch_damage(|| tables::read(database, take).map_err(|error| self.read_error(error)))?;
        self.migrate()
    }

    fn commit(&mut self, records: &Records) -> Result<(), StoreError> {
        self.migrate()?;
        let length = self.append(records).map_err(|error| self.database_error(error))?;
        self.shrink(length);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    fn folder(name: &str) -> PathBuf {
        let path = std::env::temp_dir().join(format!("messenger-store-{name}-{}", std::process::id()));
        let _ = fs::remove_dir_all(&path);
        path
    }

    #[test]
    fn an_unknown_version_is_refused() {
        let path = folder("version");
        let mut store = Folder::open(&path).unwrap();
        store.commit(&Records::default()).unwrap();
        let transaction = store.database.as_ref().unwrap().begin_write().unwrap();
        transaction.open_table(tables::FORMAT).unwrap().insert((), 3).unwrap();
        transaction.commit().unwrap();
        let error = store.recover(&mut |_| Ok(())).unwrap_err().to_string();
        assert!(error.ends_with("unknown format: found version 3, expected 1 or 2"), "{error}");
        fs::remove_dir_all(&path).unwrap();
    }

    #[test]
    fn the_parents_of_new_folders_are_synced() {
        let path = folder("parents");
        let synced = RefCell::new(Vec::new());
        let sync = |parent: &Path| {
            synced.borrow_mut().push(parent.to_owned());
            Ok(())
        };
        create_folder(&path.join("a/b"), sync).unwrap();
        create_folder(&path.join("a/b"), sync).unwrap();
        assert_eq!(synced.into_inner(), [&path.join("a"), &path, path.parent().unwrap()]);
        fs::remove_dir_all(&path).unwrap();
    }
}
