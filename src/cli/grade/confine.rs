//! Decides what each submission of a class can read and write, and provides its temporary folders.

use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::{DirBuilderExt as _, symlink};
use std::path::{Path, PathBuf};
use std::{env, io};

use super::args::GradeArgs;
use super::submission::Submission;
use crate::cli::print::terminal::invalid;
use crate::cli::store::SUBMISSIONS;
use crate::workbench::driver::confinement::{Confinement, GO_CACHE};
use crate::workbench::report::html::GRADES_PAGE;
use crate::workbench::text::flag::UNCONFINED;
use crate::workbench::text::format::with_path;

/// Maximum levels of subfolders that are searched for Go code.
const GO_DEPTH_MAX: usize = 3;

/// What the confinements of all submissions share.
pub(super) struct Class {
    passed: Vec<String>,
    /// See [`Confinement::hidden`].
    hidden: Option<Vec<OsString>>,
    /// Holds the temporary folders of all submissions.
    root: Temporary,
}

/// The confinement of one task of one submission. Dropping it removes the temporary folder.
pub(super) struct Confined {
    pub(super) confinement: Confinement,
    /// The confinement as JSON, for the processes of tests.
    pub(super) file: PathBuf,
    _folder: Temporary,
}

/// A private folder that is removed at the end. Its name has a fixed length, because that can change a test in virtual time.
struct Temporary(PathBuf);

/// Refuses a grade whose submissions this system cannot confine.
pub(super) fn check(args: &GradeArgs) -> io::Result<()> {
    if args.unconfined {
        return Ok(());
    }
    Confinement::check().map_err(|error| {
        invalid(format!(
            "this system cannot confine submissions: {error}; pass {UNCONFINED} to let them read and change all your files"
        ))
    })
}

impl Class {
    /// `parent` is the folder of `--submissions`. The store must exist.
    pub(super) fn new(args: &GradeArgs, parent: &Path, submissions: &[Submission]) -> io::Result<Self> {
        // The length of `TMPDIR` differs between shells.
        let root = Temporary::new(Path::new("/tmp"), "messenger-grade-")
            .or_else(|_| Temporary::new(&env::temp_dir(), "messenger-grade-"))?;

        let store = canonical(&args.output.store.path)?;
        // A store that contains the class is a folder with other files too.
        let mut hidden = if canonical(parent)?.starts_with(&store) {
            vec![store.join(SUBMISSIONS), store.join(GRADES_PAGE)]
        } else {
            vec![store]
        };
        hidden.push(root.0.clone());
        // The folder of the reports can be a link, and the files of results can be missing.
        let results = [&args.csv, &args.output.junit].into_iter().flatten().filter(|file| file.is_file());
        let reports = args.output.store.path.join(SUBMISSIONS);
        hidden.extend(results.chain([&reports]).flat_map(|path| path.canonicalize()));
        for folder in submissions.iter().filter_map(|submission| submission.folder.as_deref()) {
            hidden.push(canonical(folder)?);
        }

        let hidden = (!args.unconfined).then(|| hidden.into_iter().map(OsString::from).collect());
        Ok(Self { passed: args.pass_env.clone(), hidden, root })
    }

    /// Prepares one task of the submission in this folder.
    pub(super) fn confine(&self, folder: &Path) -> io::Result<Confined> {
        let folder = canonical(folder)?;
        let mut hidden = self.hidden.iter().flatten().map(Path::new);
        if let Some(inner) = hidden.find(|path| *path != folder && path.starts_with(&folder)) {
            return Err(io::Error::other(format!(
                "the submission cannot be confined: its folder contains {}; expected a folder with only its own files",
                inner.display()
            )));
        }

        let own = Temporary::new(&self.root.0, "")?;
        let (temporary, file) = (own.0.join("tmp"), own.0.join("confinement.json"));
        fs::create_dir(&temporary).map_err(with_path(&temporary))?;
        if has_go_code(&folder, GO_DEPTH_MAX) {
            // Without the entries, Go only takes longer.
            let _ = link_go_cache(&temporary.join(GO_CACHE));
        }
        let confinement = Confinement {
            passed: self.passed.clone(),
            folder: folder.into(),
            temporary: temporary.into(),
            hidden: self.hidden.clone(),
        };
        fs::write(&file, serde_json::to_vec(&confinement)?).map_err(with_path(&file))?;
        Ok(Confined { confinement, file, _folder: own })
    }
}

impl Temporary {
    fn new(parent: &Path, prefix: &str) -> io::Result<Self> {
        let path = canonical(parent)?.join(format!("{prefix}{:08x}", fastrand::u32(..)));
        DirBuilder::new().mode(0o700).create(&path).map_err(with_path(&path))?;
        Ok(Self(path))
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn canonical(path: &Path) -> io::Result<PathBuf> {
    path.canonicalize().map_err(with_path(path))
}

fn has_go_code(folder: &Path, depth: usize) -> bool {
    fs::read_dir(folder).into_iter().flatten().flatten().any(|entry| {
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            return depth > 0 && has_go_code(&path, depth - 1);
        }
        path.ends_with("go.mod") || path.extension().is_some_and(|extension| extension == "go")
    })
}

/// Fills a build cache with links to the entries of the user's one, which a submission can read but not change.
///
/// With an empty cache, `go run` compiles the standard library, which takes longer than a node has for its start.
fn link_go_cache(cache: &Path) -> io::Result<()> {
    const HOME_CACHES: &str = if cfg!(target_os = "macos") { "Library/Caches" } else { ".cache" };

    let variable = |name| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let caches = variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")?.join(HOME_CACHES)));
    let Some(source) = variable("GOCACHE").or_else(|| Some(caches?.join(GO_CACHE))) else { return Ok(()) };
    for group in fs::read_dir(source)?.flatten().filter(|group| group.path().is_dir()) {
        let links = cache.join(group.file_name());
        fs::create_dir_all(&links)?;
        for entry in fs::read_dir(group.path())?.flatten() {
            symlink(entry.path(), links.join(entry.file_name()))?;
        }
    }
    Ok(())
}
