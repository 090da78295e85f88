//! Identifies the build that a shard has tested.
//!
//! A script can start or import any file, so the names in it select further code of the project. That needs no tracer, and
//! gives the same files for each seed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::env;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::cli::job::command_line::CommandLine;
use crate::cli::job::interpreters::{is_code, runs_code};
use crate::cli::job::options::JobArgs;

/// Maximum files and folders of a project that are examined, from its top down.
const ENTRIES_MAX: usize = 50_000;

/// Maximum bytes of a script in which names are searched.
const SCRIPT_BYTES_MAX: u64 = 1 << 20;

/// The files that the name of their folder imports.
const ENTRY_POINTS: [&str; 3] = ["__init__", "__main__", "index"];

/// The commands that compile all files with an extension.
const COMPILERS: [(&str, &str); 4] = [("go", "go"), ("cargo", "rs"), ("mix", "ex"), ("dotnet", "cs")];

/// See the [module](self). The summaries of earlier versions lack these fields.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
pub(super) struct Build {
    /// A checksum of the files that the command line names.
    #[serde(default, rename = "build", skip_serializing_if = "Option::is_none")]
    named: Option<String>,
    /// The checksum of each file of the project that these use.
    #[serde(default, rename = "build_files", skip_serializing_if = "BTreeMap::is_empty")]
    used: BTreeMap<String, String>,
}

impl Build {
    pub(super) fn of(job: &JobArgs, line: &CommandLine<'_>) -> Self {
        let named = program_files(job, line);
        let command = job
            .bin
            .iter()
            .map(|bin| bin.as_os_str())
            .chain(job.positional.iter().chain(&job.args).map(|arg| &**arg));
        let command = command.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ");
        // A compiled program has all its code, unless it is an installed one that starts another, as `timeout` does.
        let is_launcher = |bin: &Path| is_interpreter(bin) || (bin.is_absolute() && !job.args.is_empty());
        let is_compiled =
            job.bin.as_ref().is_none_or(|bin| bin.is_file() && !is_launcher(bin) && script(bin).is_none());
        let used = if is_compiled { Vec::new() } else { used_files(&command, &named) };
        let entry = |file: PathBuf| Some((file.to_string_lossy().into_owned(), checksum(&[file])?));
        Self { named: checksum(&named), used: used.into_iter().filter_map(entry).collect() }
    }

    /// Whether both have a file with other contents. A file that one machine lacks, such as another build product, is no proof.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        self.named.as_ref().zip(other.named.as_ref()).is_some_and(|(own, other)| own != other)
            || self.used.iter().any(|(file, own)| other.used.get(file).is_some_and(|other| own != other))
    }
}

/// Returns the code of the project that a command names, directly or through other code.
fn used_files(command: &str, given: &[PathBuf]) -> Vec<PathBuf> {
    let mut names = Names::default();
    names.add(command, true);
    names.add_files(given);

    let folders = given.iter().filter(|file| !is_interpreter(file)).filter_map(|file| file.parent());
    let outside = folders.filter(|folder| folder.is_absolute() || folder.starts_with(".."));
    let roots: BTreeSet<_> = outside.chain([Path::new(".")]).collect();
    let (mut used, mut others) = (Vec::new(), roots.into_iter().flat_map(code_in).collect::<Vec<_>>());
    loop {
        let found: Vec<_> = others.extract_if(.., |file| names.select(file)).collect();
        if found.is_empty() {
            return used;
        }
        names.add_files(&found);
        used.extend(found);
    }
}

/// The words of the code so far, and the extensions that its commands compile.
#[derive(Default)]
struct Names {
    words: BTreeSet<String>,
    extensions: BTreeSet<&'static str>,
}

impl Names {
    fn add_files(&mut self, files: &[PathBuf]) {
        for (file, text) in files.iter().filter_map(|file| Some((file, script(file)?))) {
            let is_shell = file.extension().is_none_or(|extension| extension == "sh" || extension == "bash");
            self.add(&text, is_shell);
        }
    }

