//! `--summary`: the result of one shard, as a file for `messenger merge`.

use std::ffi::OsString;
use std::path::Path;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::args::ExploreArgs;
use crate::cli::input::read_text;
use crate::cli::shell::quoted;
use crate::cli::terminal::invalid;
use crate::workbench::explore::search::{Findings, Shard};
use crate::workbench::text::format::with_path;

const VERSION: u32 = 1;

const SUMMARY_MEBIBYTES_MAX: usize = 16;

/// Options that do not change the test of any seed, and so can differ between shards. The first group has values.
const LOCAL_OPTIONS: [&str; 9] =
    ["--shard", "--summary", "--store", "--junit", "--jobs", "--seeds", "--test-count", "--for", "--shrink"];
const LOCAL_FLAGS: [&str; 5] = ["--keep-going", "--json", "--log-stderr", "--log-net-send", "--log-net-recv"];

#[derive(Deserialize, Serialize)]
pub(super) struct Summary {
    version: u32,
    /// The options that all shards of the search have in common.
    pub(super) search: String,
    pub(super) shard: Shard,
    /// Why the shard is not complete.
    pub(super) error: Option<String>,
    #[serde(flatten)]
    pub(super) findings: Findings,
}

/// How far a search has come.
#[derive(Clone, Copy)]
pub(super) enum Stage<'a> {
    Running,
    Failed(&'a io::Error),
    Complete,
}

/// Writes the file of `--summary`, if this option is set.
pub(super) fn write(args: &ExploreArgs, findings: &Findings, stage: Stage<'_>) -> io::Result<()> {
    let Some(path) = &args.summary else { return Ok(()) };
    let error = match stage {
        Stage::Running => Some("it is still running, or was killed".to_owned()),
        Stage::Failed(error) => Some(error.to_string()),
        Stage::Complete => None,
    };

    let search = common_options(std::env::args_os().skip(2));
    let summary = Summary { version: VERSION, search, shard: args.shard, error, findings: findings.clone() };
    replace(path, &(serde_json::to_string_pretty(&summary)? + "\n")).map_err(with_path(path))
}

/// Replaces a file in one step, so that it is complete whenever the process is killed.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    // A rename would replace a link or a device, such as /dev/stdout, and not write to it.
    if fs::symlink_metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
        return fs::write(path, text);
    }

    fs::create_dir_all(path.parent().unwrap_or(path))?;
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push(format!(".{}.part", std::process::id()));
    fs::write(&unfinished, text)?;
    fs::rename(&unfinished, path)
}

pub(super) fn read(path: &Path) -> io::Result<Summary> {
    let text = read_text(path, SUMMARY_MEBIBYTES_MAX)
        .map_err(|error| invalid(format!("{}: {error}", path.display())))?;
    parse(&text).map_err(|error| {
        invalid(format!("{}: expected a file of `explore --summary`: {error}", path.display()))
    })
}

fn parse(text: &str) -> Result<Summary, String> {
    let first = serde_json::Deserializer::from_str(text).into_iter::<Value>().next();
    let first = first.ok_or("the file is empty")?.map_err(|error| error.to_string())?;
    if first.get("seed").is_some() {
        return Err("found the result of one seed, as --json prints it".to_owned());
    }
    if let Some(version) = first.get("version").filter(|&version| version != VERSION) {
        return Err(format!("found version {version}, and this program reads version {VERSION}"));
    }
    serde_json::from_str(text).map_err(|error| error.to_string())
}

/// Returns the options that decide the tests. Of a program it keeps only the name, because its folder depends on the machine.
fn common_options(mut given: impl Iterator<Item = OsString>) -> String {
    let mut words = Vec::new();
    while let Some(word) = given.next() {
        let text = word.to_string_lossy();
        let (name, attached) =
            text.split_once('=').map_or((&*text, None), |(name, value)| (name, Some(value)));
        let mut value = || attached.map(OsString::from).or_else(|| given.next()).unwrap_or_default();

        if name == "--bin" {
            let path = value();
            words.push(format!("--bin {}", quoted(Path::new(&path).file_name().unwrap_or(&path))));
        } else if LOCAL_OPTIONS.contains(&name) {
            value();
        } else if word == "--" {
            words.push("--".to_owned());
            words.extend(given.by_ref().map(|word| quoted(&word)));
        } else if !LOCAL_FLAGS.contains(&name) {
            words.push(quoted(&word));
        }
    }
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_one_machine_are_not_part_of_the_search() {
        let words = "-w echo --shard 2/4 --jobs=3 --bin /scratch/7/node --json --rate=5 -- --jobs 2";
        assert_eq!(
            common_options(words.split(' ').map(OsString::from)),
            "-w echo --bin node --rate=5 -- --jobs 2"
        );
    }
}
