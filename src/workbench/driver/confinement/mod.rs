//! The variables and the files that the processes of a submission get.

#[cfg_attr(not(target_os = "linux"), path = "no_landlock.rs")]
mod rules;

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::{env, fs, io, thread};

use serde::{Deserialize, Serialize};

use crate::workbench::starter;
use crate::workbench::text::format::with_path;

/// The variables that each submission gets, apart from `LC_*`. They name the user, the locale and installed languages.
const VARIABLES: &str = "PATH HOME USER LANG TZ LD_LIBRARY_PATH VIRTUAL_ENV PYTHONPATH PYTHONHOME PYTHONUSERBASE \
    PYENV_ROOT PYENV_VERSION NODE_PATH GEM_HOME GEM_PATH RUBYLIB RBENV_ROOT RBENV_VERSION JAVA_HOME CLASSPATH GOROOT GOPATH \
    GOMODCACHE CARGO_HOME RUSTUP_HOME RUSTUP_TOOLCHAIN ASDF_DATA_DIR";

/// The name of Go's build cache in the temporary folder.
pub(crate) const GO_CACHE: &str = "go-build";

/// See the [module](self). A grade passes it to its tests as JSON, in which only an `OsString` can hold each path.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Confinement {
    /// The names of further variables to pass.
    pub(crate) passed: Vec<String>,
    pub(crate) folder: OsString,
    pub(crate) temporary: OsString,
    /// The canonical paths that cannot be read, apart from the writable folders in them. `None` leaves all files open.
    pub(crate) hidden: Option<Vec<OsString>>,
}

impl Confinement {
    /// Checks that this system can confine the files of a process.
    pub(crate) fn check() -> io::Result<()> {
        let trial = thread::Builder::new().spawn(|| rules::restrict_thread(&[], &[Path::new("/").into()]))?;
        trial.join().expect("the trial does not panic")
    }

    pub(crate) fn read(file: &Path) -> io::Result<Self> {
        Ok(serde_json::from_slice(&fs::read(file).map_err(with_path(file))?)?)
    }

    /// Runs a test on this thread, and confines its nodes. Their data folders are below `data`.
    pub(super) fn test<T>(&self, data: &Path, run: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        fs::create_dir_all(data).map_err(with_path(data))?;
        self.confine(Some(data), usize::MAX, run)
    }

    /// Runs a conversation on this thread, and confines its process.
    pub(crate) fn conversation<T>(&self, run: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        // The process can send signals to the thread that has started it, which belongs to the whole grade.
        self.confine(None, 1, run)
    }

    fn confine<T>(
        &self,
        data: Option<&Path>,
        starts_max: usize,
        run: impl FnOnce() -> io::Result<T>,
    ) -> io::Result<T> {
        let own = [&self.folder, &self.temporary].map(Path::new);
        let writable: Vec<_> = own.into_iter().chain(data).map(PathBuf::from).collect();
        let hidden = self.hidden.clone();
        let restrict = move || hidden.map_or(Ok(()), |hidden| rules::restrict_thread(&writable, &hidden));
        starter::with(self.variables(), restrict, starts_max, run)
    }

    fn variables(&self) -> BTreeMap<OsString, OsString> {
        let is_passed = |name: &str| {
            name.starts_with("LC_")
                || VARIABLES
                    .split(' ')
                    .chain(self.passed.iter().map(String::as_str))
                    .any(|passed| passed == name)
        };
        let mut variables: BTreeMap<_, _> =
            env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_passed)).collect();

        variables.insert("TMPDIR".into(), self.temporary.clone());
        variables.insert("GOCACHE".into(), Path::new(&self.temporary).join(GO_CACHE).into());
        // Java ignores `TMPDIR`.
        let java = variables.entry("JAVA_TOOL_OPTIONS".into()).or_default();
        java.extend([OsStr::new(" -Djava.io.tmpdir="), &self.temporary]);
        variables
    }
}