    fn add(&mut self, text: &str, is_command: bool) {
        let words: BTreeSet<_> =
            text.split(|c: char| !(c.is_alphanumeric() || c == '_' || c == '-')).collect();
        let compilers = COMPILERS.iter().filter(|(command, _)| is_command && words.contains(command));
        self.extensions.extend(compilers.map(|&(_, extension)| extension));
        // Python's `-mapp` names `app`.
        self.words.extend(words.into_iter().map(|word| word.strip_prefix("-m").unwrap_or(word).to_owned()));
    }

    fn select(&self, file: &Path) -> bool {
        let text = |name: Option<&OsStr>| name.and_then(OsStr::to_str).unwrap_or_default().to_owned();
        let (stem, folder) = (text(file.file_stem()), text(file.parent().and_then(Path::file_name)));
        let has_folder = folder.is_empty() || self.words.contains(&folder);
        if self.extensions.contains(&*text(file.extension())) {
            true
        } else if ENTRY_POINTS.contains(&&*stem) {
            has_folder
        } else {
            // `target/debug/node` is not `target/release/node`.
            // A compiler replaces its products when the search starts.
            self.words.contains(&stem) && (is_code(file) || (has_folder && self.extensions.is_empty()))
        }
    }
}

/// Returns the code and the programs in a folder, without hidden folders and installed packages.
fn code_in(root: &Path) -> Vec<PathBuf> {
    let is_compiled =
        |file: &Path| COMPILERS.iter().any(|(_, known)| file.extension().is_some_and(|own| own == *known));
    let (mut files, mut folders, mut count) = (Vec::new(), VecDeque::from([root.to_owned()]), 0);
    while let Some(folder) = folders.pop_front() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten().take(ENTRIES_MAX - count) {
            count += 1;
            let path = entry.path();
            if entry.file_name().as_encoded_bytes().starts_with(b".") || path.ends_with("node_modules") {
                continue;
            }
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                folders.extend((!path.join("pyvenv.cfg").exists()).then_some(path));
            } else if path.is_file() && (is_code(&path) || is_compiled(&path) || is_program(&path)) {
                files.push(path);
            }
        }
    }
    files
}

/// Returns the start of a file that an interpreter runs. A class of Java has the names of others as text.
fn script(file: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    File::open(file).ok()?.take(SCRIPT_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    (is_code(file) || bytes.starts_with(b"#!")).then(|| String::from_utf8_lossy(&bytes).into_owned())
}

fn is_interpreter(path: &Path) -> bool {
    path.file_name().and_then(OsStr::to_str).is_some_and(runs_code)
}

fn is_program(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.permissions().mode() & 0o111 != 0)
}

/// Returns the program of the nodes, and its arguments that are code: the file of an interpreter, scripts and other programs.
///
/// The nodes can change any other file, such as a database.
fn program_files(job: &JobArgs, line: &CommandLine<'_>) -> Vec<PathBuf> {
    let program = line
        .programs()
        .of(job.load.workload.0.name())
        .or_else(|| job.bin.clone())
        .or_else(|| env::current_exe().ok());
    let program = program.filter(|path| path.is_file());
    let has_script = program.as_deref().is_none_or(is_interpreter);
    let files = job.positional.iter().chain(&job.args).map(PathBuf::from).filter(|path| path.is_file());
    let code = files
        .enumerate()
        .filter(|(index, path)| (has_script && *index == 0) || is_code(path) || is_program(path));
    program.into_iter().chain(code.map(|(_, path)| path)).collect()
}

/// Returns a checksum of the contents of files, if there is a file and all can be read.
fn checksum(files: &[PathBuf]) -> Option<String> {
    let mut hasher = crc32fast::Hasher::new();
    for file in files {
        let mut reader = BufReader::new(File::open(file).ok()?);
        while let bytes @ [_, ..] = reader.fill_buf().ok()? {
            hasher.update(bytes);
            let count = bytes.len();
            reader.consume(count);
        }
    }
    (!files.is_empty()).then(|| format!("{:08x}", hasher.finalize()))
}
