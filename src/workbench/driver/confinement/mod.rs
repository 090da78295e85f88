//! Confines the processes of a submission: their variables, files, sockets and memory.
//!
//! A namespace and the adoption of orphans hold for a whole process. So a process confines only one submission.

mod go_cache;
#[cfg_attr(
    not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))),
    path = "no_kernel.rs"
)]
mod kernel;
mod permissions;
mod readable;
mod refusal;

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{env, io};

use self::kernel::Watch;
pub(crate) use self::permissions::{Limits, Network, Permissions};
use self::readable::Readable;
use super::processes::Ending;
use crate::workbench::starter;
use crate::workbench::text::flag::UNCONFINED;
use crate::workbench::text::format::with_path;

/// The variables that each submission gets, apart from `LC_*`. They name the user, the locale and installed languages.
const VARIABLES: &str = "PATH HOME USER LANG TZ LD_LIBRARY_PATH VIRTUAL_ENV PYTHONPATH PYTHONHOME PYTHONUSERBASE \
    PYENV_ROOT PYENV_VERSION NODE_PATH GEM_HOME GEM_PATH RUBYLIB RBENV_ROOT RBENV_VERSION JAVA_HOME CLASSPATH GOROOT GOPATH \
    GOMODCACHE CARGO_HOME RUSTUP_HOME RUSTUP_TOOLCHAIN ASDF_DATA_DIR";

/// See the [module](self). Dropping it ends the submission's processes, and removes its temporary folder.
pub(crate) struct Confinement {
    /// The name of the submission.
    pub(crate) name: String,
    variables: BTreeMap<OsString, OsString>,
    /// `None` with `--unconfined`. It precedes `temporary`, so that the processes end before their folder is removed.
    guard: Option<Guard>,
    temporary: Temporary,
}

/// What the kernel enforces.
struct Guard {
    folder: PathBuf,
    program: PathBuf,
    readable: Arc<Readable>,
    network: Network,
    watch: Watch,
}

/// A private folder that is removed at the end.
struct Temporary(PathBuf);

/// Checks that this system can confine a process. Returns what its kernel leaves open.
pub(crate) fn check() -> io::Result<Vec<&'static str>> {
    kernel::lacks().map_err(|error| {
        io::Error::other(format!(
            "this system cannot confine submissions: {error}; pass {UNCONFINED} to let them read and change all your files"
        ))
    })
}

impl Confinement {
    /// Prepares the confinement. This process must have only one thread, because it can enter a namespace.
    pub(crate) fn begin(permissions: Permissions) -> io::Result<Self> {
        let Permissions { name, folder, network, limits, .. } = permissions.clone();
        // The length of `TMPDIR` differs between shells, and a length can change a test in virtual time.
        let temporary = Temporary::new(Path::new("/tmp")).or_else(|_| Temporary::new(&env::temp_dir()))?;
        let variables = variables(&permissions.variables, &temporary.0);
        let go_cache = go_cache::share(&permissions, &variables);
        if permissions.is_unconfined {
            return Ok(Self { name, variables, guard: None, temporary });
        }

        let readable = Arc::new(Readable::new(&permissions, go_cache)?);
        if network == Network::Own {
            kernel::enter_own_network()?;
        }
        let program = folder.join(permissions.program);
        let guard = Guard { folder, program, readable, network, watch: Watch::start(limits)? };
        Ok(Self { name, variables, guard: Some(guard), temporary })
    }

    /// Runs a test on this thread, and confines its nodes. Their data folders are below `data`, and their stderr is in `logs`.
    pub(super) fn test(
        &self,
        data: &Path,
        logs: &Path,
        run: impl FnOnce() -> io::Result<Ending>,
    ) -> io::Result<Ending> {
        fs::create_dir_all(data).map_err(with_path(data))?;
        let mut ending = self.run(Some(data), run)?;
        ending
            .hints
            .extend(self.explain_refusal(&(ending.last_words.join("\n") + &refusal::ends_of_logs(logs))));
        Ok(ending)
    }

    /// Calls `run`, and confines the processes that it starts on this thread. They can also write in `data`.
    ///
    /// # Errors
    /// Those of `run`, or the limit that the submission has exceeded.
    pub(crate) fn run<T>(&self, data: Option<&Path>, run: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let variables = self.variables.clone();
        let Some(guard) = &self.guard else { return starter::with(variables, || Ok(()), drop, run) };

        let own = [&*guard.folder, &self.temporary.0];
        let writable: Vec<_> = own.into_iter().chain(data).map(PathBuf::from).collect();
        let (readable, network) = (Arc::clone(&guard.readable), guard.network);
        let restrict =
            move || kernel::restrict_thread(&writable, &readable.paths, readable.has_shared_memory, network);
        let result = starter::with(variables, restrict, guard.watch.node_counter(), run);
        if let Some(excess) = guard.watch.excess() {
            return Err(io::Error::other(excess));
        }
        result.map_err(|error| {
            match refusal::of_start(&error, &guard.program, &guard.folder, &guard.readable) {
                Some(hint) => io::Error::other(format!("the program cannot be started: {hint}")),
                None => error,
            }
        })
    }

    /// Returns a hint if the stderr of a submission names a file that it cannot read.
    pub(crate) fn explain_refusal(&self, stderr: &str) -> Option<String> {
        let Guard { folder, readable, .. } = self.guard.as_ref()?;
        refusal::of_stderr(stderr, folder, readable)
    }
}

fn variables(passed: &[String], temporary: &Path) -> BTreeMap<OsString, OsString> {
    let is_passed = |name: &str| {
        name.starts_with("LC_")
            || VARIABLES.split(' ').chain(passed.iter().map(String::as_str)).any(|passed| passed == name)
    };
    let mut variables: BTreeMap<_, _> =
        env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_passed)).collect();

    variables.insert("TMPDIR".into(), temporary.into());
    variables.insert(go_cache::VARIABLE.into(), temporary.join("go-build").into());
    // Java ignores `TMPDIR`.
    let java = variables.entry("JAVA_TOOL_OPTIONS".into()).or_default();
    java.extend([OsStr::new(" -Djava.io.tmpdir="), temporary.as_os_str()]);
    variables
}

impl Temporary {
    fn new(parent: &Path) -> io::Result<Self> {
        let parent = parent.canonicalize().map_err(with_path(parent))?;
        let path = parent.join(format!("messenger-grade-{:016x}", fastrand::u64(..)));
        DirBuilder::new().mode(0o700).create(&path).map_err(with_path(&path))?;
        Ok(Self(path))
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}
