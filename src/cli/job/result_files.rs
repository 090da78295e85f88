//! The files of `--junit`, `--summary`, `--csv` and `--report`, before a command has results for them.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use super::flags::Flags;
use super::plans::plan_file;
use crate::cli::print::junit;
use crate::cli::print::terminal::{invalid, print_note};
use crate::cli::store::{Store, replace_file};
use crate::workbench::report::outcome::RESULTS;
use crate::workbench::text::flag::{CSV, Flag, JUNIT, PLAN, REPORT, STORE, SUMMARY};
use crate::workbench::text::format::with_path;

/// A kind of file for results.
struct Kind {
    flag: Flag,
    extension: &'static str,
    /// Whether a text is the start of a file that this flag has written.
    is_start: fn(&str) -> bool,
}

const JUNIT_FILE: Kind = Kind {
    flag: JUNIT,
    extension: "xml",
    is_start: |text| text.lines().take(2).any(|line| line.starts_with(r#"<testsuites name="messenger""#)),
};
const SUMMARY_FILE: Kind = Kind {
    flag: SUMMARY,
    extension: "json",
    is_start: |text| text.starts_with("{\n  \"version\": 1,\n  \"search\": \""),
};
const CSV_FILE: Kind = Kind {
    flag: CSV,
    extension: "csv",
    is_start: |text| {
        text.lines().next().is_some_and(|header| {
            header.trim_start_matches('\u{feff}').starts_with("submission,points,maximum,")
                && header.ends_with(",errors")
        })
    },
};

/// Enough for the header of a CSV file with hundreds of tasks.
const START_BYTES: u64 = 16 << 10;

/// Maximum copies of the files that have had one name.
const COPIES_MAX: usize = 100;

const NO_RESULTS: &str = "the command is still running, or ended without results";

impl Kind {
    fn is_in(&self, path: &Path) -> bool {
        let mut start = Vec::new();
        let _ = File::open(path).and_then(|file| file.take(START_BYTES).read_to_end(&mut start));
        (self.is_start)(&String::from_utf8_lossy(&start))
    }
}

/// Marks the results of an earlier command as an error. That stays if this command ends before it has results.
///
/// A summary keeps its failures. The file of `--csv` is not changed. `path_of` returns the value of a flag.
pub(super) fn revoke_success(path_of: impl Fn(Flag) -> Option<PathBuf>) -> io::Result<()> {
    let earlier = |kind: Kind| path_of(kind.flag).filter(|path| has_content(path) && kind.is_in(path));
    if let Some(path) = earlier(JUNIT_FILE) {
        write_no_results(&path)?;
    }
    if let Some(path) = earlier(SUMMARY_FILE) {
        let field = |value: &str| format!("\n  \"error\": {value}");
        let text = fs::read_to_string(&path).map_err(with_path(&path))?;
        if let Some((before, after)) = text.split_once(&field("null")) {
            let revoked = [before, &field(&format!("\"{NO_RESULTS}\"")), after].concat();
            replace_file(&path, &revoked).map_err(with_path(&path))?;
        }
    }
    Ok(())
}

fn write_no_results(path: &Path) -> io::Result<()> {
    junit::write(path, "messenger", &[junit::error("messenger", &NO_RESULTS)])
}

/// Creates the folders of the files before the work begins. The file of `--junit` has an error until there is a verdict.
pub(super) fn create(flags: &Flags) -> io::Result<()> {
    let store = Store::new(flags.value(STORE).map_or(Path::new("store"), Path::new));
    for Kind { flag, .. } in [JUNIT_FILE, SUMMARY_FILE, CSV_FILE] {
        let Some(path) = flags.value(flag).map(Path::new) else { continue };
        if path.starts_with(&store.path) {
            store.create()?;
        }
        let refuse = |problem: String| io::Error::other(format!("{flag} {}: {problem}", path.display()));
        fs::create_dir_all(path.parent().unwrap_or(path))
            .map_err(|error| refuse(format!("cannot create its folder: {error}")))?;
        if path.is_dir() {
            return Err(refuse("found a folder, expected a file".to_owned()));
        }
        // The reader of a stream would get two documents.
        if flag == JUNIT && !is_stream(path) {
            write_no_results(path)?;
        }
    }
    Ok(())
}

/// Saves a copy of each file that has other content than results. Refuses the plan, and a file that can be a program.
pub(super) fn protect(flags: &Flags) -> io::Result<()> {
    let plan = flags.value(PLAN).and_then(|plan| plan_file(Path::new(plan)).canonicalize().ok());
    let mut paths = Vec::new();
    for kind @ Kind { flag, extension, .. } in [JUNIT_FILE, SUMMARY_FILE, CSV_FILE] {
        let Some(path) = flags.value(flag).map(Path::new) else { continue };
        if paths.contains(&path) && !path.starts_with("/dev") {
            return Err(invalid(format!(
                "{flag} {}: another flag names this file too; expected different files",
                path.display()
            )));
        }
        paths.push(path);

        if has_content(path) && !kind.is_in(path) {
            let has_extension = path.extension().is_some_and(|found| found.eq_ignore_ascii_case(extension));
            if !has_extension || path.canonicalize().ok() == plan {
                return Err(invalid(format!("{}; expected a new file", describe_foreign(flag, path))));
            }
            save_copy(flag, path)?;
        }
    }
    Ok(())
}

/// Saves a copy of a file that `check --report` will replace, unless an earlier check has written it.
pub(in crate::cli) fn protect_report(folder: &Path, name: &str) -> io::Result<()> {
    let has =
        |name: &str, mark: &str| fs::read_to_string(folder.join(name)).is_ok_and(|text| text.contains(mark));
    // The results of a test lack this field.
    let is_own = has(RESULTS, "\n  \"not\": ")
        && match name {
            RESULTS => true,
            "index.html" => has(name, r#"<p class="note">Tested: "#),
            picture => has(picture, r#"font-family="ui-sans-serif, system-ui, sans-serif""#),
        };
    let path = folder.join(name);
    if is_own || !path.is_file() { Ok(()) } else { save_copy(REPORT, &path) }
}

/// Saves a copy of a file that a flag has not written, and will replace.
fn save_copy(flag: Flag, path: &Path) -> io::Result<()> {
    let problem = describe_foreign(flag, path);
    let copy = back_up(path).map_err(|error| invalid(format!("{problem}; cannot save a copy: {error}")))?;
    print_note(&format_args!("{problem}; its content is saved in {}", copy.display()));
    Ok(())
}

fn describe_foreign(flag: Flag, path: &Path) -> String {
    format!("{flag} {}: the file exists, and {flag} has not written it", path.display())
}

/// Copies a file to the first free name of the form `FILE.~1~`, unless an earlier copy has the same content.
fn back_up(path: &Path) -> io::Result<PathBuf> {
    let content = fs::read(path)?;
    for number in 1..=COPIES_MAX {
        let mut copy = path.as_os_str().to_owned();
        copy.push(format!(".~{number}~"));
        if fs::symlink_metadata(&copy).is_err() {
            fs::copy(path, &copy)?;
        }
        if fs::read(&copy).is_ok_and(|copied| copied == content) {
            return Ok(copy.into());
        }
    }
    Err(io::Error::other(format!("{COPIES_MAX} other copies exist")))
}

/// Whether a path is a regular file that is not empty.
fn has_content(path: &Path) -> bool {
    !is_stream(path) && path.metadata().is_ok_and(|metadata| metadata.len() > 0)
}

/// Whether a path is something else than a regular file. `/dev/stdout` can lead to one, and still counts.
fn is_stream(path: &Path) -> bool {
    ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"].iter().any(|name| path.starts_with(name))
        || path.metadata().is_ok_and(|metadata| !metadata.is_file())
}
