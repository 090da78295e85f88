//! The files that a submission can read outside its own folders: the system, and the installed languages.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use super::permissions::Permissions;
use crate::workbench::search_path;

const SYSTEM: &str = "/usr /bin /sbin /lib /lib32 /lib64 /etc /var/lib/gems /nix/store /gnu/store /snap /proc \
    /sys/devices/system /sys/fs/cgroup /sys/kernel/mm";

/// The folder in which container images keep their user's project.
const SOURCES: &str = "/usr/src";

/// Levels of `/etc` in which files are hidden that only some users may read.
const SETTINGS_DEPTH: usize = 3;

/// The folder of POSIX semaphores, such as the locks of Python's `multiprocessing`.
pub(super) const SHARED_MEMORY: &str = "/dev/shm";

/// The commands on `PATH` whose installations are readable. Any other one can be a teacher's solution.
const LANGUAGES: &str = "python3 python pypy3 uv node npm deno bun ruby bundle java go cargo rustc rustup elixir erl \
    dotnet perl php bb cc bash env";

/// A folder with one of these beside `bin` or `shims` is an installation.
const PARTS_OF_INSTALLATIONS: [&str; 4] = ["lib", "libexec", "versions", "installs"];

/// Languages and their packages in the home folder.
const IN_HOME: &str = ".pyenv .rbenv .asdf .tool-versions .rustup .local/lib .local/share/gem .gem/ruby .node_modules \
    .local/share/uv/python .local/share/mise .config/mise .m2/repository go/pkg/mod .config/go/env";

/// The parts of Cargo's home without its credentials and its installed programs.
const IN_CARGO_HOME: &str = "registry git config.toml .package-cache .global-cache";

/// The variables whose folders have a language or its packages.
const VARIABLES: &str = "LD_LIBRARY_PATH VIRTUAL_ENV PYTHONPATH PYTHONHOME PYENV_ROOT NODE_PATH GEM_HOME GEM_PATH RUBYLIB \
    RBENV_ROOT JAVA_HOME CLASSPATH GOROOT GOMODCACHE RUSTUP_HOME ASDF_DATA_DIR";

/// What languages look for in each folder above a program.
const ABOVE: &str = ".python-version .ruby-version .tool-versions package.json node_modules go.mod go.sum go.work \
    Cargo.toml rust-toolchain rust-toolchain.toml .cargo/config.toml";

/// See the [module](self).
pub(super) struct Readable {
    /// Canonical files and folders without a hidden path in them.
    pub(super) paths: Vec<PathBuf>,
    /// Whether [`SHARED_MEMORY`] has no hidden path.
    pub(super) has_shared_memory: bool,
    hidden: BTreeSet<PathBuf>,
}

impl Readable {
    pub(super) fn new(permissions: &Permissions, go_cache: Option<PathBuf>) -> io::Result<Self> {
        let Permissions { folder, allowed, .. } = permissions;
        let mut hidden: BTreeSet<_> = permissions.hidden.iter().cloned().collect();
        // This program has a solution of each exercise.
        let installed = search_path::folders().into_iter().map(|folder| folder.join("messenger"));
        let own = installed.filter(|path| path.is_absolute()).chain(env::current_exe());
        hidden.extend(own.flat_map(fs::canonicalize));
        if let Some(inner) = hidden.iter().find(|path| *path != folder && path.starts_with(folder)) {
            return Err(io::Error::other(format!(
                "the submission cannot be confined: its folder contains {}; expected a folder with only its own files",
                inner.display()
            )));
        }
        add_private(Path::new("/etc"), SETTINGS_DEPTH, &mut hidden);
        hidden.retain(|path| !allowed.contains(path));

        let mut readable = Self { paths: Vec::new(), has_shared_memory: false, hidden };
        readable.has_shared_memory = !readable.has_hidden(Path::new(SHARED_MEMORY));
        let mut system = below(Path::new(""), SYSTEM).flat_map(fs::canonicalize).collect::<BTreeSet<_>>();
        if system.remove(Path::new("/usr")) {
            system.extend(entries(Path::new("/usr")).filter(|path| path != Path::new(SOURCES)));
        }
        let roots = languages(permissions).into_iter().chain(named(permissions)).chain(go_cache);
        for root in system.into_iter().chain(roots) {
            if !readable.is_hidden(&root) && !readable.contains(&root) {
                readable.add(root);
            }
        }
        for path in allowed {
            readable.add(path.clone());
        }
        Ok(readable)
    }

    pub(super) fn contains(&self, path: &Path) -> bool {
        self.paths.iter().any(|readable| path.starts_with(readable))
    }

    pub(super) fn is_hidden(&self, path: &Path) -> bool {
        path.ancestors().any(|path| self.hidden.contains(path))
    }

    fn has_hidden(&self, folder: &Path) -> bool {
        self.hidden.range(folder.to_owned()..).next().is_some_and(|path| path.starts_with(folder))
    }

