//! The command line of this process with the keys of the project file, and the commands that repeat its tests.

use std::env;
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::sync::OnceLock;

use clap::Args;

use crate::cli::print::shell::{program_path, quoted};

pub(in crate::cli) const PROJECT_FILE: &str = "messenger.toml";

// The project file is read before the options are parsed.
#[derive(Args)]
pub(in crate::cli) struct ProjectArgs {
    /// Ignore messenger.toml in the current folder
    #[arg(long = "no-project", id = "no_project")]
    _is_ignored: bool,
}

struct Resolved {
    words: Vec<OsString>,
    build: Option<String>,
}

static RESOLVED: OnceLock<Resolved> = OnceLock::new();

/// Sets the words after the name of this program, and the command that builds the tested program.
pub(in crate::cli) fn replace(mut words: Vec<OsString>, build: Option<&str>) {
    words.insert(0, program_path());
    RESOLVED.get_or_init(|| Resolved { words, build: build.map(str::to_owned) });
}

/// Returns all words, from the name of this program on.
pub(in crate::cli) fn words() -> Vec<OsString> {
    RESOLVED.get().map_or_else(|| env::args_os().collect(), |resolved| resolved.words.clone())
}

/// Puts the build of the project before a command with `--bin`, which would otherwise test an old program.
pub(in crate::cli) fn after_build(command: String) -> String {
    let Some(build) = RESOLVED.get().and_then(|resolved| resolved.build.as_deref()) else { return command };
    let is_simple = build.split(' ').all(|word| quoted(OsStr::new(word)) == word);
    if is_simple {
        format!("{build} && {command}")
    } else {
        format!("sh -c {} && {command}", quoted(OsStr::new(build)))
    }
}

/// Returns the flag that keeps the project file of a folder out of a command, if the folder has such a file.
pub(in crate::cli) fn without_project(folder: &Path) -> Option<&'static str> {
    folder.join(PROJECT_FILE).exists().then_some("--no-project")
}

/// Returns the cause of an error and the suggested correction, without the usage.
pub(in crate::cli) fn one_line(error: &clap::Error) -> String {
    let text = error.to_string();
    let lines =
        text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with("tip: to pass"));
    let lines =
        lines.take_while(|line| !line.starts_with("Usage:") && !line.starts_with("For more information"));
    lines.collect::<Vec<_>>().join(" ").trim_start_matches("error: ").replace(" tip: ", "; ")
}