    /// Adds a path without the hidden ones in it. A rule can only allow, and it applies to all that is below its folder.
    fn add(&mut self, path: PathBuf) {
        if !self.has_hidden(&path) {
            self.paths.push(path);
        } else if !self.hidden.contains(&path) {
            entries(&path).for_each(|entry| self.add(entry));
        }
    }
}

/// Returns the entries of a folder without its links, whose targets have rules of their own.
fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_type().is_ok_and(|kind| !kind.is_symlink())).map(|entry| entry.path())
}

/// Adds the paths in a folder that not all users may read.
fn add_private(folder: &Path, depth: usize, hidden: &mut BTreeSet<PathBuf>) {
    const READ_BY_OTHERS: u32 = 0o004;

    for path in entries(folder) {
        match path.metadata() {
            Ok(file) if file.mode() & READ_BY_OTHERS == 0 => drop(hidden.insert(path)),
            Ok(file) if file.is_dir() && depth > 1 => add_private(&path, depth - 1, hidden),
            _ => {}
        }
    }
}

fn below<'a>(folder: &'a Path, names: &'a str) -> impl Iterator<Item = PathBuf> + use<'a> {
    names.split(' ').map(|name| folder.join(name))
}

fn paths_in(variable: &str) -> Vec<PathBuf> {
    env::split_paths(&env::var_os(variable).unwrap_or_default()).filter(|path| path.is_absolute()).collect()
}

/// Returns the canonical paths of the installed languages and their packages.
fn languages(Permissions { folder, program, .. }: &Permissions) -> BTreeSet<PathBuf> {
    let home = paths_in("HOME").into_iter().flat_map(fs::canonicalize).next().unwrap_or_default();
    let cargo_home = paths_in("CARGO_HOME").pop().unwrap_or_else(|| home.join(".cargo"));
    let mut paths: Vec<_> = below(&home, IN_HOME).chain(below(&cargo_home, IN_CARGO_HOME)).collect();
    paths.extend(VARIABLES.split(' ').flat_map(paths_in));
    paths.extend(paths_in("GOPATH").iter().map(|path| path.join("pkg/mod")));
    paths.extend(paths_in("PYTHONUSERBASE").iter().map(|path| path.join("lib")));
    paths.extend(folder.ancestors().skip(1).flat_map(|above| below(above, ABOVE)));

    let is_installed = program.components().count() == 1 && !folder.join(program).exists();
    for commands in search_path::folders().iter().filter(|commands| commands.is_absolute()) {
        for command in below(commands, LANGUAGES).chain(is_installed.then(|| commands.join(program))) {
            paths.extend(with_installations(command, folder));
        }
    }
    if program.is_absolute() && !program.starts_with(folder) {
        paths.extend(with_installations(program.clone(), folder));
    }

    // `~/.local` has `bin` and `lib`, but also the data of other programs. A link of a submission selects nothing.
    let is_too_wide = |path: &PathBuf| home.join(".local").starts_with(path);
    let paths =
        BTreeSet::from_iter(paths).into_iter().filter(|path| path.is_absolute() && !path.starts_with(folder));
    paths.flat_map(fs::canonicalize).filter(|path| !is_too_wide(path)).collect()
}

/// Returns a command if it exists, its installation, and that of its target.
///
/// Of an installation that contains the folder `submission`, it returns only the libraries.
fn with_installations(command: PathBuf, submission: &Path) -> Vec<PathBuf> {
    let installation = |command: &Path| {
        let commands =
            command.parent().filter(|folder| folder.ends_with("bin") || folder.ends_with("shims"))?;
        let root = commands.parent().filter(|root| *root != Path::new("/usr"))?;
        PARTS_OF_INSTALLATIONS.iter().any(|part| root.join(part).is_dir()).then(|| root.to_owned())
    };
    if !command.is_file() {
        return Vec::new();
    }
    let target = command.canonicalize().ok();
    let roots = [installation(&command), target.as_deref().and_then(installation)].into_iter().flatten();
    // A folder that has the class is that of a course, as after `python3 -m venv .`.
    let parts = |root: PathBuf| {
        if root.canonicalize().is_ok_and(|root| submission.starts_with(root)) {
            below(&root, "lib lib64 pyvenv.cfg").collect()
        } else {
            vec![root]
        }
    };
    roots.flat_map(parts).chain([command]).collect()
}

/// Returns the files outside the submission that `--bin` and its arguments name, such as a teacher's wrapper.
fn named(Permissions { folder, program, args, .. }: &Permissions) -> impl Iterator<Item = PathBuf> {
    let is_outside =
        move |path: &&PathBuf| path.starts_with("..") || (path.is_absolute() && !path.starts_with(folder));
    let paths = args.iter().chain([program]).filter(is_outside);
    paths.flat_map(|path| folder.join(path).canonicalize()).filter(|path| path.is_file())
}
